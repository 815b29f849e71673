// The schema registry in the console: decoded records, producing by a schema, and the pages of subjects.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, download, fill, show, submit } from "./browser.js";
import { Cluster } from "./cluster.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";
import { addRefunds } from "./shop.js";

const MARKUP = "<img src=x onerror=alert(1)>";

const test = consoleTests(async cleanUp => {
    const cluster = await plainCluster({ size: 1, configs: node => ({ "schema.registry.listeners": `http://${node.host}:8081` }) })(cleanUp);
    await addRefunds(cluster);
    return cluster;
});

async function records(cluster, topic) {
    return (await cluster.api("GET", `/v1/topics/${topic}/records`)).records;
}

test("shows records decoded and exact, and keeps their bytes", async (page, cluster) => {
    const [first] = await records(cluster, "refunds");
    await show(page, "topics/refunds/messages");
    await page.getByLabel("Match").waitFor();
    await page.getByLabel("Contains").fill('"orderId":9007199254740993');
    await page.keyboard.press("Enter");
    await see(page, /^1 message$/);
    await row(page, "Lisbon").getByRole("button").click();
    const value = page.getByRole("group", { name: "Value", exact: true });
    assert.match(await value.innerText(), /"orderId": 9007199254740993/);
    assert.deepEqual(await flaws(page), []);

    await click(page.getByRole("group", { name: "Value format" }), "Hex");
    await see(value, "0000  00 00 00 00 03");
    await cluster.cairn(["topic", "create", "copies"]);
    await click(page, "Republish");
    await fill(page, { Topic: "copies" });
    await submit(page, "Republish");
    assert.deepEqual((await records(cluster, "copies"))[0].value, first.value);

    const file = await download(page);
    const [line] = (await cluster.cairn(["consume", "refunds", "--until-end", "-o", "json"])).split("\n");
    assert.equal(file.text, `${line}\n`);

    await page.getByLabel("Match").selectOption("Stored");
    await see(page, "No message matches");

    // This topic has no subject, so only its records show that it has schemas.
    await show(page, "topics/copies/messages");
    await page.getByLabel("Match").waitFor();
    await page.getByRole("link", { name: "Avro, id 3" }).click();
    await see(page, "With schema id 3");
    await row(page, "refunds-value").waitFor();
    assert.equal(await row(page, "shop.Money").count(), 0);
});

test("downloads records decoded, and says which did not decode", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "mixed"]);
    const [{ value }] = await records(cluster, "refunds");
    await cluster.api("POST", "/v1/topics/mixed/records", { records: [{ key: value, value }, { value: "plain" }, { value: { base64: "AAAAJw8=" } }] });
    await show(page, "topics/mixed/messages");
    await page.getByLabel("Match").waitFor();

    const lines = await download(page, { Format: "JSON lines, decoded" });
    assert.deepEqual(lines, { name: "mixed.jsonl", text: await cluster.cairn(["consume", "mixed", "--decode", "--until-end", "-o", "json"]) });
    await see(page.getByRole("dialog"), /Could not decode 1 record.*offset 2 of partition 0: .*Schema 9999 not found/);
    await click(page, "Close");

    const rows = (await download(page, { Format: "CSV, decoded" })).text.split("\r\n");
    assert.match(rows[1], /(,"\{""orderId"":9007199254740993,.*""Lisbon""\}"){2},,decoded,decoded$/);
    assert.match(rows[2], /,,"plain",,null,text$/);
    assert.match(rows[3], /,,"AAAAJw8=",,null,base64$/);
    await click(page, "Close");

    await show(page, "topics/mixed/messages?contains=Lisbon");
    assert.match((await download(page, { Format: "CSV" })).text, /^.*\r\n.*,base64,base64\r\n$/);
    await assert.rejects(cluster.api("GET", "/v1/topics/mixed/records/export?decodeLine=true"), /400.*needs schemas=true/);
});

test("follows a link in a record's row", async page => {
    await show(page, "topics/refunds/messages");
    await row(page, "Lisbon").getByRole("link").click();
    await see(page, "With schema id 3");
    await page.goBack();
    await row(page, "Lisbon").waitFor();
    assert.doesNotMatch(page.url(), /open=/);
});

test("warns of a record that another context's schema decodes", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "moved"]);
    await cluster.api("POST", "/v1/subjects/:.other:moved-value/versions", { schema: '"long"' });
    await cluster.api("POST", "/v1/topics/moved/records?valueSubject=:.other:moved-value", { value: "7" });
    await cluster.api("POST", "/v1/subjects/moved-key/versions", { schema: '"string"' });
    await show(page, "topics/moved/messages");
    await row(page, ":.other:moved-value").getByRole("button").click();
    await see(page, /The value is decoded by :.other:moved-value/);
});

