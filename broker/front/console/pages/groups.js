// The list of consumer groups. The node filters, sorts and pages it.
import { setUpGroup } from "../actions/groups.js";
import { h } from "../lib/dom.js";
import { plural, sentence, whole } from "../lib/format.js";
import { param } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { cairnCommand, groupLink, groupState, lagCell, noneVisible, topicLink, unknownGroups, unreachableNotice } from "../ui/kafka.js";
import { PAGE_SIZE, filterBox, noMatch, pageOffset, pager, table, toolbar } from "../ui/table.js";
import { addButton, empty, loaded, muted, notice, pageHead } from "../ui/widgets.js";

const TOPICS_SHOWN = 3;

/** @param {Api.GroupSummary} group */
function topicLinks({ topics }) {
    return [
        topics.slice(0, TOPICS_SHOWN).map((topic, index) => [index > 0 && ", ", topicLink(topic)]),
        topics.length > TOPICS_SHOWN && muted(` and ${whole(topics.length - TOPICS_SHOWN)} more`),
    ];
}

/**
 * @param {Api.Routes["GET /v1/consumer-groups"]["response"]} list
 * @param {import("../lib/dom.js").View} none
 */
export function groupTable({ groups, total, unreachable, complete }, none, sortable = false) {
    return [
        unreachableNotice(unreachable) || !complete && notice("warn", "A group coordinator is offline, so groups may be missing."),
        table({
            label: "Consumer groups",
            rows: groups,
            key: group => group.id,
            none: complete ? none : unknownGroups(),
            columns: [
                { title: "Group", kind: "name", sort: sortable ? "id" : undefined, oneWay: true, cell: group => groupLink(group.id) },
                { title: "State", cell: group => groupState(group.state) },
                { title: "Protocol", kind: "wide", cell: group => sentence(group.type) },
                { title: "Topics", kind: "text wide", cell: topicLinks },
                { title: "Members", kind: "number wide", cell: group => whole(group.members) },
                { title: "Lag", kind: "number", sort: sortable ? "-lag" : undefined, oneWay: true, cell: lagCell },
            ],
        }),
        pager(total),
    ];
}

export function groupsPage() {
    const list = watch("GET /v1/consumer-groups", {
        contains: param("q"), sort: param("sort") === "-lag" ? "-lag" : "id", offset: pageOffset(), limit: PAGE_SIZE,
    });
    return [
        pageHead({ title: "Consumer groups", actions: addButton("Set up a group", setUpGroup) }),
        h("section.card", null,
            toolbar(filterBox("Filter groups"), h("div.actions", null, list.data?.complete && muted(plural(list.data.total, "group")))),
            loaded(list, data => groupTable(data, noMatch() ?? (!data.total
                && empty(noneVisible("No consumer groups"), "Start a consumer in a group:", cairnCommand("consume", "TOPIC", "--group", "my-group"))), true))),
    ];
}
