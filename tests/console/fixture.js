// What a file of tests starts with: a browser, a cluster, and a page for each test.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launchBrowser, openPage } from "./browser.js";
import { Cluster } from "./cluster.js";

/**
 * Returns a function like `test`, whose body gets the page and the cluster. A test also fails on an uncaught
 * error in the page. `start(cleanUp)` starts the cluster that the tests of the file share. `pageOptions` are
 * those of Playwright's newPage().
 */
export function consoleTests(start, pageOptions = {}) {
    const cleanUps = [];
    let browser;
    let cluster;
    before(async () => {
        browser = await launchBrowser();
        cleanUps.push(() => browser.close());
        cluster = await start(cleanUp => cleanUps.push(cleanUp));
    });
    after(() => Promise.all(cleanUps.map(cleanUp => cleanUp())));
    return (name, body) => test(name, async () => {
        const page = await openPage(browser, cluster.url ?? cluster.nodes[0].url, pageOptions);
        try {
            await body(page, cluster);
        } catch (error) {
            error.stack += `\nThe page showed:\n${(await page.locator("body").innerText()).slice(0, 1500)}\n${page.problems[0] ?? ""}`;
            throw error;
        } finally {
            await page.close();
        }
        assert.deepEqual(page.problems, []);
    });
}

export function plainCluster(options, brokers) {
    return cleanUp => {
        const cluster = new Cluster(options);
        cleanUp(() => cluster.close());
        return cluster.start(brokers);
    };
}

/** Waits until an element with this text is visible. */
export function see(scope, text) {
    return scope.getByText(text).first().waitFor();
}

export function row(page, text) {
    return page.getByRole("row").filter({ hasText: text });
}

/** The figure with this label, among those at the top of a page. */
export function stat(page, label) {
    return page.locator(".stats > div").filter({ has: page.locator(`dt:text-is("${label}")`) });
}
