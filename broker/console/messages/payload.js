// A record's key, value or header as text, JSON or hex.
import { h } from "../lib/dom.js";
import { bytes } from "../lib/format.js";
import { redraw } from "../lib/redraw.js";
import { param } from "../lib/router.js";
import { viewState } from "../lib/watch.js";
import { card, copyButton, muted } from "../ui/widgets.js";
import { jsonTree, parseJson } from "./json.js";

const PREVIEW_LENGTH = 200;
const PREVIEW_LEAD = 24;
const HEX_BYTES_MAX = 65536;
const MARKS_MAX = 100;

/** @param {NonNullable<Api.RecordBytes>} data */
function bytesOf(data) {
    return typeof data === "string" ? new TextEncoder().encode(data) : Uint8Array.from(atob(data.base64), character => character.charCodeAt(0));
}

/** @param {Uint8Array} data */
function hex(data) {
    return Array.from(data, byte => byte.toString(16).padStart(2, "0")).join(" ");
}

/** @param {Uint8Array} data */
function hexDump(data) {
    const lines = [];
    for (let at = 0; at < Math.min(data.length, HEX_BYTES_MAX); at += 16) {
        const row = data.subarray(at, at + 16);
        const text = Array.from(row, byte => byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".").join("");
        lines.push(`${at.toString(16).padStart(4, "0")}  ${hex(row).padEnd(47)}  ${text}`);
    }
    return lines.join("\n") + (data.length > HEX_BYTES_MAX ? `\nOnly the first ${bytes(HEX_BYTES_MAX)} are shown.` : "");
}

/**
 * Highlights what was searched for.
 * @param {string} text
 */
function marked(text) {
    const wanted = param("contains");
    const parts = wanted ? text.split(wanted) : [text];
    const shown = parts.length > MARKS_MAX ? [...parts.slice(0, MARKS_MAX), parts.slice(MARKS_MAX).join(wanted)] : parts;
    return shown.map((part, index) => [index > 0 && h("mark", null, wanted), part]);
}

/**
 * One line, which begins near the match if there is one.
 * @param {Api.RecordBytes} data
 */
export function payloadPreview(data) {
    if (data === null || data === "") {
        return muted(data === null ? "null" : "empty");
    }
    if (typeof data !== "string") {
        return [muted("hex "), hex(bytesOf({ base64: data.base64.slice(0, 64) })), data.base64.length > 64 && " …"];
    }
    const match = data.indexOf(param("contains"));
    const start = match > 2 * PREVIEW_LEAD ? match - PREVIEW_LEAD : 0;
    return [start > 0 && "…", marked(data.slice(start, start + PREVIEW_LENGTH)), data.length > start + PREVIEW_LENGTH && "…"];
}

/**
 * @param {Api.RecordBytes} data
 * @returns {import("../lib/dom.js").View}
 */
export function payloadText(data) {
    return data && typeof data === "object" ? [muted("hex "), hex(bytesOf(data))] : data ? marked(data) : payloadPreview(data);
}

/**
 * @param {string} title
 * @param {string} id Of the record.
 * @param {Api.RecordBytes} data
 * @param {number | undefined} fullSize Given if the data is truncated.
 */
export function payloadCard(title, id, data, fullSize) {
    if (data === null) {
        return card({ title }, h("div.payload.mono.muted", null, title === "Value" ? "null (a tombstone)" : "null"));
    }
    const state = viewState(`${title} of ${id} ${fullSize}`, () => {
        const json = typeof data === "string" ? parseJson(data) : null;
        const formats = [...(json ? ["JSON"] : []), ...(typeof data === "string" ? ["Text"] : []), "Hex"];
        return { json, formats, format: formats[0], raw: bytesOf(data) };
    });
    const choose = (/** @type {string} */ format) => () => {
        state.format = format;
        redraw();
    };
    const content = state.format === "Hex" ? hexDump(state.raw)
        : state.format === "JSON" && state.json ? jsonTree(state.json, marked) : payloadText(data);
    return card({
        title,
        note: fullSize ? `first ${bytes(state.raw.length)} of ${bytes(fullSize)}` : bytes(state.raw.length),
        actions: [
            h("div.segments", { role: "group", "aria-label": `${title} format` }, state.formats.map(format =>
                h("button.small.quiet", { type: "button", "aria-pressed": format === state.format, onclick: choose(format) }, format))),
            typeof data === "string" ? copyButton(data, title.toLowerCase()) : copyButton(data.base64, `${title.toLowerCase()} as base64`),
        ],
    }, h("div.payload.mono", { class: state.format.toLowerCase(), tabindex: 0, role: "group", "aria-label": title }, content));
}
