// What the pages show of brokers that move, fail and return. Each test goes on with the cluster that the last one left.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, show, submit } from "./browser.js";
import { Cluster, waitFor } from "./cluster.js";
import { consoleTests, plainCluster, row, see, stat } from "./fixture.js";

const test = consoleTests(plainCluster({ configs: () => ({ "balancer.disk.max.load": 1, "min.insync.replicas": 1 }) }));
const createOn = (cluster, topic, assignment) => cluster.cairn(["kafka-topics", "--create", "--topic", topic, "--replica-assignment", assignment]);
const moveTo = (cluster, topic, replicas) => cluster.api("POST", "/v1/reassignments", { partitions: [{ topic, partition: 0, replicas }] });

async function restart(cluster, ...nodes) {
    await Promise.all(nodes.map(node => cluster.kill(node.process)));
    nodes.forEach(node => cluster.startNode(node));
    await waitFor(async () => (await cluster.api("GET", "/v1/brokers").catch(() => null))?.brokers
        .every(broker => broker.state === "up" && broker.responding), "all brokers");
}

test("a reassignment away from the leader is no unclean election", async (page, cluster) => {
    await createOn(cluster, "moved", "1");
    await cluster.cairn(["produce", "moved"], "a\n");
    await moveTo(cluster, "moved", [2]);

    await see(page, "Broker 2 took over partition moved-0 from broker 1");
    assert.equal(await page.getByText("unclean").count(), 0);
    await cluster.cairn(["topic", "delete", "moved", "--permanent"]);
});

test("a reassignment shows its progress", async (page, cluster) => {
    await createOn(cluster, "slow", "1");
    await cluster.cairn(["produce", "slow"], `${"x".repeat(999)}\n`.repeat(8000));
    await cluster.cairn(["config", "set", "--all-brokers", "leader.replication.throttled.rate=40000", "follower.replication.throttled.rate=40000"]);
    await cluster.cairn(["config", "set", "--topic", "slow", "leader.replication.throttled.replicas=*", "follower.replication.throttled.replicas=*"]);
    await moveTo(cluster, "slow", [2]);

    await show(page, "reassignments");
    await see(row(page, "slow"), /\d+%\s*[\d.]+ MiB left/);
    assert.deepEqual(await flaws(page), []);
    await cluster.cairn(["topic", "delete", "slow", "--permanent"]);
});

