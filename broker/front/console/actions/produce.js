// The dialog that produces a record.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { whole } from "../lib/format.js";
import { loadOnce } from "../lib/watch.js";
import { topicSubjects } from "../schemas/topic.js";
import { openDialog } from "../ui/dialog.js";
import { field, fieldRow, input, optionalNumber, parsePairs, select, textArea } from "../ui/form.js";

/** @type {[string, string][]} */
const KEY_FORMATS = [["text", "Text"], ["base64", "Base64"]];
/** @type {[string, string][]} */
const VALUE_FORMATS = [...KEY_FORMATS, ["null", "Null (tombstone)"]];
/** @type {[string, string]} */
const SCHEMA_FORMAT = ["schema", "JSON by a schema"];
const SUGGESTIONS_MAX = 1000;

/**
 * @param {string} text
 * @param {string} format
 * @returns {Api.RecordBytes}
 */
function encoded(text, format) {
    return format === "null" ? null : format === "base64" ? { base64: text.replace(/\s/g, "") } : text;
}

/**
 * @param {string} title Key or Value.
 * @param {string} subject The default.
 */
function subjectFields(title, subject) {
    const name = title.toLowerCase();
    const subjects = loadOnce("GET /v1/subjects", { limit: SUGGESTIONS_MAX }).data?.subjects ?? [];
    return fieldRow(
        field(`${title} subject`, input(`${name}Subject`, { required: true, value: subject, list: `${name}-subjects` })),
        field(`${title} version`, input(`${name}Version`, { type: "number", min: 1, placeholder: "Latest" })),
        field(`${title} Protobuf message`, input(`${name}Message`, { placeholder: "The first" })),
        h("datalist", { id: `${name}-subjects` }, subjects.map(({ name: value }) => h("option", { key: value, value }))));
}

/** @param {Record<string, string>} values The fields of a key or value without a schema are missing. */
function subjectParams({ keySubject, keyVersion, keyMessage, valueSubject, valueVersion, valueMessage }) {
    return { keySubject, keyVersion: optionalNumber(keyVersion), keyMessage, valueSubject, valueVersion: optionalNumber(valueVersion), valueMessage };
}

/**
 * @param {string} topic
 * @param {() => void} onProduced
 */
export function produce(topic, onProduced) {
    const { names } = topicSubjects(topic);
    const schemaFormats = () => topicSubjects(topic).hasRegistry ? [SCHEMA_FORMAT] : [];
    const [keyFormat, valueFormat] = ["key", "value"].map(name => names.includes(`${topic}-${name}`) ? "schema" : "text");

    openDialog({
        title: `Produce to ${topic}`,
        action: "Produce",
        body: values => [
            field("Key", input("key", { placeholder: "No key" })),
            field("Value", textArea("value", { rows: 7, disabled: values.valueFormat === "null" })),
            field("Headers", textArea("headers", { rows: 2 }), "One name=value per line"),
            fieldRow(
                field("Key format", select("keyFormat", [...KEY_FORMATS, ...schemaFormats()], { value: keyFormat })),
                field("Value format", select("valueFormat", [...VALUE_FORMATS, ...schemaFormats()], { value: valueFormat })),
                field("Partition", input("partition", { type: "number", min: 0, placeholder: "By key" }))),
            (values.keyFormat ?? keyFormat) === "schema" && subjectFields("Key", `${topic}-key`),
            (values.valueFormat ?? valueFormat) === "schema" && subjectFields("Value", `${topic}-value`),
        ],
        submit: async values => {
            const { partition, offset } = await call("POST /v1/topics/{topic}/records", {
                params: { topic, ...subjectParams(values) },
                body: {
                    key: values.key ? encoded(values.key, values.keyFormat) : null,
                    value: encoded(values.value, values.valueFormat),
                    headers: parsePairs(values.headers).map(([name, value]) => ({ name, value })),
                    partition: optionalNumber(values.partition),
                },
            });
            onProduced();
            return `Produced to partition ${partition} at offset ${whole(offset)}`;
        },
    });
}
