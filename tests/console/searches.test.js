// A search, a link and a copy reach the record that they name, or say why they do not.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, download, show } from "./browser.js";
import { waitFor } from "./cluster.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const test = consoleTests(plainCluster({
    size: 1,
    configs: node => ({
        "schema.registry.listeners": `http://${node.host}:8081`,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
        "transaction.state.log.num.partitions": 1,
    }),
}));

function send(cluster, topic, values, query = "") {
    return cluster.api("POST", `/v1/topics/${topic}/records${query}`, { records: values.map(value => ({ value })) });
}

async function produce(cluster, topic, values, query) {
    await cluster.cairn(["topic", "create", topic, "--partitions", 1]);
    await send(cluster, topic, values, query);
}

function register(cluster, subject, ...names) {
    const fields = names.map(name => ({ name, type: "long", default: 0 }));
    return cluster.api("POST", `/v1/subjects/${subject}/versions`, { schema: JSON.stringify({ type: "record", name: subject, fields }) });
}

async function copied(page, name) {
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await click(page, `Copy ${name}`);
    await see(page, `Copied the ${name}`);
    return page.evaluate("navigator.clipboard.readText()");
}

test("finds characters that JSON has escaped, as does cairn consume", async (page, cluster) => {
    const values = [String.raw`{"city":"Z\u00fcrich \ud83d\ude00"}`, '{"city":"Zürich"}', String.raw`{"city":"Z\\u00fcrich"}`];
    await produce(cluster, "cities", values);
    await show(page, "topics/cities/messages?contains=Zürich");
    await see(page, /^2 messages$/);
    assert.deepEqual(await page.locator("mark").allTextContents(), ["Zürich", "Zürich"]);
    assert.equal(await cluster.cairn(["consume", "cities", "--until-end", "--contains", "h 😀"]), `${values[0]}\n`);
});

test("searches decoded records after a reload, whatever their subject is called", async (page, cluster) => {
    await register(cluster, "Payment", "cents");
    await produce(cluster, "paid", ['{"cents":4711}', '{"cents":5}'], "?valueSubject=Payment");
    await show(page, "topics/paid/messages?contains=4711");
    await page.reload();
    await see(page, /^1 message$/);

    const plain = Array(30).fill("plain");
    await produce(cluster, "buried", plain);
    await send(cluster, "buried", ['{"cents":4711}'], "?valueSubject=Payment");
    await send(cluster, "buried", plain);
    await show(page, "topics/buried/messages?contains=4711");
    await click(page, "Search decoded records");
    await see(page, /^1 message$/);
});

test("a record's schema link leads to its own version", async (page, cluster) => {
    await register(cluster, "Trip", "miles");
    await produce(cluster, "trips", ['{"miles":7}'], "?valueSubject=Trip");
    await register(cluster, "Trip", "miles", "stops");
    await show(page, "topics/trips");
    await row(page, "miles").getByRole("link").click();
    await page.getByRole("link", { name: "Trip", exact: true }).click();
    await page.getByRole("heading", { name: "Version 1" }).waitFor();
});

test("downloads by a filter that is typed but not searched", async (page, cluster) => {
    await produce(cluster, "typed", ["wanted", "other"]);
    await show(page, "topics/typed");
    await page.getByLabel("Contains").fill("want");
    assert.equal(JSON.parse((await download(page)).text).value, "wanted");
});

test("copies all of a long value, stored or decoded, or nothing", async (page, cluster) => {
    const long = `${"x ".repeat(20000)}the end`;
    await produce(cluster, "long", [long]);
    await show(page, "topics/long/messages?open=0-0");
    assert.equal(await copied(page, "value"), long);

    await cluster.api("POST", "/v1/topics/long/delete-records", { offset: -1 });
    await click(page, "Copy value");
    await see(page, "Nothing was copied. The record has been deleted.");

    await cluster.api("POST", "/v1/subjects/Text/versions", { schema: '"string"' });
    await produce(cluster, "texts", [JSON.stringify(long)], "?valueSubject=Text");
    await show(page, "topics/texts/messages?open=0-0");
    assert.equal(await copied(page, "value"), JSON.stringify(long));
});

test("an empty topic shows its first record when it arrives", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "quiet"]);
    await show(page, "topics/quiet");
    await see(page, "The topic has no messages");
    await send(cluster, "quiet", ["at last"]);
    await row(page, "at last").waitFor();
});

test("says that a transaction hides records, marks them, and links to an aborted one", async (page, cluster) => {
    const writer = ["kafka-producer-perf-test", "--topic", "ledger", "--payload-monotonic", "--transactional-id", "t", "--throughput", 1];
    await cluster.cairn(["topic", "create", "ledger", "--partitions", 1]);
    const open = cluster.background([...writer, "--num-records", 1000, "--transaction-duration-ms", 1000000]);
    await show(page, "topics/ledger/messages?start=oldest");
    await see(page, "A transaction is open");
    await click(page, "Show uncommitted records");
    await see(page.getByRole("table"), "Not stable");

    await cluster.kill(open);
    await cluster.cairn([...writer, "--num-records", 1]); // It aborts the transaction of its predecessor.
    await see(page.getByRole("table"), "Aborted");
    await click(page, "Search");
    await see(page.getByRole("table"), "Committed");
    await click(page, "Offset 0 of partition 0");
    assert.deepEqual(await flaws(page), []);

    const link = await copied(page, "link");
    await page.goto(link.replace("&transactions=all", ""));
    await see(page, "Offset 0 of partition 0 is not shown");
    await page.goto(link);
    await see(page.locator("tr.open"), "Aborted");
});

test("a live tail holds still while a record is open, and misses nothing", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "busy", "--partitions", 1]);
    await show(page, "topics/busy/messages?start=live");
    await waitFor(async () => await send(cluster, "busy", ["first"]) && row(page, "first").count(), "the tail to begin");
    await row(page, "first").first().getByRole("button").click();
    await see(page, "Held while a record is open");
    const before = await page.locator("td.value").allTextContents();

    await send(cluster, "busy", Array.from({ length: 300 }, (_, index) => `later ${index}`));
    await see(page, /3\d\d messages/);
    assert.deepEqual(await page.locator("td.value").allTextContents(), before);
    await page.locator("tr.open").getByRole("button").click();
    await row(page, "later 299").waitFor();
});
