// Sending dead letters back to their source topic.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, logIn, show, submit } from "./browser.js";
import { waitFor } from "./cluster.js";
import { consoleTests, plainCluster, see } from "./fixture.js";

const ONE_REPLICA = { "share.coordinator.state.topic.replication.factor": 1, "share.coordinator.state.topic.num.partitions": 1 };
const test = consoleTests(plainCluster({ size: 1, secure: true, configs: () => ONE_REPLICA }));
const HEADERS = [{ name: "h", value: "1" }, { name: "h", value: { base64: "/w==" } }];

async function produce(cluster, topic, records) {
    await cluster.cairn(["topic", "create", topic]);
    await cluster.api("POST", `/v1/topics/${topic}/records`, { records });
}

async function read(cluster, topic, from = 0) {
    const { records } = await cluster.api("GET", `/v1/topics/${topic}/records?from=${from}`);
    return records.map(({ partition, key, value, headers }) => ({ partition, key, value, headers }));
}

async function values(cluster, topic, from) {
    return (await read(cluster, topic, from)).map(record => record.value);
}

function letter(topic, offset, value = null, partition = 0) {
    return { value, headers: Object.entries({ topic, partition, offset }).map(([name, text]) => ({ name: `__dlq.errors.${name}`, value: String(text) })) };
}

async function enter(page, path, user = "admin") {
    await logIn(page, user);
    await see(page.getByRole("banner"), `User:${user}`);
    await show(page, path);
}

/** Returns the results in the dialog's table, in its order. */
async function results(page) {
    return (await page.locator("dialog td:last-child").allInnerTexts()).map(text => text.replace("\n", ": "));
}

async function preview(page, button, ...options) {
    await click(page, button);
    for (const option of options) {
        await page.getByLabel(option).check();
    }
    await submit(page, "Preview");
    return results(page);
}

async function send(page) {
    await click(page.getByRole("dialog"), "Send back");
    await page.locator("dialog .report").waitFor();
    const found = await results(page);
    await click(page, "Close");
    return found;
}

function assertMatches(found, patterns) {
    assert.equal(found.length, patterns.length, found.join("\n"));
    patterns.forEach((pattern, index) => assert.match(found[index], pattern));
}

test("sends what a share group has rejected back to its partition, in order and once", async (page, cluster) => {
    const originals = ["a", null, { base64: "AAE=" }].map(value => ({ partition: 1, key: "k", value, headers: HEADERS }));
    await cluster.cairn(["kafka-features", "upgrade", "--feature", "share.version=2"]);
    await cluster.cairn(["topic", "create", "jobs", "--partitions", 2]);
    await cluster.cairn(["topic", "create", "dlq.jobs", "--config", "errors.deadletterqueue.group.enable=true"]);
    await cluster.cairn(["config", "set", "--group", "workers", "errors.deadletterqueue.topic.name=dlq.jobs", "share.auto.offset.reset=earliest"]);
    await cluster.api("POST", "/v1/topics/jobs/records", { records: originals });
    await cluster.cairn(["kafka-console-share-consumer", "--topic", "jobs", "--group", "workers", "--reject", "--max-messages", 3]);
    await waitFor(async () => (await read(cluster, "dlq.jobs")).length === 3, "the dead letters");

    await enter(page, "topics/dlq.jobs/messages?open=0-0");
    await preview(page, "Send back");
    await see(page, "Writes 1 record to jobs.");
    assert.deepEqual(await read(cluster, "jobs", 3), []);
    assert.deepEqual(await send(page), ["Sent: It is now at offset 3."]);

    await page.reload();
    assertMatches(await preview(page, "Send 3 back"), [/^Skip: It was sent as offset 3/, /^Send: .*tombstone/, /^Send: The original/]);
    assert.deepEqual(await flaws(page), []);
    await send(page);
    assert.deepEqual(await read(cluster, "jobs", 3), originals);

    assertMatches(await preview(page, "Send back", "has sent before"), [/^Send: .* It was sent as offset 3/]);
    await send(page);
    assert.deepEqual(await values(cluster, "jobs", 6), ["a"]);
});

