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
import { button, empty, link, notice, pageHead, status, toastView } from "./ui/widgets.js";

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

function connectionNotice() {
    if (session.unreachable) {
        return notice("bad", h("strong", null, "No node responds. "), "What you see may be out of date. The console keeps trying.");
    }
    return session.failedNode !== null && notice("info",
        h("strong", null, `Node ${session.failedNode} stopped responding. `),
        `The console continues on node ${session.info?.node}. To reload the page, use `,
        h("a", { href: `${session.url}/${location.hash}` }, session.url), ".");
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
            h("main", { tabindex: -1 }, connectionNotice(), readOnlyNotice(), h("div.page", { key: href(path.slice(0, 2)) }, page(path)))),
        dialogView(),
        toastView(),
    ];
}
