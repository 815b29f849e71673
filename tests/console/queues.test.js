// Records that wait in a share group.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { show } from "./browser.js";
import { consoleTests, plainCluster, see } from "./fixture.js";

const ONE_REPLICA = { "share.coordinator.state.topic.replication.factor": 1, "share.coordinator.state.topic.num.partitions": 1 };
const test = consoleTests(plainCluster({ size: 1, configs: () => ONE_REPLICA }));

test("a share group shows its waiting records apart from its lag", async (page, cluster) => {
    await cluster.cairn(["config", "set", "--group", "reminders", "share.auto.offset.reset=earliest", "share.delivery.delay.ms=0"]);
    await cluster.cairn(["produce", "jobs", "--timestamp", "+50m"], "a\nb\nc\n");
    cluster.background(["kafka-console-share-consumer", "--topic", "jobs", "--group", "reminders"]);

    await show(page, "groups/reminders");
    await see(page.getByRole("main"), /next due .*\d\d:\d\d:\d\d/);
    const table = page.getByRole("table", { name: "Offsets" });
    const titles = await table.getByRole("columnheader").allTextContents();
    const cells = await table.getByRole("cell").allTextContents();
    assert.deepEqual(["Lag", "Waiting"].map(title => cells[titles.indexOf(title)]), ["0", "3"]);
    assert.deepEqual(await flaws(page), []);
});

test("a share group shows why its dead-letter topic does not work", async (page, cluster) => {
    await cluster.cairn(["produce", "work"], "a\n");
    await cluster.cairn(["topic", "create", "dlq.work", "--config", "errors.deadletterqueue.group.enable=true"]);
    await cluster.cairn(["config", "set", "--group", "workers", "share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq.work"]);
    await cluster.cairn(["kafka-console-share-consumer", "--topic", "work", "--group", "workers", "--max-messages", 1]);
    await cluster.cairn(["topic", "delete", "dlq.work"]);

    await show(page, "groups/workers");
    await see(page.getByRole("main"), /dead-letter topic does not work: it does not exist/);
});
