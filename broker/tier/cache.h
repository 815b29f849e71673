/*
 * cache.h - downloaded indexes and chunks of one event loop, in memory. For cache.c and fetch.c.
 *
 * A download outlives the fetch that began it, and serves all who want the same. When it ends, the partitions
 * that have waited are told to look again.
 *
 *     LOADING --> READY --> (dropped when idle, or when it was read to its end and memory is short)
 *        \--> FAILED --> (dropped after a moment, so the next read tries again)
 *
 * LIMITS. All loops together begin no download while they hold remote.log.reader.cache.bytes, chunks in
 * responses included, or run remote.log.reader.threads downloads. Reading ahead leaves a part of both.
 */
#ifndef BROKER_TIER_CACHE_H
#define BROKER_TIER_CACHE_H

#include "broker/tier/work.h"

enum { INDEX_PART = -1, DOWNLOAD_CHUNKS = 4 };

struct cached {
    struct list link; /* In cache->items, the last used at the end. */
    struct cached_key {
        uint64_t id;  /* Of the segment. */
        int64_t part; /* A chunk, or INDEX_PART. */
    } key;
    enum { CACHED_LOADING, CACHED_READY, CACHED_FAILED } state;
    struct tier_index *index;
    struct file *file; /* Of a chunk: see file_ops.bytes. */
    int64_t used_ms;
    bool finished; /* A reader has come to its end. */
};

/* All below run on the partition's loop, or with that paused. */
struct tier_cache *cache_of(struct tiers *tiers, const struct partition *partition);
struct cached *cache_find(struct tier_cache *cache, uint64_t id, int64_t part); /* It counts as used. */

struct download_want {
    struct partition *partition;
    const struct remote_segment *segment;
    struct tier_index *index; /* NULL: that is what is wanted. */
    size_t first, count; /* Chunks, at most DOWNLOAD_CHUNKS. Those after one that is there are left out. */
    bool ahead;          /* Nobody waits for it. */
};

/* false: not now. */
bool cache_download(struct tier_cache *cache, const struct download_want *want);
void cache_wait(struct tier_cache *cache, const struct partition *partition); /* Its watches are told. */
int64_t cache_ahead_bytes(const struct tier_cache *cache); /* How far one reader may read ahead. */

#endif
