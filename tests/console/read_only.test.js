// The console of a node without admin.access=full, and of a node that is only a controller.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, show } from "./browser.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

function configs(node, cluster) {
    const roles = node.id === 1
        ? { "process.roles": "broker", "listeners": `PLAINTEXT://${node.host}:9092`, "admin.access": "read-only" }
        : { "process.roles": "controller", "listeners": `CONTROLLER://${node.host}:9093` };
    return { ...roles, "controller.quorum.voters": `2@${cluster.nodes[1].host}:9093`, "default.replication.factor": 1, "offsets.topic.replication.factor": 1 };
}

const test = consoleTests(plainCluster({ size: 2, configs }, 1));

test("without full access it shows health, topics and groups, and says how to get the rest", async (page, cluster) => {
    const refused = [];
    page.on("response", response => response.status() >= 400 && refused.push(response.url()));
    await cluster.cairn(["produce", "orders"], "top secret\n".repeat(30));
    await cluster.cairn(["consume", "orders", "--group", "billing", "--count", 10]);
    await see(page, "All replicas in sync: 1 of 1 broker up");
    await see(page, "admin.access=full");
    await see(page, "Created orders");
    const views = { "": "Quorum voters: 2", "topics": "orders", "topics/orders": "30", "groups": "billing", "groups/billing": "joined" };
    for (const [path, text] of Object.entries(views)) {
        await show(page, path);
        await see(page.getByRole("main"), text);
        assert.equal(await page.getByRole("main").getByRole("button").count(), 0);
        assert.deepEqual(await flaws(page), [], path);
    }
    await row(page, "orders").getByRole("cell", { name: "20", exact: true }).waitFor();
    assert.deepEqual(refused, []);
});

test("a lag that leaves out a partition is shown as a lower bound", async page => {
    const partitions = [{ topic: "t", partition: 0, offset: 3, end: 10, lag: 7 }, { topic: "t", partition: 1, offset: 3, end: -1, lag: -1 }];
    const group = { id: "partial", state: "Empty", type: "classic", coordinator: 1, members: 0, lag: 7, rebalances: [], partitionCount: 2, partitions };
    await page.route("**/v1/groups", route => route.fulfill({ json: { groupCount: 1, groups: [group] } }));
    await page.reload();

    for (const [path, text] of Object.entries({ "": "records or more", "groups": "at least 7", "groups/partial": "at least 7" })) {
        await show(page, path);
        await see(page.getByRole("main"), text);
    }
});

test("follows a link of the form #topic%20NAME", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "linked"]);
    await page.goto("about:blank");
    await page.goto(`${cluster.nodes[0].url}/#topic%20linked`);
    await page.getByRole("heading", { name: "linked" }).waitFor();
});

test("remembers the theme", async page => {
    const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
    const light = await background();
    await click(page, "Switch to the dark theme");
    await page.reload();
    await page.getByRole("button", { name: "Switch to the light theme" }).waitFor();
    assert.notEqual(await background(), light);
});

test("a controller shows the read-only console, and says when no node responds", async (page, cluster) => {
    await page.goto(cluster.nodes[1].url);
    await see(page, "Read-only console");
    await see(page, "All replicas in sync: 1 of 1 broker up");
    await cluster.kill(cluster.nodes[1].process);
    await see(page, "No node responds");
    await see(page, "Quorum voters: 2");
});
