// The partitions that are moving between brokers.
import { brokerList, cancelReassignment, reassign } from "../actions/reassign.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, bytes } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { cairnCommand, topicLink } from "../ui/kafka.js";
import { pagedTable } from "../ui/table.js";
import { addButton, button, empty, loaded, meter, pageHead } from "../ui/widgets.js";

const MOVES_MAX = 10000;

/** @param {Api.Balancer["moves"][number] | undefined} move */
function progress(move) {
    if (!move || move.bytes === null || move.bytesLeft === null) {
        return UNKNOWN;
    }
    const done = move.bytes ? Math.max(0, 1 - move.bytesLeft / move.bytes) : 1;
    return [`${Math.floor(100 * done)}%`, meter(done), h("small", null, `${bytes(move.bytesLeft)} left`)];
}

export function reassignmentsPage() {
    const moves = new Map(watch("GET /v1/balancer", { limit: MOVES_MAX }).data?.moves.map(move => [`${move.topic} ${move.partition}`, move]));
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
                { title: "Adding", kind: "wide", cell: move => brokerList(move.adding) },
                { title: "Removing", kind: "wide", cell: move => brokerList(move.removing) },
                { title: "Copied", kind: "number", cell: move => progress(moves.get(`${move.topic} ${move.partition}`)) },
                { title: "Actions", kind: "buttons", cell: move => button("Cancel", () => cancelReassignment(move), "small quiet danger", `Cancel ${move.topic}-${move.partition}`) },
            ],
        }))),
    ];
}
