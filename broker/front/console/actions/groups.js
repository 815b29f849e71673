// The dialogs that reset a group's offsets and delete it.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural, sum, whole } from "../lib/format.js";
import { navigate } from "../lib/router.js";
import { openDialog } from "../ui/dialog.js";
import { field, fieldRow, input, optionalNumber, select } from "../ui/form.js";
import { table } from "../ui/table.js";
import { notice } from "../ui/widgets.js";
import { chosenPartitions, partitionsField } from "./topics.js";

/** @type {[Api.OffsetReset["to"], string][]} */
const TARGETS = [["earliest", "Earliest"], ["latest", "Latest"], ["timestamp", "A time"], ["offset", "An offset"], ["shift", "Shift by"]];
const PREVIEW_ROWS_MAX = 500;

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
    const moves = partitions.map(row => row.newOffset - (row.oldOffset ?? row.newOffset));
    const again = sum(moves, move => Math.max(0, -move)) ?? 0;
    const skipped = sum(moves, move => Math.max(0, move)) ?? 0;
    return [
        h("strong", null, `The group would read ${plural(again, "record")} again and skip ${whole(skipped)}`),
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

/** @param {Api.Group} group */
export function resetOffsets({ id, members, partitions }) {
    const topics = [...new Set(partitions.map(row => row.topic))];
    /** @type {(values: Record<string, string>, dryRun: boolean) => Promise<Parameters<typeof resetPreview>[0]>} */
    const send = (values, dryRun) => call("POST /v1/groups/{group}/reset-offsets", {
        params: { group: id },
        body: {
            to: /** @type {Api.OffsetReset["to"]} */ (values.to),
            value: values.time ? new Date(values.time).getTime() : optionalNumber(values.value),
            topic: values.topic || undefined,
            partitions: chosenPartitions(values),
            dryRun,
        },
    });
    openDialog({
        title: `Reset offsets of ${id}`,
        action: "Reset offsets",
        danger: true,
        body: values => [
            members.length > 0 && notice("warn", `The group has ${plural(members.length, "member")}. Stop its consumers before you reset its offsets.`),
            fieldRow(
                field("Topic", select("topic", [["", "All topics"], ...topics.map(topic => /** @type {[string, string]} */ ([topic, topic]))])),
                values.topic && partitionsField()),
            fieldRow(field("Reset to", select("to", TARGETS)), valueField(values.to)),
        ],
        preview: async values => resetPreview(await send(values, true)),
        submit: async values => `Reset the offsets of ${plural((await send(values, false)).partitions.length, "partition")}`,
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
