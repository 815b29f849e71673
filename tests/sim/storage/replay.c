/*
 * replay.c - does a log know of its producers what its batches say (I2)? See platter.h.
 *
 * It is asked whenever that knowledge was made anew or begins to count: after a start, a cut, compaction, and
 * of a new leader. A log may know more than is left in it, by a snapshot; never less, and nothing else.
 *
 *   I2  after a restart, a truncation, compaction or an election, a log's producer state matches its
 *       batches, also those in the store, unless it waits for their snapshot
 */
#include "tests/sim/storage/platter.h"

#include "tests/sim/excuses.h"

enum { REPEATABLE = 5 }; /* So many batches a client may send again. */

struct written { /* By one producer, in his latest epoch. */
    int64_t id;
    int16_t epoch;
    int64_t open_from; /* -1: no transaction is open. */
    int64_t ended_at;  /* His last end marker; -1: none. */
    int64_t count;
    struct producer_batch last[REPEATABLE]; /* A ring. */
};
typedef VEC(struct written) written_list;

static struct written *find_written(const written_list *all, int64_t id)
{
    for (size_t i = all->count; i > 0; i--)
        if (all->items[i - 1].id == id)
            return &all->items[i - 1];
    return NULL;
}

static void note_batch(written_list *all, const struct record_batch *batch)
{
    if (!find_written(all, batch->producer_id))
        vec_push(all,
                 ((struct written){.id = batch->producer_id, .epoch = -1, .open_from = -1, .ended_at = -1}));
    struct written *written = find_written(all, batch->producer_id);
    bool ends = batch->attributes & BATCH_CONTROL;

    /*
     * An epoch falls only in a mirror, as I1 checks: its source has lost the later one, and has deleted the
     * records that would show the truncation. The producer goes on in the epoch of its last records.
     */
    if (ends ? batch->producer_epoch > written->epoch : batch->producer_epoch != written->epoch) {
        written->epoch = batch->producer_epoch;
        written->count = 0;
    }
    if (ends) {
        written->open_from = -1;
        written->ended_at = batch->base_offset;
    } else if ((batch->attributes & BATCH_TRANSACTIONAL) && written->open_from < 0) {
        written->open_from = batch->base_offset;
    }
    if (!ends && batch->base_sequence >= 0)
        written->last[written->count++ % REPEATABLE] = (struct producer_batch){
            .first_sequence = batch->base_sequence, .last_offset = batch_last_offset(batch)};
}

/* Where there are gaps, later ones that are gone may have taken its place. */
static bool remembers(const struct producer *producer, const struct producer_batch *batch, bool gaps)
{
    int32_t later = 0;
    for (int32_t i = 0; i < producer->batch_count; i++) {
        if (producer->batches[i].last_offset == batch->last_offset)
            return producer->batches[i].first_sequence == batch->first_sequence;
        later += producer->batches[i].last_offset > batch->last_offset;
    }
    return excused(gaps && later >= REPEATABLE,
                   "I2: removed batches may have displaced a producer's last ones");
}

/* One that was compacted is open again when the power takes its end marker, and its first batches are gone.
 */
static bool knows_transaction(const struct producer *producer, const struct written *written, bool gaps,
                              int64_t start)
{
    int64_t first = producer->txn_first_offset;
    return first == written->open_from || excused((gaps || first < start) && first > written->ended_at &&
                                                      (written->open_from < 0 || first < written->open_from),
                                                  "I2: a transaction's first batches may be removed");
}

/* NULL: nothing. */
static const char *find_lacking(const struct producer *producer, const struct written *written, bool gaps,
                                int64_t start)
{
    if (!producer)
        return "that there is such a one";
    if (!knows_transaction(producer, written, gaps, start))
        return "where his open transaction begins, or that there is none";
    /* A leader whose copy began after the producer's last batch takes a late marker of any epoch, as in
     * Kafka. */
    if (excused(producer->epoch > written->epoch && start > 0 && written->count == 0,
                "I2: a late marker follows deleted batches of a later epoch"))
        return NULL;
    if (producer->epoch != written->epoch)
        return excused(gaps && producer->epoch > written->epoch,
                       "I2: a later epoch in a log that may have gaps")
                   ? NULL
                   : "his epoch";
    for (int64_t i = 0; i < written->count && i < REPEATABLE; i++)
        if (!remembers(producer, &written->last[i], gaps))
            return "one of his last batches";
    return NULL;
}

void replay_check(const struct world *world, const struct machine *machine, const struct plog *log, bool gaps)
{
    written_list all = {0};
    const struct producer *producer;
    struct log_walk walk;
    log_walk_init(&walk, machine, log, log->start_offset);
    /* A mirror may get an empty marker from its source, and learns nothing from it. */
    while (log_walk_next(&walk))
        if (walk.batch.producer_id >= 0 && walk.batch.leader_epoch >= log->config.promoted_epoch &&
            !(world->source && batch_is_empty_marker(&walk.batch)))
            note_batch(&all, &walk.batch);
    if (excused(log->config.promoted_epoch && !all.count, "I2: a promoted log has no producer of its own"))
        return; /* It forgets the source's producers with its first batch after the promotion, at the latest.
                 */
    for (size_t i = 0; i < all.count; i++) {
        const char *lacking = find_lacking(producers_find(&log->producers, all.items[i].id), &all.items[i],
                                           gaps, log->start_offset);
        if (lacking)
            world_fail(world, "I2", "%s: of the producer %lld, %s does not know %s", machine->host,
                       (long long)all.items[i].id, log->dir, lacking);
    }
    for (size_t at = 0; map_next(&log->producers.by_id, &at, &producer);) {
        const struct written *written = find_written(&all, producer->id);
        int64_t known = producer->batch_count ? producer->batches[producer->batch_count - 1].last_offset : -1;
        int64_t last =
            written && written->count ? written->last[(written->count - 1) % REPEATABLE].last_offset : -1;
        if (known >= log->end_offset ||
            (known >= log->start_offset && known != last &&
             !excused(gaps, "I2: another last batch in a log that may have gaps")))
            world_fail(world, "I2", "%s: %s remembers a batch of the producer %lld at %lld, and has none",
                       machine->host, log->dir, (long long)producer->id, (long long)known);
    }
    vec_free(&all);
}
