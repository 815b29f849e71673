// Producing, browsing and searching records.
import assert from "node:assert/strict";
import { click, fill, show, submit } from "./browser.js";
import { waitFor } from "./cluster.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const test = consoleTests(plainCluster({ size: 1 }));
const SCRIPT = "<script>alert(1)</script><img src=x onerror=alert(2)>";

function values(page) {
    return page.locator("td.value").allTextContents();
}

async function produce(cluster, topic, records) {
    await cluster.cairn(["topic", "create", topic]);
    await cluster.api("POST", `/v1/topics/${topic}/records`, { records });
}

test("produces a record, and shows it as JSON, text and hex", async (page, cluster) => {
    const value = '{"id":9007199254740993,"a":{"b":{"deep":true}}}';
    await cluster.cairn(["topic", "create", "made"]);
    await show(page, "topics/made");
    await click(page, "Produce");
    await fill(page, { Key: "k1", Value: value, Headers: "trace=a=b" });
    await submit(page, "Produce");
    assert.equal(await cluster.cairn(["consume", "made", "--until-end", "--format", "%k %s"]), `k1 ${value}`);
    await click(page, "Offset 0 of partition 0");
    const record = page.locator(".record");
    await see(record, '"id": 9007199254740993');
    await see(record, "a=b");
    assert.equal(await record.getByText('"deep"').isVisible(), false);
    await record.getByText('"b"').click();
    await see(record, '"deep"');
    await click(record.getByRole("group", { name: "Value format" }), "Hex");
    await see(record, /0000 {2}7b 22 69 64/);
});

test("shows scripts, control characters and bytes as text", async (page, cluster) => {
    await produce(cluster, "hostile", [
        { key: SCRIPT, value: JSON.stringify({ [SCRIPT]: SCRIPT }), headers: [{ name: SCRIPT, value: SCRIPT }] },
        { value: "a\u202eb\u001b[31m" }, { value: { base64: "/wD+" } }, { key: "gone", value: null }, { value: "[".repeat(5000) + "]".repeat(5000) },
    ]);
    await cluster.cairn(["consume", "hostile", "--group", SCRIPT, "--count", 1]);
    await show(page, "topics/hostile/messages?start=oldest&open=0-0");
    assert.deepEqual((await values(page)).slice(1, 4), ["a\\u202eb\\u001b[31m", "hex ff 00 fe", "null"]);
    assert.equal((await page.locator(".record").innerText()).split(SCRIPT).length - 1, 5);
    assert.equal(await page.locator("main script, main img").count(), 0);
    await click(page, "Offset 4 of partition 0");
    await see(page.locator(".record"), "[[[[");
    await show(page, "groups");
    await page.getByRole("link", { name: SCRIPT }).click();
    await page.getByRole("heading", { name: SCRIPT }).waitFor();
    assert.equal(await page.locator("main script, main img").count(), 0);
});

test("pages from the newest record, and jumps to an offset and a time", async (page, cluster) => {
    const start = Math.floor(Date.now() / 1000) * 1000 - 200000;
    await produce(cluster, "paged", Array.from({ length: 120 }, (_, index) => ({ key: `k${index % 40}`, value: `v${index}`, timestamp: start + 1000 * index })));
    await show(page, "topics/paged");
    await see(page, "50 messages");
    await click(page, "Load more");
    await see(page, "100 messages");
    assert.deepEqual(await values(page), Array.from({ length: 100 }, (_, index) => `v${119 - index}`));
    await page.getByLabel("Show").selectOption("From offset");
    await page.getByRole("spinbutton", { name: "Offset" }).fill("117");
    await page.keyboard.press("Enter");
    await see(page, /^3 messages/);
    assert.deepEqual(await values(page), ["v117", "v118", "v119"]);
    await show(page, `topics/paged/messages?start=time&time=${start + 30000}&key=k7`);
    await click(page, "Search"); // The time goes through its field and back.
    await see(page, /^2 messages/);
    assert.deepEqual(await values(page), ["v47", "v87"]);
});

