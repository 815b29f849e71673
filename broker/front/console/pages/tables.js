// The Iceberg tables of topics.
import { h } from "../lib/dom.js";
import { UNKNOWN, bytes, dateTime, duration, plural, seconds, sentence, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { cairnCommand, noneVisible } from "../ui/kafka.js";
import { filterBox, matchesFilter, noMatch, pagedTable, toolbar } from "../ui/table.js";
import { badge, card, copyButton, empty, facts, link, loaded, notice, pageHead, status } from "../ui/widgets.js";

const GAP_REASONS = {
    deleted: "Deleted before the table had them",
    truncated: "In the table, but lost by the topic; the offsets may repeat",
    unreadable: "The batch cannot be decompressed",
};

const MODES = {
    append: "A row for each record",
    upsert: "The latest row of each key",
    debezium: "The latest row of each key, from Debezium's events",
};

/** @param {Api.Table} table */
function statusOf(table) {
    if (table.problem) {
        return table.waiting ? status("Waiting", "warn") : status("Failing", "bad");
    }
    return status(sentence(table.status.replaceAll("-", "_")), table.status === "active" ? "good" : "warn");
}

/** @param {Api.Table} table */
function lagOf({ lagSeconds }) {
    return lagSeconds === null ? UNKNOWN : seconds(lagSeconds);
}

/** @param {Api.Table} table */
function committedOf({ committedMs }) {
    return committedMs === null ? "Never" : dateTime(committedMs);
}

/** @param {Api.Table} table */
function erasureOf({ erasureMs, erasureObstacle }) {
    return erasureMs === null ? `No deadline, because ${erasureObstacle}` : `About ${duration(erasureMs)} after a tombstone`;
}

/** @param {Api.Table[]} tables */
function tableList(tables) {
    return pagedTable({
        label: "Tables",
        rows: tables.filter(table => matchesFilter(table.name, table.id)),
        key: table => table.id,
        none: noMatch() ?? empty(noneVisible("No tables", "of topics"), "A table is a copy of a topic that DuckDB, Spark and others query with SQL.",
            cairnCommand("config", "set", "--topic", "TOPIC", "iceberg.enable=true")),
        columns: [
            { title: "Table", kind: "name", cell: table => link(["tables", table.name], table.name) },
            { title: "Status", cell: table => [statusOf(table), " ", table.gapCount > 0 && badge(plural(table.gapCount, "gap"), "warn")] },
            { title: "Mode", kind: "wide", cell: table => [sentence(table.mode), " ", table.notes.length > 0 && badge("Notes")] },
            { title: "Rows", kind: "number", cell: table => whole(table.rows) },
            { title: "Size", kind: "number wide", cell: table => bytes(table.bytes) },
            { title: "Lag", kind: "number", cell: lagOf },
        ],
    });
}

export function tablesPage() {
    return [
        pageHead({ title: "Tables" }),
        h("section.card", null, toolbar(filterBox("Filter tables")), loaded(watch("GET /v1/tables"), ({ tables }) => tableList(tables))),
    ];
}

/** @param {Api.Table} table */
function gapsCard({ id, gaps = [] }) {
    return gaps.length > 0 && card({ title: "Gaps" }, pagedTable({
        label: "Gaps",
        rows: gaps,
        key: gap => `${gap.partition} ${gap.firstOffset} ${gap.foundMs}`,
        none: empty("No gaps"),
        columns: [
            { title: "Partition", kind: "number", cell: gap => whole(gap.partition) },
            { title: "Offsets", cell: gap => `${whole(gap.firstOffset)} to ${whole(gap.lastOffset)}` },
            { title: "Reason", kind: "text", cell: gap => GAP_REASONS[gap.reason] },
            { title: "Found", cell: gap => dateTime(gap.foundMs) },
        ],
    }, `gaps-${id}`));
}

/** @param {Api.Table} table */
function columnsCard({ id, columns = [] }) {
    return columns.length > 0 && card({ title: "Columns" }, pagedTable({
        label: "Columns",
        rows: columns,
        key: column => column.name,
        none: empty("No columns"),
        columns: [
            { title: "Column", kind: "name", cell: column => column.name },
            { title: "Type", kind: "text", cell: column => h("span.mono", null, column.type) },
        ],
    }, `columns-${id}`));
}

/** @param {Api.Table} table */
function tableCards(table) {
    return h("div.stack", { key: table.id },
        table.problem && notice("warn", table.problem),
        table.notes.map(note => notice("info", note)),
        card({ title: `Table ${table.id}`, actions: statusOf(table) }, facts([
            ["Location", h("span.mono", null, table.location ?? UNKNOWN)],
            ["Mode", MODES[table.mode]],
            ["Rows", whole(table.rows)],
            ["Files", `${whole(table.files)}, ${bytes(table.bytes)}`],
            ["Last commit", committedOf(table)],
            ["Lag", lagOf(table)],
            ["Erasure", erasureOf(table)],
        ])),
        gapsCard(table),
        columnsCard(table),
        table.readers?.map(({ name, lines }) => card({ title: name, actions: copyButton(lines, `lines for ${name}`) },
            h("pre.payload", { tabindex: 0 }, lines))));
}

/** @param {string} name */
export function tablePage(name) {
    return [
        pageHead({ title: name, parent: ["tables", "Tables"] }),
        loaded(watch("GET /v1/tables/{topic}", { topic: name }), ({ tables }) => tables.map(tableCards)),
    ];
}
