// The dialog that writes a record again, to its own topic or to another one.
import { ApiError, asApiError } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { whole } from "../lib/format.js";
import { mayBeWritten, placeText, readShown, writeExact } from "../messages/exact.js";
import { openDialog } from "../ui/dialog.js";
import { field, fieldRow, input, optionalNumber } from "../ui/form.js";

/**
 * @param {unknown} thrown
 * @param {string} target
 */
function writeError(thrown, target) {
    const { status, code, message } = asApiError(thrown);
    if (status === 0 || !mayBeWritten(thrown)) { // The message of a missing response has the warning already.
        return thrown;
    }
    return new ApiError(status, code, `The record may have been written: check ${target} before you repeat this. The error was: ${message}`);
}

/**
 * @param {string} topic
 * @param {Api.Record} shown
 * @param {() => void} onProduced It is called if the record went to its own topic.
 */
export function republish(topic, shown, onProduced) {
    const place = placeText({ topic, partition: shown.partition, offset: shown.offset });
    const isOwnTopic = (/** @type {Record<string, string>} */ values) => (values.topic ?? topic).trim() === topic;

    openDialog({
        title: "Republish a record",
        action: "Republish",
        body: values => [
            h("p", null, `Writes a new record with the key, value and headers of ${place}, byte for byte. It gets a new timestamp.`),
            fieldRow(
                field("Topic", input("topic", { required: true, value: topic, pattern: " *[A-Za-z0-9._\\-]+ *" })),
                field("Partition", input("partition", { type: "number", min: 0, placeholder: isOwnTopic(values) ? shown.partition : "By key" }))),
        ],
        submit: async (values, closed) => {
            const record = await readShown(topic, shown);
            closed.throwIfAborted();
            if (!record) {
                throw new Error(`The record at ${place} has been deleted, so nothing was written.`);
            }

            const target = values.topic.trim();
            const wanted = optionalNumber(values.partition) ?? (isOwnTopic(values) ? shown.partition : undefined);
            const { partition, offset } = await writeExact(target, wanted, record.content).catch(error => {
                throw writeError(error, target);
            });

            if (isOwnTopic(values)) {
                onProduced();
            }
            return `Republished to ${target}, partition ${partition}, at offset ${whole(offset)}`;
        },
    });
}
