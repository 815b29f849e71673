// Logins, refusals, ACLs, users and quotas; and every view's accessibility.
import assert from "node:assert/strict";
import { flaws } from "./accessibility.js";
import { click, fill, logIn, show, submit } from "./browser.js";
import { consoleTests, row, see } from "./fixture.js";
import { failOver, startShop, visitViews } from "./shop.js";

const test = consoleTests(startShop);

async function enter(page, user) {
    await logIn(page, user);
    await see(page.getByRole("banner"), `User:${user}`);
}

test("asks for a login, keeps it over a reload, and ends it", async page => {
    await show(page, "topics");
    await logIn(page, "admin", "wrong");
    await page.getByRole("alert").waitFor();
    assert.doesNotMatch(await page.locator("body").innerText(), /orders/);
    await enter(page, "admin");
    await page.reload();
    await see(page, "inventory.updates");
    const token = await page.evaluate(() => sessionStorage.getItem("cairn.token"));
    await click(page, "Log out");
    await click(page, "Use a token");
    assert.equal(await page.evaluate(() => sessionStorage.length), 0);
    await page.getByLabel("Token").fill(token);
    await page.keyboard.press("Enter");
    await see(page, "inventory.updates");

    await page.evaluate(() => sessionStorage.setItem("cairn.token", "stale"));
    await page.reload();
    await see(page, "Your session has ended");
});

test("shows a refusal where it happens", async (page, cluster) => {
    const allow = (operation, resourceName) => ({ principal: "User:alice", operation, resourceType: "TOPIC", resourceName });
    await cluster.api("POST", "/v1/acls", { acls: [allow("READ", "shipments"), allow("DESCRIBE", "payments")] });
    await enter(page, "alice");
    await see(page.getByRole("alert"), "CLUSTER_AUTHORIZATION_FAILED");
    await show(page, "topics");
    await see(page, "2 topics");
    await click(page, "Create topic");
    await fill(page, { Name: "mine" });
    await assert.rejects(submit(page, "Create"), /Not authorized/);
    await show(page, "topics/payments");
    await see(page.getByRole("alert"), "TOPIC_AUTHORIZATION_FAILED");
    assert.equal(await page.locator("td").count(), 0);
    await show(page, "topics/shipments");
    await see(page, "orderId");
    await click(page, "Produce");
    await assert.rejects(submit(page, "Produce"), /TOPIC_AUTHORIZATION_FAILED/);
});

test("creates and deletes a user, an ACL and a quota", async (page, cluster) => {
    await enter(page, "admin");
    await show(page, "users");
    await click(page, "Create user");
    await fill(page, { Name: "bob", Password: "bob-secret" });
    await submit(page, "Create");
    await row(page, "bob").getByRole("link", { name: "ACLs" }).click();
    await click(page, "Create ACL");
    await fill(page, { "Principal": "User:bob", "Resource name": "bob-", "Pattern type": "Prefixed" });
    await page.getByLabel("Read", { exact: true }).check();
    await page.getByLabel("Write", { exact: true }).check();
    await submit(page, "Create");
    await click(page, "Delete Write on bob- for User:bob");
    await submit(page, "Delete ACL");
    await row(page, "Write").waitFor({ state: "detached" });
    assert.match(await row(page, "User:bob").innerText(), /Allow\s+Read\s+Topic bob- Prefixed/);

    await show(page, "quotas");
    await click(page, "Set quota");
    await fill(page, { User: "bob", producer_byte_rate: "2048" });
    await submit(page, "Save");
    await see(row(page, "User bob"), "2 KiB/s");
    await see(row(page, "User bob"), "0 B/s in use");
    await click(page, "Delete User bob");
    await submit(page, "Delete quota");
    await row(page, "User bob").waitFor({ state: "detached" });
    await show(page, "users");
    await click(page, "Delete bob");
    await submit(page, "Delete user");
    await row(page, "bob").waitFor({ state: "detached" });
    assert.doesNotMatch(await cluster.cairn(["user", "list"]), /bob/);
});

test("no view has an error, a serious finding of axe-core, or more than 360 px of width", async (page, cluster) => {
    await failOver(cluster);
    await page.getByLabel("Username").waitFor();
    const found = (await flaws(page)).map(flaw => `login: ${flaw}`);
    await enter(page, "admin");
    await visitViews(page, async name => {
        const errors = await page.getByRole("alert").allInnerTexts();
        found.push(...[...errors, ...await flaws(page)].map(flaw => `${name}: ${flaw}`));
    });
    assert.deepEqual(found, []);
});

test("stays logged in when it moves to another node", async (page, cluster) => {
    await enter(page, "admin");
    await cluster.kill(cluster.nodes[0].process);
    await see(page, "Node 1 stopped responding");
    await show(page, "topics/payments");
    await see(page, "orderId");
});
