// The connections of Kafka clients, the busiest first.
import { closeConnections, incompleteNotice } from "../actions/connections.js";
import { h, valueOf } from "../lib/dom.js";
import { UNKNOWN, bytes, dateTime, duration, plural, printable, whole } from "../lib/format.js";
import { param, setParams } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { filterSwitch, pagedTable, toolbar } from "../ui/table.js";
import { badge, button, empty, facts, loaded, muted, pageHead } from "../ui/widgets.js";

const FILTERS = { user: "User", clientId: "Client id", address: "Address or subnet", topic: "Topic", group: "Group" };
const GROUPINGS = /** @type {const} */ (["user", "client-id", "address", "software"]);

/** @param {string | null} text */
function shown(text) {
    return text === null ? UNKNOWN : printable(text);
}

/** @param {Api.Connection} row */
function software(row) {
    return shown(row.software && `${row.software} ${row.softwareVersion ?? ""}`);
}

/** @param {Api.Connection} row */
function details(row) {
    const { total } = row;
    return facts([
        ["Id", row.id],
        ["Listener", `${shown(row.listener)}, from port ${row.port ?? UNKNOWN}`],
        ["Software", software(row)],
        ["Login", [shown(row.mechanism), row.loginExpiresMs !== null && `, expires ${dateTime(row.loginExpiresMs)}`]],
        ["Opened", `${dateTime(row.openedMs)}, idle for ${duration(row.idleMs)}`],
        ["Produced", `${bytes(total.producedBytes)} in ${whole(total.producedBatches)} batches, acks ${row.acks ?? UNKNOWN}`],
        ["Fetched", `${bytes(total.fetchedBytes)}, rack ${shown(row.rack)}`],
        ["Requests", `${whole(total.requests)}, throttled for ${duration(total.throttledMs)}`],
        ["Group", shown(row.group)],
        ["Transactional id", shown(row.transactionalId)],
        ["Last error", row.lastError ? `${row.lastError} in ${shown(row.lastErrorApi)} at ${dateTime(row.lastErrorMs)}` : UNKNOWN],
        ["Closed", row.closeReason ? `${dateTime(row.closedMs)}: ${row.closeReason}` : UNKNOWN],
    ]);
}

/** @param {Api.Connection} row */
function topics(row) {
    return h("span.chips", null, row.topics.map(({ name, written, read }) =>
        badge(`${[written && "writes", read && "reads"].filter(Boolean).join(" and ")} ${name}`)));
}

/** @param {Api.Connection} row */
function actions({ id, closedMs }) {
    return id !== null && [
        button("Details", () => setParams({ open: param("open") === id ? null : id }), "small quiet", `Details of ${id}`),
        closedMs === null ? button("Close", () => closeConnections({ id }), "small quiet danger", `Close ${id}`) : badge("Closed"),
    ];
}

/**
 * @param {Api.Connection[]} rows
 * @param {boolean} grouped
 */
function connectionTable(rows, grouped) {
    return pagedTable({
        label: "Connections",
        rows,
        key: row => row.id ?? JSON.stringify([row.user, row.clientId, row.address, row.software, row.softwareVersion]),
        none: empty("No connection matches"),
        detail: row => row.id === param("open") && details(row),
        columns: [
            { title: "User", cell: row => shown(row.user) },
            { title: "Client id", kind: "name", cell: row => shown(row.clientId) },
            { title: "Address", kind: "wide", cell: row => shown(row.address) },
            grouped ? { title: "Software", kind: "wide", cell: software } : { title: "Topics", kind: "wide", cell: topics },
            grouped && { title: "Connections", kind: "number", cell: row => whole(row.count) },
            { title: "Produced", kind: "number wide", cell: row => bytes(row.lastMinute.producedBytes) },
            { title: "Fetched", kind: "number wide", cell: row => bytes(row.lastMinute.fetchedBytes) },
            { title: "Throttled", kind: "number wide", cell: row => duration(row.lastMinute.throttledMs) },
            !grouped && { title: "Actions", kind: "buttons", cell: actions },
        ],
    });
}

function controls() {
    const set = (/** @type {string} */ name) => (/** @type {Event} */ event) => setParams({ [name]: valueOf(event), page: null });
    return toolbar(
        Object.entries(FILTERS).map(([name, label]) =>
            h("input.filter", { type: "search", placeholder: label, "aria-label": label, value: param(name), spellcheck: "false", onchange: set(name) })),
        h("select", { "aria-label": "Add up", onchange: set("by") },
            h("option", { value: "" }, "Each connection"),
            GROUPINGS.map(name => h("option", { value: name, selected: name === param("by") }, `By ${name.replace("-", " ")}`))),
        filterSwitch("Also closed ones", "closed"));
}

export function connectionsPage() {
    const filter = Object.fromEntries(Object.keys(FILTERS).filter(param).map(name => [name, param(name)]));
    const by = GROUPINGS.find(name => name === param("by"));
    const list = watch("GET /v1/connections", { ...filter, by, closed: Boolean(param("closed")) });
    return [
        pageHead({
            title: "Connections",
            note: "The traffic is that of the last minute.",
            actions: Object.keys(filter).length > 0 && button("Close all that match", () => closeConnections(filter), "danger"),
        }),
        h("section.card", null, controls(), loaded(list, ({ connections, matched, problems }) => [
            incompleteNotice(problems),
            connectionTable(connections, Boolean(by)),
            h("div.card-foot", null, muted(plural(matched, "connection"), !by && matched > connections.length && ", of which the busiest are shown")),
        ])),
    ];
}
