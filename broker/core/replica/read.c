/* read.c - what consumers and followers get to see; see partition.h. */
#include "broker/core/replica/replicas.h"

#include "broker/core/replica/mirrored.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "common/bugs.h"
#include "storage/proof.h"

static int16_t check_reader(const struct partition *partition, const struct read_want *want)
{
    int16_t error = partition_check_leader(partition, want->leader_epoch);
    bool any = want->any_replica || want->replica_id == -2;
    if (error == KE_NOT_LEADER_OR_FOLLOWER && any && partition->role == PARTITION_FOLLOWER)
        return KE_NONE;
    return error;
}

/* Are there damaged records up to `offset` that no other replica could replace? Nobody copies past them. */
static bool is_barred(const struct plog *log, int64_t offset)
{
    for (size_t i = 0; i < log->rotten.count; i++)
        if (log->rotten.items[i].retry_ms && log->rotten.items[i].offset <= offset)
            return true;
    return false;
}

/*
 * Each replica deletes by its own clock and its own segments, so a leader may be the last to have records. If
 * they rot, a follower that catches up had better begin where those in sync do than stay out for ever. Yields
 * that offset; -1: there is none behind `offset`.
 */
static int64_t way_around(const struct partition *partition, int64_t offset)
{
    int64_t least = INT64_MAX;
    for (int32_t i = 0; i < partition->isr.count; i++) {
        const struct follower *other = &partition->isr.followers[i];
        if (other->member && other->start_offset < least)
            least = other->start_offset;
    }
    return least > offset && least != INT64_MAX && is_barred(partition->log, offset) ? least : -1;
}

static bool is_counted_on(const struct partition *partition, const struct read_want *want)
{
    return meta_counts_on(&partition->state, want->replica_id) ||
           isr_counts_on(&partition->isr, want->replica_id, want->replica_epoch);
}

/*
 * All records of this follower were deleted, and none is left to tell of which history they were. After an
 * unclean election this log may have others in their place, which it would lack for ever: so it begins where
 * this one does. Not if it may have to lead, since an offset must never be given to two records; nor once it
 * was believed to have them, as it may be joining those in sync; nor if it would never get back here.
 */
static bool begins_too_late(const struct partition *partition, const struct read_want *want)
{
    return want->last_epoch < 0 && want->replica_id >= 0 && want->offset == want->replica_start &&
           want->offset > partition->log->start_offset && !is_barred(partition->log, want->offset - 1) &&
           !is_counted_on(partition, want);
}

/*
 * Under the last leader this follower has moved on to the start offset of a mirror's source, which has
 * deleted all that this log has. It may have to lead, so it goes back to this log's end and not to its start.
 */
static bool has_skipped_ahead(const struct partition *partition, const struct read_want *want)
{
    return partition->mirror.phase != PHASE_LOCAL && want->replica_id >= 0 && want->last_epoch < 0 &&
           want->offset == want->replica_start && want->offset > partition->log->end_offset &&
           is_counted_on(partition, want);
}

/*
 * This log begins where the follower's ends, and knows nothing of his epoch any more. His records go in any
 * case. But if they were another history, he would keep a transaction open for ever whose end he has missed.
 */
static bool is_beyond_checking(const struct partition *partition, const struct read_want *want)
{
    const struct plog *log = partition->log;
    return want->replica_id >= 0 && want->offset == log->start_offset && want->replica_start >= 0 &&
           want->replica_start < want->offset && want->last_epoch >= 0 && log->epochs.list.count &&
           want->last_epoch < log->epochs.list.items[0].epoch && !is_counted_on(partition, want);
}

/* KIP-595, KIP-320: does the reader's last record belong to the same history as this log? */
static int16_t check_history(const struct partition *partition, const struct read_want *want,
                             struct read_result *result)
{
    const struct plog *log = partition->log;
    if (has_bug(BUG_RENAMED_UNREAD) && want->replica_id < 0 && partition->number != partition->first_number)
        return KE_OFFSET_OUT_OF_RANGE;
    if (has_skipped_ahead(partition, want)) {
        result->start_offset = log->end_offset;
        return KE_OFFSET_OUT_OF_RANGE;
    }
    bool too_late = begins_too_late(partition, want);
    if (want->last_epoch < 0 && !too_late)
        return KE_NONE;
    struct epoch_start common = mirrored_end_of_epoch(partition, want->last_epoch);
    if (too_late || common.epoch < 0 || want->offset < log->start_offset) {
        result->start_offset = want->replica_id >= 0 ? log->start_offset : -1;
        return KE_OFFSET_OUT_OF_RANGE;
    }
    common.offset = mirrored_common_end(partition, want, common.offset);
    if (is_beyond_checking(partition, want))
        common.offset = want->replica_start;
    result->diverged =
        (common.epoch < want->last_epoch || common.offset < want->offset) && !has_bug(BUG_HISTORY_UNCHECKED);
    if (has_bug(BUG_FORK_UNCHECKED) && partition->state.recovering && want->replica_id >= 0)
        result->diverged = false;
    result->common = common;
    return KE_NONE;
}

