// The pages of tiered storage, the backup and tables, with their objects in S3.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, show } from "./browser.js";
import { consoleTests, plainCluster, row, see, stat } from "./fixture.js";
import { startS3 } from "./s3.js";

let s3;
const test = consoleTests(async cleanUp => {
    s3 = await startS3(cleanUp);
    const configs = () => ({
        ...s3.configs,
        "remote.backup.enable": true,
        "remote.backup.delete.delay.ms": 3600000,
        "remote.log.upload.interval.ms": 1000,
        "remote.log.manager.task.interval.ms": 200,
        "remote.log.manager.task.retry.backoff.max.ms": 500,
        "log.retention.check.interval.ms": 200,
        "iceberg.url": "s3://bucket/tables",
        "iceberg.commit.interval.ms": 500,
        "min.insync.replicas": 1,
    });
    return plainCluster({ configs })(cleanUp);
});
const createOn = (cluster, topic, assignment, ...configs) =>
    cluster.cairn(["kafka-topics", "--create", "--topic", topic, "--replica-assignment", assignment, ...configs.flatMap(config => ["--config", config])]);

test("the undo window is as long as the backup reaches back", async (page, cluster) => {
    await createOn(cluster, "kept", "1");
    await cluster.cairn(["produce", "kept"], "a\n");
    await show(page, "backup");

    await see(page.locator(".notice.good"), "Current:");
    await see(stat(page, "Undo window"), /^[\d.]+ (ms|s|min)$/);
    await see(stat(page, "Undo window"), "deleted records stay for 1 h");
    assert.deepEqual(await flaws(page), []);
});

test("a table's page has its location, and copies all lines for a reader", async (page, cluster) => {
    await createOn(cluster, "sales", "1,3", "iceberg.enable=true");
    await cluster.cairn(["produce", "sales"], "a\nb\nc\n");
    await show(page, "tables");
    await see(row(page, "sales"), /Active\s*Append\s*3/);

    await show(page, "tables/sales");
    await see(page, "s3://bucket/tables/");
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await click(page, "Copy lines for DuckDB");
    await see(page, "Copied the lines");
    assert.match(await page.evaluate(() => navigator.clipboard.readText()), /^ATTACH [^]*\nSELECT .*LIMIT 10;$/);

    const [first, second] = await Promise.all([0, 1].map(index => page.locator("main .card").nth(index).boundingBox()));
    assert.ok(second.y - first.y - first.height >= 10);
    assert.deepEqual(await flaws(page), []);
});

test("a tiered topic is offline and a table waits while their broker is down", async (page, cluster) => {
    await createOn(cluster, "cold", "3", "remote.storage.enable=true", "segment.ms=100", "local.retention.bytes=1");
    await cluster.cairn(["produce", "cold"], `${"x".repeat(999)}\n`.repeat(100));
    await show(page, "tiered-storage");
    await row(page, "cold").getByRole("cell").nth(2).filter({ hasText: "KiB" }).waitFor();

    await cluster.kill(cluster.nodes[2].process);
    await see(row(page, "cold"), "1 offline");
    assert.equal(await stat(page, "Remote").locator("b").innerText(), "–");
    assert.deepEqual(await flaws(page), []);
    await show(page, "tables");
    await see(row(page, "sales"), "Waiting");

    cluster.startNode(cluster.nodes[2]);
    await see(row(page, "sales"), /Active|Failing/);
    assert.doesNotMatch(await row(page, "sales").innerText(), /Failing/);
    await show(page, "tiered-storage");
    await see(stat(page, "Remote"), /^[\d.]+ KiB$/);
});

test("all three pages name a store that refuses uploads", async (page, cluster) => {
    await s3.denyUploads();
    await cluster.cairn(["produce", "cold"], "y\n");
    await cluster.cairn(["produce", "sales"], "d\n");

    await show(page, "tables/sales");
    await see(page, "Failing");
    await see(page, "AccessDenied");
    await show(page, "tiered-storage");
    await see(row(page, "Broker 3"), "AccessDenied");
    await show(page, "backup");
    await see(page, "AccessDenied");

    await s3.allowUploads();
    await see(page.locator(".notice.good"), "Current:");
});
