// The modal form through which every change is made. It stays open and shows the error if the change fails.
//
// A change is confirmed only by a new, deliberate action. A held key and the second half of a double click do nothing,
// and below a preview or a warning only the button itself confirms, once there has been time to see it.
import { asApiError } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { redraw } from "../lib/redraw.js";
import { refreshAll } from "../lib/watch.js";
import { field, input, readForm } from "./form.js";
import { button, errorNotice, notice, toast } from "./widgets.js";

/** @import { View } from "../lib/dom.js" */
/** @typedef {Record<string, string>} Values */
/** @typedef {{tone: import("./widgets.js").Tone, summary: string, detail?: View}} Report With a detail, it replaces the form until it is closed. */
/**
 * @typedef {object} Dialog
 * @property {string} title
 * @property {string} action The label of the button that submits it.
 * @property {(values: Values) => View} body
 * @property {(values: Values, closed: AbortSignal) => Promise<string | Report>} submit Makes the change, and returns a confirmation.
 * @property {(values: Values, closed: AbortSignal) => Promise<View>} [preview] Must have been seen for these values before they are submitted.
 * @property {(values: Values, closed: AbortSignal) => Promise<View>} [warn] If it returns a warning, that must be confirmed.
 * @property {boolean} [danger]
 * @property {string} [confirmName] Must be typed first.
 */
/**
 * @typedef {object} OpenDialog
 * @property {Dialog} spec
 * @property {number} id
 * @property {Values} values
 * @property {View} preview
 * @property {View} error
 * @property {boolean} busy
 * @property {number} settling The timer that runs while the dialog or its preview has only just appeared, or 0.
 * @property {Report | null} report
 * @property {AbortController} closed
 */

const SETTLE_MS = 600;

/** An error that needs more than a sentence. */
export class Refusal extends Error {
    /**
     * @param {string} message
     * @param {View} detail
     */
    constructor(message, detail) {
        super(message);
        this.detail = detail;
    }
}

/**
 * What `submit` returns if there was nothing to do.
 * @param {string} reason
 * @returns {Report}
 */
export function unchanged(reason) {
    return { tone: "info", summary: `Nothing changed: ${reason}` };
}

/** @param {...View} content What `warn` returns. */
export function warning(...content) {
    return h("p.warn", null, h("strong", null, "Warning: "), content);
}

/** @type {OpenDialog | null} */
let current = null;
let opened = 0;

/** @param {OpenDialog} dialog */
function settle(dialog) {
    clearTimeout(dialog.settling);
    dialog.settling = window.setTimeout(() => {
        dialog.settling = 0;
        redraw();
    }, SETTLE_MS);
}

/** @param {Dialog} spec */
export function openDialog(spec) {
    current?.closed.abort();
    current = { spec, id: ++opened, values: {}, preview: null, error: null, busy: false, settling: 0, report: null, closed: new AbortController() };
    settle(current);
    redraw();
}

export function closeDialog() {
    document.querySelector("dialog")?.close(); // Returns the focus to where it was.
    current?.closed.abort();
    current = null;
    redraw();
}

/**
 * @param {OpenDialog} dialog
 * @param {string | Report} result
 */
function confirm(dialog, result) {
    if (typeof result !== "string" && result.detail && current === dialog) {
        dialog.report = result;
        return;
    }

    if (typeof result === "string") {
        toast(result);
    } else {
        toast(result.summary, result.tone);
    }
    if (current === dialog) {
        closeDialog();
    }
}

/**
 * @param {OpenDialog} dialog
 * @param {HTMLFormElement} form
 */
