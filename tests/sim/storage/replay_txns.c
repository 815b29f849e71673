/*
 * replay_txns.c - a log's transactions, compared with a replay of its batches (I5); see platter.h.
 *
 * The replay reads the segment files from the log start offset and uses no snapshot, index or producer state
 * of the log. Only the first transaction of each producer may have begun in deleted records.
 *
 *   I5  after a restart, a truncation or an election, a log's open and aborted transactions, last stable
 *       offset and coordinator epochs match a replay of its batches; not checked once records are compacted
 *       or corrupted
 */
#include "tests/sim/storage/platter.h"

#include "tests/sim/excuses.h"

struct replayed_txn {
    int64_t producer_id, first_offset;
    int64_t marker_offset; /* INT64_MAX: it is open. */
    bool aborted;
};
typedef VEC(struct replayed_txn) replayed_list;

struct replayed_producer {
    int64_t id, first_offset; /* Of its open transaction; -1: none. */
    int32_t coordinator_epoch;
    struct replayed_txn
        first; /* What its first marker ends; `first_offset` is -1 if no record of that is left. */
    bool is_local;
};

struct replay {
    const struct world *world;
    const char *host;
    const struct plog *log;
    VEC(struct replayed_producer) producers;
    replayed_list txns; /* Those that ended, in that order; then the open ones. */
};

static struct replayed_producer *find_producer(const struct replay *replay, int64_t id)
{
    for (size_t i = replay->producers.count; i > 0; i--)
        if (replay->producers.items[i - 1].id == id)
            return &replay->producers.items[i - 1];
    return NULL;
}

static void note_batch(struct replay *replay, const struct record_batch *batch)
{
    struct txn_marker marker;
    if (!find_producer(replay, batch->producer_id))
        vec_push(&replay->producers, ((struct replayed_producer){.id = batch->producer_id,
                                                                 .first_offset = -1,
                                                                 .coordinator_epoch = -1,
                                                                 .first.marker_offset = INT64_MAX}));
    struct replayed_producer *producer = find_producer(replay, batch->producer_id);
    /* After a promotion, the id of a producer of the mirror's source is another producer's. */
    if (!producer->is_local && batch->leader_epoch >= replay->log->config.promoted_epoch) {
        producer->is_local = true;
        producer->coordinator_epoch = -1;
    }
    if (!(batch->attributes & BATCH_CONTROL)) {
        if ((batch->attributes & BATCH_TRANSACTIONAL) && producer->first_offset < 0)
            producer->first_offset = batch->base_offset;
    } else if (txn_marker_read(batch, &marker)) {
        if (producer->first_offset >= 0)
            vec_push(&replay->txns, ((struct replayed_txn){producer->id, producer->first_offset,
                                                           batch->base_offset, !marker.commit}));
        if (producer->first.marker_offset == INT64_MAX)
            producer->first = (struct replayed_txn){producer->id, producer->first_offset, batch->base_offset,
                                                    !marker.commit};
        producer->first_offset = -1;
        producer->coordinator_epoch = marker.coordinator_epoch;
    }
}

static void replay_init(struct replay *replay, const struct machine *machine, const struct plog *log)
{
    struct log_walk walk;
    *replay = (struct replay){.world = machine->world, .host = machine->host, .log = log};
    log_walk_init(&walk, machine, log, log->start_offset);
    while (log_walk_next(&walk))
        if (walk.batch.producer_id >= 0)
            note_batch(replay, &walk.batch);
    for (size_t i = 0; i < replay->producers.count; i++) {
        const struct replayed_producer *producer = &replay->producers.items[i];
        if (producer->first_offset >= 0)
            vec_push(&replay->txns,
                     ((struct replayed_txn){producer->id, producer->first_offset, INT64_MAX, false}));
    }
}

static void replay_free(struct replay *replay)
{
    vec_free(&replay->producers);
    vec_free(&replay->txns);
}

static _Noreturn void fail(const struct replay *replay, const char *what, int64_t producer_id, int64_t offset)
{
    world_fail(replay->world, "I5", "%s: %s %s (producer %lld, offset %lld)", replay->host, replay->log->dir,
               what, (long long)producer_id, (long long)offset);
}

static bool has_txn(const struct replay *replay, struct replayed_txn wanted)
{
    if (wanted.marker_offset < replay->log->start_offset)
        return true;
    if (wanted.first_offset < replay->log->start_offset) {
        const struct replayed_producer *producer = find_producer(replay, wanted.producer_id);
        struct replayed_txn first =
            producer ? producer->first : (struct replayed_txn){.marker_offset = INT64_MAX};
        return first.marker_offset == wanted.marker_offset && first.aborted == wanted.aborted;
    }

    for (size_t i = replay->txns.count; i > 0; i--) {
        const struct replayed_txn *txn = &replay->txns.items[i - 1];
        if (txn->producer_id == wanted.producer_id && txn->first_offset == wanted.first_offset)
            return txn->marker_offset == wanted.marker_offset && txn->aborted == wanted.aborted;
    }
    return false;
}

