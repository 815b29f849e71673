// Labelled controls. The browser keeps what is typed, and a dialog reads it when it is submitted.
import { h } from "../lib/dom.js";

/** @import { Props, View } from "../lib/dom.js" */

/**
 * @param {string} label
 * @param {View} control
 * @param {View} [hint]
 */
export function field(label, control, hint) {
    return h("div.field", { key: label }, h("label", null, h("span", null, label), control), hint && h("small", null, hint));
}

/**
 * @param {string} name
 * @param {Props} [props]
 */
export function input(name, props) {
    return h("input", { name, type: "text", autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...props });
}

/**
 * @param {string} name
 * @param {Props} [props]
 */
export function textArea(name, props) {
    return h("textarea", { name, rows: 3, spellcheck: "false", ...props });
}

/**
 * @param {string} name
 * @param {readonly string[] | [string, string][]} options Values, or values and their labels.
 * @param {Props} [props]
 */
export function select(name, options, props) {
    return h("select", { name, ...props }, options.map(option => {
        const [value, label] = typeof option === "string" ? [option, option] : option;
        return h("option", { key: value, value }, label);
    }));
}

/**
 * @param {string} name
 * @param {string} label
 * @param {Props} [props]
 */
export function checkbox(name, label, props) {
    return h("label.check", null, h("input", { name, type: "checkbox", ...props }), label);
}

/** @param {...View} fields */
export function fieldRow(...fields) {
    return h("div.field-row", null, fields);
}

/** @param {string} name A stored one. Quotes show the white space at its ends. */
export function exactName(name) {
    return name === name.trim() ? name : `“${name}”`;
}

/** @param {HTMLFormElement} form */
export function readForm(form) {
    return Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)]));
}

/** @param {string | undefined} text Of a number field that may be left empty. */
export function optionalNumber(text) {
    return text ? Number(text) : undefined;
}

/**
 * @param {string} text Lines of the form name=value.
 * @returns {[string, string][]}
 */
export function parsePairs(text) {
    return text.split(/\r?\n/).filter(line => line.trim()).map(line => {
        const at = line.indexOf("=");
        if (at < 1) {
            throw new Error(`“${line}” is not of the form name=value.`);
        }
        return [line.slice(0, at).trim(), line.slice(at + 1)];
    });
}

/** @param {string} text Numbers with commas or spaces between them. */
export function parseIds(text) {
    return text.split(/[\s,]+/).filter(Boolean).map(word => {
        if (!/^\d+$/.test(word)) {
            throw new Error(`“${word}” is not a number. Separate numbers with commas, as in 1,2,3.`);
        }
        return Number(word);
    });
}
