/* failovers.c - see failovers.h. */
#include "broker/front/health/failovers.h"

struct partition_key {
    struct uuid topic_id;
    int32_t index;
};

/* NULL: the number is 0, or too old. */
static struct failover *numbered(struct failovers *failovers, uint64_t number)
{
    return number && failovers->count - number < FAILOVERS_KEPT
               ? &failovers->list[(number - 1) % FAILOVERS_KEPT]
               : NULL;
}

/* The number of the failover that the broker is in; 0: none. A snapshot may have skipped its return. */
static uint64_t find_open(struct failovers *failovers, const struct image *image, int32_t id)
{
    const struct meta_broker *broker = image_broker(image, id);
    const struct failover *failover;
    if (!broker || (!broker->fenced && !broker->in_shutdown))
        return 0;
    for (uint64_t number = failovers->count; (failover = numbered(failovers, number)); number--)
        if (failover->broker == id)
            return failover->returned_ms < 0 ? number : 0;
    return 0;
}

static struct failover *begin(struct failovers *failovers, const struct image *image, int32_t id,
                              int64_t decided_ms)
{
    struct failover *failover = &failovers->list[failovers->count++ % FAILOVERS_KEPT];
    vec_free(&failover->takeovers);
    *failover = (struct failover){.broker = id,
                                  .offset = image->next_offset,
                                  .begin_ms = decided_ms,
                                  .fenced_ms = -1,
                                  .returned_ms = -1,
                                  .silent_ms = -1};
    return failover;
}

static struct failover *on_broker(struct failovers *failovers, const struct image *image,
                                  const struct meta_broker *next, int64_t decided_ms)
{
    const struct meta_broker *old = image_broker(image, next->id);
    struct failover *open = numbered(failovers, find_open(failovers, image, next->id));
    if (old && !old->fenced && !old->in_shutdown && (next->fenced || next->in_shutdown)) {
        open = begin(failovers, image, next->id, decided_ms);
        open->controlled = next->in_shutdown;
    }
    if (!old || !open)
        return NULL;
    if (!old->fenced && next->fenced) {
        open->fenced_ms = decided_ms;
        return open->controlled ? NULL : open;
    }
    if (old->fenced && !next->fenced)
        open->returned_ms = decided_ms;
    /* It was fenced because it had restarted: the latest signs of life are those of the new process. */
    if (next->epoch != old->epoch && open->offset == image->next_offset)
        open->silent_ms = -1;
    return NULL;
}

static void add_takeover(struct failover *failover, int32_t broker, int64_t decided_ms)
{
    size_t i = 0;
    while (i < failover->takeovers.count && failover->takeovers.items[i].broker != broker)
        i++;
    if (i == failover->takeovers.count)
        vec_push(&failover->takeovers, (struct takeover){.broker = broker});
    failover->takeovers.items[i].partitions++;
    failover->takeovers.items[i].at_ms = decided_ms;
}

/* The partition is no longer offline. Returns the failover that had left it so, or NULL. */
static struct failover *take_offline(struct failovers *failovers, struct partition_key key)
{
    struct failover *failover =
        numbered(failovers, (uintptr_t)map_remove(&failovers->offline, &key, sizeof key));
    if (failover)
        failover->offline--;
    return failover;
}

static void on_partition(struct failovers *failovers, const struct image *image,
                         const struct meta_partition *next, int64_t decided_ms)
{
    const struct meta_partition *old = topic_partition(image_topic_by_id(image, next->topic_id), next->index);
    struct partition_key key = {next->topic_id, next->index};
    struct failover *failover;
    if (!old)
        return;
    for (int32_t i = 0; i < old->isr.count; i++)
        if (old->isr.ids[i] != old->leader && !ids_has(&next->isr, old->isr.ids[i]) &&
            (failover = numbered(failovers, find_open(failovers, image, old->isr.ids[i]))))
            failover->followed++;
    if (old->leader == next->leader)
        return;
    if (old->leader < 0 && (failover = take_offline(failovers, key)))
        add_takeover(failover, next->leader, decided_ms);
    uint64_t number = find_open(failovers, image, old->leader);
    if (!(failover = numbered(failovers, number)))
        return;
    failover->partitions++;
    if (next->leader >= 0) {
        add_takeover(failover, next->leader, decided_ms);
        return;
    }
    failover->offline++;
    map_put(&failovers->offline, &key, sizeof key, (void *)(uintptr_t)number);
}

static void on_topic_deleted(struct failovers *failovers, const struct topic *topic)
{
    for (int32_t i = 0; topic && failovers->offline.count && i < topic->partition_count; i++) {
        struct failover *failover = take_offline(failovers, (struct partition_key){topic->id, i});
        if (failover)
            failover->partitions--;
    }
}

struct failover *failovers_on_record(struct failovers *failovers, const struct image *image,
                                     const struct meta_record *record, int64_t decided_ms)
{
    if (record->type == META_PARTITION)
        on_partition(failovers, image, &record->partition, decided_ms);
    else if (record->type == META_TOPIC_GONE)
        on_topic_deleted(failovers, image_topic_by_id(image, record->topic.id));
    return record->type == META_BROKER ? on_broker(failovers, image, &record->broker, decided_ms) : NULL;
}

void failovers_free(struct failovers *failovers)
{
    for (size_t i = 0; i < FAILOVERS_KEPT; i++)
        vec_free(&failovers->list[i].takeovers);
    map_free(&failovers->offline);
}

void failovers_check(const struct failovers *failovers)
{
    for (size_t i = 0; i < failovers_kept(failovers); i++) {
        const struct failover *failover = &failovers->list[i];
        int32_t taken = 0;
        for (size_t t = 0; t < failover->takeovers.count; t++)
            taken += failover->takeovers.items[t].partitions;
        verify(failover->offline >= 0 && failover->partitions == taken + failover->offline);
        verify(implies(failover->controlled, failover->silent_ms < 0));
    }
}
