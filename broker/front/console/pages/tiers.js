// Tiered storage: what each topic has in the remote store, and how the brokers' requests to it fare.
import { h } from "../lib/dom.js";
import { UNKNOWN, bytes, sum, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { brokerLink, cairnCommand, topicLink, unreachableNotice } from "../ui/kafka.js";
import { pagedTable, table } from "../ui/table.js";
import { badge, card, empty, link, loaded, pageHead, stats, status, withCode } from "../ui/widgets.js";

/** @typedef {Api.TieredStorage["brokers"][number]} TieringBroker */
/** @typedef {Api.TieredStorage["topics"][number]} TieredTopic */

/**
 * A figure that lacks partitions is a lower bound, or unknown if it lacks all.
 * @param {TieredTopic[]} topics
 * @param {(topic: TieredTopic) => number} valueOf
 */
function total(topics, valueOf, format = bytes) {
    const text = format(sum(topics, valueOf));
    if (!topics.some(topic => topic.unreported)) {
        return text;
    }
    return topics.some(topic => topic.partitions) ? `≥ ${text}` : UNKNOWN;
}

/** @param {TieredTopic} topic */
function gapBadge({ offline, unreported }) {
    return offline ? badge(`${whole(offline)} offline`, "bad") : unreported > 0 && badge(`${whole(unreported)} not reported`, "warn");
}

/** @param {TieredTopic[]} topics */
function topicTable(topics) {
    return pagedTable({
        label: "Tiered topics",
        rows: topics,
        key: topic => topic.name,
        none: !topics.length && empty("No topic is tiered", ["Topics that are only backed up are under ", link(["backup"], "Backup"), ". To tier a topic:"],
            cairnCommand("config", "set", "remote.storage.enable=true", "--topic", "TOPIC")),
        columns: [
            { title: "Topic", kind: "name", cell: topic => [topicLink(topic.name), " ", gapBadge(topic)] },
            { title: "Local", kind: "number", cell: row => total([row], topic => topic.localBytes) },
            { title: "Remote", kind: "number", cell: row => total([row], topic => topic.remoteBytes) },
            { title: "Remote segments", kind: "number wide", cell: row => total([row], topic => topic.remoteSegments, whole) },
            { title: "Copy lag", kind: "number wide", cell: row => total([row], topic => topic.copyLagBytes) },
            { title: "Delete lag", kind: "number wide", cell: row => total([row], topic => topic.deleteLagBytes) },
        ],
    });
}

/** @param {TieringBroker[]} brokers */
function brokerTable(brokers) {
    /** @type {(broker: TieringBroker, name: string) => string} */
    const moved = (broker, name) => bytes(broker.operations.find(operation => operation.name === name)?.bytes);
    return table({
        label: "Brokers",
        rows: brokers,
        key: broker => broker.id,
        columns: [
            { title: "Broker", cell: broker => brokerLink(broker.id) },
            {
                title: "Remote store", kind: "text",
                cell: broker => broker.problem ? [status("Failing", "bad"), h("small", null, withCode(broker.problem))] : broker.enabled ? status("Enabled", "good") : status("Disabled", ""),
            },
            { title: "Uploaded", kind: "number wide", cell: broker => moved(broker, "upload") },
            { title: "Downloaded", kind: "number wide", cell: broker => moved(broker, "download") },
            { title: "Requests", kind: "number wide", cell: broker => whole(sum(broker.operations, operation => operation.requests)) },
            { title: "Errors", kind: "number", cell: broker => whole(sum(broker.operations, operation => operation.errors)) },
        ],
    });
}

export function tiersPage() {
    return [
        pageHead({ title: "Tiered storage" }),
        loaded(watch("GET /v1/tiered-storage"), ({ enabled, topics, brokers, unreachable }) => [
            unreachableNotice(unreachable),
            enabled || topics.length > 0 || brokers.some(broker => broker.problem) ? [
                stats(
                    { label: "Tiered topics", value: whole(topics.length) },
                    { label: "Remote", value: total(topics, topic => topic.remoteBytes) },
                    { label: "Local", value: total(topics, topic => topic.localBytes), note: "on the leaders" },
                    { label: "Copy lag", value: total(topics, topic => topic.copyLagBytes) }),
                card({ title: "Topics" }, topicTable(topics)),
                card({ title: "Brokers" }, brokerTable(brokers)),
            ] : h("section.card", null, empty("Tiered storage is off", "To keep old records in an object store, add this to the server.properties of every node:",
                "remote.log.storage.system.enable=true\nremote.log.storage.url=s3://BUCKET/PREFIX")),
        ]),
    ];
}
