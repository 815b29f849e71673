/*
 * fetch_idle.c - a consumer that has read all of another loop's partition does not wake that loop.
 *
 * Its part of the response comes from the offsets that the owner publishes (replica/figures.h). To hear of
 * new records, all sessions of a loop share one watch on the partition. That outlives their requests, and a
 * flag arms it without a message. The flag is set before the offsets are read, and the owner tests it after
 * it has published new ones, so no change is missed.
 *
 *     armed --the partition changes: one message--> disarmed --a consumer is at its end again--> armed
 *
 * The watch ends when its partition leaves the loop, or has changed many times while it was disarmed.
 *
 * INVARIANTS (idle_watches_check). Slots wait only on a watch that is armed.
 */
#include "broker/front/api/data/fetch_read.h"

#include "broker/core/replica/ownership.h"

#include <stdatomic.h>

enum { UNHEARD_MAX = 1000 };

struct idle_watch {
    /* Constant. */
    struct fetch_api *api; /* Of the sessions. */
    struct loop *owner;
    struct partition_key key;

    /* Only the owner uses these. */
    struct partition_watch watch;
    int unheard; /* Changes since it was last armed. */

    /* Only the sessions' loop uses these. */
    struct list slots;
    bool expects; /* It has armed the watch, and `fired` has not arrived. */

    _Atomic bool is_armed;
    struct job fired, life; /* The second begins the watch, and later ends it. */
};

/* ---- back on the sessions' loop ---- */

static void on_fired(struct job *job)
{
    struct idle_watch *self = container_of(job, struct idle_watch, fired);
    self->expects = false;

    list_each_safe(&self->slots, link) {
        struct slot *slot = container_of(link, struct slot, idle.link);
        list_unlink(link);
        slot->stale = slot->idle.is_found || slot->gathered;
        fetch_slot_wake(slot);
    }
}

static void on_ended(struct job *job)
{
    struct idle_watch *self = container_of(job, struct idle_watch, life);
    on_fired(&self->fired);
    map_remove(&self->api->idle_watches, &self->key, sizeof self->key);
    mem_free(self);
}

/* ---- on the owner ---- */

static void on_moved(struct partition_watch *watch, bool urgent)
{
    struct idle_watch *self = container_of(watch, struct idle_watch, watch);
    int to = self->api->common->loop->number;
    (void)urgent;

    if (!watch->link.next || ++self->unheard > UNHEARD_MAX) {
        list_unlink(&watch->link);
        self->life.done = on_ended;
        loop_post(self->owner, to, &self->life);
    } else if (atomic_exchange(&self->is_armed, false)) {
        self->unheard = 0;
        loop_post(self->owner, to, &self->fired);
    }
}

/* The partition may have changed since the message was sent, so the watch fires at once. */
static void on_begin(struct job *job)
{
    struct idle_watch *self = container_of(job, struct idle_watch, life);
    struct partition *partition = replicas_peek(self->api->replicas, self->key.id, self->key.index);
    if (partition && partition->loop == self->owner->number)
        list_push(&partition->watches, &self->watch.link);
    on_moved(&self->watch, true);
}

/* ---- on the sessions' loop, before ---- */

static struct idle_watch *watch_of(struct fetch_api *api, const struct partition *partition)
{
    struct partition_key key = {partition->topic_id, partition->index};
    struct idle_watch *self = map_get(&api->idle_watches, &key, sizeof key);
    if (self)
        return self;

    self = mem_alloc(sizeof *self);
    *self = (struct idle_watch){.api = api,
                                .owner = api->common->loop->loops->at[partition->loop],
                                .key = key,
                                .watch.moved = on_moved,
                                .expects = true,
                                .is_armed = true,
                                .fired.done = on_fired,
                                .life.done = on_begin};
    list_init(&self->slots);
    map_put(&api->idle_watches, &key, sizeof key, self);
    loop_post(api->common->loop, partition->loop, &self->life);
    return self;
}

/* Would the owner find no error in this request, and no other replica to recommend? */
static bool is_plain(const struct partition *partition, const struct part_query *query)
{
    if (query->want.replica_id != -1 || partition->loop == CONTROL_LOOP ||
        (partition->codec == CODEC_ZSTD && !query->knows_zstd))
        return false;

    int16_t error = partition_peek_leader(partition, query->want.leader_epoch);
    if (error == KE_NOT_LEADER_OR_FOLLOWER)
        return query->want.any_replica && partition->role == PARTITION_FOLLOWER;
    return !error && (str_empty(query->rack) ||
                      !config_given(partition->replicas->settings->config, "replica.selector.class"));
}

static bool is_at_end(struct slot *slot, const struct partition *partition, bool committed_only)
{
    slot->idle.offsets = partition_published_offsets(partition);
    const struct visible_offsets *seen = &slot->idle.offsets;
    bool is_known = seen->high_watermark >= partition->isr.epoch_start; /* See partition_is_unsure(). */

    return is_known && slot->offset == (committed_only ? seen->stable_offset : seen->high_watermark) &&
           slot->offset >= seen->start_offset &&
           (slot->last_epoch < 0 || slot->last_epoch == seen->latest_epoch);
}

bool slot_find_idle(struct slot *slot, const struct partition *partition)
{
    struct part_query query = part_query_of(slot);
    slot->idle.is_found = false;
    if (!is_plain(partition, &query) || !is_at_end(slot, partition, query.want.committed_only))
        return false;

    struct idle_watch *watch = watch_of(slot->session->api, partition);
    if (!watch->expects) {
        watch->expects = true;
        bool was_armed = atomic_exchange(&watch->is_armed, true);
        verify(!was_armed);
        if (!is_at_end(slot, partition, query.want.committed_only))
            return false;
    }

    if (!slot->idle.link.next)
        list_push(&watch->slots, &slot->idle.link);
    slot->stale = false;
    slot->idle.is_found = true;
    return true;
}

bool slot_take_idle(struct slot *slot, const struct partition *partition, struct part *part)
{
    if (!slot->idle.is_found)
        return false;

    part->read = (struct read_result){.high_watermark = slot->idle.offsets.high_watermark,
                                      .stable_offset = slot->idle.offsets.stable_offset,
                                      .start_offset = slot->idle.offsets.start_offset};
    part->traffic = partition->traffic;
    traffic_count(&part->traffic->fetches, 1);
    slot->idle.is_found = slot->crowded_out = false;
    return true;
}

void idle_watches_check(const struct fetch_api *api)
{
    const struct idle_watch *watch;
    for (size_t at = 0; map_next(&api->idle_watches, &at, &watch);) {
        verify(watch->api == api);
        verify(watch->expects || list_empty(&watch->slots));
        verify(watch->expects || !watch->is_armed);
    }
}
