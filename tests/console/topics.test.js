// Topics and groups: every change goes through the page, and is checked outside of it.
import assert from "node:assert/strict";
import { click, fill, show, submit } from "./browser.js";
import { waitFor } from "./cluster.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const test = consoleTests(plainCluster());
const lines = count => Array.from({ length: count }, (_, index) => `record ${index}\n`).join("");

test("creates a topic with the keyboard alone, and shows why a second one fails", async (page, cluster) => {
    await show(page, "topics");
    await see(page, `cairn topic create orders --bootstrap-server ${cluster.nodes[0].host}:9092`);
    await page.getByRole("button", { name: "Create topic" }).press("Enter");
    for (const text of ["orders", "4", "2", "retention.ms=86400000", ""]) {
        await page.keyboard.type(text);
        await page.keyboard.press("Tab");
    }
    await page.keyboard.press("Enter");
    await see(page, "4 partitions · replication factor 2");
    assert.equal(new URL(page.url()).hash, "#/topics/orders");
    assert.match(await cluster.cairn(["kafka-topics", "--describe", "--topic", "orders"]), /PartitionCount: 4.*retention.ms=86400000/);

    await show(page, "topics");
    await click(page, "Create topic");
    await fill(page, { Name: "orders" });
    await assert.rejects(submit(page, "Create"), /TOPIC_ALREADY_EXISTS/);
    await page.keyboard.press("Escape");
    assert.equal(await page.locator(":focus").innerText(), "Create topic");
});

test("changes and resets a config", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "tuned"]);
    const described = () => cluster.cairn(["kafka-topics", "--describe", "--topic", "tuned"]);
    await show(page, "topics/tuned/configs?q=retention");
    await click(page, "Edit retention.ms");
    await fill(page, { Value: "soon" });
    await assert.rejects(submit(page, "Save"), /INVALID_CONFIG/);
    await fill(page, { Value: "7200000" });
    await submit(page, "Save");
    await see(page, "7200000 (2 h)");
    await waitFor(async () => (await described()).includes("retention.ms=7200000"), "the config");
    await click(page, "Reset retention.ms");
    await submit(page, "Reset");
    await waitFor(async () => !(await described()).includes("retention.ms"), "the config to go");
});

test("asks before a config deletes records, also if they cannot be counted", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "precious", "--partitions", "1"]);
    await cluster.cairn(["produce", "precious"], lines(12));
    const isSet = async config => (await cluster.cairn(["kafka-topics", "--describe", "--topic", "precious"])).includes(config);
    await show(page, "topics/precious/configs?q=cleanup");
    await click(page, "Edit cleanup.policy");
    await fill(page, { Value: "compact" });
    await submit(page, "Save");
    await see(page.getByRole("dialog"), "this change deletes up to 12 of 12 records of topic precious");
    assert.equal(await isSet("cleanup.policy=compact"), false);

    await page.route("**/configs/preview", route => route.fulfill({ status: 503, json: { error: { code: "X", message: "<b>busy</b>" } } }));
    await fill(page, { Value: "compact,delete" }); // A change needs a new count.
    await submit(page, "Save");
    await see(page.getByRole("dialog"), "may delete records that cannot be counted: <b>busy</b>");
    assert.equal(await isSet("cleanup.policy=compact"), false);

    await click(page.getByRole("dialog"), "Save anyway");
    await waitFor(() => isSet("cleanup.policy=compact,delete"), "the config");
});

test("adds partitions, reassigns after a dry run, and elects the preferred leader", async (page, cluster) => {
    await cluster.cairn(["kafka-topics", "--create", "--topic", "moving", "--replica-assignment", "1:2"]);
    const first = async () => JSON.parse(await cluster.cairn(["topic", "describe", "moving", "-o", "json"]))[0];
    await show(page, "topics/moving/partitions");
    await click(page, "Reassign");
    await fill(page, { Replicas: "0: 3,1" });
    await submit(page, "Preview");
    await see(page, "1 partition would change");
    assert.deepEqual((await first()).replicas, [1, 2]);
    await submit(page, "Start reassignment");
    await waitFor(async () => String((await first()).replicas) === "3,1", "the reassignment");
    await click(page, "Elect leaders");
    await submit(page, "Elect leaders");
    await page.getByTitle("Broker 3: leader").waitFor();
    await click(page, "Add partitions");
    await fill(page, { "New total": "3" });
    await submit(page, "Add partitions");
    await see(page, "3 partitions · replication factor 2");
});

