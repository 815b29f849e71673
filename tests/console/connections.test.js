// Connections: the page finds a client by its topic, and closes it.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { flaws } from "./accessibility.js";
import { click, show, submit } from "./browser.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const test = consoleTests(plainCluster({ size: 1 }));

test("names a topic's clients on its page and before it is deleted", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "orders"]);
    await cluster.cairn(["produce", "orders"], "paid\n");
    await show(page, "topics/orders");
    await click(page, "Delete topic");
    await see(page.getByRole("dialog"), "In the last minute it was used by");
    await click(page.getByRole("dialog"), "Cancel");

    await page.getByRole("link", { name: "Connected clients" }).click();
    await see(page, "No connection matches");
    await page.getByLabel("Also closed ones").check();
    await row(page, "writes orders").getByRole("button", { name: "Details" }).click();
    await see(page, "closed by the client");
    assert.deepEqual(await flaws(page), []);

    await page.getByLabel("Add up").selectOption("user");
    await see(page.getByRole("table"), "Software");
});

test("closes the connections that match", async (page, cluster) => {
    const [listener] = (await cluster.api("GET", "/v1/brokers")).brokers[0].listeners;
    const socket = connect(listener.port, listener.host);
    const closed = once(socket, "close");
    socket.write(Buffer.from("0000000f001200000000000100056e6f697379", "hex")); // ApiVersions from the client "noisy".
    await once(socket, "data");

    await show(page, "connections?clientId=noisy");
    await click(page, "Close all that match");
    await click(page.getByRole("dialog"), "Preview");
    await see(page.getByRole("dialog"), "This closes 1 connection.");
    await submit(page, "Close connections");
    await closed;
});
