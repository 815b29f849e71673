// The tab Messages: the search form, its progress, and the records that it found.
import { downloadRecords } from "../actions/download.js";
import { sendBack } from "../dead_letters/dialog.js";
import { isDeadLetter } from "../dead_letters/plan.js";
import { h } from "../lib/dom.js";
import { bytes, exactTime, plural, whole } from "../lib/format.js";
import { param, setParams } from "../lib/router.js";
import { redraw } from "../lib/redraw.js";
import { viewState } from "../lib/watch.js";
import { schemaLabel, topicSubjects } from "../schemas/topic.js";
import { field, input, optionalNumber, readForm, select } from "../ui/form.js";
import { icon } from "../ui/icons.js";
import { cairnCommand } from "../ui/kafka.js";
import { table } from "../ui/table.js";
import { button, empty, errorNotice, meter, muted, notice, status } from "../ui/widgets.js";
import { keySummary, typeLabel } from "./decoded.js";
import { payloadPreview } from "./payload.js";
import { recordDetail } from "./record.js";
import { Search, TAIL_RECORDS, recordId } from "./search.js";

/** @type {[string, string][]} */
const STARTS = [["", "Newest first"], ["oldest", "Oldest first"], ["offset", "From offset"], ["time", "From time"], ["live", "Live tail"]];
/** @type {[string, string][]} */
const ISOLATIONS = [["", "Committed"], ["all", "All"]];
/** @type {[string, string][]} */
const MATCHES = [["", "Decoded"], ["stored", "Stored"]];

let searches = 0;

/** Makes the next drawing search again, even if no parameter has changed. */
export function searchAgain() {
    searches++;
    redraw();
}

/** @param {string} topic Its subjects may have any name, so a record that has decoded also shows that it has schemas. */
function schemaUse(topic) {
    const use = viewState(`schemas of ${topic}`, () => ({ isUsed: false }));
    use.isUsed ||= topicSubjects(topic).names.length > 0;
    return use;
}

/**
 * @param {string} topic
 * @returns {import("./search.js").SearchParams}
 */
function searchParams(topic) {
    const matchesDecoded = schemaUse(topic).isUsed && param("match") !== "stored" && Boolean(param("contains") || param("key"));
    /** @type {Record<string, string>} */
    const starts = { oldest: "earliest", offset: param("offset") || "earliest", time: param("time") ? `@${param("time")}` : "earliest" };
    return {
        topic,
        from: starts[param("start")] ?? "latest",
        partition: optionalNumber(param("partition")),
        contains: param("contains"),
        key: param("key"),
        header: param("header"),
        isolation: param("transactions") ? "read_uncommitted" : "read_committed",
        ...(matchesDecoded ? { schemas: true, match: "decoded" } : {}),
    };
}

/** @param {string} ms Since 1970; returned as a datetime-local field has it. */
function localTime(ms) {
    return ms && exactTime(Number(ms)).replace(" ", "T").slice(0, 19);
}

/** @param {HTMLFormElement} form */
function submit(form) {
    const { time, text, ...values } = readForm(form); // A control named "contains" would hide the form's method.
    setParams({ offset: null, open: null, ...values, contains: text, time: time && new Date(time).getTime() });
    searchAgain();
}

/**
 * @param {number} partitionCount
 * @param {boolean} hasSchemas
 */
function searchForm(partitionCount, hasSchemas) {
    const onchange = (/** @type {Event} */ event) => submit(/** @type {HTMLFormElement} */ (/** @type {HTMLSelectElement} */ (event.target).form));
    const onsubmit = (/** @type {SubmitEvent} */ event) => {
        event.preventDefault();
        submit(/** @type {HTMLFormElement} */ (event.currentTarget));
    };
    const start = param("start");
    return h("form.toolbar.search", { role: "search", onsubmit },
        field("Show", select("start", STARTS, { value: start, onchange })),
        start === "offset" && field("Offset", input("offset", { type: "number", min: 0, value: param("offset") })),
        start === "time" && field("Time", input("time", { type: "datetime-local", step: 1, value: localTime(param("time")) })),
        field("Partition", input("partition", { type: "number", min: 0, max: partitionCount ? partitionCount - 1 : null, placeholder: "All", value: param("partition") })),
        field("Contains", input("text", { type: "search", placeholder: "Text in the key, value or headers", value: param("contains") })),
        field("Key", input("key", { placeholder: "Exact key", value: param("key") })),
        hasSchemas && field("Match", select("match", MATCHES, { value: param("match"), onchange })),
        field("Header", input("header", { placeholder: "name=value", value: param("header") })),
        field("Transactions", select("transactions", ISOLATIONS, { value: param("transactions"), onchange })),
        h("button", { type: "submit" }, "Search"));
}

function isFiltered() {
    return Boolean(param("contains") || param("key") || param("header"));
}

/** @param {Search} search */
function sendBackButton({ params, records }) {
    return records.some(isDeadLetter) && button(`Send ${whole(records.length)} back`, () => sendBack(params.topic, records), "small");
}

/**
 * @param {Search} search
 * @param {boolean} hasSchemas
 */
