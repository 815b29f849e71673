/*
 * api_common.h - the state of the services that all families of handlers share: authorization, quotas,
 * forwarding, delayed requests, transaction verification and topic auto-creation.
 *
 * A handler passes it to the functions of this folder. The components that it points to are for this folder
 * alone, apart from `runtime` and `view`; tests/tidy/tidy.py enforces that.
 *
 * OWNER: struct apis. THREAD: its event loop's.
 */
#ifndef BROKER_API_COMMON_API_COMMON_H
#define BROKER_API_COMMON_API_COMMON_H

#include "broker/base/net/conn.h"
#include "broker/base/quota/quota.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/core/cluster/view.h"
#include "messages.h"

/* For callbacks that get only their request. Each type is complete only inside its own family. */
struct api_families {
    struct produce_api *produce;
    struct fetch_api *fetch;
    struct metadata_api *metadata;
    struct txn_api *txn;
    struct share_api *share;
    struct group_api *group;
    struct controller_api *controller;
    struct admin_api *admin;
    struct security_api *security;
};

struct api_common {
    struct runtime *runtime;
    struct cluster_view *view;
    struct loop *loop; /* That of a data loop has no quorum or mirrors. */
    struct server *server;
    struct peers *peers;
    struct quorum *quorum;
    struct replicas *replicas;
    struct replication *replication;
    struct coordinators *coordinators;
    struct mirrors *mirrors;
    struct registry *registry; /* NULL on a data loop. */
    struct api_families families;
    const void *(*join_configs)(struct request *request, const void *others); /* local_configs_join() */

    struct quotas quotas;
    struct meters *meters;         /* The same for all loops. */
    struct list seekers;           /* Who wants to know a leader or coordinator, in seekers.c. */
    struct list retries;           /* Who waits for the next controller, in envelope.c. */
    struct map txn_questions;      /* In txn_guard.c, */
    size_t txn_question_bytes;     /* and what they take. */
    size_t all_txn_question_bytes; /* On the control loop: that of all loops. Atomic. */
    struct map unmade;         /* Topics that clients miss -> why they could not be made, in auto_topics.c. */
    uint64_t unheard;          /* So often nobody said what became of such topics. */
    struct timer first_topics; /* While some that the configuration names are missing... */
    struct map topics_met;     /* ...and those that were there: who deletes one wants it gone. */
};

static inline struct api_common *api_common_of(const struct request *request)
{
    return request->server->owner;
}

void api_common_check(const struct api_common *common); /* Its invariants; see node_check(). */

/* ---- audit_shares.c ---- */

struct group;
struct request;

/* Logs each partition of the change that share_group_clear() or share_group_move() has just begun. */
void audit_share_change(const struct request *request, const struct group *group);

/* ---- loading.c ---- */

/* true: this key's coordinator still reads its log; `handle` is called when it has, or before long. */
bool loads_first(struct api_common *common, struct request *request, enum coordinator_type type,
                 struct str key, void (*handle)(struct request *request));

/* ---- waiting_records.c ---- */

/* It fills the partitions without an error, if the sender may describe the group. */
void waiting_records_describe(struct request *request, struct list_offsets_response *response);

#endif
