// The partitions that are moving between brokers.
import { brokerList, cancelReassignment, reassign } from "../actions/reassign.js";
import { h } from "../lib/dom.js";
import { watch } from "../lib/watch.js";
import { cairnCommand, topicLink } from "../ui/kafka.js";
import { pagedTable } from "../ui/table.js";
import { addButton, button, empty, loaded, pageHead } from "../ui/widgets.js";

export function reassignmentsPage() {
    return [
        pageHead({ title: "Reassignments", actions: addButton("Reassign partitions", () => reassign()) }),
        h("section.card", null, loaded(watch("GET /v1/reassignments"), ({ reassignments }) => pagedTable({
            label: "Reassignments",
            rows: reassignments,
            key: move => `${move.topic} ${move.partition}`,
            none: !reassignments.length && empty("No partition is being reassigned", "To plan an even spread of replicas over all brokers:", cairnCommand("rebalance")),
            columns: [
                { title: "Topic", kind: "name", cell: move => topicLink(move.topic) },
                { title: "Partition", cell: move => move.partition },
                { title: "Replicas", kind: "wide", cell: move => brokerList(move.replicas) },
                { title: "Adding", cell: move => brokerList(move.adding) },
                { title: "Removing", cell: move => brokerList(move.removing) },
                { title: "Actions", kind: "buttons", cell: move => button("Cancel", () => cancelReassignment(move), "small quiet danger", `Cancel ${move.topic}-${move.partition}`) },
            ],
        }))),
    ];
}
