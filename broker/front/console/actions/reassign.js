// The dialogs that start and cancel a reassignment.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, plural } from "../lib/format.js";
import { openDialog, unchanged, warning } from "../ui/dialog.js";
import { field, input, parseIds, textArea } from "../ui/form.js";
import { table } from "../ui/table.js";
import { requireAll } from "./topics.js";

/** @param {number[]} ids */
export function brokerList(ids) {
    return ids.join(", ") || UNKNOWN;
}

/**
 * @param {string} topic
 * @param {string} text Lines such as "0: 1,2,3".
 */
function parsePlan(topic, text) {
    return text.split("\n").filter(line => line.trim()).map(line => {
        const found = /^\s*(\d+)\s*:([^:]+)$/.exec(line);
        if (!found) {
            throw new Error(`“${line}” is not of the form partition: broker,broker.`);
        }
        return { topic, partition: Number(found[1]), replicas: parseIds(found[2]) };
    });
}

/** @param {Api.Routes["POST /v1/reassignments"]["response"]} result */
function changedMoves({ partitions }) {
    return partitions.filter(move => String(move.current) !== String(move.replicas));
}

/**
 * @param {string} [topic] Without it, the dialog asks for one.
 * @param {Api.TopicPartition[]} [current]
 */
export function reassign(topic, current = []) {
    const plan = current.map(({ partition, replicas }) => `${partition}: ${replicas.map(replica => replica.broker)}`).join("\n");
    /** @type {(values: Record<string, string>, dryRun: boolean) => Promise<Api.Routes["POST /v1/reassignments"]["response"]>} */
    const send = async (values, dryRun) => {
        const result = await call("POST /v1/reassignments", { body: { partitions: parsePlan(topic ?? values.topic.trim(), values.plan), dryRun } });
        requireAll(result.partitions);
        return result;
    };
    openDialog({
        title: topic ? `Reassign partitions of ${topic}` : "Reassign partitions",
        action: "Start reassignment",
        body: () => [
            !topic && field("Topic", input("topic", { required: true })),
            field("Replicas", textArea("plan", { required: true, rows: 6, value: plan, placeholder: "0: 1,2,3\n1: 2,3,1" }),
                "One partition per line, then its brokers. The first is the preferred leader."),
        ],
        preview: async values => {
            const changed = changedMoves(await send(values, true));
            const warnings = [...new Set(changed.flatMap(move => move.warnings))].map(text => warning(text));
            return [warnings, h("strong", null, `${plural(changed.length, "partition")} would change`), changed.length > 0 && table({
                label: "Preview", rows: changed, key: move => move.partition,
                columns: [
                    { title: "Partition", cell: move => move.partition },
                    { title: "Current", cell: move => brokerList(move.current) },
                    { title: "New", cell: move => brokerList(move.replicas) },
                    { title: "Adding", cell: move => brokerList(move.adding) },
                    { title: "Removing", cell: move => brokerList(move.removing) },
                ],
            })];
        },
        submit: async values => {
            const changed = changedMoves(await send(values, false));
            return changed.length ? "Started the reassignment" : unchanged("the partitions have these replicas already");
        },
    });
}

/** @param {{topic: string, partition: number}} move */
export function cancelReassignment({ topic, partition }) {
    openDialog({
        title: `Cancel the reassignment of ${topic}-${partition}?`,
        action: "Cancel reassignment",
        danger: true,
        body: () => h("p", null, "The partition keeps its previous replicas. What the new ones have copied is deleted."),
        submit: async () => {
            requireAll((await call("DELETE /v1/reassignments", { params: { topic, partition } })).partitions);
            return "Cancelled the reassignment";
        },
    });
}
