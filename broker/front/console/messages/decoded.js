// Records of __consumer_offsets, which the broker decodes.
import { h } from "../lib/dom.js";
import { sentence } from "../lib/format.js";
import { notice } from "../ui/widgets.js";

/** @import { View } from "../lib/dom.js" */

/** @param {string} json A decoded key, which has only strings and 32-bit numbers. */
export function keySummary(json) {
    return Object.values(JSON.parse(json)).map(part => /^[\w.-]+$/.test(part) ? part : JSON.stringify(part)).join(" ");
}

/**
 * @param {Api.Record} record
 * @returns {View}
 */
export function typeLabel({ decoded, decodeError }) {
    if (decoded) {
        return sentence(decoded.type);
    }
    return decodeError && h("span.muted", { title: decodeError }, "Not decoded");
}

/** @param {Api.Record} record */
export function decodeNotice({ decodeError }) {
    return decodeError && notice("warn", `This record is shown raw, because ${decodeError}.`);
}
