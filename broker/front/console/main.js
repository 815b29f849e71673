// Starts the console, and draws it whenever the URL or its state changes.
import { patch } from "./lib/dom.js";
import { resumeSignOn } from "./lib/oidc.js";
import { onRedraw, redraw } from "./lib/redraw.js";
import { href } from "./lib/router.js";
import { keepProbing } from "./lib/session.js";
import { applyTheme } from "./lib/theme.js";
import { endUnusedStates } from "./lib/watch.js";
import { frame } from "./frame.js";
import { closeDialog } from "./ui/dialog.js";

const root = /** @type {HTMLElement} */ (document.getElementById("app"));

function draw() {
    patch(root, frame());
    endUnusedStates();
    document.title = [root.querySelector("h1")?.textContent, "Cairn"].filter(Boolean).join(" · ");
}

function onNavigation() {
    closeDialog();
    draw();
    if (document.activeElement === document.body) { // The link that had the focus is gone.
        root.querySelector("main")?.focus({ preventScroll: true });
    }
    scrollTo(0, 0);
}

/** @param {KeyboardEvent} event */
function onKey(event) {
    const typing = event.target instanceof Element && event.target.closest("input, textarea, select, dialog");
    const filter = root.querySelector("main input[type=search]");
    if (event.key === "/" && !typing && filter instanceof HTMLInputElement) {
        event.preventDefault();
        filter.focus();
        filter.select();
    }
}

/** Links of the form #topic%20NAME and #group%20NAME lead to that topic or group. */
function followShortLink() {
    const [[target] = [""]] = new URLSearchParams(location.hash.slice(1));
    const found = /^(topic|group) (.+)$/.exec(target);
    if (found) {
        history.replaceState(null, "", href([`${found[1]}s`, found[2]]));
    }
}

applyTheme();
resumeSignOn();
followShortLink();
onRedraw(draw);
addEventListener("hashchange", onNavigation);
addEventListener("keydown", onKey);
keepProbing();
redraw();
