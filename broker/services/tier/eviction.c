/*
 * eviction.c - which items the cache drops; see cache.h.
 *
 * A chunk that was read to its end goes as soon as memory is short. An unread one may be for a slow consumer,
 * or for one that has gone, and nothing tells which. So it goes only for a reader that lacks memory, and only
 * if that reader's own fetch has not used it. To bound what is downloaded twice, one of these must hold too:
 *
 * - There is credit. Each byte that was read earns an eighth of a byte.
 * - Nobody has used the chunk for a minute.
 * - No download can begin at all. Then each fetch that waits makes room for one chunk.
 *
 * A quarter of the cache stays with chunks that were asked for, so that fast consumers cannot starve slow
 * ones.
 */
#include "broker/services/tier/cache.h"

enum { FINISHED_IDLE_MS = 10000, LIST_MS = 5000, IN_USE_MS = 2000, ABANDONED_MS = 60000, CREDIT_SHARE = 8 };
enum { FETCH_MS = 50 };      /* In this time a fetch has used its chunks on all loops. */
enum { SHORTAGE_MS = 2000 }; /* For so long after a reader lacked memory, room is made. */

static struct cached *item_of(struct list *link)
{
    return container_of(link, struct cached, link);
}

/* Dropping a chunk that a response holds would free nothing. */
static bool is_spare_chunk(const struct cached *item)
{
    return item->file && item->state == CACHED_READY &&
           __atomic_load_n(&item->file->refs, __ATOMIC_ACQUIRE) == 1;
}

bool eviction_make_room(struct tier_cache *cache, int64_t bytes)
{
    struct tier_memory *memory = cache->tiers->memory;
    list_each_safe(&cache->items, link) {
        struct cached *item = item_of(link);
        if (shared_get(&memory->bytes) <= bytes)
            break;
        if (!is_spare_chunk(item) || !cache_is_finished(item))
            continue;

        if (shared_get(&memory->credit_bytes) < cache->tiers->cache_limit / 2)
            shared_add(&memory->credit_bytes, item->file->ops->size(item->file) / CREDIT_SHARE);
        cache_drop(cache, item);
    }
    return shared_get(&memory->bytes) <= bytes;
}

/* ---- unread chunks ---- */

static bool is_stalled(const struct tier_cache *cache)
{
    const struct tier_memory *memory = cache->tiers->memory;
    return shared_get(&memory->bytes) >= cache->tiers->cache_limit &&
           shared_get(&memory->short_ms[SHORT_FOR_READ]) > shared_get(&memory->forced_ms) &&
           cache_now(cache) - shared_get(&memory->begun_ms) >= FETCH_MS;
}

static void drop_unread(struct tier_cache *cache, enum tier_shortage shortage)
{
    struct tier_memory *memory = cache->tiers->memory;
    int64_t limit = cache->tiers->cache_limit, short_ms = shared_get(&memory->short_ms[shortage]);
    if (cache_now(cache) - short_ms > SHORTAGE_MS)
        return;

    list_each_safe(&cache->items, link) {
        struct cached *item = item_of(link);
        if (shared_get(&memory->bytes) <= limit / 2)
            break;
        bool is_reserved = item->demand == DEMAND_SLOW && shared_get(&memory->slow_bytes) <= limit / 4;
        if (!is_spare_chunk(item) || is_reserved || short_ms - item->used_ms < IN_USE_MS)
            continue;

        int64_t size = item->file->ops->size(item->file);
        if (short_ms - item->used_ms >= ABANDONED_MS) {
            cache_drop(cache, item);
        } else if (shared_get(&memory->credit_bytes) >= size) {
            shared_add(&memory->credit_bytes, -size);
            cache_drop(cache, item);
        } else if (shortage == SHORT_FOR_READ && is_stalled(cache)) {
            cache_drop(cache, item);
            if (shared_get(&memory->bytes) < limit)
                shared_set(&memory->forced_ms, cache_now(cache));
        }
    }
}

static void publish_shortage(struct tier_cache *cache, enum tier_shortage shortage)
{
    int64_t *published_ms = &cache->tiers->memory->short_ms[shortage];
    if (cache_now(cache) - cache->short_ms[shortage] < FETCH_MS)
        return;

    if (cache->short_ms[shortage] > shared_get(published_ms))
        shared_set(published_ms, cache->short_ms[shortage]);
    cache->short_ms[shortage] = 0;
}

/* ---- idle items ---- */

/* A chunk cannot be found without its index. */
static void keep_needed_indexes(struct tier_cache *cache)
{
    if (shared_get(&cache->tiers->memory->index_bytes) > cache->tiers->cache_limit / 2)
        return;

    list_each(&cache->items, link) {
        const struct cached *chunk = item_of(link);
        struct cached_key key = {chunk->key.id, INDEX_PART};
        struct cached *index =
            chunk->file && !cache_is_finished(chunk) ? map_get(&cache->by_key, &key, sizeof key) : NULL;
        if (index && index->state == CACHED_READY)
            index->used_ms = cache_now(cache);
    }
}

/* Indexes have a share of their own, so that chunks and they never wait for each other. */
static int64_t idle_ms_max(const struct tier_cache *cache, const struct cached *item)
{
    if (item->state == CACHED_FAILED)
        return CACHE_FAILED_MS;
    if (item->key.part == LIST_PART) /* The lost index may be back. */
        return LIST_MS;
    if (item->file)
        return cache_is_finished(item) ? FINISHED_IDLE_MS : CONSUMER_PAUSE_MS;
    return shared_get(&cache->tiers->memory->index_bytes) > cache->tiers->cache_limit / 8 ? IN_USE_MS
                                                                                          : CONSUMER_PAUSE_MS;
}

void eviction_review(struct tier_cache *cache)
{
    int64_t now = cache_now(cache);
    keep_needed_indexes(cache);
    list_each_safe(&cache->items, link) {
        struct cached *item = item_of(link);
        int64_t idle_ms = item->state == CACHED_LOADING ? 0 : now - item->used_ms;
        if (idle_ms >= idle_ms_max(cache, item))
            cache_drop(cache, item);
        else if (item->demand == DEMAND_NEW && idle_ms >= IN_USE_MS)
            cache_set_demand(cache, item, DEMAND_SLOW);
    }

    eviction_make_room(cache, cache->tiers->cache_limit / 2); /* Another loop may need it. */
    for (enum tier_shortage shortage = 0; shortage < SHORTAGES; shortage++) {
        publish_shortage(cache, shortage);
        drop_unread(cache, shortage);
    }
}
