// The dialogs that register a schema and delete a subject.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { navigate } from "../lib/router.js";
import { TYPE_NAMES } from "../schemas/text.js";
import { openDialog } from "../ui/dialog.js";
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
            const { id, version } = await call("POST /v1/subjects/{subject}/versions", { params: { subject: name }, body: schemaBody(values) });
            navigate(["schemas", name]);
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
