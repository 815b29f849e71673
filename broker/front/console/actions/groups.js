// The dialogs that set up a group, reset its offsets and delete it.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural, sum, whole } from "../lib/format.js";
import { navigate } from "../lib/router.js";
import { loadOnce } from "../lib/watch.js";
import { openDialog, unchanged } from "../ui/dialog.js";
import { field, fieldRow, input, optionalNumber, select } from "../ui/form.js";
import { table } from "../ui/table.js";
import { notice } from "../ui/widgets.js";
import { chosenPartitions, partitionsField } from "./topics.js";

/** @type {[Api.OffsetReset["to"], string][]} */
const TARGETS = [["earliest", "Earliest"], ["latest", "Latest"], ["timestamp", "A time"], ["offset", "An offset"], ["shift", "Shift by"]];
const PREVIEW_ROWS_MAX = 500;
const SUGGESTIONS_MAX = 1000;

/** @param {string | undefined} to */
function valueField(to) {
    switch (to) {
    case "timestamp": return field("Time", input("time", { type: "datetime-local", step: 1, required: true }), "In your time zone");
    case "offset": return field("Offset", input("value", { type: "number", min: 0, required: true }));
    case "shift": return field("Records", input("value", { type: "number", required: true }), "Negative goes back");
    default: return null;
    }
}

/** @param {Api.Routes["POST /v1/groups/{group}/reset-offsets"]["response"]} result */
function resetPreview({ partitions }) {
    const bound = partitions.every(row => row.exact) ? "" : "up to ";
    const repeated = sum(partitions, row => row.repeated) ?? 0;
    const skipped = sum(partitions, row => row.skipped);
    return [
        h("strong", null, `The group would read ${bound}${plural(repeated, "record")} again and skip ${bound}${whole(skipped)}`),
        table({
            label: "Preview", rows: partitions.slice(0, PREVIEW_ROWS_MAX), key: row => `${row.topic} ${row.partition}`,
            columns: [
                { title: "Partition", kind: "text", cell: row => `${row.topic}-${row.partition}` },
                { title: "Old offset", kind: "number", cell: row => whole(row.oldOffset) },
                { title: "New offset", kind: "number", cell: row => h("strong", null, whole(row.newOffset)) },
                { title: "New lag", kind: "number wide", cell: row => whole(row.endOffset - row.newOffset) },
            ],
        }),
        partitions.length > PREVIEW_ROWS_MAX && h("p.muted", null, `And ${plural(partitions.length - PREVIEW_ROWS_MAX, "more partition")}.`),
    ];
}

/** @param {string[]} own The topics in which the group has offsets. Any other can be named too. */
function topicField(own) {
    const others = loadOnce("GET /v1/topics", { limit: SUGGESTIONS_MAX }).data?.topics.map(topic => topic.name) ?? [];
    return field("Topic", [
        input("topic", { list: "reset-topics", required: !own.length, placeholder: own.length ? "All of the group" : null }),
        h("datalist", { id: "reset-topics" }, [...new Set([...own, ...others])].map(value => h("option", { key: value, value }))),
    ]);
}

/** @param {Pick<Api.Group, "id" | "members" | "partitions">} group */
export function resetOffsets({ id, members, partitions }) {
    const topics = [...new Set(partitions.filter(row => row.committedOffset !== null).map(row => row.topic))];
    const send = (/** @type {Api.OffsetReset} */ body) => call("POST /v1/groups/{group}/reset-offsets", { params: { group: id }, body });
    /** @type {NonNullable<Api.OffsetReset["offsets"]>} The previewed offsets are applied, since the topic may have grown meanwhile. */
    let offsets = [];

    openDialog({
        title: `Reset offsets of ${id}`,
        action: "Reset offsets",
        danger: true,
        body: values => [
            members.length > 0 && notice("warn", `The group has ${plural(members.length, "member")}. Stop its consumers before you reset its offsets.`),
            fieldRow(topicField(topics), values.topic?.trim() && partitionsField()),
            fieldRow(field("Reset to", select("to", TARGETS)), valueField(values.to)),
        ],
        preview: async values => {
            const result = await send({
                to: /** @type {Api.OffsetReset["to"]} */ (values.to),
                value: values.time ? new Date(values.time).getTime() : optionalNumber(values.value),
                topic: values.topic.trim() || undefined,
                partitions: chosenPartitions(values),
                dryRun: true,
            });
            offsets = result.partitions.map(({ topic, partition, newOffset }) => ({ topic, partition, offset: newOffset }));
            return resetPreview(result);
        },
        submit: async () => {
            const result = await send({ to: "offset", offsets });
            if (result.partitions.every(row => row.newOffset === row.oldOffset)) {
                return unchanged("the group has these offsets already");
            }

            const summary = `Reset the offsets of ${plural(offsets.length, "partition")}`;
            const moved = result.partitions.filter((row, index) => row.newOffset !== offsets[index].offset).length;
            const detail = h("p", null, `In ${plural(moved, "partition")}, the previewed offset is no longer in the log. The nearest one was set.`);
            return moved ? { tone: "warn", summary: `${summary}.`, detail } : summary;
        },
    });
}

export function setUpGroup() {
    openDialog({
        title: "Set up a group",
        action: "Open",
        body: () => field("Group id", input("id", { required: true, pattern: ".*\\S.*" }), "Its configs and offsets can be set before its first consumer starts."),
        submit: async ({ id }) => {
            navigate(["groups", id.trim()]);
            return `Opened group ${id.trim()}`;
        },
    });
}

/** @param {string} group */
export function deleteGroup(group) {
    openDialog({
        title: `Delete group ${group}?`,
        action: "Delete group",
        danger: true,
        body: () => h("p", null, "Its committed offsets are deleted. A consumer that joins it later starts where its auto.offset.reset says."),
        submit: async () => {
            await call("DELETE /v1/groups/{group}", { params: { group } });
            navigate(["groups"]);
            return `Deleted group ${group}`;
        },
    });
}
