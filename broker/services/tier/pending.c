/*
 * pending.c - reads that wait for a download; see cache.h.
 *
 * WHY. A read may need several indexes and then a chunk, and its fetch may return at once with the records of
 * other partitions. So the cache takes these steps itself, and the consumer's next fetch finds the chunk.
 *
 *     INDEX --it has the segment's index--> CHUNK --that download begins--> DONE
 *     CHUNK --no consumer has asked lately--> PAUSED --one asks--> INDEX
 *     any --an error, or no consumer asks for CONSUMER_PAUSE_MS--> DONE
 *
 * Chunks get memory, threads and the fetch quota in the order in which their reads came, over all loops. A
 * paused read keeps its place for a slow consumer, and costs nothing if the consumer has gone.
 */
#include "broker/services/tier/cache.h"

#include "broker/core/replica/ownership.h"

enum { PENDING_MAX = 8192, ACTIVE_MS = 2000, QUEUE_VALID_MS = 500 };
enum { SAME_TIME_MS = 100 }; /* A stricter order would make loops wait for each other's ticks. */

static struct pending_read *pending_of(struct list *link)
{
    return container_of(link, struct pending_read, link);
}

static void remove_pending(struct tier_cache *cache, struct pending_read *pending)
{
    map_remove(&cache->pending_by_key, &pending->key, sizeof pending->key);
    list_unlink(&pending->link);
    mem_free(pending);
}

void pending_add(struct tier_cache *cache, const struct partition *partition, int64_t offset)
{
    struct pending_key key = {partition->topic_id, partition->index, offset};
    struct pending_read *pending = map_get(&cache->pending_by_key, &key, sizeof key);
    if (!pending && cache->pending_by_key.count == PENDING_MAX)
        remove_pending(cache, pending_of(cache->pending.next));

    if (!pending) {
        pending = mem_alloc(sizeof *pending);
        *pending = (struct pending_read){.key = key, .first_ms = cache_now(cache), .state = PENDING_INDEX};
        map_put(&cache->pending_by_key, &key, sizeof key, pending);
        list_push(&cache->pending, &pending->link);
        /* Under a quota, the paused reads of the same fetch on other loops take their places first. */
        cache_tick_within(cache, cache_quota(cache) < INT32_MAX ? CACHE_TICK_MS : 0);
    } else if (pending->state == PENDING_PAUSED) {
        pending->state = PENDING_INDEX;
        cache_tick_within(cache, 0);
    }
    pending->last_ms = cache_now(cache);
}

bool pending_has_older(const struct tier_cache *cache, const struct pending_read *pending)
{
    const struct tier_memory *memory = cache->tiers->memory;
    int64_t now = cache_now(cache);
    for (int i = 0; i <= cache->loop->loops->started; i++) {
        if (shared_get(&memory->queues[i].until_ms) <= now)
            continue;
        if (!pending || (i != cache->loop->number &&
                         shared_get(&memory->queues[i].first_ms) + SAME_TIME_MS < pending->first_ms))
            return true;
    }
    return false;
}

static enum pending_state take_step(struct tier_cache *cache, const struct pending_read *pending)
{
    const struct pending_key *key = &pending->key;
    struct partition *partition = replicas_peek(cache->tiers->replicas, key->topic_id, (int32_t)key->index);
    if (!partition || partition->loop != cache->loop->number || !partition->tier || !partition->log ||
        !tier_covers(&partition->tier->state, key->offset))
        return PENDING_DONE;
    return cache_download_for(cache->tiers, partition, pending);
}

void pending_advance(struct tier_cache *cache)
{
    struct tier_memory *memory = cache->tiers->memory;
    const struct pending_read *next = NULL;
    int64_t now = cache_now(cache);
    cache->blocked = false;
    if (cache->tiers->runtime->closing)
        return;

    list_each_safe(&cache->pending, link) {
        struct pending_read *pending = pending_of(link);
        if (pending->state == PENDING_INDEX || (pending->state == PENDING_CHUNK && !next))
            pending->state = take_step(cache, pending);

        if (pending->state == PENDING_DONE || now - pending->last_ms > CONSUMER_PAUSE_MS)
            remove_pending(cache, pending);
        else if (pending->state == PENDING_CHUNK && now - pending->last_ms > ACTIVE_MS)
            pending->state = PENDING_PAUSED;
        else if (pending->state == PENDING_CHUNK && !next)
            next = pending;
    }

    verify(implies(next != NULL, cache->blocked));
    shared_set(&memory->queues[cache->loop->number].first_ms, next ? next->first_ms : now);
    shared_set(&memory->queues[cache->loop->number].until_ms, next ? now + QUEUE_VALID_MS : 0);
    if (cache->blocked)
        cache_tick_within(cache, CACHE_TICK_MS);
}

void pending_free(struct tier_cache *cache)
{
    list_each_safe(&cache->pending, link)
        remove_pending(cache, pending_of(link));
    map_free(&cache->pending_by_key);
}
