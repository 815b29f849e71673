// The balancer: every change goes through the page, and is checked outside of it.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, fill, show, submit } from "./browser.js";
import { waitFor } from "./cluster.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const test = consoleTests(plainCluster({
    configs: () => ({
        "balancer.disk.max.load": 1,
        "balancer.throttle.bytes.per.second": 40000, // A move of 8 MB takes minutes.
        "offsets.topic.replication.factor": 2,
        "min.insync.replicas": 1,
    }),
}));
const statusOf = cluster => cluster.api("GET", "/v1/balancer");
const brokerOf = async (cluster, id) => (await statusOf(cluster)).brokers.find(broker => broker.id === id);
const configure = (cluster, configs) => cluster.api("PATCH", "/v1/brokers/default/configs", { configs });

test("removes a broker only after its id is typed, shows the moves, and cancels", async (page, cluster) => {
    await cluster.cairn(["kafka-topics", "--create", "--topic", "orders", "--replica-assignment", "2:1"]);
    await cluster.cairn(["produce", "orders"], `${"x".repeat(999)}\n`.repeat(8000));
    await show(page, "balancer");
    await see(page, "cairn config set balancer.enable=true --all-brokers");

    await show(page, "brokers/2");
    await click(page, "Remove broker");
    await fill(page, { "Type 2 to confirm": "1" });
    await assert.rejects(submit(page, "Remove broker"), /Type 2 to confirm/);
    assert.equal((await brokerOf(cluster, 2)).removal, "not_removing");
    await fill(page, { "Type 2 to confirm": "2" });
    await click(page.getByRole("dialog"), "Remove broker");
    await see(page.getByRole("dialog"), "cairn quorum remove 2");
    await click(page, "Close");
    await see(page, "Being removed");

    await show(page, "balancer");
    await row(page, "orders").filter({ hasText: /Broker removal.*\d MiB/ }).waitFor();
    await row(page, "Broker 2").filter({ hasText: "Being removed" }).waitFor();
    assert.deepEqual(await flaws(page), []);

    await show(page, "brokers/2");
    await click(page, "Cancel removal");
    await submit(page, "Cancel removal");
    assert.equal((await brokerOf(cluster, 2)).removal, "not_removing");
});

test("changes a replication factor, and shows why one is refused", async (page, cluster) => {
    await cluster.cairn(["kafka-topics", "--create", "--topic", "grown", "--replica-assignment", "1"]);
    await show(page, "topics/grown/partitions");
    await click(page, "Replication factor");
    await fill(page, { "Replication factor": "4" });
    await assert.rejects(submit(page, "Change"), /INVALID_REPLICATION_FACTOR/);
    await fill(page, { "Replication factor": "3" });
    await submit(page, "Change");
    await see(page, "1 partition · replication factor 3");
    await waitFor(async () => !(await statusOf(cluster)).replications.length, "the change to end");
});

test("begins maintenance only by force if a partition would be unavailable, and ends it", async (page, cluster) => {
    await cluster.cairn(["kafka-topics", "--create", "--topic", "lonely", "--replica-assignment", "3"]);
    await show(page, "brokers/3");
    await click(page, "Begin maintenance");
    await fill(page, { Minutes: "20" });
    await assert.rejects(submit(page, "Begin maintenance"), /lonely-0/);
    await page.getByLabel("Skip the check").check();
    await click(page.getByRole("dialog"), "Begin maintenance");
    const { repairsHeldMs } = await waitFor(async () => [await brokerOf(cluster, 3)].find(broker => broker.inMaintenance), "the maintenance");
    assert.ok(repairsHeldMs > 600000 && repairsHeldMs <= 1200000);
    await page.keyboard.press("Escape");

    await show(page, "brokers");
    await row(page, "Broker 3").filter({ hasText: "In maintenance" }).waitFor();
    await show(page, "brokers/3");
    await click(page, "End maintenance");
    await submit(page, "End maintenance");
    assert.equal((await brokerOf(cluster, 3)).inMaintenance, false);
});

test("pauses and resumes, and shows a stall with its remedy", async (page, cluster) => {
    await cluster.cairn(["kafka-topics", "--create", "--topic", "wide", "--replica-assignment", "1:2:3"]);
    await configure(cluster, { "balancer.enable": "true", "balancer.heal.broker.failure.threshold.ms": "0" });
    await show(page, "balancer");
    await click(page, "Pause");
    await submit(page, "Pause");
    await see(page, "lost replicas are not replaced");
    assert.equal((await statusOf(cluster)).paused, true);
    await click(page, "Resume");
    await submit(page, "Resume");
    assert.equal((await statusOf(cluster)).paused, false);

    await cluster.kill(cluster.nodes[1].process);
    const stall = await waitFor(async () => (await statusOf(cluster).catch(() => null))?.stalls.find(({ cause }) => cause === "no_spare_broker"), "the stall");
    await see(page, `What to do: ${stall.remedy.replaceAll("`", "")}`);
    assert.deepEqual(await flaws(page), []);
});