test("produces by a subject, and says why a record does not encode or decode", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "counts"]);
    const { id } = await cluster.api("POST", "/v1/subjects/counts-value/versions", { schema: '"long"' });
    await cluster.api("POST", "/v1/topics/counts/records", { value: { base64: btoa("\0\0\0\x27\x0f") } });
    await show(page, "topics/counts/messages");
    await page.getByRole("link", { name: "counts-value" }).waitFor();
    await row(page, "Not decoded").getByRole("button").click();
    await see(page, /The value is shown raw.*Schema 9999 not found/);

    await click(page, "Produce");
    await fill(page, { Value: '"many"' });
    await assert.rejects(submit(page, "Produce"), /the value of record 1 cannot be encoded/);
    assert.deepEqual(await flaws(page), []);
    await fill(page, { Value: "9223372036854775807" });
    await submit(page, "Produce");
    await row(page, "9223372036854775807").waitFor();
    assert.equal((await records(cluster, "counts"))[1].value.base64, btoa(`\0\0\0\0${String.fromCharCode(id)}\xfe${"\xff".repeat(8)}\x01`));
});

test("shows a subject's versions, references and changes, and checks a schema", async page => {
    await show(page, "topics/refunds/messages");
    await page.getByRole("link", { name: "refunds-value" }).click();
    await see(page, "2 versions · compatibility BACKWARD");
    const text = page.getByRole("group", { name: "Schema", exact: true });
    assert.match(await text.innerText(), /^ {4}\{"name": "city", "type": "string", "default": ""\}$/m);
    await page.getByRole("combobox", { name: "Version" }).selectOption("1");
    await page.getByRole("heading", { name: "Version 1" }).waitFor();
    assert.doesNotMatch(await text.innerText(), /city/);
    assert.equal(await row(page, "shop.Money").getByRole("link").getAttribute("href"), "#/schemas/shop.Money?version=1");
    assert.deepEqual(await flaws(page), []);

    await page.getByRole("link", { name: "Compare versions" }).click();
    await see(page, "1 line added, 0 removed");
    assert.deepEqual(await page.locator("ins, del").allInnerTexts(), ['+     {"name": "city", "type": "string", "default": ""}']);
    assert.deepEqual(await flaws(page), []);

    await page.getByRole("link", { name: "Check compatibility" }).click();
    const schema = page.getByRole("textbox", { name: "Schema", exact: true });
    const latest = await schema.inputValue();
    await schema.fill(latest.replace('"type": "long"', '"type": "boolean"'));
    await click(page, "Check");
    await see(page, "Not compatible");
    assert.match(await page.locator(".notice ul").innerText(), /orderId|fields\/0/);
    assert.deepEqual(await flaws(page), []);

    await schema.fill(latest.replace('"OTHER"', '"OTHER", "LOST"'));
    await click(page, "Check");
    await click(page, "Register it");
    await submit(page, "Register");
    await see(page, "3 versions");
    await see(text, "LOST");
});

test("registers and deletes a subject whose name and schema hold markup", async (page, cluster) => {
    const name = `../${MARKUP}`;
    await show(page, "schemas");
    await click(page, "Register schema");
    await fill(page, { Subject: name, Type: "JSON Schema", Schema: `{"title": "${MARKUP}", "maximum": 18446744073709551615}` });
    await submit(page, "Register");
    await page.getByRole("heading", { name }).waitFor();
    assert.equal(await page.getByRole("group", { name: "Schema", exact: true }).innerText(), `{\n  "title": "${MARKUP}",\n  "maximum": 18446744073709551615\n}`);

    await click(page, "Delete subject");
    await page.getByLabel("to confirm").fill(name);
    await submit(page, "Delete subject");
    await row(page, "refunds-value").waitFor();
    assert.equal((await cluster.api("GET", "/v1/subjects?contains=img")).total, 0);
});

test("a diff of any two texts leads from one to the other", async page => {
    const failures = await page.evaluate(async () => {
        const { diffLines } = await import("./schemas/diff.js");
        let seed = 1;
        const random = limit => (seed = seed * 48271 % 2147483647) % limit;
        const text = count => Array.from({ length: count }, () => "abc"[random(3)]);
        const without = (lines, mark) => lines.filter(line => line.mark !== mark).map(line => line.text).join("");
        const pairs = [...Array.from({ length: 500 }, () => [text(random(9)), text(random(9))]), [text(3000), text(3000)]];
        return pairs.filter(([before, after]) => {
            const lines = diffLines(before, after);
            return without(lines, "+") !== before.join("") || without(lines, "-") !== after.join("");
        });
    });
    assert.deepEqual(failures, []);
});

test("says how to get a registry, and shows binary records as they are without one", async page => {
    const cluster = new Cluster({ size: 1 });
    try {
        await cluster.start();
        await cluster.cairn(["topic", "create", "binary"]);
        await cluster.api("POST", "/v1/topics/binary/records", { value: { base64: "AAAAAAEC" } });
        await page.goto(`${cluster.nodes[0].url}/#/schemas`);
        await see(page, "schema.registry.listeners=");
        assert.deepEqual(await flaws(page), []);

        await show(page, "topics/binary/messages");
        await row(page, "00 00 00 00 01 02").getByRole("button").click();
        await page.locator(".record").waitFor();
        assert.equal(await page.locator(".notice").count(), 0);
    } finally {
        await cluster.close();
    }
});
