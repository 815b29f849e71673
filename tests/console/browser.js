// Headless Chromium, and the steps that the tests and the screenshots share.
import { existsSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { chromium } from "playwright-core";
import { GUARD_MS, PASSWORDS } from "./cluster.js";

export function launchBrowser() {
    const executablePath = process.env.CHROMIUM ?? process.env.PATH.split(delimiter).map(folder => join(folder, "chromium")).find(existsSync);
    if (!executablePath) {
        throw new Error("chromium is not on PATH; install it, or name a browser in CHROMIUM");
    }
    return chromium.launch({ executablePath, args: ["--disable-gpu", "--disable-quic", "--no-proxy-server"] });
}

/** `page.problems` collects uncaught errors, violations of the content security policy, and alerts. */
export async function openPage(browser, url, options = {}) {
    const page = await browser.newPage({ viewport: { width: 1360, height: 850 }, ...options });
    page.setDefaultTimeout(GUARD_MS);
    page.problems = [];
    page.on("pageerror", error => page.problems.push(error.stack));
    page.on("console", message => /Content Security Policy|Trusted/.test(message.text()) && page.problems.push(message.text()));
    page.on("dialog", dialog => {
        page.problems.push(`a script has run: ${dialog.message()}`);
        return dialog.dismiss();
    });
    await page.goto(url);
    return page;
}

export async function logIn(page, user, password = PASSWORDS[user]) {
    await page.getByLabel("Username").fill(user);
    await page.getByLabel("Password").fill(password);
    await page.keyboard.press("Enter");
}

/** Goes to a view without loading the page again, and waits for its data. */
export async function show(page, path) {
    await page.evaluate(hash => new Promise(resolve => {
        if (location.hash === hash) {
            resolve();
        }
        addEventListener("hashchange", resolve, { once: true });
        location.hash = hash;
    }), `#/${path}`);
    await page.locator("h1").waitFor();
    await page.locator(".loading, .progress :text('Searching…')").first().waitFor({ state: "detached" });
}

export function click(scope, name) {
    return scope.getByRole("button", { name, exact: true }).click();
}

/** Fills the open dialog's fields, which are given by their labels. */
export async function fill(page, values) {
    for (const [label, value] of Object.entries(values)) {
        const control = page.locator("dialog .field").filter({ has: page.locator(`label > span:text-is("${label}")`) }).locator("input, select, textarea");
        await (await control.evaluate(element => element.tagName) === "SELECT" ? control.selectOption({ label: value }) : control.fill(value));
    }
}

/** Downloads the search's records, and returns the file. */
export async function download(page, values = {}) {
    await click(page, "Download");
    await fill(page, values);
    const [file] = await Promise.all([page.waitForEvent("download"), click(page.getByRole("dialog"), "Download")]);
    return { name: file.suggestedFilename(), text: readFileSync(await file.path(), "utf8") };
}

/** Submits the open dialog. Fails with the dialog's error, if it shows one. */
export async function submit(page, action) {
    await click(page.getByRole("dialog"), action);
    await page.waitForFunction(() => !document.querySelector("dialog") || document.querySelector("dialog [role=alert], dialog .preview")
        && document.querySelector("dialog [type=submit]").ariaDisabled === "false");
    const [error] = await page.locator("dialog [role=alert]").allTextContents();
    if (error) {
        throw new Error(error);
    }
}
