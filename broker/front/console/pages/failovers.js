// The failover timeline: which node failed, which took over, and how long partitions had no working leader.
import { h } from "../lib/dom.js";
import { dateTime, duration, plural, whole } from "../lib/format.js";
import { param } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { eventList, unreachableNotice } from "../ui/kafka.js";
import { filterSwitch, table } from "../ui/table.js";
import { recordsChart } from "../ui/traffic.js";
import { badge, button, card, empty, loaded, muted, pageHead, status } from "../ui/widgets.js";

const SHORTEST_WINDOW_MS = 60000;

/** @param {Api.Failover} failover */
function startOf(failover) {
    return failover.lastAliveMs ?? failover.atMs;
}

/**
 * A row for each node, in which the times that it was down are marked.
 * @param {Api.Failover[]} failovers
 * @param {number[]} brokers
 * @param {number[]} range
 */
function lanes(failovers, brokers, [fromMs, nowMs]) {
    const percent = (/** @type {number} */ ms) => `${Math.max(0, 100 * ms / (nowMs - fromMs)).toFixed(2)}%`;
    const nodes = [...new Set([...brokers, ...failovers.map(failover => failover.node)])].sort((a, b) => a - b);
    /** @param {Api.Failover} failover */
    const outage = failover => {
        // The return of a node that is no broker is not recorded.
        const end = failover.returnedMs ?? (failover.fencedMs === null ? failover.recoveredMs : null) ?? nowMs;
        return end >= fromMs && h("i", {
            key: failover.id,
            class: failover.kind === "failure" ? "bad" : "warn",
            title: `Down from ${dateTime(startOf(failover))} for ${duration(end - startOf(failover))}`,
            style: { right: percent(nowMs - end), width: percent(end - Math.max(fromMs, startOf(failover))) },
        });
    };
    return h("div.lanes", { role: "img", "aria-label": "When each node was down; the failovers below have the details" },
        nodes.map(node => [h("span", null, `Node ${node}`), h("div.lane", null, failovers.filter(failover => failover.node === node).map(outage))]));
}

/**
 * The outages above the traffic, on one time axis.
 * @param {Api.Failover[]} failovers
 * @param {Api.Overview} overview
 */
function timeline(failovers, { history, nowMs }) {
    const brokers = watch("GET /v1/brokers").data?.brokers.map(broker => broker.id) ?? [];
    const recent = Math.min(nowMs - SHORTEST_WINDOW_MS, history[0]?.atMs ?? nowMs);
    const first = Math.min(recent, ...failovers.map(startOf));
    const range = [param("all") ? first : recent, nowMs];
    const actions = [first < recent && filterSwitch("Since the first failover", "all"), status("Up", "good"), status("Shut down", "warn"), status("Failed", "bad")];
    return h("div.timeline", null, card({ title: "Timeline", actions }, lanes(failovers, brokers, range), recordsChart(history, range)));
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
function outcome({ offline, waitedAtMostMs, recoveredMs, kind }) {
    if (offline) {
        return badge(`${plural(offline, "partition")} still offline`, "bad");
    }
    if (waitedAtMostMs !== null) {
        return badge(`Clients waited at most ${duration(waitedAtMostMs)}`, "accent");
    }
    return recoveredMs === null ? badge("In progress", "warn") : badge(kind === "shutdown" ? "Controlled shutdown" : "Recovered", "accent");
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
        loaded(list, ({ failovers, unreachable }) => [
            unreachableNotice(unreachable),
            overview && timeline(failovers, overview),
            h("div.columns", null,
                h("div.stack", null, failovers.length ? failovers.map(failoverCard)
                    : h("section.card", null, empty("No failovers", "When a node fails or shuts down, this page shows which brokers took over and how long that took."))),
                card({ title: "Events" }, loaded(events, data => eventList(data.events)))),
        ]),
    ];
}