test("loads the rest of a long value on request", async (page, cluster) => {
    await produce(cluster, "long", [{ value: `${"x ".repeat(20000)}the end` }]);
    await show(page, "topics/long/messages?open=0-0");
    await see(page, "first 16 KiB of 39.1 KiB");
    await click(page, "Load up to 1 MiB");
    await see(page, "the end");
});

test("finds one record among a million, and can cancel and continue", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "haystack", "--partitions", 3]);
    await cluster.cairn(["produce", "haystack"], Array.from({ length: 1000000 }, (_, index) => index === 123456 ? "the needle\n" : `straw ${index}\n`).join(""));
    await show(page, "topics/haystack");
    await page.route("**/records?*", () => {}, { times: 1 }); // The first request stays open.
    const held = page.waitForRequest(/needle/);
    await page.getByLabel("Contains").fill("needle");
    await page.keyboard.press("Enter");
    await held; // A request that is cancelled before it reaches the route would leave it to the next one.
    const aborted = page.waitForEvent("requestfailed", request => request.url().includes("needle"));
    await click(page, "Cancel");
    await aborted;
    await click(page, "Continue");
    await see(page, "Searched 1,000,000 of 1,000,000 records");
    assert.deepEqual(await values(page), ["the needle"]);
    assert.equal(await page.locator("mark").innerText(), "needle");
    assert.match(page.url(), /contains=needle/);
});

test("tails a topic, and misses nothing while it is paused", async (page, cluster) => {
    await cluster.cairn(["produce", "tailed"], "old\n");
    await show(page, "topics/tailed/messages?start=live");
    const send = value => cluster.api("POST", "/v1/topics/tailed/records", { value });
    await waitFor(async () => await send("first") && row(page, "first").count(), "the tail to begin");
    await click(page, "Pause");
    await send("second");
    await click(page, "Resume");
    await send("third");
    await see(page, "third");
    assert.deepEqual((await values(page)).filter(value => value !== "first"), ["third", "second"]);
});

test("the tail of a hidden tab closes its connection, and misses nothing", async (page, cluster) => {
    const send = value => cluster.api("POST", "/v1/topics/hidden/records", { value });
    const closing = () => page.waitForEvent("requestfailed", request => request.url().includes("/records/tail"));
    const setHidden = value => page.evaluate(`
        Object.defineProperty(document, "hidden", { value: ${value}, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));`);
    await cluster.cairn(["produce", "hidden"], "old\n");
    await show(page, "topics/hidden/messages");
    await see(page, /^old$/);

    await setHidden(true);
    await Promise.all([closing(), page.evaluate('location.hash += "?start=live"')]);
    await send("one");
    await setHidden(false);
    await see(page, /^one$/);

    await Promise.all([closing(), setHidden(true)]);
    await send("two");
    await setHidden(false);
    await see(page, /^two$/);
    assert.deepEqual(await values(page), ["two", "one"]);
});

test("draws and fetches one page of 10,000 topics", async (page, cluster) => {
    const names = Array.from({ length: 10000 }, (_, index) => `many-${String(index).padStart(4, "0")}`);
    while (names.length) {
        await cluster.cairn(["topic", "create", ...names.splice(0, 2000)]);
    }
    await waitFor(async () => (await cluster.api("GET", "/v1/topics?contains=many-&limit=1")).total === 10000, "the topics");
    const response = page.waitForResponse(/\/v1\/topics\?/);
    await show(page, "topics?q=many-");
    assert.equal((await (await response).json()).topics.length, 50);
    await see(page, "1–50 of 10,000");
    assert.ok(await page.locator("*").count() < 1500);
    await click(page, "Next");
    await see(page, "many-0099");
    await page.getByLabel("Filter topics").fill("y-9876");
    await see(page, /^1 topic$/);
    await page.getByRole("link", { name: "many-9876" }).click();
    await see(page, "The topic has no messages");
});