static bool is_replica(const struct partition *partition, const struct read_want *want)
{
    return want->replica_id < 0 || ids_has(&partition->state.replicas, want->replica_id);
}

/*
 * Where there are other replicas the client shall come again: one of them will help. What a follower has not
 * got the leader may have. Some clients start over when they hear that there is no such offset.
 */
static int16_t read_error(const struct partition *partition, int64_t offset, enum err err)
{
    bool behind = partition->role == PARTITION_FOLLOWER && offset > partition->log->end_offset;
    if (err != ERR_RANGE)
        return partition_proof_error(partition, err);
    return behind ? KE_OFFSET_NOT_AVAILABLE : KE_OFFSET_OUT_OF_RANGE;
}

/* Scrubbing finds one place in a segment at a time. */
static bool has_rot_beside(const struct plog *log, int64_t offset)
{
    int64_t base = log->segments.items[plog_segment_at(log, offset)]->base;
    for (size_t i = 0; i < log->rotten.count; i++)
        if (log->rotten.items[i].base == base)
            return true;
    return false;
}

/* A reader has come upon damage in the segment of `offset`, and waits. */
static void look_for_damage(struct partition *partition, int64_t offset)
{
    offset = offset > partition->log->start_offset ? offset : partition->log->start_offset;
    if (has_rot_beside(partition->log, offset))
        return;
    partition_suspect(partition, offset, offset + 1);
    if (partition_defers(partition))
        partition->report.reader_waits = true;
    else
        scrubbing_hurry(partition->replicas);
}

int16_t partition_proof_error(const struct partition *partition, enum err err)
{
    bool has_other_copy = partition->state.replicas.count != 1 ||
                          (partition->tier && tier_segment_count(&partition->tier->state) > 0);
    return err == ERR_CORRUPT && !has_other_copy ? KE_CORRUPT_MESSAGE : KE_KAFKA_STORAGE_ERROR;
}

int16_t partition_fail_proof(struct partition *partition, const struct proof *proof)
{
    int64_t offset = proof->limit - 1; /* Any of that segment will do. */
    int16_t error = partition_proof_error(partition, proof->err);
    if (proof->err == ERR_IO)
        partition_fail_dir(partition, proof->err);
    else
        look_for_damage(partition, offset);
    return error;
}

struct failed_proof {
    struct job job;
    struct replicas *replicas;
    struct partition_key key;
    uint64_t number;
    struct proof proof; /* Only where it failed, and why. */
};

static void on_failed_proof(struct job *job)
{
    struct failed_proof *failed = container_of(job, struct failed_proof, job);
    struct partition *partition = replicas_peek(failed->replicas, failed->key.id, failed->key.index);
    if (partition_defer_job(partition, job))
        return;
    if (partition && partition->number == failed->number && partition->log)
        partition_fail_proof(partition, &failed->proof);
    mem_free(failed);
}

void partition_post_failed_proof(struct loop *from, struct partition *partition, const struct proof *proof)
{
    if (partition->loop == from->number) {
        partition_fail_proof(partition, proof);
        return;
    }
    struct failed_proof *failed = mem_alloc(sizeof *failed);
    *failed = (struct failed_proof){.job = {.done = on_failed_proof},
                                    .replicas = partition->replicas,
                                    .key = {partition->topic_id, partition->index},
                                    .number = partition->number,
                                    .proof = {.limit = proof->limit, .err = proof->err}};
    loop_post(from, CONTROL_LOOP, &failed->job);
}

enum err partition_aborted(struct partition *partition, int64_t from, int64_t to, aborted_list *found)
{
    const struct tier_hooks *hooks = partition->replicas->tier_hooks;
    if (partition->tier && from < partition->log->start_offset && tier_covers(&partition->tier->state, from))
        return hooks->aborted(hooks->owner, partition, from, to, found);
    enum err err = has_bug(BUG_ABORTED_SHOWN) ? OK : plog_aborted(partition->log, from, to, found);
    if (err == ERR_IO)
        partition_fail_dir(partition, err);
    return err;
}

