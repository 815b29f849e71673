// JSON as a tree that folds. It shows the text's own tokens, so large numbers and repeated keys stay as they are.
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { decodeEscapes } from "./escapes.js";

/** @import { View } from "../lib/dom.js" */
/** @typedef {{name: string, token: string, members: JsonNode[] | null}} JsonNode */

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s,:{}[\]"]+/g;
const TOKENS_MAX = 5000;
const DEPTH_MAX = 32;
const OPEN_DEPTH = 2;

/** @param {string} text */
function isJsonContainer(text) {
    try {
        return /^\s*[{[]/.test(text) && Boolean(JSON.parse(text));
    } catch {
        return false;
    }
}

/**
 * @param {string} text
 * @returns {JsonNode | null} null unless it is an object or an array of a size that is quick to draw.
 */
export function parseJson(text) {
    const tokens = isJsonContainer(text) ? text.match(TOKEN) ?? [] : [];
    /** @type {JsonNode[]} */
    const open = [{ name: "", token: "[", members: [] }];
    let name = "";
    for (const token of tokens) {
        const parent = open[open.length - 1];
        if (tokens.length > TOKENS_MAX || open.length > DEPTH_MAX) {
            return null;
        }
        if (token === "}" || token === "]") {
            open.pop();
        } else if (parent.token === "{" && !name) {
            name = token;
        } else {
            const node = { name, token, members: token === "{" || token === "[" ? [] : null };
            parent.members?.push(node);
            name = "";
            if (node.members) {
                open.push(node);
            }
        }
    }
    return open[0].members?.[0] ?? null;
}

/**
 * @param {JsonNode} node
 * @param {(text: string) => View} marked
 * @param {number} depth
 * @returns {View}
 */
export function jsonTree({ name, token, members }, marked, depth = 0) {
    const label = name && [marked(decodeEscapes(name)), ": "];
    const closing = token === "{" ? "}" : "]";
    if (!members) {
        return h("div", null, label, h(token.startsWith('"') ? "span.json-string" : "span.json-literal", null, marked(decodeEscapes(token))));
    }
    if (!members.length) {
        return h("div", null, label, token + closing);
    }
    return h("details", { open: depth < OPEN_DEPTH },
        h("summary", null, label, token, h("span.muted", null, ` ${plural(members.length, token === "{" ? "key" : "item")} ${closing}`)),
        h("div", null, members.map(member => jsonTree(member, marked, depth + 1))), closing);
}
