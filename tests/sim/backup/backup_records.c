/*
 * backup_records.c - V1 to V4, V6 and V10: a restored partition against the committed records; see backup.h.
 *
 *   V3  a compacted topic lacks a record only for a later one of its key that is from before the cut and
 *       stays committed; no deleted key comes back
 *   V4  a transaction is committed in all of its partitions or in none, and none stays open
 */
#include "common/crc32c.h"
#include "protocol/record_iter.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/storage/keys.h"
#include "tests/sim/tier/tier.h"
#include "tests/sim/txn/markers.h"

struct restored_part { /* Of a transaction. */
    const char *name;
    int64_t offset;
    bool is_committed;
};

struct comparing {
    struct restored_log *log;
    const struct world *world;
    const struct history *history;
    int64_t cut_ms, due_ms, latest_ms;
    size_t index;     /* Of the committed batch that was found last. */
    VEC(size_t) open; /* Restored batches with records, and no marker after them yet. */
    bool *has_record; /* By offset. */
};

static bool next_batch(const struct restored_log *log, size_t *at, struct record_batch *batch)
{
    if (*at == log->batches.size)
        return false;

    if (batch_view(log->batches.data + *at, log->batches.size - *at, batch) || !batch_crc_ok(batch))
        world_fail(log->restoring->world, "V1", "%s-%d is restored with a corrupt batch", log->topic->name,
                   log->place.index);
    *at += (size_t)batch->size;
    return true;
}

bool backup_batch_counts(const struct restored_log *log, size_t index)
{
    const struct noted_batch *noted = &log->noted->batches.items[index];
    const struct committed *marker = &log->history->batches.items[noted->marker];
    if (noted->producer_id < 0)
        return true;

    /* After a shutdown, the coordinator's decision stands in for a marker that is not committed. */
    if (!noted->marker || marker->base >= log->end)
        return log->restoring->cut->is_shut_down && log->outcomes[index] == OUTCOME_COMMITTED;
    return log->history->batches.items[index].fate == FATE_COMMITTED &&
           marker->max_timestamp < log->restoring->cut->cut_ms;
}

/* ---- V1: what is restored ---- */

static void end_transaction(struct comparing *self, const struct record_batch *batch)
{
    struct txn_marker marker;
    bool commits = txn_marker_read(batch, &marker) && marker.commit;

    for (size_t i = self->open.count; i-- > 0;) {
        size_t index = self->open.items[i];
        const struct committed *known = &self->history->batches.items[index];
        if (known->producer_id != batch->producer_id)
            continue;

        vec_remove(&self->open, i);
        self->log->outcomes[index] = commits ? OUTCOME_COMMITTED : OUTCOME_ABORTED;
    }
}

static void check_outcomes(const struct comparing *self)
{
    const struct restored_log *log = self->log;
    for (size_t i = 0; i < self->history->batches.count; i++) {
        const struct committed *known = &self->history->batches.items[i];
        bool commits = log->outcomes[i] == OUTCOME_COMMITTED;
        bool counts = backup_batch_counts(log, i);
        int64_t ended_ms = log->noted->batches.items[log->noted->batches.items[i].marker].at_ms;

        /* A cluster that starts again may lose a decision that was uploaded and not committed. */
        bool may_be_decided = log->restoring->cut->is_shut_down && counts &&
                              (known->fate == FATE_OPEN || ended_ms >= self->due_ms);
        if (commits && known->fate != FATE_COMMITTED &&
            !excused(may_be_decided, "V1: a shutdown may have uploaded an uncommitted decision"))
            world_fail(self->world, "V1", "%s: a restore commits the batch at %lld, which was not",
                       self->history->name, (long long)known->base);
        if (log->outcomes[i] && commits != counts &&
            !excused(!log->is_promised,
                     "V4: an outcome differs in a partition that the cut does not promise"))
            world_fail(self->world, "V4", "%s: a restore %s the batch at %lld, against the rule of its cut",
                       self->history->name, commits ? "commits" : "aborts", (long long)known->base);
    }
}

static bool has_committed_records(struct comparing *self, const struct record_batch *batch)
{
    const struct committed *known = &self->history->batches.items[self->index];
    struct record_iter iter;
    struct record record;
    if (known->crc == batch->crc) {
        memset(self->has_record + known->base, true, (size_t)(known->next - known->base));
        return true;
    }

    bool is_same = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX) == OK && self->history->compacted;
    while (is_same && record_next(&iter, &record)) {
        is_same = keys_at(self->history, record.offset).crc ==
                  crc32c(0, record.rest.data, (size_t)record.rest.size);
        self->has_record[record.offset] = true;
    }
    record_iter_free(&iter);
    return is_same;
}