async function submit(dialog, form) {
    const { spec } = dialog;
    const values = dialog.values = readForm(form);
    Object.assign(dialog, { busy: true, error: null });
    redraw();
    try {
        if (spec.confirmName && values.confirmation !== spec.confirmName) {
            throw new Error(`Type ${spec.confirmName} to confirm.`);
        }
        const look = dialog.preview ? null : spec.preview ?? spec.warn;
        const preview = await look?.(values, dialog.closed.signal);
        if (look && (preview || spec.preview || dialog.values !== values || dialog.closed.signal.aborted)) {
            dialog.preview = dialog.values === values ? preview : null;
            settle(dialog);
        } else {
            confirm(dialog, await spec.submit(values, dialog.closed.signal));
            refreshAll();
        }
    } catch (error) {
        dialog.error = error instanceof Refusal ? notice("bad", error.message, error.detail) : errorNotice(asApiError(error));
    }
    dialog.busy = false;
    redraw();
}

/**
 * Enter in a field clicks the button too, with a count of 0, while the focus is elsewhere.
 * @param {OpenDialog} dialog
 * @param {MouseEvent} click Of the button that submits.
 */
function isDeliberate({ preview, settling, values }, { detail: count, currentTarget }) {
    const isOnButton = count > 0 || currentTarget === document.activeElement;
    const isEdited = Object.keys(values).length > 0;
    if (count > 1) {
        return false;
    }
    return preview ? isOnButton && !settling : isOnButton || isEdited || !settling;
}

/** @param {KeyboardEvent} event */
function ignoreHeldEnter(event) {
    if (event.repeat && event.key === "Enter" && !(event.target instanceof HTMLTextAreaElement)) {
        event.preventDefault();
    }
}

/** @param {HTMLElement} element It must be read. It takes the focus, so that another Enter does nothing. */
function present(element) {
    element.focus({ preventScroll: true });
    element.scrollIntoView({ block: "nearest" });
}

/** @param {OpenDialog} dialog */
function formView(dialog) {
    const { spec } = dialog;
    const previewing = spec.preview && !dialog.preview;
    const warned = spec.warn && dialog.preview;
    const action = warned ? `${spec.action} anyway` : spec.action;
    const onclick = (/** @type {MouseEvent} */ event) => void (isDeliberate(dialog, event) || event.preventDefault());
    const onsubmit = (/** @type {SubmitEvent} */ event) => {
        event.preventDefault();
        if (!dialog.busy) {
            void submit(dialog, /** @type {HTMLFormElement} */ (event.currentTarget));
        }
    };
    const oninput = (/** @type {Event} */ event) => {
        dialog.values = readForm(/** @type {HTMLFormElement} */ (event.currentTarget));
        dialog.preview = null;
        redraw();
    };
    return h("form", { onsubmit, oninput },
        h("h2", { id: "dialog-title" }, spec.title),
        h("div.dialog-body", null,
            spec.body(dialog.values),
            spec.confirmName && field(`Type ${spec.confirmName} to confirm`, input("confirmation", { required: true })),
            dialog.preview && h("div.preview", { role: "status", tabindex: -1, mounted: present }, dialog.preview)),
        h("div.dialog-foot", null,
            dialog.error && h("div.dialog-error", { tabindex: 0 }, dialog.error),
            button("Cancel", closeDialog),
            h("button", {
                type: "submit",
                class: warned || (spec.danger && !previewing) ? "primary danger" : "primary",
                "aria-disabled": dialog.busy || Boolean(dialog.preview && dialog.settling),
                onclick,
            }, previewing ? "Preview" : action)));
}

/**
 * @param {string} title
 * @param {Report} report
 */
function reportView(title, { tone, summary, detail }) {
    return h("div.report", null,
        h("h2", { id: "dialog-title" }, title),
        h("div.dialog-body", { tabindex: -1, mounted: present }, notice(tone, summary), detail),
        h("div.dialog-foot", null,
            h("button.primary", { type: "button", onclick: (/** @type {MouseEvent} */ click) => void (click.detail < 2 && closeDialog()) }, "Close")));
}

export function dialogView() {
    const dialog = current;
    return dialog && h("dialog", {
        key: dialog.id,
        "aria-labelledby": "dialog-title",
        mounted: (/** @type {HTMLDialogElement} */ element) => element.showModal(),
        onkeydown: ignoreHeldEnter,
        onclose: () => current === dialog && closeDialog(),
    }, dialog.report ? reportView(dialog.spec.title, dialog.report) : formView(dialog));
}
