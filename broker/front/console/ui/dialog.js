// The modal form through which every change is made. It stays open and shows the error if the change fails.
import { asApiError } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { redraw } from "../lib/redraw.js";
import { refreshAll } from "../lib/watch.js";
import { field, input, readForm } from "./form.js";
import { button, errorNotice, notice, toast } from "./widgets.js";

/** @import { View } from "../lib/dom.js" */
/** @typedef {Record<string, string>} Values */
/** @typedef {{tone: import("./widgets.js").Tone, summary: string, detail: View}} Report It replaces the form until it is closed. */
/**
 * @typedef {object} Dialog
 * @property {string} title
 * @property {string} action The label of the button that submits it.
 * @property {(values: Values) => View} body
 * @property {(values: Values, closed: AbortSignal) => Promise<string | Report>} submit Makes the change, and returns a confirmation.
 * @property {(values: Values, closed: AbortSignal) => Promise<View>} [preview] Must have been seen for these values before they are submitted.
 * @property {(values: Values, closed: AbortSignal) => Promise<View>} [warn] If it returns a warning, the values must be submitted again.
 * @property {boolean} [danger]
 * @property {string} [confirmName] Must be typed first.
 */
/**
 * @typedef {object} OpenDialog
 * @property {Dialog} spec
 * @property {number} id
 * @property {Values} values
 * @property {View} preview
 * @property {import("../lib/api.js").ApiError | null} error
 * @property {boolean} busy
 * @property {Report | null} report
 * @property {AbortController} closed
 */

/** @type {OpenDialog | null} */
let current = null;
let opened = 0;

/** @param {Dialog} spec */
export function openDialog(spec) {
    current?.closed.abort();
    current = { spec, id: ++opened, values: {}, preview: null, error: null, busy: false, report: null, closed: new AbortController() };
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
    if (typeof result !== "string" && current === dialog) {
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
        } else {
            confirm(dialog, await spec.submit(values, dialog.closed.signal));
            refreshAll();
        }
    } catch (error) {
        dialog.error = asApiError(error);
    }
    dialog.busy = false;
    redraw();
}

/** @param {OpenDialog} dialog */
function formView(dialog) {
    const { spec } = dialog;
    const previewing = spec.preview && !dialog.preview;
    const warning = spec.warn && dialog.preview;
    const action = warning ? `${spec.action} anyway` : spec.action;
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
            dialog.preview && h("div.preview", { role: "status" }, dialog.preview)),
        errorNotice(dialog.error),
        h("div.dialog-foot", null,
            button("Cancel", closeDialog),
            h("button", { type: "submit", class: warning || (spec.danger && !previewing) ? "primary danger" : "primary", "aria-disabled": dialog.busy },
                previewing ? "Preview" : action)));
}

/**
 * @param {string} title
 * @param {Report} report
 */
function reportView(title, { tone, summary, detail }) {
    return h("div.report", null,
        h("h2", { id: "dialog-title" }, title),
        h("div.dialog-body", null, notice(tone, summary), detail),
        h("div.dialog-foot", null,
            h("button.primary", { type: "button", onclick: closeDialog, mounted: (/** @type {HTMLElement} */ element) => element.focus() }, "Close")));
}

export function dialogView() {
    const dialog = current;
    return dialog && h("dialog", {
        key: dialog.id,
        "aria-labelledby": "dialog-title",
        mounted: (/** @type {HTMLDialogElement} */ element) => element.showModal(),
        onclose: () => current === dialog && closeDialog(),
    }, dialog.report ? reportView(dialog.spec.title, dialog.report) : formView(dialog));
}
