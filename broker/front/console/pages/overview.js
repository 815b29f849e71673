// The first page: health, counts, traffic, the groups with the most lag, and recent events.
import { h } from "../lib/dom.js";
import { plural, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { cairnCommand, eventList, groupLink, groupState, healthNotice, lagCell, lagRank, unreachableNotice } from "../ui/kafka.js";
import { table } from "../ui/table.js";
import { trafficCharts } from "../ui/traffic.js";
import { card, empty, link, loaded, meter, pageHead, stats } from "../ui/widgets.js";

const GROUPS_SHOWN = 6;
const EVENTS_SHOWN = 8;

/** @param {Api.Overview} cluster */
function counts(cluster) {
    return stats(
        { label: "Brokers up", value: cluster.brokersUp, note: `of ${cluster.brokers}`, tone: cluster.brokersUp < cluster.brokers && "bad" },
        cluster.controller === null
            ? { label: "Active controller", value: "None", tone: "bad" }
            : { label: "Active controller", value: `Node ${cluster.controller}`, note: `epoch ${cluster.controllerEpoch}` },
        { label: "Topics", value: whole(cluster.topics), note: plural(cluster.partitions, "partition") },
        { label: "Under-replicated", value: whole(cluster.underReplicated), tone: cluster.underReplicated > 0 && "warn" },
        { label: "Under min ISR", value: whole(cluster.underMinIsr), tone: cluster.underMinIsr > 0 && "bad" },
        { label: "Offline partitions", value: whole(cluster.offline), tone: cluster.offline > 0 && "bad" });
}

function laggingGroups() {
    return card({ title: "Consumer lag", actions: link(["groups"], "All groups") },
        loaded(watch("GET /v1/consumer-groups", { sort: "-lag", limit: GROUPS_SHOWN }), ({ groups }) => table({
            label: "Groups with the most lag",
            rows: groups,
            key: group => group.id,
            none: !groups.length && empty("No consumer groups", "Start a consumer in a group:", cairnCommand("consume", "TOPIC", "--group", "my-group")),
            columns: [
                { title: "Group", kind: "name", cell: group => groupLink(group.id) },
                { title: "State", cell: group => groupState(group.state) },
                { title: "Lag", kind: "number", cell: group => [lagCell(group), meter(Math.max(0, lagRank(group)) / lagRank(groups[0]))] },
            ],
        })));
}

export function overviewPage() {
    const overview = watch("GET /v1/overview");
    return [
        pageHead({ title: "Overview", actions: overview.data && h("span.muted", null, "Cluster ", h("span.mono", null, overview.data.clusterId)) }),
        loaded(overview, cluster => [
            healthNotice(cluster),
            unreachableNotice(cluster.unreachable),
            counts(cluster),
            trafficCharts(cluster.history),
            h("div.columns.level", null,
                laggingGroups(),
                card({ title: "Recent events", actions: link(["failovers"], "All events") },
                    loaded(watch("GET /v1/events"), ({ events }) => eventList(events.slice(0, EVENTS_SHOWN))))),
        ]),
        overview.error?.status === 403 && h("p", null, "The overview needs Describe on the cluster. You can still open the ",
            link(["topics"], "topics"), " and ", link(["groups"], "groups"), " that your ACLs allow."),
    ];
}
