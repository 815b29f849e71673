// How Kafka's things look wherever they appear: replicas, states, health, events.
import { addressed, commandLine } from "../lib/address.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, dateTime, plural, recentTime, whole } from "../lib/format.js";
import { session } from "../lib/session.js";
import { watch } from "../lib/watch.js";
import { badge, command, empty, link, notice, status, withCode } from "./widgets.js";

/** @import { Tone } from "./widgets.js" */

/** @type {Record<string, Tone>} */
const EVENT_TONES = { "controller": "good", "in-service": "good", "isr-joined": "good", "isr-left": "warn", "fenced": "bad", "unclean": "bad" };

/** Without an active controller, nothing records that a broker or a leader has failed. */
export function isMetadataStale() {
    return session.info?.hasController === false;
}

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
    if (isMetadataStale()) {
        return status("Unknown", "");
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
    if (controller === null) {
        return notice("bad", h("strong", null, "Unavailable: "), "no active controller. The state of the partitions is unknown.");
    }

    const severe = [
        offline > 0 && `${plural(offline, "partition")} offline`,
        underMinIsr > 0 && `${plural(underMinIsr, "partition")} under min ISR`,
    ].filter(Boolean);
    const mild = [
        brokersUp < brokers && `${brokers - brokersUp} of ${plural(brokers, "broker")} down`,
        underReplicated > 0 && `${plural(underReplicated, "partition")} under-replicated`,
    ].filter(Boolean);
    if (!severe.length && !mild.length) {
        const doctor = session.info?.access === "full" ? link(["doctor"], "Doctor") : h("code", null, "cairn doctor");
        return !unreachable.length && notice("good", h("strong", null, "All replicas in sync: "),
            `${brokersUp} of ${plural(brokers, "broker")} up. For logins, disks and other problems, see `, doctor, ".");
    }
    return notice(severe.length ? "bad" : "warn", h("strong", null, severe.length ? "Unavailable: " : "Degraded: "),
        `${[...severe, ...mild].join(", ")}.`);
}

/** @param {number[] | undefined} brokers */
export function unreachableNotice(brokers) {
    return brokers && brokers.length > 0 && notice("warn", `No response from broker ${brokers.join(", ")}. The figures may be incomplete.`);
}

/**
 * The title of an empty list, which an authorizer may have emptied.
 * @param {string} title
 * @param {string} [hidden] What it hides, if that is not what is listed: "on topics".
 */
export function noneVisible(title, hidden) {
    return session.info?.hasAuthorizer ? [title, hidden, "that you may describe"].filter(Boolean).join(" ") : title;
}

export function unknownGroups() {
    return empty("The groups are unknown", "A broker that coordinates groups is down or does not respond.");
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

function reachableListeners() {
    const up = watch("GET /v1/brokers").data?.brokers.filter(broker => broker.state === "up") ?? [];
    const responding = up.filter(broker => broker.responding);
    return (responding.length ? responding : up).flatMap(broker => broker.listeners);
}

/**
 * A command line for this cluster.
 * @param {...string} words
 */
export function cairnCommand(...words) {
    return commandLine(words, reachableListeners(), location.hostname);
}

/**
 * A node's advice, followed by its commands, ready to copy.
 * @param {string} text A command is between backticks, or ends the text.
 * @param {import("../lib/dom.js").View} [heading]
 */
export function advice(text, heading) {
    const [, prose = text, last] = /^(|.*?(?::|\. See|\. Run) )(cairn .*)$/.exec(text) ?? [];
    const ready = (/** @type {string} */ line) => command(/^cairn help |--help$/.test(line) ? line : addressed(line, reachableListeners(), location.hostname));
    const quoted = [...prose.matchAll(/`(cairn [^`]+)`/g)].map(([, line]) => line).filter(line => line !== "cairn restore");

    // The sentence that leads to the last command stays next to it.
    const cut = last && quoted.length ? prose.lastIndexOf(". ") + 1 : 0;
    const [first, lead] = cut ? [prose.slice(0, cut), prose.slice(cut)] : [prose, ""];
    return [h("p", null, heading, withCode(first)), quoted.map(ready), lead && h("p", null, withCode(lead)), last && ready(last)];
}
