// The commands that the console offers for copying, and the address in them.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { dirname, resolve } from "node:path";
import { test as plainTest } from "node:test";
import { commandLine, parseListener } from "../../broker/front/console/lib/address.js";
import { show } from "./browser.js";
import { GUARD_MS } from "./cluster.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const COMPOSE = "INTERNAL://cairn1:9092 EXTERNAL://127.0.0.1:19092";
const POD = "cairn-0.cairn-headless.shop.svc.cluster.local";
const ADDRESSES = [
    [COMPOSE, "localhost", "127.0.0.1:19092"],
    [COMPOSE, "127.0.0.1", "127.0.0.1:19092"],
    [COMPOSE, "[::1]", "127.0.0.1:19092"],
    [COMPOSE, "192.0.2.7", "127.0.0.1:19092"],
    [COMPOSE, "cairn1", "cairn1:9092"],
    ["PLAINTEXT://localhost:9092", "127.0.0.1", "localhost:9092"],
    ["BROKER://172.17.0.2:9093 PLAINTEXT://localhost:32771", "localhost", "localhost:32771"],
    [`INTERNAL://${POD}:9092 EXTERNAL://192.0.2.7:30093`, "localhost", "192.0.2.7:30093"],
    [`INTERNAL://${POD}:9092`, "cairn-0.cairn-headless.shop", `${POD}:9092`],
    ["INTERNAL://10.0.0.5:9092 CLIENTS://kafka.example.com:9094", "console.example.com", "kafka.example.com:9094"],
    ["LOCAL://localhost:9099 CLIENTS://kafka1:9092", "kafka1.example.com", "kafka1:9092"],
    ["INTERNAL://cairn1:9092 EXTERNAL://::1:19092", "localhost", "'[::1]:19092'"],
];

function commandFor(listeners, consoleHost) {
    return commandLine(["topic", "list"], listeners.split(" ").map(parseListener), consoleHost);
}

plainTest("takes the listener that is most like the console's host", () => {
    for (const [listeners, consoleHost, address] of ADDRESSES) {
        assert.equal(commandFor(listeners, consoleHost), `cairn topic list --bootstrap-server ${address}`, `${listeners} from ${consoleHost}`);
    }
    assert.equal(commandFor(`INTERNAL://${POD}:9092`, "localhost"), "kubectl -n shop exec -i cairn-0 -- cairn topic list");
    assert.equal(commandLine(["topic", "list"], [], "localhost"), "cairn topic list");

    const listeners = [["SSL", 9093], ["PLAINTEXT", 9092]].map(([name, port]) => ({ name, host: "kafka1", port, securityProtocol: name }));
    assert.equal(commandLine([], listeners, "kafka1"), "cairn --bootstrap-server kafka1:9092");
});

// Nothing listens at the address that the first listener advertises.
const test = consoleTests(plainCluster({
    size: 1,
    configs: ({ host }) => ({
        "listeners": `OTHER://${host}:9094,PLAINTEXT://${host}:9092,CONTROLLER://${host}:9093`,
        "advertised.listeners": `OTHER://${host}00:9094,PLAINTEXT://${host}:9092`,
        "listener.security.protocol.map": "OTHER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    }),
}));

async function runShown(page) {
    const command = await page.locator(".command code", { hasText: "--bootstrap-server" }).innerText();
    const PATH = `${dirname(resolve(process.env.CAIRN ?? "build/cairn"))}:${process.env.PATH}`;
    execFileSync("sh", ["-c", command], { env: { ...process.env, PATH }, timeout: GUARD_MS });
}

test("offers commands that work where the first listener does not", async (page, cluster) => {
    await show(page, "topics");
    await runShown(page);
    await row(page, "orders").waitFor();

    await show(page, "topics/orders");
    await runShown(page);
    assert.equal(await cluster.cairn(["consume", "orders", "--until-end"]), "hello\n");

    await show(page, "brokers");
    await see(page, `${cluster.nodes[0].host}:9092`);
});
