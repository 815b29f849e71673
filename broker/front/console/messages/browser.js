// The tab Messages: the search form, its progress, and the records that it found.
import { downloadRecords } from "../actions/download.js";
import { sendBack } from "../dead_letters/dialog.js";
import { isDeadLetter } from "../dead_letters/plan.js";
import { h } from "../lib/dom.js";
import { bytes, exactTime, plural, whole } from "../lib/format.js";
import { param, setParams } from "../lib/router.js";
import { redraw } from "../lib/redraw.js";
import { viewState, watch } from "../lib/watch.js";
import { schemaLabel } from "../schemas/topic.js";
import { field, input, optionalNumber, readForm, select } from "../ui/form.js";
import { icon } from "../ui/icons.js";
import { table } from "../ui/table.js";
import { button, errorNotice, meter, muted, notice, status } from "../ui/widgets.js";
import { keySummary, typeLabel } from "./decoded.js";
import { isFiltered, missingRecordNotice, noRecords, unstableCount } from "./nothing.js";
import { payloadPreview } from "./payload.js";
import { recordDetail } from "./record.js";
import { hasSchema, schemaUse } from "./schema_use.js";
import { Search, TAIL_RECORDS, recordId } from "./search.js";
import { transactionLabel, watchTransactions } from "./transactions.js";

/** @type {[string, string][]} */
const STARTS = [["", "Newest first"], ["oldest", "Oldest first"], ["offset", "From offset"], ["time", "From time"], ["live", "Live tail"]];
/** @type {[string, string][]} */
const ISOLATIONS = [["", "Committed"], ["all", "All"]];
/** @type {[string, string][]} */
const MATCHES = [["decoded", "Decoded"], ["stored", "Stored"]];

let searches = 0;

/** Makes the next drawing search again, even if no parameter has changed. */
export function searchAgain() {
    searches++;
    redraw();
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
function applyForm(form) {
    const { time, text, ...values } = readForm(form); // A control named "contains" would hide the form's method.
    setParams({ offset: null, ...values, contains: text, time: time && new Date(time).getTime() });
}

/** @param {HTMLFormElement} form */
function submit(form) {
    applyForm(form);
    setParams({ open: null });
    searchAgain();
}

/**
 * Downloads what the form shows, even if that has not been searched yet.
 * @param {string} topic
 */
function downloadForm(topic) {
    const form = /** @type {HTMLFormElement} */ (document.querySelector("form.search"));
    if (form.reportValidity()) {
        applyForm(form);
        downloadRecords(searchParams(topic), schemaUse(topic).isUsed);
    }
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
        hasSchemas && field("Match", select("match", MATCHES, { value: param("match") || "decoded", onchange })),
        field("Header", input("header", { placeholder: "name=value", value: param("header") })),
        field("Transactions", select("transactions", ISOLATIONS, { value: param("transactions"), onchange })),
        h("button", { type: "submit" }, "Search"));
}

/** @param {Search} search */
function sendBackButton({ params, shown: records }) {
    return records.some(isDeadLetter) && button(`Send ${whole(records.length)} back`, () => sendBack(params.topic, records), "small");
}

/**
 * @param {Search} search
 * @param {Api.Topic | null} topic
 */
function progress(search, topic) {
    const { running, records, scannedRecords, remainingRecords, cursor } = search;
    const toggle = () => running ? search.stop() : search.run();
    const unstable = unstableCount(topic);
    const hidden = unstable > 0 && muted(`An open transaction hides up to ${plural(unstable, "record")}`);
    if (search.live) {
        return h("div.toolbar.progress", null,
            running ? status("Live", "good") : status("Paused", ""),
            muted(search.isHeld ? "Held while a record is open" : `Shows the latest ${TAIL_RECORDS} messages as they arrive`), hidden,
            h("div.actions", null, sendBackButton(search), button(running ? "Pause" : "Resume", toggle, "small")));
    }
    const total = scannedRecords + remainingRecords;
    const scanned = `Searched ${whole(scannedRecords)} of ${plural(total, "record")} (${bytes(search.scannedBytes)})`;
    return h("div.toolbar.progress", null,
        h("strong", { role: "status" }, running ? "Searching…" : plural(records.length, "message")),
        isFiltered() && cursor !== undefined && [meter(total ? scannedRecords / total : 1), muted(scanned)],
        hidden,
        h("div.actions", null,
            sendBackButton(search),
            records.length > 0 && button("Download", () => downloadForm(search.params.topic), "small"),
            cursor !== null && (isFiltered() || !records.length) && button(running ? "Cancel" : "Continue", toggle, "small")));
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
 * @param {Search} search
 * @param {import("../lib/dom.js").View} none
 */
function recordTable(search, none) {
    const { shown, params: { topic } } = search;
    const open = param("open");
    const decodes = shown.some(record => record.decoded ?? record.decodeError);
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
        rows: shown,
        key: recordId,
        none,
        detail: record => recordId(record) === open && recordDetail(topic, record, onProduced),
        onRowClick: toggle,
        columns: [
            { title: "Offset", cell: expander },
            Boolean(param("transactions")) && { title: "State", cell: transactionLabel },
            { title: "Partition", kind: "number wide", cell: record => record.partition },
            { title: "Timestamp", kind: "wide", cell: record => h("time.muted", null, exactTime(record.timestamp)) },
            decodes && { title: "Type", kind: "type wide", cell: typeLabel },
            shown.some(record => schemaLabel(topic, record)) && { title: "Schema", kind: "wide", cell: record => schemaLabel(topic, record) },
            { title: "Key", kind: decodes ? "clipped key decoded" : "clipped key", cell: keyPreview },
            { title: "Value", kind: "clipped value", cell: valuePreview },
        ],
    });
}

/**
 * A search that has found nothing begins again when there is a record. One with a filter would cost too much.
 * @param {Search} search
 */
function awaitFirstRecord({ live, cursor, records, params }) {
    const isEmpty = !live && cursor === null && !records.length && !isFiltered();
    if (isEmpty && watch("GET /v1/topics/{topic}/records", { ...params, limit: 1 }).data?.records.length) {
        searchAgain();
    }
}

/**
 * @param {string} topic
 * @param {Api.Topic | null} described
 */
export function messageBrowser(topic, described) {
    const schemas = schemaUse(topic);
    const form = searchForm(described?.partitionCount ?? 0, schemas.isUsed);
    if (!schemas.isKnown && (param("contains") || param("key"))) {
        return h("section.card", { key: "messages" }, form, h("div.loading", { role: "status" }, "Loading…"));
    }

    const params = searchParams(topic);
    const live = param("start") === "live";
    const search = viewState(`search ${searches} ${live} ${JSON.stringify(params)}`, ended => {
        const started = new Search(params, live);
        ended.addEventListener("abort", () => started.stop());
        void started.run();
        return started;
    });
    if (!schemas.isUsed && search.records.some(hasSchema)) {
        schemas.isUsed = true;
        redraw();
    }

    search.show(param("open"));
    awaitFirstRecord(search);
    if (param("transactions")) {
        watchTransactions(topic, search.shown);
    }

    return h("section.card", { key: "messages" },
        form,
        progress(search, described),
        errorNotice(search.error),
        search.unavailable.length > 0 && notice("warn", `Partition ${search.unavailable.join(", ")} could not be searched. Its leader may be down.`),
        missingRecordNotice(search),
        recordTable(search, noRecords(search, described)),
        !live && search.cursor && search.records.length > 0
            && h("div.card-foot", null, button("Load more", () => search.running ?? search.run(), "small")));
}