function progress(search, hasSchemas) {
    const { running, records, scannedRecords, remainingRecords, cursor } = search;
    const toggle = () => running ? search.stop() : search.run();
    if (search.live) {
        return h("div.toolbar.progress", null,
            running ? status("Live", "good") : status("Paused", ""), muted(`Shows the latest ${TAIL_RECORDS} messages as they arrive`),
            h("div.actions", null, sendBackButton(search), button(running ? "Pause" : "Resume", toggle, "small")));
    }
    const total = scannedRecords + remainingRecords;
    const scanned = `Searched ${whole(scannedRecords)} of ${plural(total, "record")} (${bytes(search.scannedBytes)})`;
    return h("div.toolbar.progress", null,
        h("strong", { role: "status" }, running ? "Searching…" : plural(records.length, "message")),
        isFiltered() && cursor !== undefined && [meter(total ? scannedRecords / total : 1), muted(scanned)],
        h("div.actions", null,
            sendBackButton(search),
            records.length > 0 && button("Download", () => downloadRecords(searchParams(search.params.topic), hasSchemas), "small"),
            cursor !== null && (isFiltered() || !records.length) && button(running ? "Cancel" : "Continue", toggle, "small")));
}

/**
 * @param {string} topic
 * @param {Search} search
 */
function noRecords(topic, search) {
    if (search.live) {
        return !search.error && empty("Waiting for messages", "New messages appear here as they are produced.");
    }
    if (search.cursor !== null) {
        return false;
    }
    return isFiltered() || param("offset") || param("time") || param("partition")
        ? empty("No message matches", "Filters are case-sensitive.")
        : empty("The topic has no messages", "Produce one with the button above, or from a shell:", `echo hello | ${cairnCommand("produce", topic)}`);
}

/** @param {Api.Record} record */
function keyPreview({ decoded, decodedKey, key, keySize }) {
    if (decodedKey?.json) {
        return payloadPreview(decodedKey.json, decodedKey.jsonSize);
    }
    return payloadPreview(decoded ? keySummary(decoded.key) : key, keySize);
}

/** @param {Api.Record} record */
function valuePreview({ decoded, decodedValue, value, valueSize }) {
    if (decodedValue?.json) {
        return payloadPreview(decodedValue.json, decodedValue.jsonSize);
    }
    return decoded?.value === null ? muted("tombstone") : payloadPreview(decoded?.value ?? value, valueSize);
}

/**
 * @param {string} topic
 * @param {Search} search
 */
function recordTable(topic, search) {
    const open = search.kept = param("open");
    const decodes = search.records.some(record => record.decoded ?? record.decodeError);
    const onProduced = () => search.live || searchAgain();
    const toggle = (/** @type {Api.Record} */ record) => setParams({ open: recordId(record) === open ? null : recordId(record) });
    /** @type {(record: Api.Record) => import("../lib/dom.js").View} */
    const expander = record => h("button.quiet.expand", {
        type: "button",
        "aria-expanded": recordId(record) === open,
        "aria-label": `Offset ${whole(record.offset)} of partition ${record.partition}`,
        onclick: () => toggle(record),
    }, icon("chevron"), whole(record.offset));
    return table({
        label: "Messages",
        rows: search.records,
        key: recordId,
        none: noRecords(topic, search),
        detail: record => recordId(record) === open && recordDetail(topic, record, onProduced),
        onRowClick: toggle,
        columns: [
            { title: "Offset", cell: expander },
            { title: "Partition", kind: "number wide", cell: record => record.partition },
            { title: "Timestamp", kind: "wide", cell: record => h("time.muted", null, exactTime(record.timestamp)) },
            decodes && { title: "Type", kind: "type wide", cell: typeLabel },
            search.records.some(record => schemaLabel(topic, record)) && { title: "Schema", kind: "wide", cell: record => schemaLabel(topic, record) },
            { title: "Key", kind: decodes ? "clipped key decoded" : "clipped key", cell: keyPreview },
            { title: "Value", kind: "clipped value", cell: valuePreview },
        ],
    });
}

/**
 * @param {string} topic
 * @param {number} partitionCount 0 while it is unknown.
 */
export function messageBrowser(topic, partitionCount) {
    const params = searchParams(topic);
    const live = param("start") === "live";
    const search = viewState(`search ${searches} ${live} ${JSON.stringify(params)}`, ended => {
        const started = new Search(params, live);
        ended.addEventListener("abort", () => started.stop());
        void started.run();
        return started;
    });
    const schemas = schemaUse(topic);
    if (!schemas.isUsed && search.records.some(record => record.decodedKey?.json ?? record.decodedValue?.json)) {
        schemas.isUsed = true;
        redraw();
    }

    return h("section.card", { key: "messages" },
        searchForm(partitionCount, schemas.isUsed),
        progress(search, schemas.isUsed),
        errorNotice(search.error),
        search.unavailable.length > 0 && notice("warn", `Partition ${search.unavailable.join(", ")} could not be searched. Its leader may be down.`),
        recordTable(topic, search),
        !live && search.cursor && search.records.length > 0
            && h("div.card-foot", null, button("Load more", () => search.running ?? search.run(), "small")));
}
