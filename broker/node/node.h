/*
 * node.h - one member of the cluster: everything it knows and decides, on one thread.
 *
 * TURNS. The shell reports an event (a socket, a timer, a finished job), the node reacts, and at the end
 * of the turn node_settle() does once what the turn made necessary: watermarks, replies, metadata.
 *
 * The node talks to the world through `env` alone; the simulator runs many of them in one process.
 */
#ifndef BROKER_NODE_NODE_H
#define BROKER_NODE_NODE_H

#include "broker/cluster/dirs.h"
#include "broker/cluster/peers.h"
#include "broker/cluster/security.h"
#include "broker/coordinator/coordinator.h"
#include "broker/lifecycle/lifecycle.h"
#include "broker/quorum/quorum.h"
#include "broker/quota/quota.h"
#include "broker/replication/replication.h"
#include "broker/telemetry/telemetry.h"
#include "messages.h"

struct admin;

/* Batches that this broker turned away lately, since those behind them were under way already:
 * api/data/refusals.c. */
enum { REFUSALS = 16384 };
struct refusals {
    struct map all; /* Partition and producer -> struct refusal; the oldest first. */
};

struct line { /* Batches that wait for the next round of the shards, in api/data/produce_line.c. */
    struct list batches;
    size_t bytes;       /* That they come to at worst, unpacked. */
    size_t shard_bytes; /* So many for each shard are enough for a round. */
};

struct node {
    struct runtime runtime;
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
    struct admin *admin; /* Answers over HTTP. */
    bool settings_due;   /* See node_take_settings(). */

    struct map txn_questions;  /* In api/common/txn_guard.c, */
    size_t txn_question_bytes; /* and what they take. */
    struct fetch_sessions *sessions;
    struct sharing *sharing; /* In api/share/share_sessions.c. */
    struct quotas quotas;
    struct map fenced_since; /* Broker id -> when it went out of service, plus one. */
    struct list id_waits;    /* Producers without an id, in api/txn/producer_ids.c. */
    struct list seekers;     /* Who wants to know a leader or coordinator, in api/common/seekers.c. */
    struct list retries;     /* Who waits for the next controller, in api/common/envelope.c. */
    struct list listings;    /* Who asks for transactions by a pattern, in api/txn/txn_list.c. */
    struct line line;
    struct list reviews; /* Batches that wait for a helper, in api/data/produce_review.c... */
    int reviewing;       /* ...and how many of them have one. */
    size_t review_most;  /* Batches that unfold to more bytes need one. */
    struct codec_spare codec_spares[SHARDS_MAX]; /* For the others. */
    struct list findings;      /* Who looks for a time in many partitions, in api/data/offsets.c... */
    struct timer finding_turn; /* ...and when one of them goes on. */
    struct refusals refusals;
    struct map astray; /* Producers that came to the wrong broker: see api/data/astray.c. */
    struct map unmade; /* Topics that clients miss -> why they could not be made, in api/admin/admin.c. */
    uint64_t unheard;  /* So often nobody said what became of such topics. */
    bool fetching_ids;
    struct timer first_topics;            /* While some that the configuration names are missing... */
    struct map topics_met;                /* ...and those that were there: who deletes one wants it gone. */
    int64_t producer_id, producer_id_end; /* The rest of a block. */
};

/*
 * Opens the directories and starts to look for the quorum. ERR_INVALID and others: `why` tells what an
 * operator has to change. The listeners are the shell's to open: it hands what it accepts to
 * server_accept(&node->server, ...).
 */
NODISCARD enum err node_create(struct env *env, const struct config *config, struct node **node,
                               struct buf *why);
void node_stop(struct node *node); /* In good order; runtime.state tells when it is done. */
/*
 * The last thing before the process ends, once it has stopped. The next start takes all that is there for
 * safe, so whatever came in after this would be lost without a trace when the power fails later.
 */
void node_save(struct node *node);
void node_destroy(struct node *node); /* At once, as a crash would. No job may be under way. */

void node_settle(struct node *node); /* After each event or bunch of events. */
void node_tick(struct node *node);   /* When node_next_ms() has come. */
int64_t node_next_ms(const struct node *node);

/* May clients connect? Until the replicas know their roles a refusal is the best answer. */
static inline bool node_serves_clients(const struct node *node)
{
    return node->runtime.published && node->runtime.state != NODE_STOPPED;
}

NODISCARD enum err first_topics_check(const struct config *config, struct buf *why);
void first_topics_begin(struct node *node); /* It serves. Only the first call counts. */
/* A client may ask for one of them before it is made. If `topic` has such a name, it gets what was said. */
void first_topics_shape(const struct config *config, struct arena *arena,
                        struct create_topics_request_topic *topic);

#endif
