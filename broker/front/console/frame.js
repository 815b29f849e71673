// What surrounds every page: the menu, the state of the connection, dialogs and confirmations.
import { h } from "./lib/dom.js";
import { redraw } from "./lib/redraw.js";
import { currentPath, href } from "./lib/router.js";
import { logOut, needsLogin, session } from "./lib/session.js";
import { otherTheme, switchTheme } from "./lib/theme.js";
import { viewState } from "./lib/watch.js";
import { loginPage } from "./pages/login.js";
import { sections } from "./routes.js";
import { dialogView } from "./ui/dialog.js";
import { icon, logo } from "./ui/icons.js";
import { isMetadataStale } from "./ui/kafka.js";
import { button, empty, link, notice, pageHead, status, toastView } from "./ui/widgets.js";

const SEARCH_INTERVAL_MS = 2000;

function groupsView() {
    const groups = session.account?.groups ?? [];
    return groups.length > 0 && h("details", null,
        h("summary", null, groups.length === 1 ? "Member of 1 group" : `Member of ${groups.length} groups`),
        h("ul", { tabindex: 0, "aria-label": "Your groups" }, groups.map(group => h("li", null, group))));
}

function sideFoot() {
    const { info, unreachable, token } = session;
    return h("div.side-foot", null,
        info?.principal && info.loginRequired && h("div", null, info.principal, token && button(icon("logout"), logOut, "quiet", "Log out")),
        groupsView(),
        h("div", null,
            unreachable ? status("Disconnected", "bad") : status(`Connected to node ${info?.node}`, "good"),
            button(icon(otherTheme()), switchTheme, "quiet", `Switch to the ${otherTheme()} theme`)));
}

/** @param {string} current The path of the section that is shown. */
function side(current) {
    const menu = viewState(`menu at ${currentPath()}`, () => ({ open: false }));
    const onclick = () => {
        menu.open = !menu.open;
        redraw();
    };
    return h("header.side", { class: menu.open && "open" }, h("div.side-content", null,
        h("div.brand", null, logo(), "Cairn",
            h("button.quiet", { type: "button", "aria-label": "Menu", "aria-expanded": menu.open, onclick }, icon("menu"))),
        h("nav", { "aria-label": "Main" }, sections().map(section => [
            section.heading && h("p", null, section.heading),
            h("a", { href: href([section.path]), "aria-current": section.path === current ? "page" : null }, icon(section.icon), section.label),
        ])),
        sideFoot()));
}

/**
 * A console that is up although the page cannot use it. Nodes accept only the pages of brokers whose URL they know.
 * The browser hides such a refusal, but tells whether there was any response.
 */
function refusingConsole() {
    return viewState("refusing console", ended => {
        const found = { url: "" };
        const urls = [session.url, ...(session.info?.consoles ?? []).map(other => other.url)].filter(url => URL.parse(url)?.origin !== location.origin);
        const search = async () => {
            const options = /** @type {RequestInit} */ ({ mode: "no-cors", cache: "no-store", signal: AbortSignal.timeout(SEARCH_INTERVAL_MS) });
            found.url = await Promise.any(urls.map(url => fetch(`${url}/livez`, options).then(() => url))).catch(() => "");
            redraw();
        };
        const timer = setInterval(() => void search(), SEARCH_INTERVAL_MS);
        ended.addEventListener("abort", () => clearInterval(timer));
        void search();
        return found;
    }).url;
}

function connectionNotice() {
    const other = session.unreachable && refusingConsole();
    if (other) {
        return notice("warn", h("strong", null, "This page's node is gone. "), "What you see may be out of date. Another node is up: continue at ",
            h("a", { href: `${other}/${location.hash}` }, other), ".");
    }
    if (session.unreachable) {
        return notice("bad", h("strong", null, "No node responds. "), "What you see may be out of date. The console keeps trying.");
    }
    return session.failedNode !== null && notice("info",
        h("strong", null, `Node ${session.failedNode} stopped responding. `),
        `The console continues on node ${session.info?.node}. To reload the page, use `,
        h("a", { href: `${session.url}/${location.hash}` }, session.url), ".");
}

function controllerNotice() {
    return !session.unreachable && isMetadataStale() && notice("warn", h("strong", null, "No active controller. "),
        "Leaders and replicas are shown as they were last recorded, and may have failed since.");
}

function readOnlyNotice() {
    return session.info?.access !== "full" && notice("info", h("strong", null, "Read-only console. "),
        "To browse messages and make changes, set ", h("code", null, "admin.access=full"),
        " on the brokers, restart them, and open a broker's console.");
}

/** @param {string[]} path */
function page([first, name, tab]) {
    const section = sections().find(candidate => candidate.path === first);
    if (!section) {
        return [pageHead({ title: "Page not found" }), empty("This console has no such page", link([""], "Go to the overview"))];
    }
    return name && section.itemPage ? section.itemPage(name, tab || undefined) : section.page();
}

export function frame() {
    if (!session.info) {
        return h("main", null, connectionNotice());
    }
    if (needsLogin()) {
        return h("main.login", { key: "login" }, connectionNotice(), loginPage());
    }
    const path = currentPath();
    return [
        h("div.frame", null,
            button("Skip to the content", () => document.querySelector("main")?.focus(), "skip unseen"),
            side(path[0]),
            h("main", { tabindex: -1 }, connectionNotice(), controllerNotice(), readOnlyNotice(), h("div.page", { key: href(path.slice(0, 2)) }, page(path)))),
        dialogView(),
        toastView(),
    ];
}
