// The dialogs that remove a broker, put it in maintenance, change a replication factor, and pause the balancer.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { openDialog, unchanged, warning } from "../ui/dialog.js";
import { checkbox, field, input } from "../ui/form.js";
import { withCode } from "../ui/widgets.js";

const MINUTE_MS = 60000;
const MAINTENANCE_MINUTES_MAX = 7 * 24 * 60;

/**
 * A warning stays until it is closed.
 * @param {string} summary
 * @param {Api.BalancerChange} response
 * @returns {string | import("../ui/dialog.js").Report}
 */
function outcome(summary, response) {
    return response.warning ? { tone: "warn", summary, detail: h("p", null, withCode(response.warning)) } : summary;
}

/** @param {number} id */
export function removeBroker(id) {
    openDialog({
        title: `Remove broker ${id}?`,
        action: "Remove broker",
        danger: true,
        confirmName: String(id),
        body: () => h("p", null, "The broker gets no new replicas, and all of its replicas move to other brokers. ",
            "Keep it running until it is safe to stop. Once it has stopped, it is unregistered."),
        submit: async () => outcome(`Started to remove broker ${id}`, await call("PUT /v1/brokers/{id}/removal", { params: { id } })),
    });
}

/** @param {number} id */
export function cancelRemoval(id) {
    openDialog({
        title: `Cancel the removal of broker ${id}?`,
        action: "Cancel removal",
        body: () => h("p", null, "The broker stays in the cluster and gets new replicas again. Replicas that have moved stay where they are."),
        submit: async () => outcome(`Cancelled the removal of broker ${id}`, await call("DELETE /v1/brokers/{id}/removal", { params: { id } })),
    });
}

/** @param {number} id */
export function beginMaintenance(id) {
    openDialog({
        title: `Begin maintenance of broker ${id}`,
        action: "Begin maintenance",
        body: values => [
            h("p", null, "Other brokers take over the partitions that it leads, so that it can be stopped. The maintenance ends when it restarts."),
            field("Minutes", input("minutes", { type: "number", required: true, min: 1, max: MAINTENANCE_MINUTES_MAX, value: "60" }),
                "For so long, the balancer does not replace its replicas."),
            checkbox("force", "Skip the check of min.insync.replicas and the quorum"),
            Boolean(values.force) && h("p.bad", null, "Stopping the broker may then make partitions or the metadata quorum unavailable."),
        ],
        submit: async values => {
            const body = { durationMs: Number(values.minutes) * MINUTE_MS, force: Boolean(values.force) };
            return outcome(`Broker ${id} is in maintenance`, await call("PUT /v1/brokers/{id}/maintenance", { params: { id }, body }));
        },
    });
}

/** @param {number} id */
export function endMaintenance(id) {
    openDialog({
        title: `End the maintenance of broker ${id}?`,
        action: "End maintenance",
        body: () => h("p", null, "The broker leads its partitions again. If it is down, the balancer may replace its replicas."),
        submit: async () => outcome(`Ended the maintenance of broker ${id}`, await call("DELETE /v1/brokers/{id}/maintenance", { params: { id } })),
    });
}

/** @param {number} id */
export function endHold(id) {
    openDialog({
        title: `End the hold on repairs of broker ${id}?`,
        action: "End hold",
        body: () => h("p", null, "The hold remains from the broker's maintenance. Without it, the balancer may replace the broker's replicas if it is down."),
        submit: async () => outcome(`Ended the hold on broker ${id}`, await call("DELETE /v1/brokers/{id}/maintenance", { params: { id } })),
    });
}

/**
 * Returns null if no replica is deleted. The risks are those of a reassignment to as few replicas.
 * @param {Api.Topic} topic
 * @param {number} factor
 */
async function loweringWarning({ name, partitions }, factor) {
    const shrinking = partitions.filter(row => row.replicas.length > factor);
    if (!shrinking.length) {
        return null;
    }

    const [{ partition, replicas }] = shrinking;
    const kept = [...replicas].sort((a, b) => Number(b.inSync) - Number(a.inSync)).slice(0, factor).map(replica => replica.broker);
    const plan = await call("POST /v1/reassignments", { body: { partitions: [{ topic: name, partition, replicas: kept }], dryRun: true } });
    const deleted = shrinking.reduce((count, row) => count + row.replicas.length - factor, 0);
    return warning([`this deletes ${plural(deleted, "replica")} of ${plural(shrinking.length, "partition")}.`, ...plan.partitions[0].warnings].join(" "));
}

/** @param {Api.Topic} topic */
export function setReplication({ name, replicationFactor }) {
    let isLowered = false;
    openDialog({
        title: `Change the replication factor of ${name}`,
        action: "Change",
        body: () => [
            h("p", null, "Replicas are added or deleted a few at a time. The Balancer page shows the progress."),
            field("Replication factor", input("factor", { type: "number", required: true, min: 1, value: String(replicationFactor) })),
        ],
        warn: async values => {
            const found = await loweringWarning(await call("GET /v1/topics/{topic}", { params: { topic: name } }), Number(values.factor));
            isLowered = Boolean(found);
            return found;
        },
        submit: async values => {
            const body = { replicationFactor: Number(values.factor) };
            const response = await call("PUT /v1/topics/{topic}/replication-factor", { params: { topic: name }, body });

            // The controller warns only of a lower factor, which has been confirmed, and of the same one.
            return response.warning && !isLowered ? unchanged("the topic has this replication factor already")
                : `Changing the replication factor of ${name} to ${body.replicationFactor}`;
        },
    });
}

/** @param {boolean} pauses Whether the balancer is running by itself. */
export function cancelMoves(pauses) {
    openDialog({
        title: pauses ? "Pause the balancer?" : "Cancel the balancer's moves?",
        action: pauses ? "Pause" : "Cancel moves",
        danger: true,
        body: () => [
            h("p", null, "Its running moves, unfinished removals of brokers and changes of replication factors are cancelled. Manual reassignments go on."),
            pauses && h("p", null, "Until it is resumed, it replaces no lost replicas."),
        ],
        submit: async () => outcome(pauses ? "Paused the balancer" : "Cancelled the moves", await call("POST /v1/balancer/cancel")),
    });
}

export function resumeBalancer() {
    openDialog({
        title: "Resume the balancer?",
        action: "Resume",
        body: () => h("p", null, "It starts the moves that are needed. Cancelled removals and changes of replication factors do not start again."),
        submit: async () => outcome("Resumed the balancer", await call("POST /v1/balancer/resume")),
    });
}
