/* ledger.c - see ledger.h. */
#include "tests/sim/txn/ledger.h"

#include "broker/base/metadata/settings.h"
#include "protocol/record_iter.h"
#include "storage/producers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/storage/keys.h"

struct copy { /* As it stands in the log. */
    size_t batch;
    struct place from;
    int64_t first, next;
};

struct progress { /* How far a partition was copied, and into which topic. */
    int64_t next;
    struct uuid topic_id;
};

void ledger_free(struct history *history)
{
    vec_free(&history->copies);
    vec_free(&history->open);
}

static void settle(struct world *world, struct history *history, const struct copy *copy)
{
    struct progress *progress = map_get(&world->truth->progress, &copy->from, sizeof copy->from);
    if (!progress) {
        progress = mem_zalloc(sizeof *progress);
        map_put(&world->truth->progress, &copy->from, sizeof copy->from, progress);
    }
    /* The end of a topic may take copies with it. */
    bool lost = copy->first > progress->next && world->truth->deleted.count > 0 &&
                !uuid_eq(progress->topic_id, history->place.topic_id);
    if (copy->first != progress->next && !excused(lost, "T1: copies may have gone with a deleted topic"))
        world_fail(world, "T1", "%s: the copy at %lld begins at %lld of %s, and the last one ended at %lld",
                   history->name, (long long)history->batches.items[copy->batch].base, (long long)copy->first,
                   truth_name(world, copy->from), (long long)progress->next);
    world_exercise(world, WITH_TRANSACTIONS);
    *progress = (struct progress){copy->next, history->place.topic_id};
}

/* In the order of the log, up to the first transaction that has not ended. */
static void settle_all(struct world *world, struct history *history)
{
    for (; history->settled < history->copies.count; history->settled++) {
        const struct copy *copy = &history->copies.items[history->settled];
        enum fate fate = history->batches.items[copy->batch].fate;
        if (fate == FATE_OPEN)
            return;
        if (fate == FATE_COMMITTED)
            settle(world, history, copy);
    }
}

static void note_copy(struct history *history, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    struct copied copied;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        if (record.value.size != sizeof copied)
            continue;
        memcpy(&copied, record.value.data, sizeof copied);
        vec_push(&history->copies,
                 ((struct copy){history->batches.count - 1, copied.from, (int64_t)get_be64(copied.first),
                                (int64_t)get_be64(copied.next)}));
    }
    record_iter_free(&iter);
}

static void end_txn(struct history *history, const struct record_batch *batch)
{
    struct txn_marker marker;
    if (!txn_marker_read(batch, &marker))
        return;
    for (size_t i = 0; i < history->open.count;) {
        struct committed *written = &history->batches.items[history->open.items[i]];
        if (written->producer_id != batch->producer_id) {
            i++;
            continue;
        }
        written->fate = marker.commit ? FATE_COMMITTED : FATE_ABORTED;
        if (history->compacted)
            keys_decided(history, written);
        vec_remove(&history->open, i);
    }
}

void ledger_note(struct world *world, struct history *history, const struct record_batch *batch)
{
    if (!(batch->attributes & BATCH_TRANSACTIONAL))
        return;
    if (batch->attributes & BATCH_CONTROL) {
        end_txn(history, batch);
        settle_all(world, history);
        return;
    }
    vec_last(&history->batches).fate = FATE_OPEN;
    vec_last(&history->batches).producer_id = batch->producer_id;
    vec_push(&history->open, history->batches.count - 1);
    if (!topic_is_internal(str_of(history->topic)))
        note_copy(history, batch);
}

void ledger_read(struct world *world, struct place place, const struct record_batch *batch, bool hidden,
                 const char *who)
{
    static const char *const names[] = {"committed", "open", "aborted"};
    const struct committed *known = truth_batch(world, place, batch->base_offset);
    if (excused(!known, "T2: a leader may have committed unseen records") ||
        (batch->attributes & BATCH_CONTROL)) /* Not seen yet: its leader died in that moment. */
        return;
    if (known->fate == FATE_OPEN
            ? !excused(truth_may_go_on(world, place), "T2: a leader may have committed unseen markers")
            : hidden != (known->fate == FATE_ABORTED))
        world_fail(world, "T2", "%s %s records at %lld of %s, and their transaction is %s", who,
                   hidden ? "is to pass over" : "gets", (long long)batch->base_offset,
                   truth_name(world, place), names[known->fate]);
}

/* The copiers have committed the end of each partition, so their copies have to reach it. */
static bool is_copied(const struct world *world, const struct history *history, struct buf *why)
{
    const struct progress *progress =
        map_get(&world->truth->progress, &history->place, sizeof history->place);
    int64_t next = progress ? progress->next : 0;
    bool is_input = world->plan.copiers && plan_has_topic(history->topic) &&
                    !plan_is_for_copies(&world->plan, history->topic);
    if (!is_input || next == history->end ||
        excused(world->truth->deleted.count > 0, "P15: copies are incomplete after some topic was deleted"))
        return true;

    buf_printf(why, "the committed copies of %s end at %lld of %lld", history->name, (long long)next,
               (long long)history->end);
    return false;
}

bool ledger_is_closed(const struct world *world, struct buf *why)
{
    const struct history *history;
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (history->open.count && !truth_is_gone(world, history->place)) {
            buf_printf(why, "%s has an open transaction at %lld", history->name,
                       (long long)history->batches.items[history->open.items[0]].base);
            return false;
        }

    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (!is_copied(world, history, why))
            return false;
    return true;
}
