// Topics without admin.access=full, from /v1/cluster and /v1/topic.
import { commandLine, parseListener } from "../lib/address.js";
import { h } from "../lib/dom.js";
import { bytes, plural, whole } from "../lib/format.js";
import { session } from "../lib/session.js";
import { watch } from "../lib/watch.js";
import { replicaBadge, replicaLegend, topicHealth, topicLink } from "../ui/kafka.js";
import { filterBox, matchesFilter, noMatch, pagedTable, toolbar } from "../ui/table.js";
import { badge, empty, loaded, muted, pageHead, status } from "../ui/widgets.js";

/** @param {{alive: boolean, listeners: string[]}[]} brokers */
function createCommand(brokers) {
    const listeners = brokers.filter(broker => broker.alive).flatMap(broker => broker.listeners).map(parseListener);
    return commandLine(["topic", "create", "orders"], listeners, location.hostname);
}

export function readOnlyTopicsPage() {
    const cluster = watch("GET /v1/cluster");
    const { topics = [], topicCount = 0 } = cluster.data ?? {};
    const count = topics.length < topicCount ? `${whole(topics.length)} of ${plural(topicCount, "topic")}, unhealthy ones first` : plural(topicCount, "topic");
    return [
        pageHead({ title: "Topics" }),
        h("section.card", null,
            toolbar(filterBox("Filter topics"), h("div.actions", null, cluster.data && muted(count))),
            loaded(cluster, ({ brokers }) => pagedTable({
                label: "Topics",
                rows: topics.filter(topic => matchesFilter(topic.name)),
                key: topic => topic.name,
                none: noMatch() ?? empty("No topics", "Create one from a shell:", createCommand(brokers)),
                columns: [
                    { title: "Name", kind: "name", cell: topic => [topicLink(topic.name), " ", topic.internal && badge("Internal")] },
                    { title: "Replicas", cell: topicHealth },
                    { title: "Partitions", kind: "number", cell: topic => whole(topic.partitions) },
                    { title: "Replication factor", kind: "number wide", cell: topic => topic.replicas },
                ],
            }))),
    ];
}

/** @param {string} name */
export function readOnlyTopicPage(name) {
    return [
        pageHead({ title: name, parent: ["topics", "Topics"], note: `Messages and size are known for the replicas on node ${session.info?.node}.` }),
        h("section.card", null, toolbar(replicaLegend()), loaded(watch("GET /v1/topic", { name }), ({ partitions }) => pagedTable({
            label: "Partitions",
            rows: partitions,
            key: row => row.id,
            columns: [
                { title: "Partition", kind: "tight", cell: row => [row.id, " ", row.leader < 0 && status("Offline", "bad")] },
                { title: "Replicas", cell: row => h("span.chips", null, row.replicas.map(broker => replicaBadge(broker, row))) },
                { title: "Messages", kind: "number", cell: row => whole(row.end && row.end - (row.start ?? 0)) },
                { title: "Size", kind: "number", cell: row => bytes(row.bytes) },
            ],
        }))),
    ];
}
