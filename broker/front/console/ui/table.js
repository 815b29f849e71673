// Tables, with their filter, order and page in the URL.
import { h, valueOf } from "../lib/dom.js";
import { whole } from "../lib/format.js";
import { param, setParams } from "../lib/router.js";
import { button, empty, muted } from "./widgets.js";

/** @import { View } from "../lib/dom.js" */
/**
 * @template T
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: T) => View} cell
 * @property {string} [kind] Classes: number, name (takes the spare width), wide (left out on a phone), buttons,
 *     titled (keeps its title in a stacked table).
 * @property {string} [sort] The value of the URL's `sort` that orders by it; "-" in front means descending.
 * @property {boolean} [oneWay] Its order cannot be reversed.
 */
/**
 * @template T
 * @typedef {object} Table
 * @property {string} label
 * @property {T[]} rows
 * @property {(row: T) => string | number} key
 * @property {(Column<T> | false)[]} columns
 * @property {(row: T) => View} [detail] A row below the row, if it returns one.
 * @property {(row: T) => void} [onRowClick] A button in the row must do the same, for the keyboard.
 * @property {boolean} [stacked] On a phone, its cells wrap instead of forming columns.
 * @property {View} [none] Shown when there is no row.
 */

export const PAGE_SIZE = 50;

/**
 * @template T
 * @param {Column<T>} column
 */
function heading({ title, kind, sort, oneWay }) {
    if (!sort) {
        return h("th", { scope: "col", class: kind }, kind === "buttons" ? h("span.unseen", null, title) : title);
    }
    const current = param("sort");
    const active = current.replace("-", "") === sort.replace("-", "");
    const descending = current.startsWith("-");
    const reversed = descending ? current.slice(1) : `-${current}`;
    return h("th", { scope: "col", class: kind, "aria-sort": active ? descending ? "descending" : "ascending" : null },
        button(title, () => setParams({ sort: active && !oneWay ? reversed : sort, page: null }), "sort"));
}

/**
 * A click is not meant for the row if it hits a link or a control, or if it selects text.
 * @param {MouseEvent} event
 */
function isForRow({ target, currentTarget, detail }) {
    const selection = getSelection();
    const selects = detail > 1 || (selection?.isCollapsed === false && selection.containsNode(/** @type {Node} */ (currentTarget), true));
    return !selects && !/** @type {Element} */ (target).closest("a, button, input, select, label");
}

/**
 * @template T
 * @param {Table<T>} spec
 */
export function table({ label, rows, key, columns, detail, onRowClick, none, stacked }) {
    if (!rows.length) {
        return none ?? empty("Nothing to show");
    }
    const shown = columns.filter(column => column !== false);
    const body = rows.flatMap(row => {
        const below = detail?.(row);
        const onclick = onRowClick && ((/** @type {MouseEvent} */ event) => void (isForRow(event) && onRowClick(row)));
        return [
            h(onclick ? "tr.clickable" : "tr", { key: `row ${key(row)}`, class: below && "open", onclick },
                shown.map(column => h("td", { class: column.kind, "data-title": stacked && column.title }, column.cell(row)))),
            below && h("tr.detail", { key: `detail ${key(row)}` }, h("td", { colspan: shown.length }, below)),
        ];
    });
    return h("div.scroll", { role: "group", "aria-label": label, tabindex: 0 },
        h("table", { "aria-label": label, class: stacked && "stacked" }, h("thead", null, h("tr", null, shown.map(heading))), h("tbody", null, body)));
}

/** @param {string} name Of the page's number in the URL. */
export function pageOffset(name = "page") {
    return Math.max(0, (Number.parseInt(param(name), 10) || 1) - 1) * PAGE_SIZE;
}

/**
 * @param {number} total
 * @param {string} name
 */
export function pager(total, name = "page") {
    const offset = pageOffset(name);
    const page = offset / PAGE_SIZE + 1;
    const pages = Math.max(1, Math.ceil(total / PAGE_SIZE));
    if (page > pages) { // Its rows have gone.
        setParams({ [name]: pages > 1 ? pages : null });
    }

    /** @type {(label: string, to: number) => View} */
    const turn = (label, to) => h("button.small", {
        type: "button",
        "aria-disabled": to < 1 || to > pages, // A disabled button would lose the focus.
        onclick: () => to >= 1 && to <= pages && setParams({ [name]: to > 1 ? to : null }),
    }, label);
    return pages > 1 && h("div.card-foot", null,
        muted(`${whole(Math.min(total, offset + 1))}–${whole(Math.min(total, offset + PAGE_SIZE))} of ${whole(total)}`),
        h("div.actions", null, turn("Previous", page - 1), turn("Next", page + 1)));
}

/**
 * A table of which the browser has all rows.
 * @template T
 * @param {Table<T>} spec
 * @param {string} name Of the page's number in the URL.
 */
export function pagedTable(spec, name = "page") {
    const offset = pageOffset(name);
    return [table({ ...spec, rows: spec.rows.slice(offset, offset + PAGE_SIZE) }), pager(spec.rows.length, name)];
}

/** @param {string} label */
export function filterBox(label) {
    return h("input.filter", {
        type: "search", placeholder: label, "aria-label": label, value: param("q"), spellcheck: "false",
        oninput: (/** @type {Event} */ event) => setParams({ q: valueOf(event), page: null }),
    });
}

/** @param {...(string | null | undefined)} texts */
export function matchesFilter(...texts) {
    const wanted = param("q").toLowerCase();
    return !wanted || texts.some(text => text?.toLowerCase().includes(wanted));
}

/** What an empty table shows while a filter is set. */
export function noMatch() {
    return param("q") ? empty("No match", `Nothing contains “${param("q")}”.`) : null;
}

/**
 * @param {string} label
 * @param {string} name Of the URL's parameter.
 */
export function filterSwitch(label, name) {
    const checked = Boolean(param(name));
    const onchange = () => setParams({ [name]: checked ? null : 1, page: null });
    return h("label.check", null, h("input", { type: "checkbox", checked, onchange }), label);
}

/** @param {...View} controls */
export function toolbar(...controls) {
    return h("div.toolbar", null, controls);
}