/* He has no room for records, or they have to come from the disk first. */
static bool is_put_off(struct partition *partition, const struct read_want *want, int64_t now_ms, bool *cold)
{
    if (want->offset < partition->log->start_offset)
        return false;
    bool has_room = want->max_bytes > 0 || want->whole_batch;
    *cold =
        has_room && partition_is_cold(partition, want->offset, want->inspects ? want->max_bytes : 0, now_ms);
    return *cold || !has_room;
}

static void read_local(struct partition *partition, const struct read_want *want, int64_t now_ms,
                       struct read_result *result)
{
    result->error =
        is_replica(partition, want) ? check_history(partition, want, result) : KE_UNKNOWN_LEADER_EPOCH;
    if (result->error)
        return;
    struct plog *log = partition->log;
    result->high_watermark = partition->isr.high_watermark;
    result->stable_offset = partition_stable_offset(partition);
    result->start_offset = log->start_offset;
    if (result->diverged)
        return;
    bool follower = want->replica_id >= 0;
    if (follower && want->offset <= log->end_offset && want->offset >= log->start_offset) {
        isr_on_fetch(&partition->isr, &(struct isr_fetch){.id = want->replica_id,
                                                          .offset = want->offset,
                                                          .start_offset = want->replica_start,
                                                          .broker_epoch = want->replica_epoch,
                                                          .leader_end = log->end_offset,
                                                          .full = want->full,
                                                          .disk_speed = want->disk_speed,
                                                          .now_ms = now_ms});
        partition_touch(partition);
    }
    int64_t limit = follower || has_bug(BUG_READ_TOO_FAR) ? log->end_offset
                    : want->committed_only && !has_bug(BUG_OPEN_SHOWN) && !has_bug(BUG_MIRROR_UNSTABLE)
                        ? result->stable_offset
                        : result->high_watermark;
    if (has_bug(BUG_FOLLOWER_AHEAD) && partition->role == PARTITION_FOLLOWER)
        limit = log->end_offset;
    if (has_bug(BUG_FOLLOWER_OPEN) && partition->role == PARTITION_FOLLOWER)
        limit = result->high_watermark;
    result->more = want->offset < limit;
    if (result->more && is_put_off(partition, want, now_ms, &result->cold))
        return;
    /* Who is in sync asks for what was written a moment ago. */
    bool careful = follower && !ids_has(&partition->state.isr, want->replica_id);
    struct plog_want range = {want->offset, limit, want->max_bytes, want->whole_batch, careful};
    enum err err = plog_read(log, &range, &result->slice);
    if (!err && careful && result->slice.size && move_is_filling(&partition->state, want->replica_id))
        moving_trim_slice(log, want->offset, &result->slice);
    if (err == ERR_IO)
        partition_fail_dir(partition, err);
    if (!err && result->slice.size && want->committed_only && !want->bare)
        err = partition_aborted(partition, want->offset,
                                plog_slice_end(log, want->offset, &result->slice, limit), &result->aborted);
    if (err == ERR_CORRUPT || err == ERR_MISSING)
        look_for_damage(partition, result->slice.base);
    if (follower && result->slice.size && !want->unsent &&
        isr_on_given(&partition->isr, want->replica_id, want->offset))
        partition_suspect(partition, want->offset, want->offset + 1);
    if (err) {
        file_unref(result->slice.file);
        result->slice = (struct plog_slice){0};
        result->error = read_error(partition, want->offset, err);
        result->high_watermark = result->stable_offset = -1;
        if (!follower) /* A follower learns from it where to start over. */
            result->start_offset = -1;
    }
    /* A follower checks for himself (follow.c), and all writers would wait with him. */
    result->unproved =
        !follower && result->slice.size && !has_bug(BUG_SENT_UNPROVED) &&
        (plog_is_fresh(log, want->offset, now_ms) ? partition->proves_fresh : partition->proves_old);
    int64_t around = err == ERR_CORRUPT && careful ? way_around(partition, want->offset) : -1;
    if (around >= 0) {
        result->error = KE_OFFSET_OUT_OF_RANGE;
        result->start_offset = around;
    }
}

