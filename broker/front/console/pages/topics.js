// The list of topics. The node filters, sorts and pages it.
import { createTopic } from "../actions/topics.js";
import { h } from "../lib/dom.js";
import { bytes, plural, whole } from "../lib/format.js";
import { href, param } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { cairnCommand, noneVisible, topicHealth, topicLink } from "../ui/kafka.js";
import { PAGE_SIZE, filterBox, filterSwitch, noMatch, pageOffset, pager, table, toolbar } from "../ui/table.js";
import { addButton, badge, empty, loaded, muted, pageHead } from "../ui/widgets.js";
import { deletedTopicsPage } from "./deleted_topics.js";

const ORDERS = /** @type {const} */ (["name", "-name", "partitions", "-partitions", "bytes", "-bytes", "health"]);

export function topicsPage() {
    if (param("deleted")) {
        return deletedTopicsPage();
    }

    const list = watch("GET /v1/topics", {
        contains: param("q"),
        internal: Boolean(param("internal")),
        sort: ORDERS.find(order => order === param("sort")),
        offset: pageOffset(),
        limit: PAGE_SIZE,
    });
    return [
        pageHead({ title: "Topics", actions: addButton("Create topic", createTopic) }),
        h("section.card", null,
            toolbar(filterBox("Filter topics"), filterSwitch("Show internal topics", "internal"),
                h("div.actions", null, list.data && muted(plural(list.data.total, "topic")),
                    h("a", { href: href(["topics"], { deleted: 1 }) }, "Deleted topics"))),
            loaded(list, ({ topics, total }) => [
                table({
                    label: "Topics",
                    rows: topics,
                    key: topic => topic.name,
                    none: noMatch() ?? (!total && empty(noneVisible("No topics"), "Create one with the button above, or from a shell:", cairnCommand("topic", "create", "orders"))),
                    columns: [
                        { title: "Name", kind: "name", sort: "name", cell: topic => [topicLink(topic.name), " ", topic.internal && badge("Internal")] },
                        { title: "Replicas", sort: "health", oneWay: true, cell: topicHealth },
                        { title: "Partitions", kind: "number wide", sort: "-partitions", cell: topic => whole(topic.partitions) },
                        { title: "Replication factor", kind: "number wide", cell: topic => topic.replicationFactor },
                        { title: "Messages", kind: "number wide", cell: topic => whole(topic.records) },
                        { title: "On disk", kind: "number", sort: "-bytes", cell: topic => bytes(topic.bytes) },
                    ],
                }),
                pager(total),
            ])),
    ];
}
