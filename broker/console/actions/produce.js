// The dialog that produces a record.
import { call } from "../lib/api.js";
import { whole } from "../lib/format.js";
import { openDialog } from "../ui/dialog.js";
import { field, fieldRow, input, optionalNumber, parsePairs, select, textArea } from "../ui/form.js";

/** @type {[string, string][]} */
const KEY_FORMATS = [["text", "Text"], ["base64", "Base64"]];
/** @type {[string, string][]} */
const VALUE_FORMATS = [...KEY_FORMATS, ["null", "Null (tombstone)"]];

/**
 * @param {string} text
 * @param {string} format
 * @returns {Api.RecordBytes}
 */
function encoded(text, format) {
    return format === "null" ? null : format === "base64" ? { base64: text.replace(/\s/g, "") } : text;
}

/**
 * @param {string} topic
 * @param {() => void} onProduced
 */
export function produce(topic, onProduced) {
    openDialog({
        title: `Produce to ${topic}`,
        action: "Produce",
        body: values => [
            field("Key", input("key", { placeholder: "No key" })),
            field("Value", textArea("value", { rows: 7, disabled: values.valueFormat === "null" })),
            field("Headers", textArea("headers", { rows: 2 }), "One name=value per line"),
            fieldRow(
                field("Key format", select("keyFormat", KEY_FORMATS)),
                field("Value format", select("valueFormat", VALUE_FORMATS)),
                field("Partition", input("partition", { type: "number", min: 0, placeholder: "By key" }))),
        ],
        submit: async values => {
            const { partition, offset } = await call("POST /v1/topics/{topic}/records", {
                params: { topic },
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