static bool is_committed(struct comparing *self, const struct record_batch *batch)
{
    const struct history *history = self->history;
    while (self->index < history->batches.count &&
           history->batches.items[self->index].base < batch->base_offset)
        self->index++;
    if (self->index == history->batches.count)
        return false;

    const struct committed *known = &history->batches.items[self->index];
    const struct noted_batch *noted = &self->log->noted->batches.items[self->index];
    if (known->base != batch->base_offset || known->next != batch_next_offset(batch) ||
        known->epoch != batch->leader_epoch || noted->is_marker != ((batch->attributes & BATCH_CONTROL) != 0))
        return false;
    if (noted->is_marker)
        return noted->producer_id == batch->producer_id;

    if (noted->producer_id >= 0 && batch->count > 0 && known->next > self->log->start)
        vec_push(&self->open, self->index);
    return has_committed_records(self, batch);
}

/* A shutdown uploads up to the log end offset, and a leader may have died before its commits were seen. */
static bool may_be_uncommitted(const struct comparing *self, int64_t offset)
{
    const struct restored_log *log = self->log;
    const struct committed *known = truth_batch(self->world, log->place, offset);
    if (!known)
        return excused(log->known->tail, "V1: a shutdown uploaded uncommitted records") ||
               excused(truth_may_go_on(self->world, log->place),
                       "V1: a leader may have committed unseen records");

    int64_t at_ms = log->noted->batches.items[known - self->history->batches.items].at_ms;
    return excused(log->known->tail && at_ms + self->world->plan.skew_ms >= log->restoring->cut->closed_ms,
                   "V1: other records were committed after a shutdown");
}

static void check_batches(struct comparing *self)
{
    struct restored_log *log = self->log;
    struct record_batch batch;
    int64_t next = 0;

    for (size_t at = 0; next_batch(log, &at, &batch); next = batch_next_offset(&batch)) {
        bool is_marker = batch.attributes & BATCH_CONTROL;
        bool is_known = batch.base_offset >= log->end || is_committed(self, &batch);
        if (!is_known && may_be_uncommitted(self, batch.base_offset))
            log->end = batch.base_offset;
        else if (batch.base_offset < next ||
                 (!is_known &&
                  !excused(is_marker && !log->is_promised,
                           "V1: an unknown marker in a partition that the cut does not promise")))
            world_fail(self->world, "V1", "%s: the restored batch at %lld is not the committed one",
                       self->history->name, (long long)batch.base_offset);

        if (is_marker && batch.count > 0)
            end_transaction(self, &batch);
    }

    if (self->open.count)
        world_fail(self->world, "V4", "%s: a restore leaves the transaction at %lld open",
                   self->history->name, (long long)self->history->batches.items[self->open.items[0]].base);
}

/* Its history forks, so a restore may have any one branch. */
static void check_branch(const struct restored_log *log)
{
    const struct world *world = log->restoring->world;
    const struct branch *last = NULL;
    struct record_batch batch;

    for (size_t at = 0; next_batch(log, &at, &batch);) {
        const struct branch *branch = unclean_identify(world->truth->unclean, &batch, "a restore");
        if (branch && last && !branch_has(branch, last) && branch_at(branch, last->batch.next - 1))
            world_fail(world, "V1", "%s is restored with records of two histories before and after %lld",
                       log->topic->name, (long long)last->batch.next);
        last = branch ? branch : last;
    }
}

static bool is_same_batch(const struct record_batch *a, const struct record_batch *b, bool is_compacted)
{
    return batch_next_offset(a) == batch_next_offset(b) && a->leader_epoch == b->leader_epoch &&
           a->producer_id == b->producer_id &&
           (a->crc == b->crc ||
            excused(is_compacted, "V1: a marker or compacted batch differs from the leader's"));
}

/* An unclean election or a crash may bring back records that a leader has deleted, also from the backup. */
static int64_t first_due_offset(const struct restored_log *log, const struct plog *local)
{
    int64_t deleted = log->noted->starts.count ? vec_last(&log->noted->starts).offset : 0;

    return log->start > local->start_offset && log->start <= deleted ? log->start : local->start_offset;
}

