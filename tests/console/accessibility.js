// Checks of the view that a page shows.
import axe from "axe-core";

/** What axe-core finds serious in either theme, and whether the page is too wide for a phone. */
export async function flaws(page) {
    if (!await page.evaluate(() => "axe" in window)) {
        await page.evaluate(axe.source);
    }
    const found = [];
    for (const [colorScheme, options] of [["light", {}], ["dark", { runOnly: ["color-contrast", "link-in-text-block"] }]]) {
        await page.emulateMedia({ colorScheme });
        const violations = await page.evaluate(async given => (await window.axe.run({ ...given, resultTypes: ["violations"] })).violations, options);
        found.push(...violations.filter(({ impact }) => ["serious", "critical"].includes(impact))
            .map(({ id, nodes }) => `${colorScheme}: ${id}: ${nodes[0].html}`));
    }
    const desktop = page.viewportSize();
    await page.setViewportSize({ width: 360, height: 740 });
    if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) {
        found.push("wider than 360 px");
    }
    await page.setViewportSize(desktop);
    return found;
}
