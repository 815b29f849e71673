// One group: its offsets and lag, members, rebalances and configs.
import { deleteGroup, resetOffsets } from "../actions/groups.js";
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, plural, recentTime, seconds, sentence, sum, whole } from "../lib/format.js";
import { href, param } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { configsCard } from "../ui/configs.js";
import { groupState, lagCell, lagRank, lagText, noneVisible, rebalanceList, topicLink } from "../ui/kafka.js";
import { pagedTable } from "../ui/table.js";
import { button, card, empty, loaded, meter, muted, notice, pageHead, stats, tabs } from "../ui/widgets.js";

const TABS = { offsets: "Offsets", members: "Members", rebalances: "Rebalances", configs: "Configs" };
const DEAD_LETTER_TOPIC = "errors.deadletterqueue.topic.name";

/** @typedef {Api.Group["partitions"][number]} Partition */
/** @type {Record<string, ((row: Partition) => number) | undefined>} */
const ORDERS = { lag: lagRank, time: row => row.lagSeconds ?? -1 };

/** @param {Partition[]} partitions They come in the order of their names. */
function sorted(partitions) {
    const rank = ORDERS[param("sort").replace("-", "")];
    const sign = param("sort").startsWith("-") ? -1 : 1;
    return rank ? partitions.toSorted((a, b) => sign * (rank(a) - rank(b))) : partitions;
}

/**
 * @param {Api.Group["members"][number]} member
 * @param {Partition[]} partitions
 */
function memberLag({ id }, partitions) {
    const own = partitions.filter(row => row.members.includes(id));
    const lagAtMost = own.some(row => row.lagAtMost === null) ? null : sum(own, row => row.lagAtMost);
    return own.length ? lagText({ lagAtLeast: sum(own, row => row.lagAtLeast), lagAtMost }) : UNKNOWN;
}

/** @param {Api.Group} group */
function lagNote({ lagAtLeast, lagAtMost, partitions }) {
    const unknown = partitions.filter(row => row.lagAtMost === null).length;
    if (unknown) {
        return `unknown in ${plural(unknown, "partition")}`;
    }
    const uncommitted = partitions.filter(row => row.committedOffset === null).length;
    return lagAtLeast === lagAtMost ? "records" : `no offset yet in ${plural(uncommitted, "partition")}`;
}

/** @param {Api.Group} group */
function missedNotice({ type, missed }) {
    return missed > 0 && notice("warn", h("strong", null, `The group has missed ${type === "share" ? "up to " : ""}${plural(missed, "record")}. `),
        "What is deleted before it is consumed does not count as lag.");
}

/** @param {string} id */
function deadLetterLink(id) {
    const topic = watch("GET /v1/groups/{group}/configs", { group: id }).data?.configs.find(({ name }) => name === DEAD_LETTER_TOPIC)?.value;
    return topic && h("a", { href: href(["topics", topic, "messages"], { header: `__dlq.errors.group=${id}` }) }, `Dead letters in ${topic}`);
}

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
    const most = partitions.reduce((lag, row) => Math.max(lag, lagRank(row)), 0);
    return pagedTable({
        label: "Offsets",
        rows: sorted(partitions),
        key: row => `${row.topic} ${row.partition}`,
        none: empty(noneVisible("No committed offsets", "on topics")),
        columns: [
            { title: "Partition", kind: "text", sort: "partition", oneWay: true, cell: row => [topicLink(row.topic), `-${row.partition}`] },
            { title: "Consumer", kind: "text wide", cell: row => row.members.map(id => clients.get(id) ?? id).join(", ") || muted("Unassigned") },
            { title: "Committed offset", kind: "number wide", cell: committedOffset },
            { title: "End offset", kind: "number wide", cell: row => whole(row.endOffset) },
            { title: "Lag", kind: "number", sort: "-lag", cell: row => [lagCell(row), meter(Math.max(0, lagRank(row)) / most)] },
            { title: "Time lag", kind: "number", sort: "-time", cell: row => seconds(row.lagSeconds) },
            ...type === "share" ? WAITING_COLUMNS : [],
        ],
    });
}

/** @param {Api.Group} group */
function memberTable({ members, partitions }) {
    return pagedTable({
        label: "Members",
        rows: members,
        key: member => member.id,
        none: empty("No members", "No consumer of this group is running."),
        columns: [
            { title: "Client id", kind: "name", cell: member => [member.clientId, h("small", null, member.instanceId && `${member.instanceId} · `, member.id)] },
            { title: "Host", kind: "wide", cell: member => h("span.mono", null, member.host.replace(/^\//, "")) },
            { title: "Assignment", kind: "text", cell: member => member.assignment.map(part => h("div", null, topicLink(part.topic), " ", muted(part.partitions.join(", ")))) },
            { title: "Lag", kind: "number", cell: member => memberLag(member, partitions) },
            { title: "Time lag", kind: "number wide", cell: member => seconds(member.lagSeconds) },
        ],
    });
}

/** @param {string} id */
function groupConfigs(id) {
    return configsCard({
        name: `group ${id}`,
        source: "DYNAMIC_GROUP_CONFIG",
        resource: watch("GET /v1/groups/{group}/configs", { group: id }),
        change: body => call("PATCH /v1/groups/{group}/configs", { params: { group: id }, body }),
    });
}

/** @param {string} id Configs and offsets can be set before the first consumer joins. */
function missingGroupPage(id) {
    return [
        pageHead({
            title: id,
            parent: ["groups", "Consumer groups"],
            note: deadLetterLink(id),
            actions: button("Reset offsets", () => resetOffsets({ id, members: [], partitions: [] }), "primary"),
        }),
        notice("info", h("strong", null, "This group does not exist. "), "Its first consumer creates it, and so does a reset of its offsets. ",
            "For a share group, set a config such as ", h("code", null, "share.auto.offset.reset"), " before the reset."),
        groupConfigs(id),
    ];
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
    case "configs": return groupConfigs(group.id);
    default: return h("section.card", { key: tab }, offsetTable(group));
    }
}

/** @param {string} id */
export function groupPage(id, tab = "offsets") {
    const resource = watch("GET /v1/groups/{group}", { group: id });
    const { data, error } = resource;
    if (error?.code === "GROUP_ID_NOT_FOUND") {
        return missingGroupPage(id);
    }

    return [
        pageHead({
            title: id,
            parent: ["groups", "Consumer groups"],
            badges: data && groupState(data.state),
            note: data?.type === "share" && deadLetterLink(id),
            actions: data && [button("Delete group", () => deleteGroup(id), "danger"), button("Reset offsets", () => resetOffsets(data), "primary")],
        }),
        loaded(resource, group => [
            group.deadLetterFault && notice("bad", `The dead-letter topic does not work: ${group.deadLetterFault}.`),
            missedNotice(group),
            stats(
                { label: "Lag", value: lagText(group), note: lagNote(group) },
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