/* For a partition without a single history. Its base may be of a replica that has compacted more or less. */
static void compare_with_leader(const struct restored_log *log)
{
    const struct world *world = log->restoring->world;
    const struct topic *topic = image_topic_by_id(brokers_image(world), log->place.topic_id);
    const struct machine *machine = &world->machines[topic->partitions[log->place.index].leader];
    const struct plog *local =
        replicas_find(&broker_node(machine)->replicas, topic->id, log->place.index)->log;
    bool is_compacted = local->config.compact || local->clean_offset > local->start_offset;
    int64_t start = first_due_offset(log, local);
    struct record_batch batch = {.base_offset = -1};
    struct log_walk walk;
    size_t at = 0;
    if (log->known->end != local->end_offset || log->start > start)
        world_fail(world, "V2", "%s-%d is restored from %lld to %lld, and its leader has %lld to %lld",
                   topic->name, log->place.index, (long long)log->start, (long long)log->known->end,
                   (long long)local->start_offset, (long long)local->end_offset);

    for (log_walk_init(&walk, machine, local, start); log_walk_next(&walk);) {
        while (batch.base_offset < walk.batch.base_offset && next_batch(log, &at, &batch))
            continue;

        bool is_found = batch.base_offset == walk.batch.base_offset;
        bool may_differ = is_compacted || (batch.attributes & BATCH_CONTROL);
        if (is_found ? !is_same_batch(&batch, &walk.batch, may_differ)
                     : !excused(is_compacted, "V1: a compacted backup lacks a batch of its leader"))
            world_fail(world, "V1", "%s-%d is not restored with its leader's batch at %lld", topic->name,
                       log->place.index, (long long)walk.batch.base_offset);
    }
}

/* ---- what is not restored ---- */

/* Retention goes on in the store while the cut stands still (broker/services/backup/backup_trim.c). */
static bool may_be_trimmed(const struct comparing *self)
{
    const struct world *world = self->world;
    const struct noted_log *noted = self->log->noted;
    int64_t now_ms = world_wall_ms(world);
    bool is_cut_old = now_ms - self->latest_ms > 2 * world->plan.tier.upload_ms;

    for (size_t i = 0; is_cut_old && plan_has(&world->plan, WITH_RETENTION) && i < noted->starts.count; i++)
        if (noted->starts.items[i].offset >= self->log->start)
            return now_ms - noted->starts.items[i].at_ms >= world->plan.backup.delete_delay_ms;
    return false;
}

/* A tiered partition's start is the one in its newest checkpoint, or follows the segments that have expired.
 */
static void check_start(const struct comparing *self)
{
    const struct restored_log *log = self->log;
    int64_t deleted = log->known->is_backup ? 0 : deletions_start(self->world, log->place);
    for (size_t i = 0; log->known->is_backup && i < log->noted->starts.count; i++)
        if (log->noted->starts.items[i].at_ms < self->latest_ms)
            deleted = log->noted->starts.items[i].offset;

    /* While it was tiered, its start could be beyond that of any replica's log. */
    if (log->start > deleted &&
        !excused(log->start <= tier_start(self->world, log->place, 0),
                 "V6: the start is that of tiered storage") &&
        !excused(may_be_trimmed(self), "V6: records have expired while the cut stood still"))
        world_fail(self->world, "V6", "%s is restored from %lld on, and it started at %lld at the cut",
                   self->history->name, (long long)log->start, (long long)deleted);
}

static void check_whole(const struct comparing *self, size_t index)
{
    struct restoring *restoring = self->log->restoring;
    const struct noted_batch *noted = &self->log->noted->batches.items[index];
    const struct committed *known = &self->history->batches.items[index];
    struct restored_part part = {self->history->name, known->base, backup_batch_counts(self->log, index)};
    int64_t since_ms = image_backup_since_ms(restoring->cut->settings.image);
    bool is_aborted = known->fate == FATE_ABORTED && !part.is_committed;
    if (noted->producer_id < 0 || noted->is_marker || is_aborted ||
        excused(self->cut_ms <= since_ms, "V4: the cut is from before the backup was enabled"))
        return;

    int64_t ended_ms = self->log->noted->batches.items[noted->marker].at_ms;
    if (noted->marker && ended_ms + self->world->plan.skew_ms < self->due_ms && !part.is_committed)
        world_fail(self->world, "V2",
                   "%s: the transaction at %lld was committed before the cut, and is aborted", part.name,
                   (long long)part.offset);
    if (noted->transaction < 0)
        return;

    if (restoring->demand == RESTORE_SHUT_DOWN && !part.is_committed &&
        markers_has_commit(self->world, noted->producer_id, noted->transaction))
        world_fail(self->world, "V10",
                   "%s: the commit of the transaction at %lld was decided, and it is aborted", part.name,
                   (long long)part.offset);

    const struct restored_part *other = map_get_int(&restoring->transactions, noted->transaction);
    if (!other)
        map_put_int(&restoring->transactions, noted->transaction,
                    memcpy(arena_alloc(&restoring->arena, sizeof part), &part, sizeof part));
    else if (other->is_committed != part.is_committed)
        world_fail(self->world, "V4", "a restore %s a transaction at %lld of %s, and not at %lld of %s",
                   part.is_committed ? "commits" : "aborts", (long long)part.offset, part.name,
                   (long long)other->offset, other->name);
}

