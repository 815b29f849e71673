// Deleted topics: every change goes through the page, and is checked outside of it.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, fill, show, submit } from "./browser.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const test = consoleTests(plainCluster({ size: 1 }));
const read = (cluster, topic) => cluster.cairn(["consume", topic, "--until-end"]);
const deletedNames = async cluster => (await cluster.api("GET", "/v1/deleted-topics")).topics.map(topic => topic.name);

async function create(cluster, topic, text, ...options) {
    await cluster.cairn(["topic", "create", topic, ...options]);
    await cluster.cairn(["produce", topic], text);
}

async function createDeleted(cluster, topic, text, ...options) {
    await create(cluster, topic, text, ...options);
    await cluster.cairn(["topic", "delete", topic]);
}

/** Submits the dialog, and closes the report that has this warning. */
async function undelete(page, warning, action = "Undelete") {
    const dialog = page.getByRole("dialog");
    await click(dialog, action);
    await see(dialog, warning);
    await click(dialog, "Close");
}

test("deletes a topic, says for how long it is kept, and undeletes it", async (page, cluster) => {
    await create(cluster, "orders", "paid\n");
    await show(page, "topics/orders");
    await click(page, "Delete topic");
    await see(page.getByRole("dialog"), "It can be undeleted for 1 d");
    await fill(page, { "Type orders to confirm": "orders" });
    await submit(page, "Delete topic");

    await page.getByRole("link", { name: "Deleted topics" }).click();
    await see(row(page, "orders"), "ANONYMOUS");
    assert.deepEqual(await flaws(page), []);

    await click(page, "Undelete orders");
    assert.deepEqual(await flaws(page), []);
    await undelete(page, "Retention applies again");
    await see(page, "No deleted topics");
    assert.equal(await read(cluster, "orders"), "paid\n");
});

test("undeletes in place of a newer topic, and that one under another name", async (page, cluster) => {
    await createDeleted(cluster, "bills", "old\n");
    await create(cluster, "bills", "new\n");
    const [{ id }] = (await cluster.api("GET", "/v1/deleted-topics")).topics;
    await show(page, "topics?deleted=1");

    await click(page, "Undelete bills");
    await assert.rejects(submit(page, "Undelete"), /Topic 'bills' exists/);
    await page.getByLabel("Replace the topic that has this name").check();
    await submit(page, "Undelete");
    await see(page, "the topic that is now named bills is deleted");
    await undelete(page, "replaced topic", "Undelete anyway");
    await row(page, id).waitFor({ state: "detached" });

    await click(page, "Undelete bills");
    await fill(page, { Name: "bills-new" });
    await undelete(page, "Restart");
    assert.deepEqual([await read(cluster, "bills"), await read(cluster, "bills-new")], ["old\n", "new\n"]);
});

test("takes a longer retention, but no shorter one", async (page, cluster) => {
    await createDeleted(cluster, "brief", "kept\n", "--config", "retention.ms=60000");
    await show(page, "topics?deleted=1");
    await click(page, "Undelete brief");
    await fill(page, { "retention.ms": "1" });
    await assert.rejects(submit(page, "Undelete"), /would keep less/);

    await fill(page, { "retention.ms": "-1" });
    await submit(page, "Undelete");
    assert.equal(await read(cluster, "brief"), "kept\n");
});

test("deletes permanently after asking, and spares the newer topic of that name", async (page, cluster) => {
    await createDeleted(cluster, "scratch", "old\n");
    await create(cluster, "scratch", "new\n");
    await show(page, "topics?deleted=1");
    await click(page, "Delete permanently scratch");
    await fill(page, { "Type scratch to confirm": "scrap" });
    await assert.rejects(submit(page, "Delete permanently"), /Type scratch to confirm/);
    assert.deepEqual(await deletedNames(cluster), ["scratch"]);

    await fill(page, { "Type scratch to confirm": "scratch" });
    await submit(page, "Delete permanently");
    assert.deepEqual([await deletedNames(cluster), await read(cluster, "scratch")], [[], "new\n"]);
});

test("shows a full disk as text, and says when a topic cannot be undeleted", async (page, cluster) => {
    const json = { retentionMs: 0, fullDisk: "Broker 1 was short of space in <b>/data</b>.", topics: [] };
    await page.route("**/v1/deleted-topics", route => route.fulfill({ json }));
    await show(page, "topics?deleted=1");
    await see(page, json.fullDisk);
    await see(page, "This cluster keeps no deleted topics");

    await cluster.cairn(["topic", "create", "final"]);
    await show(page, "topics/final");
    await click(page, "Delete topic");
    await see(page.getByRole("dialog"), "It cannot be undeleted, because deleted.topic.retention.ms is 0.");
});