test("the doctor advises a removal only where it is possible, with a command to copy", async (page, cluster) => {
    await createOn(cluster, "narrow", "1:2");
    await cluster.kill(cluster.nodes[1].process);
    await show(page, "doctor");
    const finding = page.locator(".finding").filter({ hasText: "broker 2 is out of the ISR" });
    await see(finding, "of 1 partition,");
    await see(finding.locator(".command"), /^cairn broker remove 2 --bootstrap-server 127\.\d+\.\d+\.[13]:9092$/);
    await finding.getByRole("button", { name: "Copy command" }).waitFor();
    assert.deepEqual(await flaws(page), []);

    await restart(cluster, cluster.nodes[1]);
    await createOn(cluster, "wide", "1:2:3");
    await createOn(cluster, "lonely", "2");
    await cluster.kill(cluster.nodes[1].process);
    await see(finding, "no leader to copy from");
    assert.doesNotMatch(await page.getByRole("main").innerText(), /`|broker remove|\b1 partitions/);

    await cluster.cairn(["topic", "delete", "lonely", "--permanent"]);
    await see(finding, "add a broker");
    await restart(cluster, cluster.nodes[1]);
});

test("a hold on repairs can be ended after the broker's restart, and the charts mark what they lost", async (page, cluster) => {
    await cluster.api("PUT", "/v1/brokers/2/maintenance", { durationMs: 3600000, force: true });
    const beforeMs = Date.now();
    await restart(cluster, cluster.nodes[1]);
    await see(page, "Lacks a broker");
    assert.ok((await cluster.api("GET", "/v1/overview")).history.filter(sample => sample.atMs < beforeMs).every(sample => sample.brokers < 3));

    await show(page, "balancer");
    await see(row(page, "Broker 2"), "Repairs held");
    await click(page, "End the hold on repairs of broker 2");
    await submit(page, "End hold");
    await page.getByText("Repairs held").waitFor({ state: "detached" });
});

test("without a quorum the pages know nothing, and later they show the whole outage", async (page, cluster) => {
    const [, ...others] = cluster.nodes;
    await cluster.cairn(["produce", "wide"], "a\n");
    await cluster.cairn(["consume", "wide", "--group", "readers", "--until-end"]);
    await cluster.kill(others[0].process);
    await see(stat(page, "Brokers up"), /^2$/);
    await cluster.kill(others[1].process);
    const killedMs = Date.now();

    await see(stat(page, "Offline partitions"), "Unknown");
    await see(stat(page, "Brokers up"), /^1$/);
    assert.doesNotMatch(await page.locator(".notice").filter({ hasText: "Unavailable:" }).innerText(), /\d/);
    await see(page, /The groups are unknown|Some groups may be missing/);
    assert.deepEqual(await flaws(page), []);
    await show(page, "topics");
    await see(row(page, "wide"), "Unknown");
    for (const path of ["groups", "groups/readers", "brokers", "brokers/3/configs", "balancer", "reassignments"]) {
        await show(page, path);
        assert.doesNotMatch(await page.getByRole("main").innerText(), /a change may|No consumer groups/i, path);
    }

    await Promise.all([
        see(page.getByRole("alert"), /there is no active controller/i),
        fetch(`${cluster.nodes[0].url}/v1/balancer`).then(async response => assert.match(await response.text(), /there is no active controller/)),
    ]);

    await show(page, "failovers");
    await see(page, "In progress");
    await page.getByTitle("Not responding from").waitFor();
    const outageMs = Date.now() - killedMs;
    await restart(cluster, ...others);
    await see(page, /Lasted [\d.]+ (s|min)/);
    const { failovers: [last], outages: [outage] } = await waitFor(async () =>
        [await cluster.api("GET", "/v1/failovers")].find(({ failovers }) => failovers[0].node === 3 && failovers[0].recoveredMs), "the failover");
    assert.ok(last.waitedAtMostMs >= outageMs - 1000, JSON.stringify(last));
    assert.ok(outage.endMs - outage.beginMs >= outageMs - 1000, JSON.stringify(outage));
    assert.deepEqual(await flaws(page), []);
});

test("after a crash of all nodes, the time before their start and the length of the failures are unknown", async (page, cluster) => {
    await restart(cluster, ...cluster.nodes);
    await see(page, "All replicas in sync:");
    await page.locator(".notice.good").getByRole("link", { name: "Doctor" }).waitFor();
    assert.equal(await page.getByText("Healthy").count(), 0);
    assert.deepEqual(await flaws(page), []);

    await show(page, "failovers");
    for (const { id } of cluster.nodes) {
        const latest = page.locator(".card").filter({ hasText: `Node ${id} failed` }).first();
        await see(latest, "Duration unknown");
        assert.doesNotMatch(await latest.innerText(), /took over|\d ms/);
        await page.locator(".lane").nth(id - 1).getByTitle("Unknown until").first().waitFor();
        await page.locator(".lane").nth(id - 1).getByTitle("Down since an unknown time").last().waitFor();
    }
    assert.deepEqual(await flaws(page), []);
});

test("a mirror whose source has died is failing", async (page, cluster) => {
    const source = new Cluster({ size: 1 });
    try {
        await source.start();
        await source.cairn(["topic", "create", "copied", "--partitions", "1"]);
        await cluster.cairn(["mirror", "create", "old", "--source", source.bootstrap]);
        await show(page, "mirrors");
        await see(row(page, "copied"), /Mirroring\s*1\s*0 records/);
    } finally {
        await source.close();
    }

    await see(row(page, "copied"), /Failing.*Unknown/);
    assert.equal(await page.getByText("Mirroring", { exact: true }).count(), 0);
    assert.deepEqual(await flaws(page), []);
});

test("a page that the other nodes have forgotten links to one of them", async (page, cluster) => {
    const [own, ...others] = cluster.nodes;
    await page.reload();
    await show(page, "topics");
    await cluster.kill(own.process);
    await see(page, "The console continues on node");

    await Promise.all(others.map(node => cluster.kill(node.process)));
    await see(page, "No node responds");
    others.forEach(node => cluster.startNode(node));
    await page.locator(".notice").filter({ hasText: "Another node is up" }).getByRole("link").click();
    await see(page, /Connected to node [23]/);
    await see(page, "narrow");
});
