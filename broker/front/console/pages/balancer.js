// The balancer: its state, why it is stalled, what it moves, and the brokers as it sees them.
import { cancelMoves, endHold, resumeBalancer } from "../actions/balancer.js";
import { brokerList } from "../actions/reassign.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, byteRate, bytes, duration, sentence, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { advice, brokerLink, cairnCommand, topicLink } from "../ui/kafka.js";
import { pagedTable, table } from "../ui/table.js";
import { badge, button, card, command, loaded, meter, notice, pageHead, stats, status } from "../ui/widgets.js";

/** @import { Tone } from "../ui/widgets.js" */

/** @type {Record<Api.Balancer["state"], Tone | "">} */
const STATE_TONES = { off: "", paused: "warn", idle: "good", moving: "good", stalled: "bad" };

/** @type {Record<Api.MoveReason, string>} */
const REASONS = {
    manual: "Manual reassignment",
    repair: "Lost replica",
    remove: "Broker removal",
    replication: "Replication factor",
    disk: "Full disk",
    rack: "Rack spread",
    balance: "Uneven brokers",
};

/** @type {Record<string, [string, Tone]>} */
const REMOVALS = {
    draining: ["Being removed", "warn"],
    stalled: ["Removal stalled", "bad"],
    still_voter: ["Empty, but still a voter", "warn"],
    safe_to_stop: ["Safe to stop", "good"],
};

/** @param {Api.BalancerBroker["removal"]} removal */
export function removalBadge(removal) {
    return removal in REMOVALS && badge(...REMOVALS[removal]);
}

/** @param {Api.BalancerBroker} broker Its maintenance ends when it restarts, but the hold lasts. */
export function holdButton({ id, inMaintenance, repairsHeldMs }) {
    return !inMaintenance && repairsHeldMs > 0 && button("End hold", () => endHold(id), "small", `End the hold on repairs of broker ${id}`);
}

/** @param {Api.Balancer} balancer */
function notices({ enabled, paused, stalls }) {
    return [
        stalls.map(({ temporary, message, remedy }) => notice(temporary ? "info" : "bad",
            h("strong", null, temporary ? "Waiting: " : "Stalled: "), message,
            remedy && advice(remedy, h("strong", null, "What to do: ")))),
        enabled && paused && notice("warn", h("strong", null, "Paused: "), "lost replicas are not replaced until the balancer is resumed."),
        !enabled && notice("info", h("strong", null, "The balancer is off, "), "so it only moves replicas on request. To let it replace lost replicas and fill new brokers:",
            command(cairnCommand("config", "set", "balancer.enable=true", "--all-brokers"))),
    ];
}

/** @param {Api.Balancer} balancer */
function reasonsCard({ reasons }) {
    const rows = reasons.filter(row => row.running + row.waiting > 0);
    return rows.length > 0 && card({ title: "Moves by reason" }, table({
        label: "Moves by reason", rows, key: row => row.reason,
        columns: [
            { title: "Reason", cell: row => REASONS[row.reason] ?? row.reason },
            { title: "Running", kind: "number", cell: row => whole(row.running) },
            { title: "Waiting", kind: "number wide", cell: row => whole(row.waiting) },
            { title: "Left to copy", kind: "number", cell: row => bytes(row.bytesLeft) },
        ],
    }));
}

/** @param {Api.Balancer} balancer */
function replicationsCard({ replications }) {
    return replications.length > 0 && card({ title: "Replication factor changes" }, pagedTable({
        label: "Replication factor changes", rows: replications, key: row => row.topic,
        columns: [
            { title: "Topic", kind: "name", cell: row => topicLink(row.topic) },
            { title: "New factor", kind: "number", cell: row => row.replicationFactor },
            { title: "Partitions left", kind: "number", cell: row => whole(row.partitionsLeft) },
        ],
    }, "topicPage"));
}

/** @param {Api.BalancerBroker} broker */
function brokerCells(broker) {
    const { fenced, removal, inMaintenance, repairsHeldMs, repairInMs } = broker;
    return h("span.chips", null,
        fenced ? status("Fenced", "bad") : status("Up", "good"),
        removalBadge(removal),
        inMaintenance && badge("In maintenance", "warn"),
        repairsHeldMs > 0 && badge(`Repairs held for ${duration(repairsHeldMs)}`),
        holdButton(broker),
        repairInMs !== null && repairInMs > 0 && badge(`Repair starts in ${duration(repairInMs)}`, "warn"));
}

/** @param {Api.Balancer} balancer */
function brokersCard({ brokers, running }) {
    return card({ title: "Brokers" }, table({
        label: "Brokers", rows: brokers, key: broker => broker.id,
        columns: [
            { title: "Broker", cell: broker => brokerLink(broker.id) },
            { title: "State", cell: brokerCells },
            { title: "Leaders", kind: "number wide", cell: broker => whole(broker.leaders) },
            { title: "Replicas", kind: "number", cell: broker => whole(broker.replicas) },
            { title: running ? "Size after moves" : "Size", kind: "number wide", cell: broker => bytes(broker.bytes) },
            { title: "Fullest disk", kind: "number wide", cell: ({ diskPercent }) => diskPercent === null ? UNKNOWN : [`${diskPercent}%`, meter(diskPercent / 100)] },
        ],
    }));
}

/** @param {Api.Balancer} balancer */
function movesCard({ moves, running }) {
    const note = moves.length < running && `The first ${whole(moves.length)} of ${whole(running)}`;
    return moves.length > 0 && card({ title: "Running moves", note }, pagedTable({
        label: "Running moves", rows: moves, key: move => `${move.topic} ${move.partition}`,
        columns: [
            { title: "Topic", kind: "name", cell: move => topicLink(move.topic) },
            { title: "Partition", cell: move => move.partition },
            { title: "Reason", kind: "wide", cell: move => REASONS[move.reason] ?? move.reason },
            { title: "Adding", kind: "wide", cell: move => brokerList(move.adding) },
            { title: "Removing", kind: "wide", cell: move => brokerList(move.removing) },
            { title: "Size", kind: "number wide", cell: move => bytes(move.bytes) },
            { title: "Left to copy", kind: "number", cell: move => bytes(move.bytesLeft) },
        ],
    }));
}

/** @param {Api.Balancer} balancer */
function actions({ enabled, paused, reasons, replications, brokers }) {
    const pauses = enabled && !paused;
    const hasWork = reasons.some(row => row.reason !== "manual" && row.running + row.waiting > 0) || replications.length > 0
        || brokers.some(broker => ["draining", "stalled"].includes(broker.removal));
    return [
        (pauses || hasWork) && button(pauses ? "Pause" : "Cancel moves", () => cancelMoves(pauses), "danger"),
        paused && button("Resume", resumeBalancer, "primary"),
    ];
}

export function balancerPage() {
    const resource = watch("GET /v1/balancer");
    const { data } = resource;
    return [
        pageHead({ title: "Balancer", badges: data && status(sentence(data.state), STATE_TONES[data.state]), actions: data && actions(data) }),
        loaded(resource, balancer => [
            notices(balancer),
            stats(
                { label: "Running moves", value: whole(balancer.running) },
                { label: "Waiting moves", value: balancer.current || balancer.waiting > 0 ? whole(balancer.waiting) : UNKNOWN },
                { label: "Left to copy", value: bytes(balancer.bytesLeft) },
                { label: "Throttle per broker", value: balancer.throttleBytesPerSec === null ? "None" : byteRate(balancer.throttleBytesPerSec) }),
            reasonsCard(balancer),
            replicationsCard(balancer),
            brokersCard(balancer),
            movesCard(balancer),
        ]),
    ];
}
