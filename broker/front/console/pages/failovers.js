// The failover timeline: which node failed, which took over, and how long partitions had no working leader.
import { h } from "../lib/dom.js";
import { dateTime, duration, plural, whole } from "../lib/format.js";
import { param } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { eventList, unreachableNotice } from "../ui/kafka.js";
import { filterSwitch, table } from "../ui/table.js";
import { recordsChart } from "../ui/traffic.js";
import { badge, button, card, empty, loaded, muted, pageHead, status } from "../ui/widgets.js";

/** @typedef {Api.Routes["GET /v1/failovers"]["response"]} History */

const SHORTEST_WINDOW_MS = 60000;

/** @param {Api.Failover} failover */
function startOf(failover) {
    return failover.lastAliveMs ?? failover.atMs;
}

/** @param {Api.Failover} failover The cluster may have fenced it long after it failed, as after a restart of all nodes. */
function isUnseen({ kind, lastAliveMs }) {
    return kind === "failure" && lastAliveMs === null;
}

/**
 * A row for each node, in which the times that it was down are marked, and one for the quorum if that was lost.
 * @param {History} history
 * @param {Api.Broker[]} brokers
 * @param {number[]} range
 */
function lanes({ failovers, outages, unreachable }, brokers, [fromMs, nowMs]) {
    const percent = (/** @type {number} */ ms) => `${Math.max(0, 100 * ms / (nowMs - fromMs)).toFixed(2)}%`;
    const nodes = [...new Set([...brokers.map(broker => broker.id), ...failovers.map(failover => failover.node)])].sort((a, b) => a - b);
    /** @type {(kind: string, title: string, begin: number, end: number) => import("../lib/dom.js").View} */
    const bar = (kind, title, begin, end) => end >= fromMs && h("i", {
        class: kind,
        title,
        style: { right: percent(nowMs - end), width: percent(end - Math.max(fromMs, begin)) },
    });
    /** @type {typeof bar} */
    const mark = (kind, what, begin, end) => bar(kind, `${what} from ${dateTime(begin)} for ${duration(end - begin)}`, begin, end);
    /** @type {(begin: number, end: number) => import("../lib/dom.js").View} */
    const unknown = (begin, end) => bar("unknown", `Unknown until ${dateTime(end)}`, begin, end);
    // Only a running broker remembers when a node or the quorum stopped responding.
    const beforeStart = () => unknown(fromMs, Math.min(nowMs, ...brokers.map(broker => broker.startedMs ?? nowMs)));
    /** @param {Api.Failover} failover */
    const sinceReturn = ({ node, atMs }) => {
        const earlier = failovers.filter(other => other.node === node && other.atMs < atMs);
        return unknown(Math.max(fromMs, ...earlier.map(other => other.returnedMs ?? other.atMs)), atMs);
    };
    /** @param {Api.Failover} failover */
    const down = failover => {
        // The return of a node that is no broker is not recorded.
        const end = failover.returnedMs ?? (failover.fencedMs === null ? failover.recoveredMs : null) ?? nowMs;
        if (isUnseen(failover)) {
            return bar("bad", "Down since an unknown time", failover.atMs, end);
        }
        return mark(failover.kind === "failure" ? "bad" : "warn", "Down", startOf(failover), end);
    };
    const ongoing = outages.find(outage => outage.endMs === null);
    return h("div.lanes", { role: "img", "aria-label": "When each node was down; the failovers below have the details" },
        nodes.map(node => [h("span", null, `Node ${node}`), h("div.lane", null,
            beforeStart(),
            failovers.filter(failover => failover.node === node && isUnseen(failover)).map(sinceReturn),
            failovers.filter(failover => failover.node === node).map(down),
            ongoing && unreachable.includes(node) && mark("bad", "Not responding", ongoing.beginMs, nowMs))]),
        outages.length > 0 && [h("span", null, "Quorum"), h("div.lane", null,
            beforeStart(),
            outages.map(({ beginMs, endMs }) => mark("bad", "No active controller", beginMs, endMs ?? nowMs)))]);
}

/**
 * The outages above the traffic, on one time axis.
 * @param {History} past
 * @param {Api.Overview} overview
 */
function timeline(past, { history, nowMs, brokers: brokerCount }) {
    const brokers = watch("GET /v1/brokers").data?.brokers ?? [];
    const recent = Math.min(nowMs - SHORTEST_WINDOW_MS, history[0]?.atMs ?? nowMs);
    const first = Math.min(recent, ...past.failovers.map(startOf), ...past.outages.map(outage => outage.beginMs));
    const range = [param("all") ? first : recent, nowMs];
    const actions = [first < recent && filterSwitch("Since the first failover", "all"), status("Up", "good"), status("Shut down", "warn"), status("Failed", "bad"), status("Unknown", "")];
    return h("div.timeline", null, card({ title: "Timeline", actions }, lanes(past, brokers, range), recordsChart(history, brokerCount, range)));
}

