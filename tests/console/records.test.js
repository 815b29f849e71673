// Downloading and republishing records, and showing them decoded.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { flaws } from "./accessibility.js";
import { click, download, fill, show, submit } from "./browser.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const test = consoleTests(plainCluster({ size: 1 }));
const BINARY = { base64: "/wDAgA==" };
const AWKWARD = [
    {
        key: BINARY,
        value: `\ufeff\u0000é😀\r\n${"x".repeat(100000)}`,
        headers: [{ name: "h", value: "1" }, { name: "h", value: BINARY }, { name: BINARY, value: null }, { name: "", value: "" }],
    },
    { key: "", value: null },
    { key: null, value: "" },
];

async function produce(cluster, topic, records, partitions = 1) {
    await cluster.cairn(["topic", "create", topic, "--partitions", partitions]);
    await cluster.api("POST", `/v1/topics/${topic}/records?partition=${partitions - 1}`, { records });
}

function consume(cluster, topic) {
    return cluster.cairn(["consume", topic, "--until-end", "-o", "json"]);
}

/** Returns each record's line from its key on. */
async function contents(cluster, topic) {
    return (await consume(cluster, topic)).trimEnd().split("\n").map(line => line.slice(line.indexOf('"key')));
}

function valuesOf(file) {
    return file.text.trimEnd().split("\n").map(line => JSON.parse(line).value);
}

/** Python reads the file, so that the quoting is checked by a parser that is not ours. */
function csvRows(file) {
    const script = "import csv, json; print(json.dumps(list(csv.DictReader(open(0, encoding='utf-8-sig', newline=''), strict=True))))";
    return JSON.parse(execFileSync("python3", ["-c", script], { input: file.text }));
}

test("downloads what cairn consume prints, oldest first", async (page, cluster) => {
    await produce(cluster, "exact", AWKWARD);
    await show(page, "topics/exact");
    const file = await download(page);
    assert.deepEqual(file, { name: "exact.jsonl", text: await consume(cluster, "exact") });
    await see(page, "Saved 3 records");

    await cluster.cairn(["topic", "create", "restored"]);
    await cluster.cairn(["produce", "restored", "--input", "json"], file.text);
    assert.deepEqual(await contents(cluster, "restored"), await contents(cluster, "exact"));
});

test("downloads more than it shows, and says when that is not all", async (page, cluster) => {
    const values = Array.from({ length: 6000 }, (_, index) => `v${index}`);
    await produce(cluster, "many", values.map(value => ({ value })));
    await show(page, "topics/many");
    assert.deepEqual(valuesOf(await download(page)), values);

    await show(page, "topics/many/messages?contains=v599");
    assert.equal((await download(page, { "Record limit": "11" })).name, "many.jsonl");
    const partial = await download(page, { "Record limit": "2" });
    assert.deepEqual([partial.name, valuesOf(partial)], ["many-partial.jsonl", ["v5998", "v5999"]]);
    await see(page.getByRole("dialog"), "More than 2 records match.");
    assert.deepEqual(await flaws(page), []);
});

test("says which records a download lacks, and why its search ended", async (page, cluster) => {
    await produce(cluster, "gaps", [{ value: "short" }, { value: "far too long" }, { value: "unread" }]);
    await show(page, "topics/gaps/messages?start=oldest");
    await page.route("**/records/export?*", route => route.request().url().includes("cursor=")
        ? route.fulfill({ status: 503, json: { error: { code: "LEADER_NOT_AVAILABLE", message: "no leader" } } })
        : route.continue({ url: route.request().url().replace(/limit=\d+/, "limit=2&maxFieldBytes=6") }));

    const file = await download(page);
    assert.deepEqual([file.name, valuesOf(file)], ["gaps-partial.jsonl", ["short"]]);
    await see(page.getByRole("dialog"), /The search failed: no leader\. Left out 1 record .* at offset 1 of partition 0/);
});

