/*
 * shards.h - how a node writes to many partitions at once without a lock (num.io.threads).
 *
 * WHY. Most of what a busy node does is done to bytes: checksums, unpacking, the copy into the page cache.
 * That needs nothing but one partition. All the rest, from requests to coordinators, is little work on much
 * shared state, and far simpler on one thread.
 *
 * ROUNDS. So the node collects chores for partitions, and then has them done in a round. For its length each
 * partition belongs to one shard, which does its chores in their order. The node's own thread is one of the
 * shards, and does nothing else until all have ended. Therefore a chore may read whatever the node knows,
 * and change its own partition with its log. It must change nothing else, and so tell the log no more than
 * warnings and errors, which have no budget: the node sees to the rest afterwards.
 *
 *     node      read, decode  | partition a | d |         | answer, wake readers
 *     shard 1                 | b       | e       |
 *     shard 2                   | c                 |
 *
 * A partition goes to whichever shard is free, and not to the one that a hash names. So two busy ones do not
 * wait for each other beside an idle core, and nobody waits for a thread that has not woken up yet.
 *
 * With one shard there are no rounds: all is written as it arrives.
 *
 * OWNER: struct replicas.
 */
#ifndef BROKER_REPLICA_SHARDS_H
#define BROKER_REPLICA_SHARDS_H

#include "broker/metadata/settings.h"
#include "common/env.h"
#include "common/vec.h"

enum { SHARDS_MAX = 64 };
enum { CHORE_BYTES = 8 * 1024 }; /* What a write costs, however small. */

struct partition;

struct chore {
    /* `shard` is below SHARDS_MAX, and 0 for the node's own thread. false: the later chores of this partition
     * are left undone. */
    bool (*work)(struct chore *chore, struct partition *partition, int shard);
    size_t bytes; /* It takes about as long as to write so many. */
    struct chore *next;
};

struct stint { /* What one shard does for one partition. */
    struct partition *partition;
    struct chore *first, *last;
    size_t bytes;
};

struct shards {
    struct spread spread;     /* First. */
    int count;                /* From 1 to SHARDS_MAX. */
    size_t worth_bytes;       /* For less it does not pay to wake a thread. */
    VEC(struct stint) stints; /* Of the next round. */
    uint64_t rounds, calls;   /* So far, and how often another thread was called to one. */
};

void shards_init(struct shards *shards);
/* Unless num.io.threads is set there is one for each core; two cores have better things to do. */
void shards_configure(struct shards *shards, const struct settings *settings, int cores);
void shards_free(struct shards *shards);

/* Both are borrowed until the round, which has to follow before anything else happens. */
void shards_add(struct shards *shards, struct partition *partition, struct chore *chore);
void shards_run(struct shards *shards, struct env *env);

#endif
