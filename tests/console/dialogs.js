// What the tests of dialogs share.
import assert from "node:assert/strict";

export async function create(cluster, topic, count, ...configs) {
    await cluster.cairn(["topic", "create", topic, "--partitions", 1, ...configs.flatMap(config => ["--config", config])]);
    await cluster.cairn(["produce", topic], "record\n".repeat(count));
}

/** Returns the list to which the changes that the page sends are added. */
export function changesOf(page) {
    const changes = [];
    page.on("request", request => request.method() !== "GET" && !/\/preview|"dryRun":true/.test(request.url() + (request.postData() ?? ""))
        && changes.push(request));
    return changes;
}

/** Waits for the preview, presses Enter in every way that is not deliberate, and checks that the dialog is still idle. */
export async function hammer(page) {
    const ready = page.locator("dialog:has(.preview) [type=submit][aria-disabled=false]");
    await ready.waitFor();
    await page.keyboard.press("Enter");
    await ready.dispatchEvent("click", { detail: 2 });
    if (await page.locator("dialog input").count()) {
        await page.locator("dialog input").first().press("Enter");
    }
    assert.equal(await ready.count(), 1);
}