struct key_notes {      /* Of the records after some offset. */
    bool is_superseded; /* One of them counts, and was committed before the cut. */
    bool is_deleted;    /* The last one that counts is a tombstone that is not restored. */
    bool has_later;     /* One of them counts. */
};

static void check_record(const struct comparing *self, struct key_notes *keys, size_t index, int64_t offset)
{
    struct keyed record = keys_at(self->history, offset);
    struct key_notes *key = &keys[record.key];
    bool is_early = self->log->noted->batches.items[index].at_ms < self->latest_ms;
    bool is_restored = self->has_record[offset];

    if (!is_restored && !key->is_superseded && !(record.is_tombstone && is_early))
        world_fail(self->world, "V3",
                   "%s: a restore lacks the record at %lld, the last of its key at the cut",
                   self->history->name, (long long)offset);
    if (is_restored && key->is_deleted && !record.is_tombstone)
        world_fail(self->world, "V3", "%s: a restore has the record at %lld without its key's tombstone",
                   self->history->name, (long long)offset);

    key->is_deleted = !is_restored && (key->is_deleted || !key->has_later);
    key->is_superseded |= is_early;
    key->has_later = true;
}

static void check_missing(const struct comparing *self)
{
    const struct restored_log *log = self->log;
    const struct history *history = self->history;
    struct key_notes *keys = mem_zalloc((history->latest.count + 1) * sizeof *keys);
    int64_t start = log->start;
    if (!log->known->is_backup && deletions_start(self->world, log->place) > start)
        start = deletions_start(self->world, log->place);

    for (size_t i = history->batches.count; i-- > 0 && history->batches.items[i].next > start;) {
        const struct committed *known = &history->batches.items[i];
        const struct noted_batch *noted = &log->noted->batches.items[i];
        bool is_late =
            log->restoring->cut->is_past && noted->producer_id < 0 && known->next > log->known->late;
        bool is_beyond = known->next > log->end || is_late;
        bool has_gap =
            !is_beyond && !history->compacted && !noted->is_marker && !self->has_record[known->base];
        if (has_gap || (is_beyond && noted->at_ms < self->due_ms && !noted->is_marker))
            world_fail(self->world, "V2", "%s: a restore to %lld lacks the batch at %lld, of the time %lld",
                       history->name, (long long)self->cut_ms, (long long)known->base,
                       (long long)noted->at_ms);

        check_whole(self, i);
        if (is_beyond || !history->compacted || noted->is_marker || !backup_batch_counts(log, i))
            continue;
        for (int64_t offset = known->next; offset-- > known->base && offset >= start;)
            check_record(self, keys, i, offset);
    }
    mem_free(keys);
}

void backup_check_records(struct restored_log *log)
{
    struct world *world = log->restoring->world;
    if (unclean_is_at(world, log->place))
        check_branch(log);
    if (!log->history && log->known->is_backup && log->restoring->demand == RESTORE_CAUGHT_UP)
        compare_with_leader(log);
    if (excused(!log->history, "V2: the partition has no single history (also V3 to V6)"))
        return;

    log->end = log->known->end;
    log->outcomes = mem_zalloc((log->history->batches.count + 1) * sizeof *log->outcomes);

    struct comparing self = {.log = log,
                             .world = world,
                             .history = log->history,
                             .cut_ms = log->restoring->cut->cut_ms,
                             .latest_ms =
                                 backup_latest_time_of(log->restoring->world, log->restoring->cut->cut_ms),
                             .due_ms = log->restoring->due_ms,
                             .has_record = mem_zalloc((size_t)log->history->end + 1)};
    check_batches(&self);
    check_outcomes(&self);
    if (log->is_promised) {
        check_start(&self);
        check_missing(&self);
    }
    if (log->is_promised && log->known->is_backup && log->batches.size)
        world_exercise(world, WITH_BACKUP);

    vec_free(&self.open);
    mem_free(self.has_record);
}
