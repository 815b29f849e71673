// The small parts that all pages are made of.
import { h } from "../lib/dom.js";
import { redraw } from "../lib/redraw.js";
import { href } from "../lib/router.js";
import { icon } from "./icons.js";

/** @import { View } from "../lib/dom.js" */
/** @typedef {"good" | "warn" | "bad" | "info"} Tone */

const TOAST_MS = 5000;
let toastText = "";
/** @type {Tone} */
let toastTone = "good";
let toastTimer = 0;

/**
 * @param {string} text Confirms an action.
 * @param {Tone} tone
 */
export function toast(text, tone = "good") {
    toastText = text;
    toastTone = tone;
    clearTimeout(toastTimer);
    toastTimer = window.setTimeout(() => {
        toastText = "";
        redraw();
    }, TOAST_MS);
    redraw();
}

export function toastView() {
    return h("div.toasts", { role: "status" }, toastText && h("div.toast", null, icon(toastTone), toastText));
}

/**
 * @param {View} text
 * @param {Tone | "accent" | ""} tone
 */
export function badge(text, tone = "") {
    return h("span.badge", { class: tone }, text);
}

/**
 * @param {View} text
 * @param {Tone | ""} tone
 */
export function status(text, tone) {
    return h("span.status", { class: tone }, text);
}

/** @param {...View} text */
export function muted(...text) {
    return h("span.muted", null, text);
}

/**
 * @param {(string | number)[]} path
 * @param {View} text
 */
export function link(path, text) {
    return h("a", { href: href(path) }, text);
}

/**
 * @param {View} label
 * @param {() => unknown} onclick
 * @param {string} kind Classes: primary, danger, small, quiet.
 * @param {string} [name] For screen readers, where the label alone does not say what it acts on.
 */
export function button(label, onclick, kind = "", name = undefined) {
    return h("button", { type: "button", class: kind, onclick: () => void onclick(), "aria-label": name }, label);
}

/**
 * @param {string} label
 * @param {() => unknown} onclick
 */
export function addButton(label, onclick) {
    return button([icon("plus"), label], onclick, "primary");
}

/** @param {string} text */
async function writeClipboard(text) {
    if (navigator.clipboard) {
        return navigator.clipboard.writeText(text);
    }

    // The clipboard API needs HTTPS or a loopback address.
    const copying = new AbortController();
    document.addEventListener("copy", event => {
        event.clipboardData?.setData("text/plain", text);
        event.preventDefault();
    }, { signal: copying.signal });
    const isCopied = document.execCommand("copy");
    copying.abort();
    if (!isCopied) {
        throw new Error("The browser has refused it.");
    }
}

/** @param {() => Promise<{text: string, what: string}>} read */
export async function copy(read) {
    try {
        const { text, what } = await read();
        await writeClipboard(text);
        toast(`Copied the ${what}`);
    } catch (error) {
        toast(`Nothing was copied. ${error instanceof Error ? error.message : ""}`, "bad");
    }
}

/**
 * @param {string} text
 * @param {string} what
 */
export function copyButton(text, what, label = "Copy") {
    return button(label, () => copy(async () => ({ text, what })), "small", `Copy ${what}`);
}

/** @param {string} text A node's messages have commands between backticks. */
export function withCode(text) {
    return text.split(/`([^`]+)`/).map((part, index) => index % 2 ? h("code", null, part) : part);
}

/**
 * @param {Tone} tone
 * @param {...View} content
 */
export function notice(tone, ...content) {
    return h("div.notice", { class: tone, role: tone === "bad" ? "alert" : "status" }, icon(tone),
        h("div", null, content.map(part => typeof part === "string" ? withCode(part) : part)));
}

/** @param {import("../lib/api.js").ApiError | null} error */
export function errorNotice(error) {
    return error && notice("bad", error.status === 403 && h("strong", null, "Not authorized. "), error.message, " ",
        error.code && h("code", null, error.code));
}

/**
 * Shows a resource's error where its data would be, or above data that may be out of date.
 * @template T
 * @param {import("../lib/watch.js").Resource<T>} resource
 * @param {(data: T) => View} view
 * @returns {View}
 */
export function loaded({ data, error }, view) {
    return [errorNotice(error), data ? view(data) : !error && h("div.loading", { role: "status" }, "Loading…")];
}

/** @param {string} text */
export function command(text) {
    return h("div.command", null, h("code", null, text), copyButton(text, "command"));
}

/**
 * @param {string} title
 * @param {View} [advice]
 * @param {string} [commandLine]
 */
export function empty(title, advice, commandLine) {
    return h("div.empty", null, h("strong", null, title), advice && h("p", null, advice), commandLine && command(commandLine));
}

/**
 * @param {{title: string, note?: View, actions?: View}} head
 * @param {...View} content
 */
export function card({ title, note, actions }, ...content) {
    return h("section.card", null,
        h("div.card-head", null, h("h2", null, title), note && muted(note), actions && h("div.actions", null, actions)),
        content);
}

/** @param {...({label: string, value: View, note?: View, tone?: Tone | "" | false} | false)} items */
export function stats(...items) {
    return h("dl.stats", null, items.map(item => item && h("div", null,
        h("dt", null, item.label),
        h("dd", null, h("b", { class: item.tone }, item.value), item.note && muted(item.note)))));
}

/** @param {[string, View][]} pairs */
export function facts(pairs) {
    return h("dl.facts", null, pairs.map(([name, value]) => [h("dt", null, name), h("dd", null, value)]));
}

/**
 * @param {number} fraction
 * @param {Tone | ""} tone
 */
export function meter(fraction, tone = "") {
    const width = `${Math.min(100, 100 * fraction || 0).toFixed(1)}%`;
    return h("span.meter", { class: tone, "aria-hidden": true }, h("i", { style: { width } }));
}

/** @param {{title: string, parent?: [string, string], badges?: View, note?: View, actions?: View}} head */
export function pageHead({ title, parent, badges, note, actions }) {
    return h("div.page-head", null,
        h("div.page-title", null,
            parent && h("span.crumb", null, link([parent[0]], parent[1]), icon("chevron")),
            h("h1", null, title), badges, note && h("p.muted", null, note)),
        h("div.actions", null, actions));
}

/**
 * @param {(string | number)[]} base
 * @param {string} current
 * @param {Record<string, string>} labels By the last part of the path.
 */
export function tabs(base, current, labels) {
    return h("nav.tabs", { "aria-label": "Sections" }, Object.entries(labels).map(([name, label]) =>
        h("a", { href: href([...base, name]), "aria-current": name === current ? "page" : null }, label)));
}
