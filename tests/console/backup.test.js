// The page of the continuous backup.
import assert from "node:assert/strict";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { flaws } from "./accessibility.js";
import { show } from "./browser.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const test = consoleTests(plainCluster({
    size: 1,
    configs: (node, cluster) => ({
        "remote.log.storage.system.enable": true,
        "remote.log.storage.url": `file://${join(cluster.directory, "store")}`,
        "remote.log.upload.interval.ms": 200,
        "remote.backup.enable": true,
    }),
}));

test("the backup is current, names what it leaves out, and is not examined without its store", async (page, cluster) => {
    await cluster.cairn(["topic", "create", "orders"]);
    await cluster.cairn(["topic", "create", "scratch", "--config", "remote.backup.enable=false"]);
    await show(page, "tiered-storage");
    await see(page, "No topic is tiered");
    await page.getByRole("main").getByRole("link", { name: "Backup" }).click();

    assert.equal(await page.locator(".notice.good").innerText(), "Current: the backup is up to date.");
    await see(row(page, "scratch"), "Neither backed up nor tiered");
    await see(page, "Undo window");
    assert.equal(await row(page, "orders").count(), 0);
    assert.deepEqual(await flaws(page), []);

    const current = await cluster.api("GET", "/v1/backup");
    await page.route("**/v1/backup", route => route.fulfill({ json: { ...current, state: "current", problem: "an upload fails" } }));
    await see(page, "an upload fails");
    assert.equal(await page.locator(".notice.good").count(), 0);
    await page.unroute("**/v1/backup");

    const window = { windowMs: 3600000, windowStartMs: Date.UTC(2020, 5, 15), windowEndMs: Date.UTC(2021, 5, 15) };
    await page.route("**/v1/backup", route => route.fulfill({ json: { ...current, ...window } }));
    await page.getByText(/2020.* to .*2021/).waitFor();
    await page.unroute("**/v1/backup");

    const store = join(cluster.directory, "store");
    renameSync(store, `${store}-away`);
    writeFileSync(store, "a file, so that no directory is made here");
    await see(page.getByRole("alert"), "Not examined:");
    await see(page, "broker 1 cannot use the remote store");
});

test("the overview is not green while a broker does not respond", async (page, cluster) => {
    await see(page.locator(".notice.good"), "All replicas in sync:");
    const overview = await cluster.api("GET", "/v1/overview");
    await page.route("**/v1/overview", route => route.fulfill({ json: { ...overview, unreachable: [1] } }));
    await see(page, "No response from broker 1");
    assert.equal(await page.locator(".notice.good").count(), 0);
});
