/*
 * runtime.h - what every component of a node needs: the env interface, timers, the logger, the static config,
 * and the node's id and state.
 *
 * OWNER: the node, on its thread.
 */
#ifndef BROKER_CLUSTER_RUNTIME_H
#define BROKER_CLUSTER_RUNTIME_H

#include "broker/base/net/listeners.h"
#include "common/env.h"
#include "common/logger.h"
#include "common/node_key.h"
#include "common/prng.h"
#include "common/timers.h"
#include "common/uuid.h"

enum lifecycle {
    NODE_STARTING, /* Looks for the quorum. */
    NODE_FENCED,   /* Registered, catching up. */
    NODE_RUNNING,
    NODE_LEAVING, /* Hands its leaders over. */
    NODE_STOPPED, /* The shell may end the process. */
};

struct runtime {
    struct env *env;
    struct timers timers;
    struct logger logger;
    struct log_budget log_budget;
    struct prng prng;
    const struct config *config;
    int32_t id;
    struct roles roles;
    struct uuid incarnation;
    struct node_key key; /* Only with admin.listeners or admin.access=full. */
    enum lifecycle state;
    bool published; /* The replicas have heard of the metadata, and of every change since. */
    bool failed;    /* It must end, and not in good order. */
    bool closing;   /* node_destroy() is at work: nothing is tried again. */
};

/* `runtime` must be zeroed. Returns the random number that peers.last_sender starts from. */
uint64_t runtime_init(struct runtime *runtime, struct env *env, const struct config *config);
void runtime_new_incarnation(struct runtime *runtime); /* And the key that belongs to it. */
void runtime_free(struct runtime *runtime);

void runtime_check(const struct runtime *runtime); /* Its invariants; see node_check(). */

#endif
