// Describes elements as plain objects, and patches the document until it matches them.
//
// Strings only ever become text nodes or attribute values. An element that stays is not recreated, and one that
// holds the focus or the selection is not moved, so an update disturbs nothing that the user is doing.
import { printable } from "./format.js";

/** @typedef {Record<string, unknown>} Props Attributes, `on...` handlers, `key`, `style` and `mounted`. */
/** @typedef {{tag: string, props: Props, children: View[]}} Tag */
/** @typedef {Tag | string | number | boolean | null | undefined | Views} View */
/** @typedef {Array<View>} Views */

const SVG_TAGS = new Set(["svg", "path", "line", "ellipse", "circle"]);
/** Set only when the view changes them, so that what the user has entered stays. */
const LIVE_PROPERTIES = new Set(["value", "checked"]);
const SHOWN_ATTRIBUTES = new Set(["title", "aria-label"]);

/** @type {WeakMap<Node, {key: string, props: Props}>} */
const drawn = new WeakMap();

/**
 * @param {string} name A tag and its classes: "td.number".
 * @param {Props | null} [props]
 * @param {...View} children
 * @returns {Tag}
 */
export function h(name, props, ...children) {
    const [tag, ...classes] = name.split(".");
    const className = [...classes, props?.class].filter(Boolean).join(" ");
    return { tag, props: { ...props, class: className || null }, children };
}

/**
 * A child without a key is known by its position, in which absent siblings count too.
 * @param {View[]} views
 * @param {string} prefix
 * @param {Map<string, Tag | string>} found
 */
function flatten(views, prefix, found) {
    views.forEach((view, index) => {
        const position = `${prefix}.${index}`;
        if (Array.isArray(view)) {
            flatten(view, position, found);
        } else if (typeof view === "string" || typeof view === "number") {
            found.set(position, printable(String(view)));
        } else if (view && view !== true) {
            const key = `${prefix} ${view.tag} ${view.props.key}`;
            found.set(view.props.key === undefined || found.has(key) ? `${position} ${view.tag}` : key, view);
        }
    });
    return found;
}

/**
 * @param {HTMLElement | SVGElement} element
 * @param {string} name
 * @param {unknown} value
 */
function setProp(element, name, value) {
    if (name === "key" || name === "mounted") {
        return;
    }
    if (name.startsWith("on") || LIVE_PROPERTIES.has(name)) {
        const wanted = value ?? (name === "value" ? "" : null);
        if (Reflect.get(element, name) !== wanted || element instanceof HTMLOptionElement) {
            Reflect.set(element, name, wanted);
        }
    } else if (name === "style") {
        Object.assign(element.style, value); // The content security policy forbids the attribute.
    } else if (value === null || value === undefined || (value === false && !name.startsWith("aria-"))) {
        element.removeAttribute(name);
    } else {
        element.setAttribute(name, SHOWN_ATTRIBUTES.has(name) ? printable(String(value)) : String(value));
    }
}

/**
 * @param {HTMLElement | SVGElement} element
 * @param {Tag} view
 * @param {Node[]} held
 */
function updateElement(element, view, held) {
    const before = drawn.get(element)?.props ?? {};
    patchChildren(element, view.children, held); // First: a select's value needs its options.
    for (const name of new Set([...Object.keys(before), ...Object.keys(view.props)])) {
        if (before[name] !== view.props[name]) {
            setProp(element, name, view.props[name]);
        }
    }
}

/** @param {Tag | string} view */
function createNode(view) {
    if (typeof view === "string") {
        return document.createTextNode(view);
    }
    const element = SVG_TAGS.has(view.tag)
        ? document.createElementNS("http://www.w3.org/2000/svg", view.tag)
        : document.createElement(view.tag);
    const mounted = view.props.mounted;
    if (typeof mounted === "function") {
        queueMicrotask(() => mounted(element));
    }
    return element;
}

/**
 * @param {Element} parent
 * @param {View[]} views
 * @param {Node[]} held The focused element and the ends of the selection.
 */
function patchChildren(parent, views, held) {
    const wanted = flatten(views, "", new Map());
    /** @type {Map<string, ChildNode>} */
    const kept = new Map();
    for (const node of [...parent.childNodes]) {
        const key = drawn.get(node)?.key;
        if (key !== undefined && wanted.has(key)) {
            kept.set(key, node);
        } else {
            node.remove();
        }
    }
    let next = parent.firstChild;
    for (const [key, view] of wanted) {
        const node = kept.get(key) ?? createNode(view);
        if (typeof view !== "string") {
            updateElement(/** @type {HTMLElement} */ (node), view, held);
        } else if (node.nodeValue !== view && !held.includes(node)) {
            node.nodeValue = view;
        }
        drawn.set(node, { key, props: typeof view === "string" ? {} : view.props });
        if (node === next || held.some(inner => node.contains(inner))) {
            next = node.nextSibling;
        } else {
            parent.insertBefore(node, next);
        }
    }
}

/**
 * @param {Element} root
 * @param {View} view
 */
export function patch(root, view) {
    const selection = getSelection();
    const ends = selection && !selection.isCollapsed ? [selection.anchorNode, selection.focusNode] : [];
    patchChildren(root, [view], [document.activeElement, ...ends].filter(node => node !== null));
}

/** @param {Event} event Of an input, a select or a text area. */
export function valueOf(event) {
    return /** @type {HTMLInputElement} */ (event.target).value;
}
