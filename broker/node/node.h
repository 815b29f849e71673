/*
 * node.h - one member of the cluster: its components, and how they are wired. All of it runs on the control
 * loop; data_loop.h has the components of the data loops.
 *
 * TURNS. The shell reports an event (a socket, a timer, a finished job), the node reacts, and at the end
 * of the turn node_settle() does once what the turn made necessary: watermarks, replies, metadata.
 *
 * The node talks to the world through `env` alone; the simulator runs many of them in one process.
 */
#ifndef BROKER_NODE_NODE_H
#define BROKER_NODE_NODE_H

#include "broker/base/metadata/former_topics.h"
#include "broker/base/telemetry/telemetry.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/core/cluster/dirs.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/cluster/security.h"
#include "broker/core/lifecycle/lifecycle.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/tiered.h"
#include "broker/core/replication/replication.h"
#include "broker/services/mirror/mirrors.h"

struct admin;
struct apis;
struct node_remote;
struct registry;
struct tables;

struct metadata_due { /* Work that waits for the end of a run of records; see node_metadata.h. */
    bool settings;
    struct former_topics renamed, gone;
};

struct node {
    struct runtime runtime;
    struct loops loops;
    struct cluster_view view;
    struct log_dirs log_dirs;
    struct peers peers;
    struct listener_auth auth;
    struct server server;
    struct quorum quorum;
    struct replicas replicas;
    struct replication replication;
    struct registration registration;
    struct coordinators coordinators;
    struct telemetry telemetry;
    struct mirrors mirrors;
    struct node_remote *remote;
    struct registry *registry;
    struct tables *tables;
    struct apis *apis;
    struct admin *admin; /* Answers over HTTP. */
    struct metadata_due due;
};

/*
 * Opens the directories and starts to look for the quorum. ERR_INVALID and others: `why` tells what an
 * operator has to change. The listeners are the shell's to open: it hands what it accepts to
 * server_accept(&node->server, ...).
 */
NODISCARD enum err node_create(struct env *env, const struct config *config, struct node **node,
                               struct buf *why);
/* The checks of the configs with which node_create() begins. It frees nothing, so the process has to exit. */
NODISCARD enum err node_check_config(struct env *env, const struct config *config, struct buf *why);
void node_stop(struct node *node); /* In good order; runtime.state tells when it is done. */
/*
 * The last thing before the process ends, once it has stopped. The next start takes all that is there for
 * safe, so whatever came in after this would be lost without a trace when the power fails later.
 */
void node_save(struct node *node);
void node_destroy(struct node *node); /* At once, as a crash would. No job may be under way. */

void node_settle(struct node *node); /* After each event or bunch of events. */
int64_t node_next_ms(const struct node *node);
/*
 * Verifies the invariants of every component, and aborts if one is broken. They hold after node_settle() on a
 * node that has not failed. It visits every partition and session, so only the simulator and tests call it.
 */
void node_check(const struct node *node);

/* May clients connect? Until the replicas know their roles a refusal is the best answer. */
static inline bool node_serves_clients(const struct node *node)
{
    return node->runtime.published && node->runtime.state != NODE_STOPPED;
}

#endif
