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

    await see(page, "Current:");
    await see(row(page, "scratch"), "Neither backed up nor tiered");
    assert.equal(await row(page, "orders").count(), 0);
    assert.deepEqual(await flaws(page), []);

    const store = join(cluster.directory, "store");
    renameSync(store, `${store}-away`);
    writeFileSync(store, "a file, so that no directory is made here");
    await see(page.getByRole("alert"), "Not examined:");
    await see(page, "broker 1 cannot use the remote store");
});
