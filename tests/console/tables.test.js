// Iceberg tables.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { flaws } from "./accessibility.js";
import { show } from "./browser.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const store = mkdtempSync(join(tmpdir(), "cairn-tables-"));
process.on("exit", () => rmSync(store, { recursive: true, force: true }));
const test = consoleTests(plainCluster({ size: 1, configs: () => ({ "iceberg.url": `file://${store}`, "iceberg.commit.interval.ms": 100 }) }));

test("lists a table, and shows its gap, its columns and the lines for readers", async (page, cluster) => {
    await show(page, "tables");
    await see(page.getByRole("main"), "No tables");

    await cluster.cairn(["topic", "create", "orders", "--partitions", "1", "--config", "iceberg.enable=true"]);
    await cluster.cairn(["produce", "orders"], "a\nb\nc\n");
    await see(row(page, "orders"), /Active\s*Append\s*3/);

    await cluster.cairn(["config", "set", "--topic", "orders", "iceberg.enable=false"]);
    await see(row(page, "orders"), "Disabled");
    await cluster.cairn(["produce", "orders"], "d\ne\n");
    await cluster.api("POST", "/v1/topics/orders/delete-records", { offset: -1 });
    await cluster.cairn(["config", "set", "--topic", "orders", "iceberg.enable=true"]);
    await see(row(page, "orders"), "1 gap");
    assert.deepEqual(await flaws(page), []);

    await page.getByRole("link", { name: "orders", exact: true }).click();
    await see(page.getByRole("table", { name: "Gaps" }), /3 to 4\s*Deleted before/);
    await see(page.getByRole("table", { name: "Columns" }), /_offset\s*long/);
    await see(page.getByRole("main"), /Erasure\s*No deadline, because iceberg.upsert is false/);
    await see(page.getByRole("main"), 'SELECT * FROM cairn.topics."orders"');
    assert.deepEqual(await flaws(page), []);
});
