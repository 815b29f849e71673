/*
 * client_auth.h - the configs that decide who logs in on each listener of each node, and as whom.
 *
 * A node reports ssl.client.auth beside the configs of rules.h, as "LISTENER=VALUE,..." for its TLS
 * listeners. The value is empty where its file has none. Another config is an item "LISTENER/CONFIG=VALUE",
 * whose value is also empty without a line, "default" if the line states that, and else "#" and a checksum.
 *
 * Kafka listeners are compared by name. Nodes may well differ in their HTTP listeners, whose names begin with
 * HTTP_LISTENER_MARK, so a missing line of those refuses only a node that had it, or a new one. A restore
 * keeps each node's last report.
 *
 * A first broker has no other to be compared with. So a dedicated controller also reports the lines of its
 * file that restrict logins, whatever its own listeners are: "@listener/CONFIG=#given", or "@/CONFIG=#given".
 *
 * A node has set up TLS before it has the metadata, so it cannot take these configs from the cluster.
 * Instead, the controller rejects a broker that lacks the line. One that states another value is admitted, so
 * that a rolling change works.
 *
 * The node without the line may come first. So if just one node lacks a line after a first report, the
 * controller lists its id in the set CLIENT_AUTH_REFUSED of RESOURCE_NODE_CONFIGS (policies/login_rules.h).
 * That node shuts down, and counts as new until it has the line. An upgraded node never counts as new.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_CLIENT_AUTH_H
#define BROKER_METADATA_CLIENT_AUTH_H

#include "broker/base/metadata/rules.h"

#define CLIENT_AUTH_CONFIG "ssl.client.auth"
#define MAPPING_CONFIG "ssl.principal.mapping.rules"
#define ADMIN_ACCESS_CONFIG "admin.access"
#define TRUSTSTORE_CONFIG "ssl.truststore.location"
#define TRUSTSTORE_GIVEN "#given" /* Paths differ between nodes, and are not compared. */
#define HTTP_LISTENER_MARK "~"
#define STATED_MARK "@"
#define CLIENT_AUTH_REFUSED "refused"
#define CLIENT_AUTH_UPGRADED "upgraded" /* The set of the nodes that ran before there were reports. */

const char *client_auth_reported(const struct image *image, int32_t id); /* NULL: it has no such configs. */
/* The config to set, if no broker reads groups or one has single sign-on without them. Otherwise NULL. */
const char *client_auth_missing_groups_claim(const struct image *image);

struct client_auth_gap {
    struct str listener, config; /* They may point into the report. */
    int32_t
        requiring_id; /* A node on which that listener has a stricter or other value; -1: there is no gap. */
};

/*
 * The first listener in this report of node `id` that is more open than on some node, or than it was on that
 * very node. With `only_unset`, a listener whose value is stated does not count.
 */
struct client_auth_gap client_auth_find_gap(const struct image *image, const struct rule_nodes *nodes,
                                            int32_t id, const char *report, bool only_unset);

/* The node that lacks a line of the others. -1: none does, or several of one role do. */
int32_t client_auth_find_only_lacking(const struct image *image, const struct rule_nodes *nodes);
bool client_auth_is_refused(const struct image *image, int32_t id);

/* The item at `*at` of a report, as its listener, its config and its value. false: there is no more. */
bool client_auth_next(const char **at, struct client_auth_gap *item, struct str *value);

#endif