test("downloads CSV in which a formula stays text", async (page, cluster) => {
    const guarded = ["=1+1", "+1", "-1", "@SUM(A1)", "\tx", "\rx", "\nx", "  =1+1", "＝1+1", "007", "9007199254740993"];
    const unchanged = ['a,"b"\r\nc;d', "é😀日本", '{"a":-1}', "a=b", "42", "0.5", "'", ""];
    const inner = { "a;=1+1;": "a;'=1+1;", "a\r\n@b": "a\r\n'@b", 'a;"=1': "a;'\"=1" };
    const texts = [...guarded, ...unchanged, ...Object.keys(inner)];
    await produce(cluster, "sheet", texts.map(text => ({ key: text, value: text, headers: [{ name: "=h", value: "x;=1" }] })));
    await show(page, "topics/sheet");

    const file = await download(page, { Format: "CSV" });
    assert.equal(file.name, "sheet.csv");
    assert.ok(file.text.startsWith("\ufeffpartition,"));
    const rows = csvRows(file);
    const expected = [...guarded.map(text => `'${text}`), ...unchanged, ...Object.values(inner)];
    assert.deepEqual(rows.map(({ key, value }) => [key, value]), expected.map(text => [text, text]));

    const { timestamp } = JSON.parse((await consume(cluster, "sheet")).split("\n")[1]);
    assert.deepEqual(rows[1], {
        partition: "0", offset: "1", timestamp: new Date(timestamp).toISOString(), key: "'+1", value: "'+1",
        headers: `[{"name":"=h","value":"x;'=1"}]`, key_format: "text", value_format: "text",
    });
});

test("says in CSV what is binary, null or too long for a cell", async (page, cluster) => {
    await produce(cluster, "cells", [...AWKWARD, { key: "\u0000\u0001", value: `${"x".repeat(32766)}😀,=1+1` }]);
    await show(page, "topics/cells");
    const file = await download(page, { Format: "CSV" });
    const rows = csvRows(file);
    assert.deepEqual(rows.map(({ key, key_format, value, value_format }) => [key, key_format, value.length, value_format]), [
        [BINARY.base64, "base64", 32767, "base64 (cut)"], ["", "text", 0, "null"], ["", "null", 0, "text"], ["AAE=", "base64", 32766, "text (cut)"],
    ]);
    assert.deepEqual(JSON.parse(rows[0].headers), JSON.parse((await consume(cluster, "cells")).split("\n")[0]).headers);

    assert.equal(file.name, "cells-partial.csv");
    await see(page.getByRole("dialog"), "Cut 2 records at the 32,767 characters");
});

test("opens a record by a click on its row or by the keyboard, but not by selecting its text", async (page, cluster) => {
    await produce(cluster, "rows", [{ value: "some words to select" }]);
    await show(page, "topics/rows");
    const [cell, expander] = [page.locator("td.value"), page.locator("button.expand")];
    const isOpen = () => page.url().includes("open=0-0");

    await cell.click();
    await page.locator(".record").getByText("Timestamp").click();
    assert.ok(isOpen());
    await page.locator("td time").click();
    await page.locator(".record").waitFor({ state: "detached" });

    const { x, y, height } = await cell.boundingBox();
    await page.mouse.move(x + 14, y + height / 2);
    await page.mouse.down();
    await page.mouse.move(x + 300, y + height / 2, { steps: 4 });
    await page.mouse.up();
    assert.match(await page.evaluate(() => getSelection().toString()), /words to select/);
    assert.ok(!isOpen());

    await expander.click();
    await page.locator(".record").waitFor();
    await page.keyboard.press("Enter");
    await page.locator(".record").waitFor({ state: "detached" });
    await page.keyboard.press("Space");
    await page.locator(".record").waitFor();
});

