// The dialogs that create, change and delete a topic.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { navigate } from "../lib/router.js";
import { openDialog, unchanged, warning } from "../ui/dialog.js";
import { field, fieldRow, input, optionalNumber, parseIds, parsePairs, select, textArea } from "../ui/form.js";
import { recentClientsNote } from "./connections.js";
import { undeleteNote } from "./deleted_topics.js";

/**
 * Fails if any partition did, and says how many did not.
 * @param {{partition: number, error: {message: string} | null}[]} partitions
 */
export function requireAll(partitions) {
    const failed = partitions.filter(result => result.error);
    if (failed.length) {
        const reasons = failed.slice(0, 5).map(result => `Partition ${result.partition}: ${result.error?.message}`);
        throw new Error(`${failed.length} of ${plural(partitions.length, "partition")} failed. ${reasons.join(" ")}`);
    }
}

export function partitionsField() {
    return field("Partitions", input("partitions", { placeholder: "All" }), "For example 0,1,2");
}

/** @param {Record<string, string>} values Of a form with partitionsField(). */
export function chosenPartitions(values) {
    return values.partitions?.trim() ? parseIds(values.partitions) : undefined;
}

/** @param {string} text */
function parseConfigs(text) {
    const pairs = parsePairs(text);
    const repeated = pairs.find(([name], index) => pairs.findIndex(([other]) => other === name) < index);
    if (repeated) {
        throw new Error(`${repeated[0]} is given more than once.`);
    }
    return Object.fromEntries(pairs);
}

export function createTopic() {
    openDialog({
        title: "Create topic",
        action: "Create",
        body: () => [
            field("Name", input("name", { required: true, maxlength: 249 })),
            fieldRow(
                field("Partitions", input("partitions", { type: "number", min: 1, placeholder: "Broker default" })),
                field("Replication factor", input("replicationFactor", { type: "number", min: 1, placeholder: "Broker default" }))),
            field("Configs", textArea("configs", { placeholder: "retention.ms=86400000\ncleanup.policy=compact" }), "One name=value per line"),
        ],
        submit: async values => {
            const { name } = await call("POST /v1/topics", {
                body: {
                    name: values.name.trim(),
                    partitions: optionalNumber(values.partitions),
                    replicationFactor: optionalNumber(values.replicationFactor),
                    configs: parseConfigs(values.configs),
                },
            });
            navigate(["topics", name]);
            return `Created topic ${name}`;
        },
    });
}

/** @param {Api.Topic} described */
export function deleteTopic(described) {
    const topic = described.name;
    openDialog({
        title: `Delete topic ${topic}?`,
        action: "Delete topic",
        danger: true,
        confirmName: topic,
        body: () => [h("p", null, "The topic and all of its records are deleted."), undeleteNote(described), recentClientsNote(topic)],
        submit: async () => {
            await call("DELETE /v1/topics/{topic}", { params: { topic, id: described.id } });
            navigate(["topics"]);
            return `Deleted topic ${topic}`;
        },
    });
}

/** @param {Api.Topic} topic */
export function addPartitions({ name, partitionCount }) {
    openDialog({
        title: `Add partitions to ${name}`,
        action: "Add partitions",
        body: () => [
            h("p", null, `The topic has ${plural(partitionCount, "partition")}. Partitions cannot be removed, and adding some changes which partition a key goes to.`),
            field("New total", input("count", { type: "number", required: true, min: partitionCount + 1, value: String(partitionCount + 1) })),
        ],
        submit: async values => {
            const { partitions } = await call("POST /v1/topics/{topic}/partitions", { params: { topic: name }, body: { count: Number(values.count) } });
            return `${name} has ${plural(partitions, "partition")}`;
        },
    });
}

/** @param {Api.Topic} described */
export function deleteRecords({ name: topic, id }) {
    openDialog({
        title: `Delete records of ${topic}?`,
        action: "Delete records",
        danger: true,
        confirmName: topic,
        body: () => [
            h("p", null, "The records before the offset are deleted. This cannot be undone."),
            fieldRow(field("Before offset", input("offset", { type: "number", min: 0, placeholder: "The end: all records" })), partitionsField()),
        ],
        submit: async values => {
            const body = { offset: optionalNumber(values.offset) ?? -1, partitions: chosenPartitions(values) };
            const before = await call("GET /v1/topics/{topic}", { params: { topic } });
            if (before.id !== id) {
                throw new Error(`Nothing was deleted: topic ${topic} has been deleted and created again.`);
            }

            const { partitions } = await call("POST /v1/topics/{topic}/delete-records", { params: { topic }, body });
            requireAll(partitions);

            const starts = new Map(before.partitions.map(row => [row.partition, row.startOffset]));
            const cut = partitions.filter(row => row.startOffset !== starts.get(row.partition));
            return cut.length ? `Deleted records in ${plural(cut.length, "partition")}` : unchanged("there is no record before that offset");
        },
    });
}

/** @param {string} topic */
export function electLeaders(topic) {
    openDialog({
        title: `Elect leaders of ${topic}`,
        action: "Elect leaders",
        body: values => [
            fieldRow(field("Election type", select("type", [["preferred", "Preferred"], ["unclean", "Unclean"]])), partitionsField()),
            values.type === "unclean"
                ? h("p.bad", null, "A partition without a leader gets one that is out of sync. Acknowledged records can be lost.")
                : h("p", null, "The first replica of each partition becomes its leader if it is in sync."),
        ],
        warn: async values => values.type === "unclean" && warning("records that only the former leader has are lost for good."),
        submit: async values => {
            const type = values.type === "unclean" ? "unclean" : "preferred";
            const { partitions } = await call("POST /v1/topics/{topic}/elect-leaders", { params: { topic }, body: { type, partitions: chosenPartitions(values) } });
            requireAll(partitions);
            const elected = partitions.filter(result => result.elected).length;
            return elected ? `Elected ${plural(elected, "leader")}` : "No election was needed";
        },
    });
}
