// The overview without admin.access=full, from /v1/cluster.
import { h } from "../lib/dom.js";
import { byteRate, bytes, compact, duration, plural, rate, sum, whole } from "../lib/format.js";
import { viewState, watch } from "../lib/watch.js";
import { chart } from "../ui/chart.js";
import { eventList, healthNotice, isMetadataStale } from "../ui/kafka.js";
import { table } from "../ui/table.js";
import { badge, card, loaded, notice, pageHead, stats, status } from "../ui/widgets.js";
import { hasWholeLag } from "./read_only_groups.js";

/** @import { Maybe } from "../lib/format.js" */
/** @typedef {Api.Routes["GET /v1/cluster"]["response"]} Cluster */
/** @typedef {"recordsIn" | "requests" | "bytesIn" | "bytesOut" | "replicaBytesIn" | "replicaBytesOut" | "cpuMs"} Counter */
/** @typedef {{nowMs: number, self: Cluster["self"] & Record<Counter, number>}} Sample */

const SAMPLES_KEPT = 150;

/** @param {Cluster["events"][number]} event */
function describeEvent({ type, from, to, number, count, subject }) {
    const what = subject + (count > 1 ? ` and ${plural(count - 1, "other")}` : "");
    /** @type {Record<string, string>} */
    const messages = {
        "controller": `Node ${to} became the active controller in epoch ${number}`,
        "registered": `Broker ${to} registered`,
        "in-service": `Broker ${to} was unfenced`,
        "fenced": `Broker ${to} was fenced`,
        "unregistered": `Broker ${to} was unregistered`,
        "leader": to < 0 ? `No leader for ${what}` : `Broker ${to} became the leader of ${what}${from < 0 ? "" : `, after broker ${from}`}`,
        "unclean": `Broker ${to} won an unclean election for ${what}, and may lack acknowledged records`,
        "isr-left": `Broker ${to} left the ISR of ${what}`,
        "isr-joined": `Broker ${to} joined the ISR of ${what}`,
        "created": `Created ${what}`,
        "deleted": `Deleted ${what}`,
    };
    return messages[type] ?? `${type} ${what}`;
}

/**
 * The node reports totals, so the browser derives the rates while the page is open.
 * @param {Cluster} cluster
 */
function nodeCharts({ self, nowMs }) {
    const samples = viewState(`samples of node ${self.id}`, () => /** @type {Sample[]} */ ([]));
    if (samples.at(-1)?.nowMs !== nowMs) {
        samples.push(/** @type {Sample} */ ({ self, nowMs }));
        samples.splice(0, samples.length - SAMPLES_KEPT);
    }
    const later = samples.slice(1);
    const times = later.map(sample => sample.nowMs);
    /** @type {(label: string, total: (node: Record<Counter, number>) => number) => import("../ui/chart.js").Series} */
    const perSecond = (label, total) => ({
        label,
        // The totals begin again when the node restarts.
        values: later.map((sample, index) => sample.self.startedMs !== samples[index].self.startedMs ? null
            : Math.max(0, 1000 * (total(sample.self) - total(samples[index].self)) / (sample.nowMs - samples[index].nowMs))),
    });
    return h("div.charts", null,
        chart({ title: "Messages and requests", times, format: rate, series: [perSecond("In", node => node.recordsIn), perSecond("Requests", node => node.requests)] }),
        chart({
            title: "Throughput", times, format: byteRate, base: 1024,
            series: [perSecond("In", node => node.bytesIn + node.replicaBytesIn), perSecond("Out", node => node.bytesOut + node.replicaBytesOut)],
        }),
        chart({ title: "Produce latency", times, format: duration, series: [{ label: "p99", values: later.map(sample => sample.self.p99Ms.produce) }] }),
        chart({ title: "CPU", times, format: value => typeof value === "number" ? `${compact(value)}%` : compact(value), series: [perSecond("Of one core", node => node.cpuMs / 10)] }));
}

/**
 * @param {Cluster["brokers"][number]} broker
 * @param {number} selfId
 */
function stateOf({ id, alive }, selfId) {
    if (isMetadataStale() && id !== selfId) {
        return status("Unknown", "");
    }
    return alive ? status("Up", "good") : status("Fenced", "bad");
}

/** @param {Cluster} cluster */
function brokersCard({ brokers, controller, voters, self }) {
    return card({ title: "Brokers", note: voters.length > 0 ? `Quorum voters: ${voters.join(", ")}` : "" }, table({
        label: "Brokers",
        rows: brokers.toSorted((a, b) => a.id - b.id),
        key: broker => broker.id,
        columns: [
            {
                title: "Broker", kind: "text",
                cell: broker => [`Broker ${broker.id} `, broker.id === controller && badge("Controller", "accent"),
                    h("small", null, broker.listeners.join(", "), broker.rack && ` · rack ${broker.rack}`)],
            },
            { title: "State", cell: broker => stateOf(broker, self.id) },
            { title: "Leaders", kind: "number", cell: broker => whole(broker.leads) },
            { title: "Replicas", kind: "number wide", cell: broker => [whole(broker.replicas), broker.missing > 0 && h("small", null, `${whole(broker.missing)} out of sync`)] },
        ],
    }));
}

/** @param {Cluster} cluster */
function overview(cluster) {
    const { self, brokers, offline, underReplicated } = cluster;
    if (cluster.controller === null || self.startedMs === null || self.connections === null) {
        return [notice("info", "The health of the cluster and the figures of this node need Describe on the cluster."), brokersCard(cluster)];
    }

    const brokersUp = brokers.filter(broker => broker.alive).length;
    const controller = cluster.controller < 0 ? null : cluster.controller;
    const known = (/** @type {Maybe} */ count, format = whole) => controller === null ? "Unknown" : format(count);
    const { groups, groupCount } = watch("GET /v1/groups").data ?? {};
    const isLagPartial = groups && (offline > 0 || groups.length !== groupCount || !groups.every(hasWholeLag));
    return [
        healthNotice({ controller, brokers: brokers.length, brokersUp, offline, underReplicated }),
        stats(
            { label: "Brokers up", value: known(brokersUp), note: `of ${brokers.length}`, tone: brokersUp < brokers.length && "bad" },
            { label: "Active controller", value: controller === null ? "None" : `Node ${controller}`, note: `epoch ${cluster.epoch}`, tone: controller === null && "bad" },
            { label: "Topics", value: whole(cluster.topicCount), note: plural(cluster.partitions, "partition") },
            { label: "Under-replicated", value: known(underReplicated), tone: underReplicated > 0 && "warn" },
            { label: "Offline partitions", value: known(offline), tone: offline > 0 && "bad" },
            { label: "Consumer lag", value: known(groups && sum(groups, group => group.lag), compact), note: isLagPartial ? "records or more" : "records" }),
        h("p", null, h("strong", null, `Node ${self.id} `), h("span.muted", null,
            `Version ${self.version} · up ${duration(cluster.nowMs - self.startedMs)} · ${bytes(self.memory)} of memory · ${plural(self.connections, "connection")}`)),
        nodeCharts(cluster),
        h("div.columns", null,
            brokersCard(cluster),
            card({ title: "Events" }, eventList(cluster.events.map(event => ({ atMs: event.at, type: event.type, message: describeEvent(event) }))))),
    ];
}

export function readOnlyOverviewPage() {
    const cluster = watch("GET /v1/cluster");
    return [
        pageHead({ title: "Overview", actions: cluster.data && h("span.muted", null, "Cluster ", h("span.mono", null, cluster.data.cluster)) }),
        loaded(cluster, overview),
    ];
}