test("deletes records and a topic only after the topic's name is typed", async (page, cluster) => {
    await cluster.cairn(["produce", "doomed"], lines(10));
    await show(page, "topics/doomed/partitions");
    await click(page, "Delete records");
    await fill(page, { "Before offset": "8", "Type doomed to confirm": "doomed" });
    await submit(page, "Delete records");
    assert.equal(await cluster.cairn(["consume", "doomed", "--until-end"]), "record 8\nrecord 9\n");
    await click(page, "Delete topic");
    await fill(page, { "Type doomed to confirm": "domed" });
    await assert.rejects(submit(page, "Delete topic"), /Type doomed to confirm/);
    assert.match(await cluster.cairn(["topic", "list"]), /doomed/);
    await fill(page, { "Type doomed to confirm": "doomed" });
    await submit(page, "Delete topic");
    await waitFor(async () => !(await cluster.cairn(["topic", "list"])).includes("doomed"), "the topic to go");
});

test("resets a group's offsets after a preview, and deletes the group", async (page, cluster) => {
    const group = "team/billing #1?";
    await cluster.cairn(["produce", "bills"], lines(100));
    await cluster.cairn(["consume", "bills", "--group", group, "--count", 60]);
    await show(page, "groups");
    await page.getByRole("link", { name: group }).click();
    await click(page, "Reset offsets");
    await submit(page, "Preview");
    await see(page, "read 60 records again and skip 0");
    await fill(page, { "Reset to": "Shift by", "Records": "-15" }); // A change needs a new preview.
    await submit(page, "Preview");
    await see(page, "read 15 records again and skip 0");
    assert.equal((await cluster.api("GET", `/v1/groups/${encodeURIComponent(group)}`)).lag, 40);
    await submit(page, "Reset offsets");
    await row(page, "bills").getByRole("cell", { name: "55", exact: true }).waitFor();
    assert.equal(await cluster.cairn(["consume", "bills", "--group", group, "--count", 1]), "record 45\n");
    await click(page, "Delete group");
    await submit(page, "Delete group");
    await see(page, "No consumer groups");
});

test("keeps focus, typed text, selection and scroll position while rows come and move", async (page, cluster) => {
    const names = Array.from({ length: 30 }, (_, index) => `kept-${10 + index}`);
    await cluster.cairn(["topic", "create", ...names]);
    await show(page, "topics?sort=-partitions");
    await page.keyboard.press("/");
    await page.keyboard.type("kpt-");
    await page.keyboard.press("Home");
    await page.keyboard.press("ArrowRight");
    await see(page, "No match");
    await page.keyboard.type("e");
    await see(page, "30 topics");
    await cluster.api("POST", "/v1/topics", { name: "kept-00" });
    await see(page, "31 topics");
    assert.deepEqual(await page.locator(":focus").evaluate(input => [input.value, input.selectionStart]), ["kept-", 2]);

    const link = page.getByRole("link", { name: "kept-20" });
    await link.focus();
    await link.selectText();
    await cluster.api("POST", "/v1/topics/kept-20/partitions", { count: 5 });
    await page.locator("tbody tr:first-child", { hasText: "kept-20" }).waitFor();
    await page.evaluate(() => scrollTo(0, 100));
    await cluster.api("POST", "/v1/topics/kept-20/partitions", { count: 7 });
    await row(page, "kept-20").getByRole("cell", { name: "7", exact: true }).waitFor();
    assert.deepEqual(await page.evaluate(() => [document.activeElement.textContent, String(getSelection()), scrollY]), ["kept-20", "kept-20", 100]);

    await page.reload();
    await see(page, "31 topics");
    assert.equal(await page.getByLabel("Filter topics").inputValue(), "kept-");
});

test("shows a failover, and continues on another node when its own is killed", async (page, cluster) => {
    await cluster.cairn(["kafka-topics", "--create", "--topic", "steady", "--replica-assignment", "1:2:3"]);
    const tail = await page.context().browser().newPage();
    await tail.goto(`${cluster.nodes[0].url}/#/topics/steady/messages?start=live`);
    await show(page, "failovers");
    await see(page, "Connected to node 1");
    const produce = text => cluster.cairn(["produce", "steady"], `${text}\n`);
    await waitFor(async () => await produce("before") !== null && tail.getByRole("cell", { name: "before" }).count(), "the tail");

    await cluster.kill(cluster.nodes[0].process);
    await produce("after");
    await see(page, "Node 1 stopped responding");
    await see(page, "Node 1 failed");
    await see(page, /Broker [23] took over \d+ partition/);
    await see(page, /Clients waited at most/);
    await tail.getByRole("cell", { name: "after" }).waitFor();
    await tail.close();

    await show(page, "topics");
    await click(page, "Create topic");
    await fill(page, { "Name": "later", "Replication factor": "2" });
    await submit(page, "Create");
    await show(page, "");
    await see(page, "1 of 3 brokers down");
});
