// One topic: its messages, partitions, consumers, producers and configs.
import { setReplication } from "../actions/balancer.js";
import { produce } from "../actions/produce.js";
import { reassign } from "../actions/reassign.js";
import { addPartitions, deleteRecords, deleteTopic, electLeaders } from "../actions/topics.js";
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, dateTime, plural, whole } from "../lib/format.js";
import { href, param } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { messageBrowser, searchAgain } from "../messages/browser.js";
import { subjectLinks } from "../schemas/topic.js";
import { configsCard } from "../ui/configs.js";
import { cairnCommand, noneVisible, replicaBadge, replicaLegend, topicHealth } from "../ui/kafka.js";
import { PAGE_SIZE, pageOffset, pagedTable, pager, table, toolbar } from "../ui/table.js";
import { addButton, badge, button, empty, errorNotice, loaded, muted, notice, pageHead, status, tabs } from "../ui/widgets.js";
import { groupTable } from "./groups.js";

const TABS = { messages: "Messages", partitions: "Partitions", consumers: "Consumers", producers: "Producers", configs: "Configs" };

/** @param {Api.TopicPartition} partition */
function replicaCells(partition) {
    return h("span.chips", null, partition.replicas.map(replica =>
        [replicaBadge(replica.broker, partition), h("span.replica-size.muted", { title: replica.logDir }, bytes(replica.bytes))]));
}

/** @param {Api.Topic} topic */
function partitionsCard(topic) {
    const offset = pageOffset();
    const partitions = topic.partitions.filter(row => row.partition >= offset && row.partition < offset + PAGE_SIZE);
    return h("section.card", { key: "partitions" },
        toolbar(replicaLegend(), h("div.actions", null,
            !topic.internal && button("Add partitions", () => addPartitions(topic), "small"),
            button("Replication factor", () => setReplication(topic), "small"),
            button("Elect leaders", () => electLeaders(topic.name), "small"),
            button("Reassign", () => reassign(topic.name, partitions), "small"),
            !topic.internal && button("Delete records", () => deleteRecords(topic), "small danger"))),
        table({
            label: "Partitions",
            rows: partitions,
            key: row => row.partition,
            columns: [
                { title: "Partition", kind: "tight", cell: row => [row.partition, " ", row.leader === null && status("Offline", "bad")] },
                { title: "Replicas", cell: replicaCells },
                { title: "Leader epoch", kind: "number wide", cell: row => row.leaderEpoch },
                { title: "Start offset", kind: "number wide", cell: row => whole(row.startOffset) },
                { title: "Last stable offset", kind: "number wide", cell: row => whole(row.lastStableOffset) },
                { title: "High watermark", kind: "number", cell: row => whole(row.endOffset) },
            ],
        }),
        pager(topic.partitionCount));
}

/** @param {string} topic */
function consumersCard(topic) {
    return h("section.card", { key: "consumers" },
        loaded(watch("GET /v1/consumer-groups", { topic, offset: pageOffset(), limit: PAGE_SIZE }), list => groupTable(list,
            !list.total && empty(`${noneVisible("No group")} consumes this topic`, "Start a consumer in a group:", cairnCommand("consume", topic, "--group", "my-group")))));
}

/** @param {string} topic */
function producersCard(topic) {
    return h("section.card", { key: "producers" }, loaded(watch("GET /v1/topics/{topic}/producers", { topic }), ({ producers, unavailablePartitions }) => [
        unavailablePartitions.length > 0 && notice("warn", `No response for partition ${unavailablePartitions.join(", ")}.`),
        pagedTable({
            label: "Producers",
            rows: producers,
            key: row => `${row.partition} ${row.producerId}`,
            none: empty("No active producers", "Brokers keep track of idempotent and transactional producers only."),
            columns: [
                { title: "Producer id", cell: row => row.producerId },
                { title: "Partition", kind: "number", cell: row => row.partition },
                { title: "Epoch", kind: "number wide", cell: row => row.producerEpoch },
                { title: "Last sequence", kind: "number wide", cell: row => whole(row.lastSequence) },
                { title: "Last timestamp", kind: "number wide", cell: row => dateTime(row.lastTimestamp) },
                { title: "Transaction", kind: "number", cell: row => row.transactionStartOffset === null ? muted("None") : badge(`Open since offset ${whole(row.transactionStartOffset)}`, "warn") },
            ],
        }),
    ]));
}

/**
 * @param {string} name
 * @param {string} tab
 * @param {Api.Topic | null} topic
 */
function tabContent(name, tab, topic) {
    switch (tab) {
    case "partitions": return topic && partitionsCard(topic);
    case "consumers": return consumersCard(name);
    case "producers": return producersCard(name);
    case "configs": return configsCard({
        name: `topic ${name}`,
        source: "DYNAMIC_TOPIC_CONFIG",
        resource: watch("GET /v1/topics/{topic}/configs", { topic: name }),
        change: body => call("PATCH /v1/topics/{topic}/configs", { params: { topic: name }, body }),
        preview: (body, signal) => call("POST /v1/topics/{topic}/configs/preview", { params: { topic: name }, body, signal }),
    });
    default: return messageBrowser(name, topic);
    }
}

/** @param {Api.Topic} topic */
function summary({ partitionCount, partitions, replicationFactor, records, bytes: size }) {
    const totals = partitions.length === partitionCount; // The node adds up only the partitions that it lists.
    return [
        plural(partitionCount, "partition"),
        `replication factor ${replicationFactor}`,
        totals && records !== null && plural(records, "message"),
        totals && size !== null && `${bytes(size)} on disk`,
    ].filter(Boolean).map((part, index) => [index > 0 && " · ", h("span.unbroken", null, part)]);
}

/** @param {string} name */
export function topicPage(name, tab = "messages") {
    const { data, error } = watch("GET /v1/topics/{topic}", { topic: name, offset: tab === "partitions" ? pageOffset() : 0 });
    const refused = !data && error;
    const subjects = subjectLinks(name);
    const onProduced = () => param("start") !== "live" && searchAgain();
    return [
        pageHead({
            title: name,
            parent: ["topics", "Topics"],
            badges: data && [topicHealth(data), data.internal && badge("Internal")],
            note: data ? [summary(data), " · ", h("a", { href: href(["connections"], { topic: name }) }, "Connected clients"), subjects] : !error && "\u00a0",
            actions: !refused && [
                data && !data.internal && button("Delete topic", () => deleteTopic(data), "danger"),
                addButton("Produce", () => produce(name, onProduced)),
            ],
        }),
        errorNotice(error),
        !refused && [tabs(["topics", name], tab, TABS), tabContent(name, tab, data)],
    ];
}
