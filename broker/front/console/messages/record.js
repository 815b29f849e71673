// One record in full, below its row.
import { republish } from "../actions/republish.js";
import { sendBack } from "../dead_letters/dialog.js";
import { isDeadLetter } from "../dead_letters/plan.js";
import { asApiError, call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { exactTime, whole } from "../lib/format.js";
import { redraw } from "../lib/redraw.js";
import { href, param } from "../lib/router.js";
import { viewState } from "../lib/watch.js";
import { schemaLink, schemaNotices } from "../schemas/topic.js";
import { button, card, copyButton, errorNotice, facts, notice } from "../ui/widgets.js";
import { decodeNotice, typeLabel } from "./decoded.js";
import { payloadCard, payloadText } from "./payload.js";
import { recordId } from "./search.js";

const FULL_FIELD_BYTES = 1048576;
const COPIED_FIELD_BYTES = 8 * 1048576;

/** @param {Api.Record} record */
function isTruncated(record) {
    return Boolean(record.keySize || record.valueSize || record.headerCount || record.decodedKey?.jsonSize || record.decodedValue?.jsonSize
        || record.headers.some(header => header.nameSize || header.valueSize));
}

/** @param {Api.Record} record */
function recordFacts({ partition, offset, timestamp, decodedKey, decodedValue }) {
    /** @type {[string, import("../lib/dom.js").View][]} */
    const schemas = [["Key schema", schemaLink(decodedKey)], ["Value schema", schemaLink(decodedValue)]];
    return facts([["Partition", partition], ["Offset", whole(offset)], ["Timestamp", exactTime(timestamp)], ...schemas.filter(([, shown]) => shown)]);
}

/**
 * @param {string} topic
 * @param {Api.Record} listed
 * @param {number} maxFieldBytes
 */
async function readAgain(topic, { partition, offset, timestamp }, maxFieldBytes) {
    const { records: [record] } = await call("GET /v1/topics/{topic}/records", {
        params: { topic, partition, from: String(offset), limit: 1, maxFieldBytes, isolation: "read_uncommitted", decode: true, schemas: true },
    });
    if (record?.offset !== offset || record.timestamp !== timestamp) {
        throw new Error("The record has been deleted.");
    }
    return record;
}

/**
 * @param {Api.Record} record
 * @param {"key" | "value"} name
 * @returns {import("./payload.js").Payload}
 */
function payloadOf(record, name) {
    const [fullSize, field] = name === "key" ? [record.keySize, record.decodedKey] : [record.valueSize, record.decodedValue];
    return { data: record[name], fullSize, decoded: record.decoded ? record.decoded[name] : field?.json, isDecodedCut: Boolean(field?.jsonSize) };
}

/**
 * @param {string} topic
 * @param {Api.Record} listed
 * @param {() => void} onProduced It is called when the topic has got a new record.
 */
export function recordDetail(topic, listed, onProduced) {
    const id = recordId(listed);
    const { partition, offset } = listed;
    const state = viewState(`record ${topic} ${id}`, () => ({ record: listed, error: /** @type {import("../lib/api.js").ApiError | null} */ (null) }));
    const { record } = state;
    const readWhole = (/** @type {"key" | "value"} */ name) => async () => payloadOf(await readAgain(topic, listed, COPIED_FIELD_BYTES), name);
    const loadMore = async () => {
        try {
            Object.assign(state, { record: await readAgain(topic, listed, FULL_FIELD_BYTES), error: null });
        } catch (error) {
            state.error = asApiError(error);
        }
        redraw();
    };
    const query = { partition, start: "offset", offset, open: id, transactions: param("transactions") };
    const address = location.origin + location.pathname + href(["topics", topic, "messages"], query);
    const nullMeans = isDeadLetter(record) && record.key === null ? "the dead letter holds no copy" : "a tombstone";
    const actions = [
        isDeadLetter(listed) && button("Send back", () => sendBack(topic, [listed]), "small"),
        button("Republish", () => republish(topic, listed, onProduced), "small"),
        copyButton(address, "link", "Copy link"),
    ];
    return h("div.record", null,
        h("div.stack", null,
            errorNotice(state.error),
            isTruncated(record) && notice("info", "This record is shown in part. ", record === listed && button("Load up to 1 MiB", loadMore, "small")),
            decodeNotice(record),
            schemaNotices(topic, record),
            payloadCard("Value", id, payloadOf(record, "value"), { readWhole: readWhole("value"), nullMeans })),
        h("div.stack", null,
            record.key !== null && payloadCard("Key", id, payloadOf(record, "key"), { readWhole: readWhole("key") }),
            record.headers.length > 0 && card({ title: "Headers", note: whole(record.headerCount ?? record.headers.length) },
                h("div.mono", null, facts(record.headers.map(header => [header.name, payloadText(header.value)])))),
            card({ title: "Record", note: typeLabel(record), actions }, recordFacts(record))));
}
