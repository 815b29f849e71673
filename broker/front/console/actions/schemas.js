// The dialogs that register a schema and delete a subject.
import { asApiError, call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { navigate } from "../lib/router.js";
import { differencesView } from "../schemas/differences.js";
import { TYPE_NAMES } from "../schemas/text.js";
import { Refusal, openDialog, unchanged } from "../ui/dialog.js";
import { field, input, optionalNumber, parsePairs, select, textArea } from "../ui/form.js";

/** @typedef {Record<string, string>} Values */

/**
 * @param {Values} draft
 * @param {number} rows Of the schema's text.
 */
export function schemaFields(draft, rows) {
    return [
        field("Type", select("type", Object.entries(TYPE_NAMES), { value: draft.type ?? "AVRO" })),
        field("Schema", textArea("schema", { rows, required: true, value: draft.schema })),
        field("References", textArea("references", { rows: 2, value: draft.references }), "One name=subject:version per line"),
    ];
}

/** @param {Values} values Of schemaFields(). */
export function schemaBody({ type, schema, references }) {
    return {
        type: /** @type {Api.SchemaType} */ (type),
        schema,
        references: parsePairs(references).map(([name, target]) => {
            const [, subject, version] = /^(.*?)(?::(\d+))?$/s.exec(target.trim()) ?? [];
            return { name, subject, version: optionalNumber(version) };
        }),
    };
}

/**
 * @param {string} subject
 * @param {ReturnType<typeof schemaBody>} body
 */
async function register(subject, body) {
    try {
        return await call("POST /v1/subjects/{subject}/versions", { params: { subject }, body });
    } catch (error) {
        if (asApiError(error).code !== "INCOMPATIBLE_SCHEMA") {
            throw error;
        }
        const verdict = await call("POST /v1/subjects/{subject}/compatibility", { params: { subject }, body }).catch(() => null);
        throw verdict?.messages.length ? new Refusal(`The schema is not compatible with subject ${subject}.`, differencesView(verdict)) : error;
    }
}

/**
 * @param {string} subject It is empty for a new one.
 * @param {Values} draft
 */
export function registerSchema(subject = "", draft = {}) {
    openDialog({
        title: "Register a schema",
        action: "Register",
        body: () => [
            field("Subject", input("subject", { required: true, value: subject }), "Serializers use TOPIC-value and TOPIC-key"),
            schemaFields(draft, 10),
        ],
        submit: async values => {
            const name = values.subject.trim();
            const before = await call("GET /v1/subjects/{subject}", { params: { subject: name } }).catch(() => null);
            const { id, version } = await register(name, schemaBody(values));

            navigate(["schemas", name]);
            if (version !== null && before?.versions.includes(version)) {
                return unchanged(`this schema is version ${version} of ${name} already`);
            }
            return `Registered ${version === null ? name : `version ${version} of ${name}`} with id ${id}`;
        },
    });
}

/** @param {string} subject */
export function deleteSubject(subject) {
    openDialog({
        title: `Delete subject ${subject}`,
        action: "Delete subject",
        danger: true,
        confirmName: subject,
        body: () => h("p", null, "This soft-deletes all of its versions. Stored records still decode, but producers no longer find the subject."),
        submit: async () => {
            const { versions } = await call("DELETE /v1/subjects/{subject}", { params: { subject } });
            navigate(["schemas"]);
            return `Deleted ${plural(versions.length, "version")} of ${subject}`;
        },
    });
}
