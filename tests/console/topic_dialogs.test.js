// The dialogs of topics and offsets ask before a loss, and report no success for what has no effect.
import assert from "node:assert/strict";
import { click, fill, show, submit } from "./browser.js";
import { waitFor } from "./cluster.js";
import { changesOf, create, hammer } from "./dialogs.js";
import { consoleTests, plainCluster, see } from "./fixture.js";

const test = consoleTests(plainCluster());

test("asks before a lower replication factor, and says that the same one changes nothing", async (page, cluster) => {
    await create(cluster, "thinned", 1, "min.insync.replicas=2");
    await show(page, "topics/thinned/partitions");
    await click(page, "Replication factor");
    await submit(page, "Change");
    await see(page, "Nothing changed: the topic has this replication factor already");

    const changes = changesOf(page);
    for (const risk of ["min.insync.replicas=2, which a replication factor of 1 cannot meet", "With one replica, the loss of a disk loses records"]) {
        await show(page, "topics/thinned/partitions");
        await click(page, "Replication factor");
        await fill(page, { "Replication factor": "1" });
        await page.keyboard.press("Enter");
        await hammer(page);
        await see(page.getByRole("dialog"), risk);
        assert.deepEqual(changes, []);
        if (risk.startsWith("min")) {
            await click(page, "Cancel");
            await cluster.cairn(["config", "set", "min.insync.replicas=1", "--topic", "thinned"]);
            await waitFor(async () => (await cluster.api("GET", "/v1/topics/thinned/configs")).configs
                .some(config => config.name === "min.insync.replicas" && config.value === "1"), "the config");
        }
    }
    await submit(page, "Change anyway");
    await see(page, "Changing the replication factor of thinned to 1");
});

test("deletes nothing of a topic that was created again meanwhile", async (page, cluster) => {
    await create(cluster, "reborn", 1);
    for (const action of ["Delete topic", "Delete records"]) {
        const { id } = await cluster.api("GET", "/v1/topics/reborn");
        await show(page, "topics/reborn/partitions");
        await page.reload();
        await click(page, action);
        await fill(page, { "Type reborn to confirm": "reborn" });
        await cluster.api("DELETE", `/v1/topics/reborn?id=${id}`);
        await create(cluster, "reborn", 2);
        await assert.rejects(submit(page, action), /nothing was deleted.*created again/i);
        assert.equal((await cluster.api("GET", "/v1/topics/reborn")).records, 2);
        await click(page, "Cancel");
    }
});

test("says that a shift by 0 changes nothing, and refuses a config that is given twice", async (page, cluster) => {
    await create(cluster, "still", 3);
    await cluster.cairn(["consume", "still", "--group", "resting", "--until-end"]);
    await show(page, "groups/resting");
    await click(page, "Reset offsets");
    await fill(page, { "Reset to": "Shift by", "Records": "0" });
    await submit(page, "Preview");
    await submit(page, "Reset offsets");
    await see(page, "Nothing changed: the group has these offsets already");

    await show(page, "topics");
    await click(page, "Create topic");
    await fill(page, { Name: "twice", Configs: "retention.ms=1000\nretention.ms=2000" });
    await assert.rejects(submit(page, "Create"), /retention.ms is given more than once/);
});