static void check_producers(const struct replay *replay)
{
    const struct producer *producer;
    for (size_t at = 0; map_next(&replay->log->producers.by_id, &at, &producer);) {
        const struct replayed_producer *replayed = find_producer(replay, producer->id);
        bool is_same = replayed && producer->coordinator_epoch == replayed->coordinator_epoch;
        if (is_same || excused(replay->log->start_offset > 0 &&
                                   (!replayed || replayed->first.marker_offset == INT64_MAX),
                               "I5: a producer's markers may be deleted"))
            continue;
        if (!replayed)
            fail(replay, "remembers a producer of which it has no batch", producer->id, -1);

        /* A log is opened before the metadata tells it of a promotion, which its snapshot may have passed. */
        bool is_new_producer =
            replay->world->source && replay->log->producers_provisional && producer->coordinator_epoch == -1;
        if (!excused(is_new_producer, "I5: a log was opened before it learned of a promotion"))
            fail(replay, "remembers another coordinator epoch than the last marker has", producer->id, -1);
    }
}

/* What holds the last stable offset back: open transactions, and those whose marker is not replicated. */
static void check_unstable(const struct replay *replay, int64_t high_watermark)
{
    const struct producers *producers = &replay->log->producers;
    int64_t first_unstable = producers_first_unstable(producers);
    for (size_t i = 0; i < producers->open.count; i++) {
        const struct open_txn *open = &producers->open.items[i];
        if (!has_txn(replay, (struct replayed_txn){open->producer_id, open->first_offset, INT64_MAX, false}))
            fail(replay, "lists a transaction as open that is not", open->producer_id, open->first_offset);
    }
    for (size_t i = 0; i < producers->unreplicated.count; i++) {
        const struct ended_txn *ended = &producers->unreplicated.items[i];
        if (!has_txn(replay, (struct replayed_txn){ended->producer_id, ended->first_offset,
                                                   ended->last_offset, ended->aborted}))
            fail(replay, "waits for a marker that it does not have", ended->producer_id, ended->last_offset);
    }
    for (size_t i = 0; i < replay->txns.count; i++) {
        const struct replayed_txn *txn = &replay->txns.items[i];
        if (txn->marker_offset >= high_watermark && txn->first_offset < first_unstable)
            fail(replay, "lets the last stable offset pass an undecided transaction", txn->producer_id,
                 txn->first_offset);
    }
}

struct span { /* Transactions that begin before `first_end` and have their marker in [from, to). */
    int64_t first_end, from, to;
};

/* Returns the next entry of which records are left, or NULL. */
static const struct aborted_txn *next_listed(const struct replay *replay, const aborted_list *list,
                                             size_t *index)
{
    int64_t start = replay->log->start_offset;
    while (*index < list->count) {
        const struct aborted_txn *listed = &list->items[(*index)++];
        if (!has_txn(replay, (struct replayed_txn){listed->producer_id, listed->first_offset,
                                                   listed->last_offset, true}))
            fail(replay, "lists a transaction as aborted that is not", listed->producer_id,
                 listed->first_offset);

        if (listed->first_offset >= start ||
            (listed->last_offset >= start &&
             find_producer(replay, listed->producer_id)->first.first_offset >= 0))
            return listed;
    }
    return NULL;
}

static void check_aborted(const struct replay *replay, const aborted_list *list, struct span span)
{
    size_t index = 0;
    for (size_t i = 0; i < replay->txns.count; i++) {
        const struct replayed_txn *txn = &replay->txns.items[i];
        if (!txn->aborted || txn->first_offset >= span.first_end || txn->marker_offset < span.from ||
            txn->marker_offset >= span.to)
            continue;
        const struct aborted_txn *listed = next_listed(replay, list, &index);
        if (!listed || listed->producer_id != txn->producer_id || listed->last_offset != txn->marker_offset)
            fail(replay, "does not list this aborted transaction in its place", txn->producer_id,
                 txn->first_offset);
    }
    const struct aborted_txn *extra = next_listed(replay, list, &index);
    if (extra)
        fail(replay, "lists an aborted transaction out of its place", extra->producer_id,
             extra->first_offset);
}

void replay_check_txns(const struct machine *machine, const struct plog *log, int64_t high_watermark)
{
    struct replay replay;
    replay_init(&replay, machine, log);
    check_producers(&replay);
    check_unstable(&replay, high_watermark);
    for (size_t i = 0; i < log->segments.count; i++) {
        const struct segment *segment = log->segments.items[i];
        int64_t end = i + 1 < log->segments.count ? log->segments.items[i + 1]->base : INT64_MAX;
        if (segment->aborted_loaded)
            check_aborted(&replay, &segment->aborted, (struct span){INT64_MAX, segment->base, end});
    }
    replay_free(&replay);
}

void replay_check_fetch(const struct machine *machine, struct plog *log, int64_t from, int64_t to)
{
    struct replay replay;
    aborted_list list = {0};
    replay_init(&replay, machine, log);
    if (plog_aborted(log, from, to, &list))
        fail(&replay, "cannot read its aborted transactions", -1, from);
    check_aborted(&replay, &list, (struct span){to, from, INT64_MAX});
    vec_free(&list);
    replay_free(&replay);
}
