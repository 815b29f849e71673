// The sections of the console: their place in the menu, and the page that a path leads to.
import { session } from "./lib/session.js";
import { aclsPage } from "./pages/acls.js";
import { backupPage } from "./pages/backup.js";
import { balancerPage } from "./pages/balancer.js";
import { brokerPage } from "./pages/broker.js";
import { brokersPage } from "./pages/brokers.js";
import { connectionsPage } from "./pages/connections.js";
import { doctorPage } from "./pages/doctor.js";
import { failoversPage } from "./pages/failovers.js";
import { groupPage } from "./pages/group.js";
import { groupsPage } from "./pages/groups.js";
import { mirrorsPage } from "./pages/mirrors.js";
import { overviewPage } from "./pages/overview.js";
import { quotasPage } from "./pages/quotas.js";
import { readOnlyGroupPage, readOnlyGroupsPage } from "./pages/read_only_groups.js";
import { readOnlyOverviewPage } from "./pages/read_only_overview.js";
import { readOnlyTopicPage, readOnlyTopicsPage } from "./pages/read_only_topics.js";
import { reassignmentsPage } from "./pages/reassignments.js";
import { schemasPage } from "./pages/schemas.js";
import { subjectPage } from "./pages/subject.js";
import { tablePage, tablesPage } from "./pages/tables.js";
import { tiersPage } from "./pages/tiers.js";
import { topicPage } from "./pages/topic.js";
import { topicsPage } from "./pages/topics.js";
import { usersPage } from "./pages/users.js";

/** @import { View } from "./lib/dom.js" */
/**
 * @typedef {object} Section
 * @property {string} path The first part of the URL's path.
 * @property {string} label
 * @property {import("./ui/icons.js").Icon} icon
 * @property {string} [heading] Begins a part of the menu.
 * @property {() => View} page
 * @property {(name: string, tab?: string) => View} [itemPage]
 */

/** @type {Section[]} */
const FULL = [
    { path: "", label: "Overview", icon: "overview", page: overviewPage },
    { path: "brokers", label: "Brokers", icon: "brokers", page: brokersPage, itemPage: brokerPage },
    { path: "topics", label: "Topics", icon: "topics", page: topicsPage, itemPage: topicPage },
    { path: "groups", label: "Consumer groups", icon: "groups", page: groupsPage, itemPage: groupPage },
    { path: "schemas", label: "Schemas", icon: "schemas", page: schemasPage, itemPage: subjectPage },
    { path: "tables", label: "Tables", icon: "tables", page: tablesPage, itemPage: tablePage },
    { heading: "Operations", path: "failovers", label: "Failovers", icon: "failovers", page: failoversPage },
    { path: "connections", label: "Connections", icon: "connections", page: connectionsPage },
    { path: "doctor", label: "Doctor", icon: "doctor", page: doctorPage },
    { path: "balancer", label: "Balancer", icon: "balancer", page: balancerPage },
    { path: "reassignments", label: "Reassignments", icon: "reassignments", page: reassignmentsPage },
    { path: "mirrors", label: "Mirrors", icon: "mirrors", page: mirrorsPage },
    { path: "tiered-storage", label: "Tiered storage", icon: "tiers", page: tiersPage },
    { path: "backup", label: "Backup", icon: "backup", page: backupPage },
    { heading: "Security", path: "acls", label: "ACLs", icon: "acls", page: aclsPage },
    { path: "users", label: "Users", icon: "users", page: usersPage },
    { path: "quotas", label: "Quotas", icon: "quotas", page: quotasPage },
];

/** @type {Section[]} */
const READ_ONLY = [
    { path: "", label: "Overview", icon: "overview", page: readOnlyOverviewPage },
    { path: "topics", label: "Topics", icon: "topics", page: readOnlyTopicsPage, itemPage: readOnlyTopicPage },
    { path: "groups", label: "Consumer groups", icon: "groups", page: readOnlyGroupsPage, itemPage: readOnlyGroupPage },
];

export function sections() {
    return session.info?.access === "full" ? FULL : READ_ONLY;
}
