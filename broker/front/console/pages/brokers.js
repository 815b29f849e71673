// The list of brokers, their racks, and the metadata quorum.
import { bestListener, hostAndPort } from "../lib/address.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, byteRate, duration, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { brokerLink, isMetadataStale } from "../ui/kafka.js";
import { table } from "../ui/table.js";
import { badge, card, link, loaded, meter, pageHead, status } from "../ui/widgets.js";

/** @param {Api.Broker} broker */
export function brokerState({ state, responding, leaders }) {
    if (state !== "up") {
        return state === "fenced" ? status("Fenced", "bad") : status("Shutting down", "warn");
    }
    // Who may not describe the cluster gets no figures, and no broker was asked.
    if (leaders === null) {
        return isMetadataStale() ? status("Unknown", "") : status("Up", "good");
    }
    return responding ? status("Up", "good") : status("Not responding", "warn");
}

/** @param {Api.Broker["logDirs"]} logDirs The fullest one counts. */
export function diskUse(logDirs) {
    const used = Math.max(...logDirs.map(dir => dir.totalBytes ? 1 - (dir.usableBytes ?? 0) / dir.totalBytes : -1));
    return used < 0 ? UNKNOWN : [`${Math.round(100 * used)}%`, meter(used, used > 0.9 ? "bad" : "")];
}

/** @param {Api.Broker} broker */
function clientAddress({ listeners }) {
    const listener = bestListener(listeners, location.hostname);
    return listener && h("span.mono", null, hostAndPort(listener));
}

/** @param {Api.Broker[]} brokers */
function brokerTable(brokers) {
    return table({
        label: "Brokers",
        rows: brokers,
        key: broker => broker.id,
        columns: [
            { title: "Broker", cell: broker => [brokerLink(broker.id), " ", broker.activeController && badge("Controller", "accent")] },
            { title: "State", cell: broker => h("span.chips", null,
                brokerState(broker), broker.removing && badge("Being removed", "warn"), broker.inMaintenance && badge("In maintenance", "warn")) },
            { title: "Address", kind: "wide", cell: broker => clientAddress(broker) },
            brokers.some(broker => broker.rack) && { title: "Rack", kind: "wide", cell: broker => broker.rack },
            { title: "Leaders", kind: "number", cell: broker => whole(isMetadataStale() ? null : broker.leaders) },
            { title: "Replicas", kind: "number wide", cell: broker => [broker.outOfSync ? badge(`${whole(broker.outOfSync)} out of sync`, "warn") : null, " ", whole(broker.replicas)] },
            { title: "In", kind: "number wide", cell: broker => byteRate(broker.bytesInPerSec) },
            { title: "Out", kind: "number wide", cell: broker => byteRate(broker.bytesOutPerSec) },
            { title: "Produce p99", kind: "number wide", cell: broker => duration(broker.produceP99Ms) },
            { title: "Disk used", kind: "number wide", cell: broker => diskUse(broker.logDirs) },
        ],
    });
}

/** @param {Api.Quorum} quorum */
function quorumTable({ leader, voters, observers, nodes, nowMs }) {
    const ago = (/** @type {number | null} */ ms) => ms === null ? UNKNOWN : `${duration(nowMs - ms)} ago`;
    return table({
        label: "Metadata quorum",
        rows: [...voters, ...observers],
        key: node => `${node.id} ${node.directoryId}`,
        columns: [
            { title: "Node", cell: node => `Node ${node.id}` },
            { title: "Role", cell: node => node.id === leader ? badge("Leader", "accent") : badge(voters.includes(node) ? "Follower" : "Observer") },
            { title: "Address", kind: "wide", cell: node => h("span.mono", null, nodes.find(other => other.id === node.id)?.listeners.slice(0, 1).map(hostAndPort)) },
            { title: "Log end offset", kind: "number wide", cell: node => whole(node.logEndOffset) },
            { title: "Lag", kind: "number", cell: node => whole(node.lag) },
            { title: "Last fetch", kind: "number wide", cell: node => node.id === leader ? UNKNOWN : ago(node.lastFetchMs) },
            { title: "Last caught up", kind: "number wide", cell: node => node.id === leader ? UNKNOWN : ago(node.lastCaughtUpMs) },
        ],
    });
}

/** @param {Api.Rack["quorumSurvives"]} survives */
function quorumFate(survives) {
    if (survives === null) {
        return UNKNOWN;
    }
    return survives ? status("Survives", "good") : status("Stops", "bad");
}

/** @param {Api.Rack[]} racks */
function rackTable(racks) {
    const cost = (/** @type {number | null} */ count) => count ? badge(whole(count), "warn") : whole(count);
    return table({
        label: "Racks",
        rows: racks,
        key: row => row.rack ?? "",
        columns: [
            { title: "Rack", cell: row => row.rack ?? badge("No known rack", "warn") },
            { title: "Brokers", kind: "wide", cell: row => row.brokers.join(", ") },
            { title: "Voters", kind: "wide", cell: row => row.voters.join(", ") },
            { title: "Leaders", kind: "number wide", cell: row => whole(row.leaders) },
            { title: "Offline", kind: "number", cell: row => cost(row.wouldBeOffline) },
            { title: "Under min ISR", kind: "number", cell: row => cost(row.wouldBeUnderMinIsr) },
            { title: "Quorum", cell: row => quorumFate(row.quorumSurvives) },
        ],
    });
}

export function brokersPage() {
    const listed = watch("GET /v1/brokers");
    const quorum = watch("GET /v1/quorum");
    return [
        pageHead({ title: "Brokers", actions: link(["brokers", "default"], "Configs of all brokers") }),
        h("section.card", null, loaded(listed, ({ brokers }) => brokerTable(brokers))),
        listed.data?.brokers.some(broker => broker.rack) && card({ title: "If a rack were lost", note: "Partitions that it would cost now" },
            loaded(watch("GET /v1/racks"), ({ racks }) => rackTable(racks))),
        card({ title: "Metadata quorum", note: quorum.data && `Epoch ${quorum.data.epoch}, high watermark ${whole(quorum.data.highWatermark)}` },
            loaded(quorum, quorumTable)),
    ];
}
