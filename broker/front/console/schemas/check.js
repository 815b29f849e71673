// The tab that checks a pasted schema against a subject, without registering it.
import { registerSchema, schemaBody, schemaFields } from "../actions/schemas.js";
import { asApiError, call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { redraw } from "../lib/redraw.js";
import { viewState } from "../lib/watch.js";
import { readForm } from "../ui/form.js";
import { button, empty, errorNotice, notice } from "../ui/widgets.js";
import { differencesView } from "./differences.js";
import { printReferences, schemaLines } from "./text.js";

/** @typedef {{values: Record<string, string>, verdict?: Api.Compatibility, error?: import("../lib/api.js").ApiError}} Check */

/**
 * @param {Api.Subject} subject
 * @param {Check} check
 */
function verdictView({ name, compatibility }, { values, verdict }) {
    if (!verdict) {
        return null;
    }

    const level = compatibility ? `the level ${compatibility}` : "the subject's level";
    if (verdict.compatible) {
        return notice("good", h("strong", null, "Compatible "), `by ${level}. `, button("Register it", () => registerSchema(name, values), "small"));
    }
    return notice("warn", h("strong", null, "Not compatible "), `by ${level}.`, differencesView(verdict));
}

/**
 * @param {Api.Subject} subject
 * @param {Api.SubjectVersion} latest The form begins with it.
 */
export function checkCard(subject, latest) {
    const state = viewState(`check of ${subject.name}`, () => ({
        draft: { type: latest.type, schema: schemaLines(latest).join("\n"), references: printReferences(latest.references).join("\n") },
        check: /** @type {Check | null} */ (null),
    }));

    const onsubmit = async (/** @type {SubmitEvent} */ event) => {
        event.preventDefault();
        /** @type {Check} */
        const check = state.check = { values: readForm(/** @type {HTMLFormElement} */ (event.currentTarget)) };
        redraw();
        try {
            check.verdict = await call("POST /v1/subjects/{subject}/compatibility", { params: { subject: subject.name }, body: schemaBody(check.values) });
        } catch (error) {
            check.error = asApiError(error);
        }
        redraw();
    };
    const oninput = () => {
        state.check = null;
        redraw();
    };

    const { check } = state;
    return h("div.subject", { key: "check" },
        h("form.card.schema-form", { onsubmit, oninput },
            schemaFields(state.draft, 16),
            h("div.actions", null, h("button.primary", { type: "submit", "aria-disabled": Boolean(check && !check.verdict && !check.error) }, "Check"))),
        h("div.stack", null, check
            ? [errorNotice(check.error ?? null), verdictView(subject, check)]
            : h("section.card", null, empty("Not checked", "Edit the latest version, or paste a schema. A check registers nothing."))));
}
