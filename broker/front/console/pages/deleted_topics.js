// The deleted topics that can still be undeleted, the latest first.
import { deletePermanently, undeleteTopic } from "../actions/deleted_topics.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, dateTime, duration, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { noneVisible } from "../ui/kafka.js";
import { filterBox, matchesFilter, noMatch, pagedTable, toolbar } from "../ui/table.js";
import { badge, button, empty, loaded, muted, notice, pageHead } from "../ui/widgets.js";

/** @param {number} retentionMs */
function retentionNote(retentionMs) {
    return retentionMs > 0
        ? `A deleted topic is kept for ${duration(retentionMs)} (deleted.topic.retention.ms), or until a disk is nearly full.`
        : "This cluster keeps no deleted topics, since deleted.topic.retention.ms is 0.";
}

/** @param {Api.DeletedTopic} topic */
function nameCell({ name, id, offline }) {
    return [name, " ", offline > 0 && badge(`${whole(offline)} offline`, "bad"), h("div.muted", null, id)];
}

/** @param {Api.DeletedTopic[]} topics */
function deletedTable(topics) {
    return pagedTable({
        label: "Deleted topics",
        stacked: true,
        rows: topics.filter(topic => matchesFilter(topic.name, topic.id)).reverse(),
        key: topic => topic.id,
        none: noMatch() ?? empty(noneVisible("No deleted topics")),
        columns: [
            { title: "Name", kind: "name", cell: nameCell },
            { title: "Partitions", kind: "number", cell: topic => whole(topic.partitions) },
            { title: "Deleted", cell: topic => dateTime(topic.deletedMs) },
            { title: "By", kind: "text", cell: topic => topic.user ?? muted(UNKNOWN) },
            { title: "Kept until", cell: topic => dateTime(topic.expiresMs) },
            {
                title: "Actions", kind: "buttons",
                cell: topic => [
                    button("Undelete", () => undeleteTopic(topic), "small quiet", `Undelete ${topic.name}`),
                    button("Delete permanently", () => deletePermanently(topic), "small quiet danger", `Delete permanently ${topic.name}`),
                ],
            },
        ],
    });
}

export function deletedTopicsPage() {
    const list = watch("GET /v1/deleted-topics");
    return [
        pageHead({ title: "Deleted topics", parent: ["topics", "Topics"], note: list.data && retentionNote(list.data.retentionMs) }),
        list.data?.fullDisk && notice("warn", list.data.fullDisk),
        h("section.card", null, toolbar(filterBox("Filter deleted topics")), loaded(list, ({ topics }) => deletedTable(topics))),
    ];
}
