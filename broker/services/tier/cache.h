/*
 * cache.h - downloaded indexes and chunks of one event loop, in memory.
 *
 *     fetch.c      a consumer's read
 *     ahead.c      reading ahead
 *     pending.c    reads that wait for a download, and their order
 *     cache.c      the items and their downloads
 *     eviction.c   which items are dropped
 *
 * A download outlives the fetch that wanted it, and serves all who want the same. When it ends, the
 * partitions that have waited are told to look again.
 *
 *     LOADING --> READY --> (dropped: see eviction.c)
 *        \--> FAILED --> (dropped after a moment, so the next read tries again)
 *
 * LIMITS. All loops together begin no download while they hold remote.log.reader.cache.bytes, chunks in
 * responses included, or run remote.log.reader.threads downloads. Reading ahead leaves a part of both.
 * Indexes are counted apart, from the start of their download. Beyond a consumer's next segment they are read
 * ahead only while all indexes fit into a quarter of the cache.
 */
#ifndef BROKER_TIER_CACHE_H
#define BROKER_TIER_CACHE_H

#include "broker/services/tier/work.h"

enum { INDEX_PART = -1, LIST_PART = -2 /* The result of tier_get_list(). */, DOWNLOAD_CHUNKS = 4 };
enum { CACHE_TICK_MS = 20, CACHE_FAILED_MS = 300 };
enum { CONSUMER_PAUSE_MS = 300000 }; /* The default of max.poll.interval.ms. */

enum chunk_demand {
    DEMAND_NONE,
    DEMAND_NEW,  /* A consumer has asked for the chunk, and has not got any of it yet. */
    DEMAND_SLOW, /* It has not come back for some seconds. */
};

struct cached {
    struct list link; /* In cache->items, the last used at the end. */
    struct cached_key {
        uint64_t id;  /* Of the segment. */
        int64_t part; /* A chunk, INDEX_PART or LIST_PART. */
    } key;
    enum { CACHED_LOADING, CACHED_READY, CACHED_FAILED } state;
    enum err err; /* Why it has failed. */
    struct tier_index *index;
    uint64_t serial;     /* Of the partition's work when a reader last used this index. */
    uint64_t next_id;    /* The id of the segment after this index's, which saves a search; 0: not known. */
    int64_t index_bytes; /* Its part of tier_memory.index_bytes. */
    struct file *file;   /* Of a chunk: see file_ops.bytes. */
    int64_t used_ms;
    enum chunk_demand demand;
};

struct tier_cache {
    struct tiers *tiers;
    struct loop *loop;
    struct map by_key;
    struct list items;
    struct map waiting; /* struct partition_key */
    struct timer timer;
    struct tier_slots slots;

    struct list pending; /* The oldest first. */
    struct map pending_by_key;
    bool blocked; /* A pending read could not begin its download. */
    int64_t
        short_ms[SHORTAGES]; /* When a reader first lacked memory, until that is published; 0: none did. */
};

static inline int64_t shared_get(const int64_t *number)
{
    return __atomic_load_n(number, __ATOMIC_RELAXED);
}

#define shared_set(number, value) __atomic_store_n(number, value, __ATOMIC_RELAXED)
#define shared_add(number, value) __atomic_add_fetch(number, value, __ATOMIC_RELAXED)

static inline int64_t cache_now(const struct tier_cache *cache)
{
    return env_now(cache->loop->env);
}

/* All below run on the partition's loop, or with that paused. */

/* ---- cache.c ---- */

struct tier_cache *cache_of(struct tiers *tiers, const struct partition *partition);
struct cached *cache_find(struct tier_cache *cache, uint64_t id, int64_t part); /* It counts as used. */
void cache_drop(struct tier_cache *cache, struct cached *item);
void cache_set_demand(struct tier_cache *cache, struct cached *chunk, enum chunk_demand demand);
void cache_set_finished(struct cached *chunk, bool finished); /* Has its last reader got all of it? */
bool cache_is_finished(const struct cached *chunk);

struct download_want {
    struct partition *partition;
    const struct remote_segment *segment;
    struct tier_index *index; /* NULL: that is what is wanted. */
    int64_t first;            /* A chunk, or without `index` INDEX_PART or LIST_PART. */
    size_t count; /* Of chunks, at most DOWNLOAD_CHUNKS. Those after one that is there are left out. */
    const struct pending_read *pending; /* NULL: it is read ahead. */
    bool is_distant;  /* The index is read ahead, for a segment beyond the consumer's next one. */
    bool with_chunks; /* The index is read ahead, and ahead_after_index() follows its download. */
};

/* false: not now. */
bool cache_download(struct tier_cache *cache, const struct download_want *want);
void cache_wait(struct tier_cache *cache, const struct partition *partition); /* Its watches are told. */
void cache_tick_within(struct tier_cache *cache, int64_t ms);
int64_t cache_quota(const struct tier_cache *cache); /* In bytes a second, at most INT32_MAX. */

/* ---- pending.c ---- */

struct pending_read {
    struct list link;
    struct pending_key {
        struct uuid topic_id;
        int64_t index, offset;
    } key;
    int64_t first_ms, last_ms; /* When a consumer asked for it. */
    enum pending_state { PENDING_INDEX, PENDING_CHUNK, PENDING_PAUSED, PENDING_DONE } state;
};

void pending_add(struct tier_cache *cache, const struct partition *partition, int64_t offset);
void pending_advance(struct tier_cache *cache); /* Begins the downloads that can begin. */
/* Does a read on another loop go first? With NULL: does any read go before reading ahead? */
bool pending_has_older(const struct tier_cache *cache, const struct pending_read *pending);
void pending_free(struct tier_cache *cache);

/* ---- fetch.c ---- */

/* Begins the next download of that read if it can, and yields what the read waits for then. */
enum pending_state cache_download_for(struct tiers *tiers, struct partition *partition,
                                      const struct pending_read *pending);

/* ---- ahead.c ---- */

/* Reads the first chunks of this index's segment ahead, if the limits allow it. */
void ahead_after_index(struct tier_cache *cache, struct partition *partition, struct tier_index *index);

/* ---- eviction.c ---- */

/* Drops finished chunks until all loops hold at most `bytes`. false: they hold more. */
bool eviction_make_room(struct tier_cache *cache, int64_t bytes);
void eviction_review(struct tier_cache *cache); /* At each tick. */

#endif
