// The topics in which the cluster keeps its own state.
import assert from "node:assert/strict";
import { show } from "./browser.js";
import { consoleTests, plainCluster, see } from "./fixture.js";

const test = consoleTests(plainCluster());

test("offers to delete an ordinary topic and its records, but not an internal one", async (page, cluster) => {
    for (const [topic, offered] of [["__mine", ["Delete topic", "Delete records"]], ["__consumer_offsets", []], ["__transaction_state", []]]) {
        await cluster.cairn(["kafka-topics", "--create", "--if-not-exists", "--topic", topic, "--partitions", "2"]);
        await show(page, `topics/${topic}/partitions`);
        await page.getByRole("heading", { name: topic }).waitFor();
        await see(page, "Elect leaders");
        assert.deepEqual(await page.getByRole("button", { name: "Delete" }).allInnerTexts(), offered);
    }
});

test("offers no Delete before it knows the topic", async page => {
    await page.route("**/v1/topics/__share_group_state*", () => {});
    await show(page, "topics/__share_group_state/partitions");
    await page.getByRole("button", { name: "Produce" }).waitFor();
    assert.equal(await page.getByRole("button", { name: "Delete" }).count(), 0);
});
