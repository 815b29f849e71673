// The first page: health, counts, traffic, the groups with the most lag, and recent events.
import { h } from "../lib/dom.js";
import { plural, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { cairnCommand, eventList, groupLink, groupState, healthNotice, lagCell, lagRank, noneVisible, unknownGroups, unreachableNotice } from "../ui/kafka.js";
import { table } from "../ui/table.js";
import { trafficCharts } from "../ui/traffic.js";
import { card, empty, link, loaded, meter, notice, pageHead, stats } from "../ui/widgets.js";

const GROUPS_SHOWN = 6;
const EVENTS_SHOWN = 8;

/** @param {Api.Overview} cluster */
function counts(cluster) {
    // Only an active controller records that a leader or a replica has failed.
    const known = (/** @type {number} */ count) => cluster.controller === null ? "Unknown" : whole(count);
    return stats(
        { label: "Brokers up", value: cluster.brokersUp, note: `of ${cluster.brokers}`, tone: cluster.brokersUp < cluster.brokers && "bad" },
        cluster.controller === null
            ? { label: "Active controller", value: "None", tone: "bad" }
            : { label: "Active controller", value: `Node ${cluster.controller}`, note: `epoch ${cluster.controllerEpoch}` },
        { label: "Topics", value: whole(cluster.topics), note: plural(cluster.partitions, "partition") },
        { label: "Under-replicated", value: known(cluster.underReplicated), tone: cluster.underReplicated > 0 && "warn" },
        { label: "Under min ISR", value: known(cluster.underMinIsr), tone: cluster.underMinIsr > 0 && "bad" },
        { label: "Offline partitions", value: known(cluster.offline), tone: cluster.offline > 0 && "bad" });
}

function laggingGroups() {
    return card({ title: "Consumer lag", actions: link(["groups"], "All groups") },
        loaded(watch("GET /v1/consumer-groups", { sort: "-lag", limit: GROUPS_SHOWN }), ({ groups, complete }) => [!complete && groups.length > 0 && notice("warn", "Some groups may be missing."), table({
            label: "Groups with the most lag",
            rows: groups,
            key: group => group.id,
            none: !groups.length && (complete
                ? empty(noneVisible("No consumer groups"),
                    "Start a consumer in a group:", cairnCommand("consume", "TOPIC", "--group", "my-group")) : unknownGroups()),
            columns: [
                { title: "Group", kind: "name", cell: group => groupLink(group.id) },
                { title: "State", cell: group => groupState(group.state) },
                { title: "Lag", kind: "number", cell: group => [lagCell(group), meter(Math.max(0, lagRank(group)) / lagRank(groups[0]))] },
            ],
        })]));
}

/** @param {Api.Overview} cluster Without an active controller, a broker that has failed stays unfenced. */
function withSilentAsDown(cluster) {
    return cluster.controller === null ? { ...cluster, brokersUp: cluster.brokersUp - cluster.unreachable.length } : cluster;
}

export function overviewPage() {
    const overview = watch("GET /v1/overview");
    return [
        pageHead({ title: "Overview", actions: overview.data && h("span.muted", null, "Cluster ", h("span.mono", null, overview.data.clusterId)) }),
        loaded(overview, cluster => [
            healthNotice(withSilentAsDown(cluster)),
            unreachableNotice(cluster.unreachable),
            counts(withSilentAsDown(cluster)),
            trafficCharts(cluster.history, cluster.brokers),
            h("div.columns.level", null,
                laggingGroups(),
                card({ title: "Recent events", actions: link(["failovers"], "All events") },
                    loaded(watch("GET /v1/events"), ({ events }) => eventList(events.slice(0, EVENTS_SHOWN))))),
        ]),
        overview.error?.status === 403 && h("p", null, "The overview needs Describe on the cluster. You can still open the ",
            link(["topics"], "topics"), " and ", link(["groups"], "groups"), " that your ACLs allow."),
    ];
}
