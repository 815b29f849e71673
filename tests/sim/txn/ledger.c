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

struct tally { /* Of one offset. */
    int copies, rewinds;
};

struct progress { /* Of one partition that is copied. */
    VEC(struct tally) tallies;
    VEC(struct written_copy) expected; /* Without those that are seen to be aborted. */
};

static struct progress *progress_of(const struct world *world, struct place from)
{
    struct progress *progress = map_get(&world->truth->progress, &from, sizeof from);
    if (!progress) {
        progress = mem_zalloc(sizeof *progress);
        map_put(&world->truth->progress, &from, sizeof from, progress);
    }
    return progress;
}

static struct tally *tally_of(struct progress *progress, int64_t offset)
{
    while (progress->tallies.count <= (size_t)offset)
        vec_push(&progress->tallies, (struct tally){0});
    return &progress->tallies.items[offset];
}

void ledger_free(struct history *history)
{
    vec_free(&history->copies);
    vec_free(&history->open);
}

void ledger_free_progress(struct world *world)
{
    struct progress *progress;
    for (size_t at = 0; map_next(&world->truth->progress, &at, &progress);) {
        vec_free(&progress->tallies);
        vec_free(&progress->expected);
        mem_free(progress);
    }
    map_free(&world->truth->progress);
}

/* ---- T1 ---- */

void ledger_expect(struct world *world, struct place from, struct written_copy copy)
{
    vec_push(&progress_of(world, from)->expected, copy);
}

void ledger_rewind(struct world *world, struct place from, int64_t offset)
{
    for (; offset < truth_end(world, from); offset++)
        tally_of(progress_of(world, from), offset)->rewinds++;
}

/* Returns the next copy with this offset that a copier has asked to commit. `*at` starts at 0. */
static const struct written_copy *next_expected(const struct progress *progress, int64_t offset, size_t *at)
{
    while (*at < progress->expected.count) {
        const struct written_copy *copy = &progress->expected.items[(*at)++];
        if (copy->first <= offset && offset < copy->next)
            return copy;
    }
    return NULL;
}

static bool may_be_in_another_topic(const struct history *history, const struct progress *progress,
                                    int64_t offset)
{
    const struct written_copy *copy;
    for (size_t at = 0; (copy = next_expected(progress, offset, &at));)
        if (copy->is_astray || !uuid_eq(copy->output.topic_id, history->place.topic_id))
            return true;
    return false;
}

static void settle(struct world *world, const struct history *history, const struct copy *copy)
{
    struct progress *progress = progress_of(world, copy->from);
    int64_t base = history->batches.items[copy->batch].base, before = copy->first - 1;

    if (before >= 0 && !tally_of(progress, before)->copies &&
        !may_be_in_another_topic(history, progress, before))
        world_fail(world, "T1", "%s: the copy at %lld begins at %lld of %s, and skips the record before it",
                   history->name, (long long)base, (long long)copy->first, truth_name(world, copy->from));

    for (int64_t offset = copy->first; offset < copy->next; offset++) {
        struct tally *tally = tally_of(progress, offset);
        if (++tally->copies > 1 + tally->rewinds)
            world_fail(world, "T1", "%s: the copy at %lld has %lld of %s, which was copied before",
                       history->name, (long long)base, (long long)offset, truth_name(world, copy->from));
    }
    world_exercise(world, WITH_TRANSACTIONS);
}

static void expect_no_more(const struct world *world, const struct history *history, const struct copy *copy)
{
    struct progress *progress = progress_of(world, copy->from);

    for (size_t i = progress->expected.count; i-- > 0;) {
        const struct written_copy *written = &progress->expected.items[i];
        if (!written->is_astray && uuid_eq(written->output.topic_id, history->place.topic_id) &&
            written->offset == history->batches.items[copy->batch].base)
            vec_remove(&progress->expected, i);
    }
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
        else
            expect_no_more(world, history, copy);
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
        written->marker_offset = batch->base_offset;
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

static bool has_gone_with_topic(const struct world *world, const struct progress *progress, int64_t offset)
{
    const struct written_copy *copy;
    for (size_t at = 0; (copy = next_expected(progress, offset, &at));)
        if (copy->is_astray || truth_is_gone(world, copy->output))
            return true;
    return false;
}

/* The copiers have committed the end of each partition, so their copies have to reach it. */
static bool is_copied(const struct world *world, const struct history *history, struct buf *why)
{
    bool is_input = world->plan.copiers && plan_has_topic(history->topic) &&
                    !plan_is_for_copies(&world->plan, history->topic);
    if (!is_input || truth_is_deleted(world, history->place))
        return true;

    struct progress *progress = progress_of(world, history->place);
    for (int64_t offset = 0; offset < history->end; offset++)
        if (!tally_of(progress, offset)->copies && !has_gone_with_topic(world, progress, offset)) {
            buf_printf(why, "%lld of %s has no committed copy", (long long)offset, history->name);
            return false;
        }
    return true;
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