/** @param {Api.Failover} failover */
function stepsOf({ node, lastAliveMs, fencedMs, election, takeovers, returnedMs }) {
    /** @type {[number | null | undefined, string][]} */
    const steps = [
        [lastAliveMs, `Last contact with node ${node}`],
        [election?.atMs, `Node ${election?.leader} became the active controller in epoch ${election?.epoch}`],
        [fencedMs, `The controller fenced broker ${node}`],
        ...takeovers.map(taken => /** @type {[number, string]} */ ([taken.atMs, `Broker ${taken.broker} took over ${plural(taken.partitions, "partition")}`])),
        [returnedMs, `Broker ${node} came back`],
    ];
    return steps.flatMap(([atMs, text]) => typeof atMs === "number" ? [{ atMs, text }] : []).sort((a, b) => a.atMs - b.atMs);
}

/** @param {Api.Failover} failover */
function outcome(failover) {
    const { offline, waitedAtMostMs, recoveredMs, kind } = failover;
    if (offline) {
        return badge(`${plural(offline, "partition")} still offline`, "bad");
    }
    if (isUnseen(failover)) {
        return badge("Duration unknown", "warn");
    }
    if (waitedAtMostMs !== null) {
        return badge(`Clients waited at most ${duration(waitedAtMostMs)}`, "accent");
    }
    return recoveredMs === null ? badge("In progress", "warn") : badge(kind === "shutdown" ? "Controlled shutdown" : "Recovered", "accent");
}

/** @param {Api.Failover} failover Its steps are left out: they may have taken effect later than recorded, or served nobody. */
function unseenCard(failover) {
    const { id, node, atMs, returnedMs } = failover;
    return h("div", { key: id }, card({ title: `Node ${node} failed`, note: `Before ${dateTime(atMs)}`, actions: outcome(failover) },
        h("div.card-foot", null, muted(`No running broker saw when it failed.${returnedMs === null ? "" : ` It came back at ${dateTime(returnedMs)}.`}`))));
}

/** @param {Api.Failover} failover */
function failoverCard(failover) {
    const steps = stepsOf(failover);
    return h("div", { key: failover.id }, card({
        title: `Node ${failover.node} ${failover.kind === "failure" ? "failed" : "shut down"}`,
        note: dateTime(failover.atMs),
        actions: outcome(failover),
    }, table({
        label: `Failover of node ${failover.node}`,
        rows: steps,
        key: step => step.text,
        columns: [
            { title: "After", kind: "number tight", cell: step => muted(`+${duration(step.atMs - steps[0].atMs)}`) },
            { title: "Step", kind: "text", cell: step => step.text },
        ],
    }), h("div.card-foot", null, muted(`It was the leader of ${plural(failover.partitions, "partition")} and an in-sync follower of ${whole(failover.followed)}.`))));
}

/** @param {History["outages"][number]} outage */
function outageCard({ beginMs, endMs }) {
    return h("div", { key: endMs ?? "ongoing" }, card({
        title: "No active controller",
        note: dateTime(beginMs),
        actions: endMs === null ? badge("In progress", "bad") : badge(`Lasted ${duration(endMs - beginMs)}`, "bad"),
    }, h("div.card-foot", null, muted("Without a quorum, no broker is fenced and no leader is replaced."))));
}

/** @param {History} past */
function cards({ failovers, outages }) {
    const all = [
        ...failovers.map(failover => ({ atMs: failover.atMs, view: isUnseen(failover) ? unseenCard(failover) : failoverCard(failover) })),
        ...outages.map(outage => ({ atMs: outage.endMs ?? Infinity, view: outageCard(outage) })),
    ];
    return all.length ? all.sort((a, b) => b.atMs - a.atMs).map(({ view }) => view)
        : h("section.card", null, empty("No failovers", "When a node fails or shuts down, this page shows which brokers took over and how long that took."));
}

/** @param {object} data */
function download(data) {
    const link = document.createElement("a");
    link.href = URL.createObjectURL(new Blob([JSON.stringify(data, null, 2)], { type: "application/json" }));
    link.download = "failovers.json";
    link.click();
    URL.revokeObjectURL(link.href);
}

export function failoversPage() {
    const list = watch("GET /v1/failovers");
    const events = watch("GET /v1/events");
    const overview = watch("GET /v1/overview").data;
    return [
        pageHead({ title: "Failovers", actions: list.data && button("Export JSON", () => download({ ...list.data, ...events.data })) }),
        loaded(list, past => [
            unreachableNotice(past.unreachable),
            overview && timeline(past, overview),
            h("div.columns", null,
                h("div.stack", null, cards(past)),
                card({ title: "Events" }, loaded(events, data => eventList(data.events)))),
        ]),
    ];
}
