// `make screenshots`: every view in both themes and at 360 px into build/screenshots, and the README's picture.
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { launchBrowser, logIn, openPage, show } from "./browser.js";
import { Cluster } from "./cluster.js";
import { VIEWS, failOver, orders, produceCommand, startShop, visitViews } from "./shop.js";

const FOLDER = "build/screenshots";
const TRAFFIC_MS = Number(process.env.TRAFFIC_S ?? 90) * 1000; // For the charts to fill.
const DESKTOP = { width: 1360, height: 850 };
const LOOKS = { light: ["light", DESKTOP], dark: ["dark", DESKTOP], phone: ["light", { width: 360, height: 740 }] };

const cleanUps = [];

function startTraffic(cluster) {
    const producers = ["orders", "payments", "shipments"].map(topic => cluster.background(produceCommand(topic)));
    let tick = 0;
    const timer = setInterval(() => {
        const count = Math.round(120 + 26 * Math.sin(++tick / 90) + 11 * Math.sin(tick / 23));
        producers.forEach((producer, index) => producer.stdin.write(orders(50000 + tick * 90, count >> 2 * index)));
    }, 100);
    cleanUps.push(() => clearInterval(timer));
}

async function shoot(page, name) {
    for (const [look, [colorScheme, viewport]] of Object.entries(LOOKS)) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize(viewport);
        await page.screenshot({ path: `${FOLDER}/${name}-${look}.png` });
    }
    await page.setViewportSize(DESKTOP);
}

async function shootReadOnly(browser) {
    const cluster = new Cluster({ size: 1, configs: () => ({ "admin.access": "read-only" }) });
    cleanUps.push(() => cluster.close());
    await cluster.start();
    await cluster.cairn(produceCommand("orders"), orders(0, 500));
    const page = await openPage(browser, cluster.nodes[0].url);
    await page.locator(".x-axis span").first().waitFor();
    await shoot(page, "read-only");
}

async function main(names) {
    mkdirSync(FOLDER, { recursive: true });
    const browser = await launchBrowser();
    cleanUps.push(() => browser.close());
    const cluster = await startShop(cleanUp => cleanUps.push(cleanUp));
    startTraffic(cluster);
    await sleep(TRAFFIC_MS / 3);
    await failOver(cluster);
    await cluster.cairn(["kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions"]);
    await sleep(TRAFFIC_MS * 2 / 3);
    const page = await openPage(browser, cluster.nodes[1].url);
    await page.getByLabel("Username").waitFor();
    await shoot(page, "login");
    await logIn(page, "admin");
    await page.getByRole("navigation", { name: "Main" }).waitFor();
    await visitViews(page, name => shoot(page, name), names);
    await show(page, "");
    await page.emulateMedia({ colorScheme: "light" });
    await page.setViewportSize({ ...DESKTOP, height: 770 });
    execFileSync("pngquant", ["--force", "--strip", "--output", "docs/operate/console.png", "128", "-"], { input: await page.screenshot() });
    await shootReadOnly(browser);
    console.log(page.problems.join("\n") || `Wrote ${FOLDER}/ and docs/operate/console.png`);
    process.exitCode = page.problems.length ? 1 : 0;
}

try {
    await main(process.argv.length > 2 ? process.argv.slice(2) : Object.keys(VIEWS));
} finally {
    for (const cleanUp of cleanUps.reverse()) {
        await cleanUp();
    }
}