void partition_read(struct partition *partition, const struct read_want *want, int64_t now_ms,
                    struct read_result *result)
{
    *result = (struct read_result){.high_watermark = -1, .stable_offset = -1, .start_offset = -1};
    result->error = check_reader(partition, want);
    if (result->error || (partition->tier && tiered_read(partition, want, result)))
        return;
    read_local(partition, want, now_ms, result);
    if (!partition->tier || !partition->log || result->start_offset < 0)
        return;
    if (want->replica_id < 0)
        result->start_offset = partition_start_offset(partition);
    else if (result->error == KE_OFFSET_OUT_OF_RANGE && want->offset < result->start_offset &&
             tier_covers(&partition->tier->state, result->start_offset - 1))
        result->error = KE_OFFSET_MOVED_TO_TIERED_STORAGE;
}

bool partition_is_unsure(const struct partition *partition)
{
    return partition->role == PARTITION_LEADER && partition->isr.high_watermark < partition->isr.epoch_start;
}

int16_t partition_find_offset(struct partition *partition, const struct offset_want *want,
                              struct plog_time *found)
{
    struct plog *log = partition->log;
    *found = (struct plog_time){-1, -1, -1};
    int16_t error = partition_check_leader(partition, want->leader_epoch);
    if (error == KE_NOT_LEADER_OR_FOLLOWER && want->replica_id == -2 && partition->role == PARTITION_FOLLOWER)
        error = KE_NONE;
    if (error)
        return error;
    if (partition->touched.next && partition->role == PARTITION_LEADER)
        partition_advance(partition); /* Who has no followers has committed what was written in this turn. */
    if (partition->touched.next)
        partition_publish(partition);
    int64_t watermark = partition->isr.high_watermark;
    int64_t limit = want->replica_id >= 0  ? log->end_offset
                    : want->committed_only ? partition_stable_offset(partition)
                                           : watermark;
    bool unsure = want->replica_id == -1 && partition_is_unsure(partition) && !has_bug(BUG_END_GUESSED);
    enum err err = OK;
    switch (want->timestamp) {
    case OFFSET_EARLIEST:
        found->offset = partition_start_offset(partition);
        found->epoch = tiered_start_epoch(partition);
        break;
    case OFFSET_LOCAL: found->offset = log->start_offset; break;
    case OFFSET_LATEST:
        if (unsure)
            return KE_OFFSET_NOT_AVAILABLE;
        found->offset = limit;
        found->epoch =
            partition->state.leader_epoch; /* As in Kafka, also if that offset is of an older one. */
        if (partition->mirror.phase == PHASE_COPYING) /* No batch will ever have that one. */
            found->epoch = epochs_last(&log->epochs);
        break;
    case OFFSET_TIERED:
    case OFFSET_PENDING: *found = tiered_offset(partition, want->timestamp); return KE_NONE;
    case OFFSET_MAX_TIMESTAMP:
        if (unsure)
            return KE_OFFSET_NOT_AVAILABLE;
        err = plog_find_latest(log, limit, found);
        if (!err && (error = tiered_search(partition, want->timestamp, found)))
            return error;
        break;
    default:
        if (want->timestamp < 0)
            return KE_UNSUPPORTED_VERSION;
        err = plog_find_time(log, want->timestamp, limit, found);
        if (!err && (error = tiered_search(partition, want->timestamp, found)))
            return error;
        if (unsure && !err && found->offset < 0) /* It may be among what was committed since. */
            return KE_OFFSET_NOT_AVAILABLE;
    }
    if (!err && found->offset >= 0 && found->epoch < 0)
        found->epoch = epochs_at(&log->epochs, found->offset);
    if (err == ERR_IO)
        partition_fail_dir(partition, err);
    if (err == ERR_CORRUPT || err == ERR_MISSING)
        look_for_damage(partition, found->offset);
    if (err)
        found->offset = -1;
    if (err == ERR_RECORD_SIZE)
        return KE_INVALID_RECORD;
    return err ? KE_KAFKA_STORAGE_ERROR : KE_NONE;
}

int16_t partition_end_of_epoch(struct partition *partition, int32_t leader_epoch, int32_t epoch,
                               struct epoch_start *end)
{
    *end = (struct epoch_start){-1, -1};
    int16_t error = partition_check_leader(partition, leader_epoch);
    if (!error)
        *end = mirrored_end_of_epoch(partition, epoch);
    if (!error && has_bug(BUG_EPOCH_ENDS_LATE))
        end->offset = partition->log->end_offset;
    if (!error && partition->tier)
        error = tiered_end_of_epoch(partition, epoch, end);
    return error;
}
