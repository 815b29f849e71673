// The racks on the page of the brokers.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { show } from "./browser.js";
import { consoleTests, plainCluster } from "./fixture.js";

const test = consoleTests(plainCluster({ configs: node => ({ "broker.rack": node.id < 3 ? "<b>east" : "west" }) }));

test("shows what the loss of each rack would cost, and a rack's name as text", async (page, cluster) => {
    await cluster.cairn(["kafka-topics", "--create", "--topic", "orders", "--replica-assignment", "1:2"]);
    await show(page, "brokers");
    const rows = page.getByRole("table", { name: "Racks" }).getByRole("row");
    await rows.filter({ hasText: /^<b>east1, 21, 2110Stops$/ }).waitFor();
    await rows.filter({ hasText: /^west33000Survives$/ }).waitFor();
    assert.deepEqual(await flaws(page), []);
});
