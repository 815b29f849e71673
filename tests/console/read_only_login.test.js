// The console of a node without admin.access=full, in a cluster with logins.
import assert from "node:assert/strict";
import { logIn, show } from "./browser.js";
import { consoleTests, plainCluster, see } from "./fixture.js";

const test = consoleTests(plainCluster({ size: 1, secure: true, configs: () => ({ "admin.access": "read-only" }) }));

test("asks for a login, and shows a user only what ACLs allow", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "payroll"]);
    await logIn(page, "alice");
    await see(page, "need Describe on the cluster");
    await show(page, "topics");
    await see(page, "No topics");
    assert.doesNotMatch(await page.getByRole("main").innerText(), /payroll/);
});

test("shows a super user the status", async page => {
    await logIn(page, "admin");
    await see(page, "All replicas in sync: 1 of 1 broker up");
    await see(page, "Read-only console");
});
