// One group: its offsets and lag, members, rebalances and configs.
import { deleteGroup, resetOffsets } from "../actions/groups.js";
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, recentTime, seconds, sentence, whole } from "../lib/format.js";
import { href } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { configsCard } from "../ui/configs.js";
import { groupState, rebalanceList, topicLink } from "../ui/kafka.js";
import { pagedTable } from "../ui/table.js";
import { button, card, empty, loaded, meter, muted, notice, pageHead, stats, tabs } from "../ui/widgets.js";

const TABS = { offsets: "Offsets", members: "Members", rebalances: "Rebalances", configs: "Configs" };

/** @param {Api.Group["partitions"][number]} row */
function committedOffset({ topic, partition, committedOffset: offset }) {
    return offset === null ? UNKNOWN : h("a", {
        href: href(["topics", topic, "messages"], { partition, start: "offset", offset }),
        title: "Show the messages from this offset",
    }, whole(offset));
}

/** @param {number | null} ms */
function nextDue(ms) {
    return ms === null ? UNKNOWN : recentTime(ms);
}

/** @type {import("../ui/table.js").Column<Api.Group["partitions"][number]>[]} */
const WAITING_COLUMNS = [
    { title: "Waiting", kind: "number", cell: row => whole(row.waiting) },
    { title: "Next due", kind: "number wide", cell: row => nextDue(row.nextDueMs) },
];

/** @param {Api.Group} group */
function waitingStats({ type, waiting, nextDueMs }) {
    const note = nextDueMs === null ? "for a back-off or a delay" : `next due ${nextDue(nextDueMs)}`;
    return type === "share" ? [{ label: "Waiting", value: whole(waiting), note }] : [];
}

/** @param {Api.Group} group */
function offsetTable({ type, partitions, members }) {
    const clients = new Map(members.map(member => [member.id, member.clientId || member.id]));
    const most = partitions.reduce((lag, row) => Math.max(lag, row.lag ?? 0), 0);
    return pagedTable({
        label: "Offsets",
        rows: partitions,
        key: row => `${row.topic} ${row.partition}`,
        none: empty("No committed offsets"),
        columns: [
            { title: "Partition", kind: "text", cell: row => [topicLink(row.topic), `-${row.partition}`] },
            { title: "Consumer", kind: "text wide", cell: row => row.members.map(id => clients.get(id) ?? id).join(", ") || muted("Unassigned") },
            { title: "Committed offset", kind: "number wide", cell: committedOffset },
            { title: "End offset", kind: "number wide", cell: row => whole(row.endOffset) },
            { title: "Lag", kind: "number", cell: row => [whole(row.lag), meter((row.lag ?? 0) / most)] },
            { title: "Time lag", kind: "number", cell: row => seconds(row.lagSeconds) },
            ...type === "share" ? WAITING_COLUMNS : [],
        ],
    });
}

/** @param {Api.Group} group */
function memberTable({ members }) {
    return pagedTable({
        label: "Members",
        rows: members,
        key: member => member.id,
        none: empty("No members", "No consumer of this group is running."),
        columns: [
            { title: "Client id", kind: "name", cell: member => [member.clientId, h("small", null, member.instanceId && `${member.instanceId} · `, member.id)] },
            { title: "Host", kind: "wide", cell: member => h("span.mono", null, member.host.replace(/^\//, "")) },
            { title: "Assignment", kind: "text", cell: member => member.assignment.map(part => h("div", null, topicLink(part.topic), " ", muted(part.partitions.join(", ")))) },
            { title: "Lag", kind: "number", cell: member => whole(member.lag) },
            { title: "Time lag", kind: "number wide", cell: member => seconds(member.lagSeconds) },
        ],
    });
}

/**
 * @param {Api.Group} group
 * @param {string} tab
 */
function tabContent(group, tab) {
    switch (tab) {
    case "members": return h("section.card", { key: tab }, memberTable(group));
    case "rebalances": return card({ title: "Rebalance reasons", note: "As far as the current coordinator has seen them" },
        rebalanceList(group.rebalances));
    case "configs": return configsCard({
        name: `group ${group.id}`,
        source: "DYNAMIC_GROUP_CONFIG",
        resource: watch("GET /v1/groups/{group}/configs", { group: group.id }),
        change: body => call("PATCH /v1/groups/{group}/configs", { params: { group: group.id }, body }),
    });
    default: return h("section.card", { key: tab }, offsetTable(group));
    }
}

/** @param {string} id */
export function groupPage(id, tab = "offsets") {
    const resource = watch("GET /v1/groups/{group}", { group: id });
    const { data } = resource;
    return [
        pageHead({
            title: id,
            parent: ["groups", "Consumer groups"],
            badges: data && groupState(data.state),
            actions: data && [button("Delete group", () => deleteGroup(id), "danger"), button("Reset offsets", () => resetOffsets(data), "primary")],
        }),
        loaded(resource, group => [
            group.deadLetterFault && notice("bad", `The dead-letter topic does not work: ${group.deadLetterFault}.`),
            stats(
                { label: "Lag", value: whole(group.lag), note: "records" },
                { label: "Time lag", value: seconds(group.lagSeconds) },
                ...waitingStats(group),
                { label: "Members", value: whole(group.members.length) },
                { label: "Protocol", value: sentence(group.type), note: group.assignor },
                { label: "Coordinator", value: `Broker ${group.coordinator}` }),
            tabs(["groups", id], tab, TABS),
            tabContent(group, tab),
        ]),
    ];
}
