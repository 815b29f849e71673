// Consumer groups without admin.access=full, from /v1/groups.
import { h } from "../lib/dom.js";
import { plural, sentence, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { groupLink, groupState, isMetadataStale, lagText, rebalanceList, topicLink, unknownGroups } from "../ui/kafka.js";
import { filterBox, matchesFilter, noMatch, pagedTable, toolbar } from "../ui/table.js";
import { card, empty, loaded, muted, pageHead, stats } from "../ui/widgets.js";

/** @param {number} value Negative if it is unknown. */
function known(value) {
    return whole(value < 0 ? null : value);
}

/** @typedef {Api.Routes["GET /v1/groups"]["response"]["groups"][number]} Group */

/** @param {Group} group Its lag leaves out the partitions whose lag is unknown, and only its first ones are listed. */
export function hasWholeLag(group) {
    return group.partitions.length === group.partitionCount && group.partitions.every(partition => partition.lag >= 0);
}

/** @param {Group} group */
function lagOf(group) {
    return lagText({ lagAtLeast: group.lag, lagAtMost: hasWholeLag(group) ? group.lag : null });
}

export function readOnlyGroupsPage() {
    const list = watch("GET /v1/groups");
    const { groups = [], groupCount = 0 } = list.data ?? {};
    const count = groups.length < groupCount ? `${whole(groups.length)} of ${plural(groupCount, "group")}, highest lag first` : plural(groupCount, "group");
    return [
        pageHead({ title: "Consumer groups" }),
        h("section.card", null,
            toolbar(filterBox("Filter groups"), h("div.actions", null, list.data && muted(count))),
            loaded(list, () => pagedTable({
                label: "Consumer groups",
                rows: groups.filter(group => matchesFilter(group.id)),
                key: group => group.id,
                none: noMatch() ?? (isMetadataStale() ? unknownGroups() : empty("No consumer groups")),
                columns: [
                    { title: "Group", kind: "name", cell: group => groupLink(group.id) },
                    { title: "State", cell: group => groupState(group.state ?? "Unknown") },
                    { title: "Members", kind: "number wide", cell: group => known(group.members) },
                    { title: "Lag", kind: "number", cell: lagOf },
                ],
            }))),
    ];
}

/** @param {Group} group */
function groupDetail(group) {
    return [
        stats(
            { label: "Lag", value: lagOf(group), note: "records" },
            { label: "Members", value: known(group.members) },
            { label: "Protocol", value: sentence(group.type ?? "unknown") },
            { label: "Coordinator", value: `Broker ${group.coordinator}` }),
        card({ title: "Offsets", note: group.partitions.length < group.partitionCount && `The first ${group.partitions.length} of ${whole(group.partitionCount)}` }, pagedTable({
            label: "Offsets",
            rows: group.partitions,
            key: row => `${row.topic} ${row.partition}`,
            none: empty("No committed offsets"),
            columns: [
                { title: "Topic", kind: "name", cell: row => topicLink(row.topic) },
                { title: "Partition", kind: "number", cell: row => row.partition },
                { title: "Committed offset", kind: "number wide", cell: row => known(row.offset) },
                { title: "End offset", kind: "number wide", cell: row => known(row.end) },
                { title: "Lag", kind: "number", cell: row => known(row.lag) },
            ],
        })),
        card({ title: "Rebalance reasons" }, rebalanceList(group.rebalances.map(({ at, reason }) => ({ atMs: at, reason })))),
    ];
}

/** @param {string} id */
export function readOnlyGroupPage(id) {
    const list = watch("GET /v1/groups");
    const group = list.data?.groups.find(candidate => candidate.id === id);
    return [
        pageHead({ title: id, parent: ["groups", "Consumer groups"], badges: group && groupState(group.state ?? "Unknown") }),
        loaded(list, () => group ? groupDetail(group) : empty("Group not found", "The read-only console knows the 100 groups with the highest lag.")),
    ];
}
