// A record's key, value or header as text, JSON or hex.
import { h } from "../lib/dom.js";
import { bytes } from "../lib/format.js";
import { redraw } from "../lib/redraw.js";
import { param } from "../lib/router.js";
import { viewState } from "../lib/watch.js";
import { button, card, copy, muted } from "../ui/widgets.js";
import { decodeEscapes, isJsonWithEscapes } from "./escapes.js";
import { jsonTree, parseJson } from "./json.js";

/**
 * @typedef {object} Payload
 * @property {Api.RecordBytes} data
 * @property {number} [fullSize] It is given if the data is truncated.
 * @property {string | null} [decoded]
 * @property {boolean} isDecodedCut
 */

const PREVIEW_LENGTH = 200;
const PREVIEW_LEAD = 24;
const HEX_BYTES_MAX = 65536;
const MARKS_MAX = 100;
const ISOLATED_MAX = 5000;
const RIGHT_TO_LEFT = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;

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

/** @param {string} text What was searched for is decoded as this text is. */
function wantedIn(text) {
    const wanted = param("contains");
    return text.includes(wanted) ? wanted : decodeEscapes(wanted);
}

/**
 * Highlights what was searched for.
 * @param {string} text
 */
function marked(text) {
    const wanted = wantedIn(text);
    const parts = wanted ? text.split(wanted) : [text];
    const shown = parts.length > MARKS_MAX ? [...parts.slice(0, MARKS_MAX), parts.slice(MARKS_MAX).join(wanted)] : parts;
    return shown.map((part, index) => [index > 0 && h("mark", null, wanted), part]);
}

/**
 * Right-to-left letters would swap places with those of the next string, so the text between quotes is isolated.
 * @param {string} json
 */
function markedJson(json) {
    if (!RIGHT_TO_LEFT.test(json)) {
        return marked(json);
    }

    const parts = json.split('"');
    if (parts.length > ISOLATED_MAX) {
        return h("bdo", { dir: "ltr" }, marked(json));
    }
    return parts.map((part, index) => [index > 0 && '"', h("bdi", { dir: "ltr" }, marked(part))]);
}

/**
 * One line, which begins near the match if there is one.
 * @param {Api.RecordBytes} data
 * @param {number} [fullSize] Given if the data is truncated.
 */
export function payloadPreview(data, fullSize) {
    if (data === null || data === "") {
        return muted(data === null ? "null" : "empty");
    }
    if (typeof data !== "string") {
        return [muted("hex "), hex(bytesOf({ base64: data.base64.slice(0, 64) })), data.base64.length > 64 && " …"];
    }

    const text = isJsonWithEscapes(data, Boolean(fullSize)) ? decodeEscapes(data) : data;
    const match = text.indexOf(wantedIn(text));
    const start = match > 2 * PREVIEW_LEAD ? match - PREVIEW_LEAD : 0;
    return [start > 0 && "…", markedJson(text.slice(start, start + PREVIEW_LENGTH)), text.length > start + PREVIEW_LENGTH && "…"];
}

/**
 * @param {Api.RecordBytes} data
 * @returns {import("../lib/dom.js").View}
 */
export function payloadText(data) {
    return data && typeof data === "object" ? [muted("hex "), hex(bytesOf(data))] : data ? marked(data) : payloadPreview(data);
}

/**
 * The formats that the data can be shown in, the most readable first.
 * @param {NonNullable<Api.RecordBytes>} data
 * @param {boolean} isTruncated
 * @param {string | null | undefined} decoded
 */
function formatsOf(data, isTruncated, decoded) {
    /** @type {Map<string, () => import("../lib/dom.js").View>} */
    const formats = new Map();
    const text = decoded ?? (typeof data === "string" ? data : "");
    const tree = parseJson(text);
    if (tree || decoded || isJsonWithEscapes(text, isTruncated)) {
        formats.set(decoded ? "Decoded" : "JSON", () => tree ? jsonTree(tree, markedJson) : markedJson(decodeEscapes(text)));
    }

    if (typeof data === "string") {
        formats.set("Text", () => payloadText(data));
    }
    const raw = bytesOf(data);
    formats.set("Hex", () => hexDump(raw));
    return { formats, format: [...formats.keys()][0], size: raw.length };
}

/**
 * Returns null if only a part of it is there.
 * @param {Payload} payload
 * @param {string} format
 */
function wholeIn({ data, fullSize, decoded, isDecodedCut }, format) {
    if (format === "Decoded") {
        return isDecodedCut ? null : decoded ?? null;
    }
    return fullSize ? null : data;
}

/**
 * @param {string} name
 * @param {NonNullable<Api.RecordBytes>} data
 */
function copiedName(name, data) {
    return typeof data === "string" ? name : `${name} as base64`;
}

/**
 * @param {string} title
 * @param {string} id Of the record.
 * @param {Payload} payload
 * @param {{readWhole: () => Promise<Payload>, nullMeans?: string}} more
 */
export function payloadCard(title, id, payload, { readWhole, nullMeans }) {
    const { data, fullSize, decoded } = payload;
    if (data === null) {
        return card({ title }, h("div.payload.mono.muted", null, nullMeans ? `null (${nullMeans})` : "null"));
    }
    const state = viewState(`${title} of ${id} ${fullSize} ${decoded?.length}`, () => formatsOf(data, Boolean(fullSize), decoded));
    const choose = (/** @type {string} */ format) => () => {
        state.format = format;
        redraw();
    };
    const name = title.toLowerCase();
    const copyWhole = () => copy(async () => {
        const { format } = state;
        const whole = wholeIn(payload, format) ?? wholeIn(await readWhole(), format);
        if (whole === null) {
            throw new Error(`The ${name} cannot be read whole. Use cairn consume.`);
        }
        return { text: typeof whole === "string" ? whole : whole.base64, what: copiedName(name, whole) };
    });
    const kind = state.format === "Decoded" ? "json" : state.format.toLowerCase();
    return card({
        title,
        note: fullSize ? `first ${bytes(state.size)} of ${bytes(fullSize)}` : bytes(state.size),
        actions: [
            h("div.segments", { role: "group", "aria-label": `${title} format` }, [...state.formats.keys()].map(format =>
                h("button.small.quiet", { type: "button", "aria-pressed": format === state.format, onclick: choose(format) }, format))),
            button("Copy", copyWhole, "small", `Copy ${copiedName(name, state.format === "Decoded" ? "" : data)}`),
        ],
    }, h("div.payload.mono", { class: kind, tabindex: 0, role: "group", "aria-label": title }, state.formats.get(state.format)?.()));
}
