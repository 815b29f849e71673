// The view's address, which is the URL's fragment: #/topics/orders/messages?contains=late
import { redraw } from "./redraw.js";

/** @typedef {Record<string, string | number | null | undefined>} Query Empty values are left out. */

/** @param {string} part */
function decoded(part) {
    try {
        return decodeURIComponent(part);
    } catch {
        return part;
    }
}

export function currentPath() {
    return location.hash.replace(/^#\/?/, "").split("?")[0].split("/").map(decoded);
}

function currentQuery() {
    return new URLSearchParams(location.hash.split("?").slice(1).join("?"));
}

/** @param {string} name */
export function param(name) {
    return currentQuery().get(name) ?? "";
}

/**
 * @param {(string | number)[]} path
 * @param {Query} query
 */
export function href(path, query = {}) {
    const given = Object.entries(query).filter(([, value]) => (value ?? "") !== "");
    const search = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
    return `#/${path.map(encodeURIComponent).join("/")}${search && "?"}${search}`;
}

/** @param {(string | number)[]} path */
export function navigate(path) {
    location.hash = href(path);
}

/**
 * Changes a filter of the view, without a new entry in the browser's history.
 * @param {Query} changes
 */
export function setParams(changes) {
    history.replaceState(null, "", href(currentPath(), { ...Object.fromEntries(currentQuery()), ...changes }));
    redraw();
}
