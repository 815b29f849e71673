// How Kafka's things look wherever they appear: replicas, states, health, events.
import { commandLine } from "../lib/address.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, dateTime, plural, recentTime, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { badge, empty, link, notice, status } from "./widgets.js";

/** @import { Tone } from "./widgets.js" */

/** @type {Record<string, Tone>} */
const EVENT_TONES = { "controller": "good", "in-service": "good", "isr-joined": "good", "isr-left": "warn", "fenced": "bad", "unclean": "bad" };

/** @param {string} name */
export function topicLink(name) {
    return link(["topics", name], name);
}

/** @param {string} id */
export function groupLink(id) {
    return link(["groups", id], id);
}

/** @param {number} id */
export function brokerLink(id) {
    return link(["brokers", id], `Broker ${id}`);
}

/**
 * @param {number} broker
 * @param {{leader: number | null, isr: number[]}} partition
 */
export function replicaBadge(broker, { leader, isr }) {
    const [kind, role] = broker === leader ? ["leader", "leader"] : isr.includes(broker) ? ["", "in sync"] : ["bad", "out of sync"];
    return h("span.badge.replica", { class: kind, title: `Broker ${broker}: ${role}` }, broker, h("span.unseen", null, ` ${role}`));
}

export function replicaLegend() {
    return h("span.chips", { "aria-hidden": true },
        h("span.badge.replica.leader", null, "leader"), badge("in sync"), h("span.badge.replica.bad", null, "out of sync"));
}

/** @param {{offline: number, underReplicated: number}} topic */
export function topicHealth({ offline, underReplicated }) {
    if (offline) {
        return status(`${whole(offline)} offline`, "bad");
    }
    return underReplicated ? status(`${whole(underReplicated)} under-replicated`, "warn") : status("In sync", "good");
}

/** @param {string} state */
export function groupState(state) {
    return status(state, state === "Stable" ? "good" : ["Empty", "Dead"].includes(state) ? "" : "warn");
}

/** @typedef {{lagAtLeast: number | null, lagAtMost: number | null}} LagBounds */

/** @param {LagBounds} bounds A consumer that has not committed yet may be anywhere in its partition. */
export function lagText({ lagAtLeast: least, lagAtMost: most }) {
    if (least === null) {
        return UNKNOWN;
    }
    if (most === null) {
        return `at least ${whole(least)}`;
    }
    if (least === most) {
        return whole(least);
    }
    return least ? `${whole(least)} to ${whole(most)}` : `up to ${whole(most)}`;
}

/** @param {LagBounds & {missed: number}} row */
export function lagCell(row) {
    return [row.missed > 0 && [badge(`${whole(row.missed)} missed`, "bad"), " "], lagText(row)];
}

/** @param {LagBounds} bounds Returns what lags are sorted and compared by, or -1. */
export function lagRank({ lagAtLeast, lagAtMost }) {
    return lagAtMost ?? lagAtLeast ?? -1;
}

/** @param {{controller: number | null, brokers: number, brokersUp: number, offline: number, underReplicated: number, underMinIsr?: number, unreachable?: number[]}} cluster */
export function healthNotice({ controller, brokers, brokersUp, offline, underReplicated, underMinIsr = 0, unreachable = [] }) {
    const severe = [
        controller === null && "no active controller",
        offline > 0 && `${plural(offline, "partition")} offline`,
        underMinIsr > 0 && `${plural(underMinIsr, "partition")} under min ISR`,
    ].filter(Boolean);
    const mild = [
        brokersUp < brokers && `${brokers - brokersUp} of ${plural(brokers, "broker")} down`,
        underReplicated > 0 && `${plural(underReplicated, "partition")} under-replicated`,
    ].filter(Boolean);
    if (!severe.length && !mild.length) {
        return !unreachable.length && notice("good", h("strong", null, "Healthy: "), `${brokersUp} of ${plural(brokers, "broker")} up, all replicas in sync.`);
    }
    return notice(severe.length ? "bad" : "warn", h("strong", null, severe.length ? "Unavailable: " : "Degraded: "),
        `${[...severe, ...mild].join(", ")}.`);
}

/** @param {number[] | undefined} brokers */
export function unreachableNotice(brokers) {
    return brokers && brokers.length > 0 && notice("warn", `No response from broker ${brokers.join(", ")}. The figures may be incomplete.`);
}

/** @param {{atMs: number, message: string, type: string}[]} events */
export function eventList(events) {
    return events.length ? h("ol.events", null, events.map(({ atMs, message, type }) =>
        h("li", { key: `${atMs} ${message}` },
            h("time", { title: dateTime(atMs) }, recentTime(atMs)), status(message, EVENT_TONES[type] ?? "")))) : empty("No events yet");
}

/** @param {{atMs: number, reason: string}[]} rebalances A reason is a sentence, followed by name=value fields. */
export function rebalanceList(rebalances) {
    return rebalances.length ? h("ol.events", null, rebalances.map(({ atMs, reason }) => {
        const [words, ...fields] = reason.split(/ (?=\w+=)/);
        return h("li", { key: `${atMs} ${reason}` }, h("time", { title: dateTime(atMs) }, recentTime(atMs)),
            h("p", null, words.charAt(0).toUpperCase() + words.slice(1), " ", h("span.mono.muted", null, fields.join(" "))));
    })) : empty("No rebalances");
}

/**
 * A command line for this cluster.
 * @param {...string} words
 */
export function cairnCommand(...words) {
    const brokers = watch("GET /v1/brokers").data?.brokers ?? [];
    return commandLine(words, brokers.filter(broker => broker.state === "up").flatMap(broker => broker.listeners), location.hostname);
}
