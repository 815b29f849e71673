// One broker: its traffic, listeners, log directories, requests and configs.
import { beginMaintenance, cancelRemoval, endMaintenance, removeBroker } from "../actions/balancer.js";
import { call } from "../lib/api.js";
import { hostAndPort } from "../lib/address.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, bytes, duration, sentence, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { configsCard } from "../ui/configs.js";
import { isMetadataStale } from "../ui/kafka.js";
import { table } from "../ui/table.js";
import { trafficCharts } from "../ui/traffic.js";
import { badge, button, card, loaded, pageHead, stats, tabs } from "../ui/widgets.js";
import { holdButton, removalBadge } from "./balancer.js";
import { brokerState, diskUse } from "./brokers.js";

/** @param {string} id Or "default". */
function brokerConfigs(id) {
    return configsCard({
        name: id === "default" ? "all brokers" : `broker ${id}`,
        source: id === "default" ? "DYNAMIC_DEFAULT_BROKER_CONFIG" : "DYNAMIC_BROKER_CONFIG",
        resource: watch("GET /v1/brokers/{id}/configs", { id }),
        change: body => call("PATCH /v1/brokers/{id}/configs", { params: { id }, body }),
        preview: (body, signal) => call("POST /v1/brokers/{id}/configs/preview", { params: { id }, body, signal }),
    });
}

/** @param {Api.BrokerDetail} broker */
function resources({ listeners, logDirs }) {
    return h("div.stack", null,
        card({ title: "Listeners" }, table({
            label: "Listeners", rows: listeners, key: listener => listener.name,
            columns: [
                { title: "Name", cell: listener => listener.name },
                { title: "Advertised address", cell: listener => h("span.mono", null, hostAndPort(listener)) },
                { title: "Protocol", kind: "wide", cell: listener => listener.securityProtocol },
            ],
        })),
        card({ title: "Log directories" }, table({
            label: "Log directories", rows: logDirs, key: dir => dir.path,
            columns: [
                { title: "Path", kind: "text", cell: dir => [h("span.mono", null, dir.path), " ", dir.error && badge(dir.error, "bad"), dir.cordoned && badge("Cordoned", "warn")] },
                { title: "Free", kind: "number", cell: dir => bytes(dir.usableBytes) },
                { title: "Used", kind: "number", cell: dir => diskUse([dir]) },
            ],
        })));
}

/** @param {Api.BrokerDetail} broker */
function summary(broker) {
    return [
        stats(
            { label: "Leaders", value: whole(isMetadataStale() ? null : broker.leaders) },
            { label: "Replicas", value: whole(broker.replicas), note: broker.outOfSync ? `${whole(broker.outOfSync)} out of sync` : null },
            { label: "Connections", value: whole(broker.connections) },
            { label: "Memory", value: bytes(broker.memoryBytes) },
            { label: "Uptime", value: duration(broker.uptimeMs) },
            { label: "Version", value: broker.version ?? UNKNOWN }),
        trafficCharts(broker.history),
        h("div.columns", null,
            card({ title: "Requests", note: "Latency includes waiting, such as a long poll" }, table({
                label: "Requests", rows: broker.requests, key: request => request.name,
                columns: [
                    { title: "Request", cell: request => request.name.split("_").map(sentence).join("") },
                    { title: "Count", kind: "number", cell: request => whole(request.count) },
                    { title: "p50", kind: "number", cell: request => duration(request.p50Ms) },
                    { title: "p99", kind: "number", cell: request => duration(request.p99Ms) },
                ],
            })),
            resources(broker)),
    ];
}

/** @param {Api.BrokerDetail} broker */
function marks({ id, removing, inMaintenance }) {
    const seen = watch("GET /v1/balancer", { limit: 0 }).data?.brokers.find(broker => broker.id === id);
    const endsHold = seen && holdButton(seen);
    return [
        removing && removalBadge(seen?.removal ?? "draining"),
        inMaintenance && badge("In maintenance", "warn"),
        endsHold && [badge(`Repairs held for ${duration(seen.repairsHeldMs)}`), endsHold],
    ];
}

/** @param {Api.BrokerDetail} broker */
function actions({ id, removing, inMaintenance }) {
    return [
        inMaintenance ? button("End maintenance", () => endMaintenance(id)) : button("Begin maintenance", () => beginMaintenance(id)),
        removing ? button("Cancel removal", () => cancelRemoval(id)) : button("Remove broker", () => removeBroker(id), "danger"),
    ];
}

/** @param {string} id */
export function brokerPage(id, tab = "summary") {
    /** @type {[string, string]} */
    const parent = ["brokers", "Brokers"];
    if (id === "default") {
        return [pageHead({ title: "All brokers", parent, note: "Dynamic configs for every broker that has no value of its own." }), brokerConfigs(id)];
    }
    const broker = watch("GET /v1/brokers/{id}", { id: Number(id) });
    const { data } = broker;
    return [
        pageHead({
            title: `Broker ${id}`, parent,
            badges: data && [brokerState(data), marks(data), data.activeController && badge("Controller", "accent"), data.rack && badge(`Rack ${data.rack}`)],
            actions: data && actions(data),
        }),
        tabs(["brokers", id], tab, { summary: "Summary", configs: "Configs" }),
        tab === "configs" ? brokerConfigs(id) : loaded(broker, summary),
    ];
}