test("skips what is gone, forged or repeated, and sends unverified records only on request", async (page, cluster) => {
    const cases = [
        [letter("__transaction_state", 0, "x"), /^Skip: .*internal topic/],
        [letter("absent", 0, "x"), /^Skip: Topic absent does not exist/],
        [letter("dlq.odd", 0), /^Skip: .*dead-letter topic itself/],
        [letter("odd", 0), /^Skip: The original has been deleted, and .* no copy/],
        [letter("odd", 1, "copy"), /^Skip: The original has been deleted, so the copy is unverified/],
        [letter("odd", 2, "forged"), /^Skip: The copy differs/],
        [letter("odd", 2, "v2"), /^Send: The original/],
        [letter("odd", 2, "v2"), /^Skip: Another dead letter/],
        [{ ...letter("odd", 3), timestamp: Date.now() - 60000 }, /^Skip: .*newer than the dead letter/],
        [letter("odd", 99, "x"), /^Skip: The partition ends before/],
        [letter("odd", 2, "v2", 7), /^Skip: Topic odd has no partition 7/],
        [letter("odd", "2e0"), /^Skip: .*errors.offset is not valid/],
        [letter("<img src=x>/..", 0), /^Skip: .*errors.topic is not valid/],
        [{ headers: [...letter("odd", 2).headers, ...letter("other", 2).headers] }, /^Skip: .*errors.topic is repeated/],
        [{ value: "plain" }, /^Skip: .*errors.topic is missing/],
    ];
    await cluster.cairn(["topic", "create", "__transaction_state"]);
    await produce(cluster, "odd", ["v0", "v1", "v2", "v3"].map(value => ({ value })));
    await cluster.api("POST", "/v1/topics/odd/delete-records", { offset: 2 });
    await produce(cluster, "dlq.odd", cases.map(([record]) => record));

    await enter(page, "topics/dlq.odd");
    assertMatches(await preview(page, "Send 15 back"), cases.map(([, pattern]) => pattern));
    await send(page);
    assert.deepEqual(await values(cluster, "odd", 4), ["v2"]);

    await preview(page, "Send 15 back", "unverified");
    await send(page);
    assert.deepEqual(await values(cluster, "odd", 4), ["v2", "copy", "v3"]);
});

test("stops at a lost response, says what was sent, and repeats nothing", async (page, cluster) => {
    await produce(cluster, "flaky", ["v0", "v1", "v2"].map(value => ({ value })));
    await produce(cluster, "dlq.flaky", [0, 1, 2].map(offset => letter("flaky", offset)));
    await page.route("**/dlq.flaky/send-back", async route => {
        const response = await route.fetch();
        await ((await response.json()).offset === 4 ? route.abort() : route.fulfill({ response }));
    });

    await enter(page, "topics/dlq.flaky");
    await preview(page, "Send 3 back");
    assertMatches(await send(page), [/^Sent/, /^Unknown: No response/, /^Not sent/]);
    assert.deepEqual(await values(cluster, "flaky", 3), ["v0", "v1"]);

    assertMatches(await preview(page, "Send 3 back"), [/^Skip: It was sent/, /^Skip: It may have been sent/, /^Send/]);
    await send(page);
    assert.deepEqual(await values(cluster, "flaky", 3), ["v0", "v1", "v2"]);
});

test("needs Write on the source topic, and Read to verify a copy", async (page, cluster) => {
    const allow = (operation, resourceName) =>
        cluster.api("POST", "/v1/acls", { acls: [{ principal: "User:alice", operation, resourceType: "TOPIC", resourceName }] });
    await produce(cluster, "guarded", [{ value: "v0", headers: HEADERS }]);
    await produce(cluster, "dlq.guarded", [letter("guarded", 0, "v0"), letter("secret", 0, "x")]);
    await allow("READ", "dlq.guarded");
    await allow("DESCRIBE", "guarded");

    await enter(page, "topics/dlq.guarded", "alice");
    assertMatches(await preview(page, "Send 2 back", "unverified"), [/^Send: The copy.* You may not read the original/, /^Skip: .*not authorized/]);
    assertMatches(await send(page), [/^Failed: .*TOPIC_AUTHORIZATION_FAILED/, /^Skipped/]);

    await allow("WRITE", "guarded");
    await preview(page, "Send 2 back", "unverified");
    await send(page);
    assert.deepEqual(await read(cluster, "guarded", 1), [{ partition: 0, key: null, value: "v0", headers: [] }]);
});
