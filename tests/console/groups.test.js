// A group's lag, the reset of its offsets, and what can be done before it has any.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, fill, show, submit } from "./browser.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const test = consoleTests(plainCluster({ configs: () => ({ "share.coordinator.state.topic.num.partitions": 1 }) }));

function send(cluster, topic, count, partition = 0) {
    return cluster.api("POST", `/v1/topics/${topic}/records?partition=${partition}`, { records: Array(count).fill({ value: "v" }) });
}

/** `counts` has the number of records for each partition. */
async function produce(cluster, topic, counts, ...options) {
    await cluster.cairn(["topic", "create", topic, "--partitions", counts.length, ...options]);
    for (const [partition, count] of counts.entries()) {
        await send(cluster, topic, count, partition);
    }
}

function reset(cluster, group, body) {
    return cluster.api("POST", `/v1/groups/${group}/reset-offsets`, body);
}

async function offsets(cluster, group) {
    return (await cluster.api("GET", `/v1/groups/${group}`)).partitions.map(partition => partition.committedOffset);
}

async function preview(page, values, expected) {
    await fill(page, values);
    await submit(page, "Preview");
    await see(page.getByRole("dialog"), expected);
}

test("a reset sets the previewed offsets, although the topic has grown", async (page, cluster) => {
    await produce(cluster, "live", [10, 20]);
    await reset(cluster, "late", { to: "earliest", topic: "live" });
    await show(page, "groups/late");
    await click(page, "Reset offsets");
    await preview(page, { "Reset to": "Latest" }, "read 0 records again and skip 30");
    await send(cluster, "live", 5);
    await submit(page, "Reset offsets");
    assert.deepEqual(await offsets(cluster, "late"), [10, 20]);

    const one = { topic: "live", partition: 0, offset: 1 };
    for (const wrong of [{ offsets: [one, one] }, { offsets: [{ topic: "live" }] }, { offsets: [one], value: 1 }, { offsets: [one], to: "latest" }]) {
        await assert.rejects(reset(cluster, "late", { to: "offset", ...wrong }), /400/);
    }
    await assert.rejects(reset(cluster, "late", { to: "offset", offsets: [one, { ...one, partition: 2 }] }), /404/);
    assert.deepEqual(await offsets(cluster, "late"), [10, 20]);
});

test("resets a group that has no offsets, and counts what it skips", async (page, cluster) => {
    await produce(cluster, "backlog", [12]);
    await show(page, "groups/fresh");
    await see(page, "This group does not exist");
    await click(page, "Reset offsets");
    await preview(page, { "Topic": "backlog", "Reset to": "Latest" }, "read 0 records again and skip 12");
    await submit(page, "Reset offsets");
    await row(page, "backlog-0").waitFor();
});

test("configures a share group before its first worker, and links to its dead letters", async (page, cluster) => {
    const setConfig = async (Name, Value) => {
        await click(page, "Set a config");
        await fill(page, { Name, Value });
        await submit(page, "Save");
    };
    await produce(cluster, "tasks", [1]);
    await cluster.cairn(["topic", "create", "dlq.tasks", "--config", "errors.deadletterqueue.group.enable=true"]);
    await show(page, "groups");
    await click(page, "Set up a group");
    await fill(page, { "Group id": "workers" });
    await submit(page, "Open");
    await setConfig("share.auto.offset.reset", "earliest");
    await assert.rejects(setConfig("errors.deadletterqueue.topic.name", "dlq.missing"), /cannot take dead letters: it does not exist/);
    await click(page, "Cancel");
    await setConfig("errors.deadletterqueue.topic.name", "dlq.tasks");
    assert.deepEqual(await flaws(page), []);

    await cluster.cairn(["kafka-console-share-consumer", "--topic", "tasks", "--group", "workers", "--max-messages", 1, "--reject"]);
    await page.getByRole("link", { name: "Offsets" }).waitFor();
    await page.getByRole("link", { name: "Dead letters in dlq.tasks" }).click();
    await see(page, /^1 message$/);
});

test("the preview for a share group does not count acknowledged records as skipped", async (page, cluster) => {
    await cluster.cairn(["config", "set", "--group", "timers", "share.auto.offset.reset=earliest", "share.delivery.delay.ms=0"]);
    await cluster.cairn(["topic", "create", "alarms", "--partitions", 1]);
    await cluster.cairn(["produce", "alarms", "--timestamp", "+50m"], "waits\n");
    await send(cluster, "alarms", 4);
    await cluster.cairn(["kafka-console-share-consumer", "--topic", "alarms", "--group", "timers", "--max-messages", 4]);

    await show(page, "groups/timers");
    await click(page, "Reset offsets");
    await preview(page, { "Reset to": "Latest" }, /read 0 records again and skip 1$/);
    await preview(page, { "Reset to": "Earliest" }, "read 4 records again and skip 0");
    await preview(page, { "Reset to": "An offset", "Offset": "2" }, "read up to 3 records again and skip up to 1");
});

test("deleted records are missed and no lag, and offsets are sorted by lag", async (page, cluster) => {
    await produce(cluster, "expiring", [50, 30, 10]);
    await reset(cluster, "slow", { to: "earliest", topic: "expiring" });
    await cluster.api("POST", "/v1/topics/expiring/delete-records", { offset: 45, partitions: [0] });
    await show(page, "groups/slow");
    await see(page, "The group has missed 45 records");
    await click(page, "Lag");
    assert.deepEqual(await page.locator("td.text:first-child").allTextContents(), ["expiring-1", "expiring-2", "expiring-0"]);
    assert.deepEqual(await flaws(page), []);
    assert.deepEqual(JSON.parse(await cluster.cairn(["group", "describe", "slow", "-o", "json"])).map(({ lag }) => lag), [5, 30, 10]);

    await click(page, "Reset offsets");
    await preview(page, { "Reset to": "Latest" }, "again and skip 45");
});

test("a consumer that has never committed has a bound for its lag, and is sorted by it", async (page, cluster) => {
    await produce(cluster, "poisoned", [900]);
    const consumer = cluster.background(["kafka-console-consumer", "--topic", "poisoned", "--group", "stuck", "--from-beginning",
        "--consumer-property", "enable.auto.commit=false"]);
    await show(page, "groups?sort=-lag");
    await see(page.locator("tbody tr").first(), "up to 900");
    await show(page, "groups/stuck/members");
    await see(page, "no offset yet in 1 partition");
    await see(page.getByRole("table"), "up to 900");
    await cluster.kill(consumer);
});

test("shows the lag of the other partitions while one is offline", async (page, cluster) => {
    await produce(cluster, "spread", [7, 7, 7], "--replication-factor", 1);
    await reset(cluster, "partial", { to: "earliest", topic: "spread" });
    const { coordinator } = await cluster.api("GET", "/v1/groups/partial");
    await cluster.kill(cluster.nodes.findLast(node => node.id !== coordinator).process);

    await show(page, "groups/partial");
    await see(page, "at least 14");
    await see(page, "unknown in 1 partition");
    await show(page, "groups");
    await see(row(page, "partial"), "at least 14");
});

test("does not say that there are no groups while a coordinator is offline", async page => {
    await page.route("**/v1/consumer-groups?*", route => route.fulfill({ json: { total: 0, groups: [], unreachable: [], complete: false } }));
    await show(page, "groups");
    await see(page, "The groups are unknown");
});
