/* follow.c - taking in what the leader sent; see partition.h. */
#include "broker/core/replica/mirrored.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "storage/plog_rolling.h"

/*
 * How much of `data` is whole batches. Each is checked: a leader's rotten disk must not become ours.
 *
 * No checksum covers a batch's offset and epoch. To who is not in sync the leader vouches for those of the
 * first (plog_want.careful), so a new epoch waits for the next answer. So does the last batch if it stands
 * behind a gap: the others are held in place by those that follow.
 *
 * None is taken from an epoch after `epoch`, that of the leader who was asked. What he sends is read from his
 * file at the last moment. If he has become a follower meanwhile, the next leader's records may stand there,
 * and they may follow on others than those that this log has.
 */
static enum err find_whole(const uint8_t *data, size_t size, int32_t epoch, size_t *whole)
{
    struct record_batch batch;
    int64_t next = 0;
    enum err err = OK;
    *whole = 0;
    for (size_t at = 0; at < size && !(err = batch_view(data + at, size - at, &batch));) {
        if (!batch_crc_ok(&batch))
            return ERR_CORRUPT;
        if (at > 0 && batch.leader_epoch != epoch)
            return OK;
        if (batch.leader_epoch > epoch || batch.base_offset < next)
            return ERR_CORRUPT;
        *whole = at == 0 || batch.base_offset == next ? at + (size_t)batch.size : at;
        at += (size_t)batch.size;
        next = batch_next_offset(&batch);
        epoch = batch.leader_epoch;
    }
    return err == ERR_RANGE ? OK : err;
}

enum err batches_whole(const uint8_t *data, size_t size, size_t *whole)
{
    return find_whole(data, size, INT32_MAX, whole);
}

/*
 * Deleting records can make a leader's log begin in the middle of a batch. Whoever begins to copy there gets
 * all of it, so his log has to begin a little earlier.
 */
static enum err begin_with_batch(struct partition *partition, const uint8_t *data, size_t size)
{
    struct plog *log = partition->log;
    struct record_batch first;
    if (log->start_offset < log->end_offset || batch_view(data, size, &first) ||
        first.base_offset >= log->end_offset || batch_next_offset(&first) <= log->end_offset)
        return OK;
    enum err err = plog_restart(log, first.base_offset);
    partition->flushed_end = log->recovery_point;
    partition_publish(partition);
    return err;
}

static enum err return_to_end(struct partition *partition, int64_t end, enum err cause)
{
    enum err err = plog_restart(partition->log, end);
    partition->flushed_end = partition->log->recovery_point;
    partition_publish(partition);
    return err && cause != ERR_IO ? err : cause;
}

enum err partition_begin_at(struct partition *partition, int64_t offset)
{
    enum err err = plog_begin_restart(partition->log, offset);
    partition->isr.high_watermark = offset;
    partition->flushed_end = partition->log->recovery_point;
    partition_touch(partition);
    return err;
}

static void take_start(struct partition *partition, int64_t leader_start)
{
    struct plog *log = partition->log;
    if (leader_start > log->start_offset && leader_start <= log->end_offset &&
        !tiered_keeps_start(partition, leader_start))
        plog_cut_start(log, leader_start);
}

/* Only the records wait. It may lead in a moment, and must not serve what was deleted. */
static void await_roll(struct partition *partition, const struct intake *intake)
{
    partition->owes_roll = true;
    if (plog_roll_needs_flush(partition->log))
        replicas_flush(partition->replicas, partition, true);

    take_start(partition, intake->leader_start);
    if (partition->isr.high_watermark < partition->log->start_offset)
        partition->isr.high_watermark = partition->log->start_offset;
    partition_touch(partition);
}

enum err partition_copy(struct partition *partition, struct intake *intake, int64_t now_ms)
{
    struct plog *log = partition->log;
    const uint8_t *data = intake->data;
    int64_t end = log->end_offset;
    size_t whole;
    enum err err = find_whole(data, intake->size, partition->state.leader_epoch, &whole);
    intake->ask_again = !err && mirrored_awaits_repeat(partition, data, whole);
    /*
     * The leader has deleted all that this log has. It may have been another history, which nobody can tell
     * any more, so no file keeps it: a power failure could take the log back to an earlier start.
     */
    bool rolls = intake->leader_start == end && (log->start_offset < end || partition->owes_roll) &&
                 plog_active(log)->size > 0;
    intake->awaits_disk = !err && !intake->ask_again && rolls && !plog_prepare_roll(log);
    intake->ask_again |= intake->awaits_disk;
    if (intake->awaits_disk)
        await_roll(partition, intake);
    if (intake->ask_again)
        return OK;
    if (!err && whole)
        err = log_dir_begin_write(partition->dir, whole);
    bool writes = !err && whole;
    if (!err && rolls)
        err = plog_roll(log);
    if (!err)
        partition->owes_roll = false;
    if (!err && whole)
        err = begin_with_batch(partition, data, whole);
    if (!err && whole)
        err = journaling_append(partition, data, whole, now_ms);
    if (log->end_offset < end) /* The batch was not written, and an in-sync replica must not end earlier. */
        err = return_to_end(partition, end, err);
    if (writes)
        log_dir_end_write(partition->dir, whole);
    intake->taken_size = whole;
    intake->taken_count = log->end_offset - end;
    return err;
}

void partition_follow(struct partition *partition, const struct intake *intake)
{
    struct plog *log = partition->log;
    partition->old_watermark = intake->taken_size ? 0 : partition->old_watermark;
    traffic_count(&partition->traffic->replica_bytes_in, intake->taken_size);
    traffic_count(&partition->traffic->replica_records_in, (uint64_t)intake->taken_count);
    take_start(partition, intake->leader_start);
    int64_t watermark =
        intake->leader_watermark < log->end_offset ? intake->leader_watermark : log->end_offset;
    if (watermark > partition->isr.high_watermark || partition->isr.high_watermark > log->end_offset)
        partition->isr.high_watermark = watermark;
    partition_touch(partition);
}