test("republishes records byte for byte", async (page, cluster) => {
    await produce(cluster, "from", AWKWARD, 3);
    await cluster.cairn(["topic", "create", "to"]);
    const originals = await contents(cluster, "from");
    for (const offset of AWKWARD.keys()) {
        await show(page, `topics/from/messages?open=2-${offset}`);
        await click(page, "Republish");
        await fill(page, { Topic: "to" });
        await submit(page, "Republish");
    }
    assert.deepEqual(await contents(cluster, "to"), originals);

    await click(page, "Republish");
    await submit(page, "Republish");
    await page.getByRole("button", { name: "Offset 3 of partition 2" }).waitFor();
    assert.deepEqual(await contents(cluster, "from"), [...originals, originals[2]]);
});

test("republishes no other record in place of a deleted one", async (page, cluster) => {
    await produce(cluster, "shrinks", [{ value: "a" }, { value: "b" }]);
    await show(page, "topics/shrinks/messages?open=0-0");
    await click(page, "Republish");
    await fill(page, { Topic: "absent" });
    await assert.rejects(submit(page, "Republish"), /topic absent does not exist/);

    await cluster.api("POST", "/v1/topics/shrinks/delete-records", { offset: 1 });
    await fill(page, { Topic: "shrinks" });
    await assert.rejects(submit(page, "Republish"), /offset 0 of shrinks-0 has been deleted/);
    assert.equal((await contents(cluster, "shrinks")).length, 1);
});

test("decodes \\u escapes in JSON, except those that would mislead", async (page, cluster) => {
    const kept = String.raw`\u202e\u000a\u0022\u005c\ud83d\u200d\u00a0\udb40\udc41\\u00e9`;
    const value = String.raw`{"caf\u00e9":"\ud83d\uDE00\u003cb\u003e","n":9007199254740993,"f":1.10,"kept":"${kept}"}`;
    await produce(cluster, "escaped", [{ value }, { value: String.raw`C:\u00e9` }, { value: String.raw`"\u00e9"` }]);
    await show(page, "topics/escaped/messages?start=oldest&open=0-0");
    assert.deepEqual(await page.locator("td.value").allTextContents(),
        [`{"café":"😀<b>","n":9007199254740993,"f":1.10,"kept":"${kept}"}`, String.raw`C:\u00e9`, '"é"']);

    const record = page.locator(".record");
    await see(record, '"café": "😀<b>"');
    await see(record, kept);
    await click(record, "Text");
    await see(record, value);
});

test("right-to-left strings keep their places in JSON", async (page, cluster) => {
    await produce(cluster, "hebrew", [{ value: String.raw`{"\u05d0":"\u05d1"}` }]);
    await show(page, "topics/hebrew/messages?open=0-0");
    for (const scope of [page.locator("td.value"), page.locator(".payload")]) {
        const [name, value] = await Promise.all(["\u05d0", "\u05d1"].map(letter => scope.getByText(letter, { exact: true }).boundingBox()));
        assert.ok(name.x < value.x);
    }
});

test("shows __consumer_offsets decoded, and raw with the reason where it cannot", async (page, cluster) => {
    await cluster.cairn(["produce", "orders"], "a\nb\n");
    await cluster.cairn(["consume", "orders", "--group", "billing", "--until-end"]);
    await cluster.api("DELETE", "/v1/groups/billing");
    await cluster.cairn(["kafka-console-producer", "--topic", "__consumer_offsets", "--producer-property", "client.id=__admin_client",
        "--property", "parse.key=true"], "zz\tjunk\n");
    await show(page, "topics/__consumer_offsets");
    await see(row(page, /Offset commit.*tombstone/), "billing orders 0");

    await row(page, '{"offset":2,').first().getByRole("button").click();
    await see(page.locator(".record"), '"offset": 2');
    await see(page.locator(".record"), '"group": "billing"');
    assert.deepEqual(await flaws(page), []);

    await row(page, "Not decoded").getByRole("button").click();
    await see(page.locator(".record"), "shown raw, because the key has record type 31354");
    await see(page.locator(".record"), "junk");
});
