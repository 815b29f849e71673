/* mirrored.c - see mirrored.h. */
#include "broker/core/replica/mirrored.h"

#include "broker/base/metadata/tiers.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "common/minmax.h"

/* Offsets in a segment's index are 32 bits wide, so a longer gap is bridged by empty batches: up to 1024. */
static const int64_t SPAN_MAX = INT32_MAX, GAP_MAX = (int64_t)1 << 41;

void mirrored_recall_epoch(struct partition *partition)
{
    const struct image *image = partition->replicas->settings->image;
    struct plog *log = partition->log;
    if (log->start_offset == 0 || epochs_at(&log->epochs, log->start_offset - 1) >= 0 ||
        !image_mirrored_topic(image, str_of(partition->topic)).set)
        return;

    const struct tier_state state = image_tier_state(image, str_of(partition->topic), partition->index);
    bool has_earlier_epoch =
        log->epochs.list.count && log->epochs.list.items[0].epoch < state.head.last_epoch;
    if (state.head.end != log->start_offset || !tier_covers(&state, state.head.end - 1) || has_earlier_epoch)
        return;

    struct epochs epochs = {0};
    epochs_note(&epochs, state.head.last_epoch, state.head.end - 1);
    for (size_t i = 0; i < log->epochs.list.count; i++)
        epochs_note(&epochs, log->epochs.list.items[i].epoch, log->epochs.list.items[i].offset);
    epochs_free(&log->epochs);
    log->epochs = epochs;
    log->epochs_stale = true;
}

void mirrored_take_phase(struct partition *partition)
{
    const struct image *image = partition->replicas->settings->image;
    struct mirrored_topic topic = {0};
    if (partition->state.replicas.count == 0) /* The metadata has not told of it yet. */
        return;
    if (image_feature(image, CAIRN_FEATURE) >= CAIRN_MIRRORS)
        topic = image_mirrored_topic(image, str_of(partition->topic));
    enum mirror_phase phase = mirrored_phase(&topic, &partition->state);
    partition->configured &= phase == partition->mirror.phase; /* See mirrored_configure(). */
    partition->mirror.phase = phase;
    if (!partition->log)
        return;
    mirrored_recall_epoch(partition);
    enum err err = plog_set_promotion(
        partition->log, partition->index < topic.promoted_partitions ? topic.promoted_epoch : 0);
    if (!err)
        return;
    log_event(partition->replicas->logger, LOG_ERROR, "replica",
              "cannot load the producer state of a promoted partition; the replica is offline",
              "topic=%s partition=%d error=\"%s\"", partition->topic, partition->index, err_text(err));
    partition_close_log(partition);
    partition->waiting = err_may_pass(err);
    partition->damaged = err == ERR_CORRUPT;
    partition->replicas->offline_changed = true;
    if (err == ERR_IO)
        partition_fail_dir(partition, err);
}

void mirrored_configure(struct partition *partition)
{
    const struct image *image = partition->replicas->settings->image;
    struct mirrored_topic topic = {0};
    if (partition->state.replicas.count == 0) /* Its phase is not known yet. */
        topic = image_mirrored_topic(image, str_of(partition->topic));

    partition->mirror.cleanable = (struct log_moment){0};
    if (partition->log && (partition->mirror.phase != PHASE_LOCAL || mirrored_is_read_only(&topic)))
        partition->log->config.retention_ms = partition->log->config.retention_bytes = -1;
}

struct log_moment partition_cleanable(const struct partition *partition, int64_t wall_ms)
{
    struct log_moment now = {partition_stable_offset(partition), wall_ms};
    struct log_moment then = {__atomic_load_n(&partition->mirror.cleanable.stable_offset, __ATOMIC_RELAXED),
                              __atomic_load_n(&partition->mirror.cleanable.wall_ms, __ATOMIC_RELAXED)};
    if (partition->mirror.phase == PHASE_LOCAL)
        return now;

    return (struct log_moment){min_of(then.stable_offset, now.stable_offset), min_of(then.wall_ms, wall_ms)};
}

struct epoch_start mirrored_end_of_epoch(const struct partition *partition, int32_t epoch)
{
    const struct plog *log = partition->log;
    int32_t last = epochs_last(&log->epochs);
    if (partition->mirror.phase != PHASE_COPYING || epoch <= last || epoch > partition->state.leader_epoch)
        return epochs_end_of(&log->epochs, epoch, log->end_offset);
    return (struct epoch_start){last >= 0 ? last : epoch, log->end_offset};
}

/* Is no batch left from `offset` up to `end`? false also if the log cannot be read. */
static bool is_gap(struct plog *log, int64_t offset, int64_t end)
{
    struct record_batch batch;
    struct buf bytes = {0};
    struct plog_want first = {offset, log->end_offset, BATCH_HEADER, true, false};
    bool gap = !plog_read_into(log, &first, &bytes) && !batch_view(bytes.data, bytes.size, &batch) &&
               batch.base_offset >= end;
    buf_free(&bytes);
    return gap;
}

/*
 * A follower keeps nothing that an earlier leader gave it beyond this one's first offset. This leader may
 * copy the same batches again, and would then believe a request that the follower sent before it truncated
 * them. The remote segments are exempt: a follower that restarts its log after them has to be able to go on.
 */
static int64_t limit_first_fetch(const struct partition *partition, int32_t replica_id, int64_t epoch_end)
{
    const struct isr *isr = &partition->isr;
    int64_t remote_end = partition->tier ? partition->tier->state.head.end : 0;
    int64_t limit = max_of(remote_end, isr->epoch_start);
    if (partition->mirror.phase != PHASE_COPYING || epoch_end <= limit)
        return epoch_end;

    for (int32_t i = 0; i < isr->count; i++)
        if (isr->followers[i].id == replica_id && isr->followers[i].end_offset < 0)
            return limit;
    return epoch_end;
}

int64_t mirrored_common_end(const struct partition *partition, const struct read_want *want,
                            int64_t epoch_end)
{
    struct plog *log = partition->log;
    int64_t limit = limit_first_fetch(partition, want->replica_id, epoch_end);
    if (limit < epoch_end && limit < want->offset)
        return limit;

    int64_t low = log->start_offset, high = want->offset - 1;
    bool is_sources = partition->mirror.phase != PHASE_LOCAL || want->last_epoch < log->config.promoted_epoch;
    bool is_unlisted = log->epochs.list.count && want->last_epoch < log->epochs.list.items[0].epoch;
    if (!(is_sources || is_unlisted) || want->replica_id < 0 || high < low || high >= epoch_end ||
        epoch_end == log->end_offset ||
        isr_counts_on(&partition->isr, want->replica_id, want->replica_epoch) ||
        !is_gap(log, high, epoch_end))
        return epoch_end;
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        if (is_gap(log, middle, epoch_end))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

bool mirrored_awaits_repeat(struct partition *partition, const uint8_t *data, size_t size)
{
    const struct plog *log = partition->log;
    struct record_batch first;
    if (partition->mirror.phase != PHASE_COPYING || batch_view(data, size, &first) ||
        (first.leader_epoch == epochs_last(&log->epochs) && first.base_offset <= log->end_offset))
        return false;
    struct offered_batch *offered = &partition->mirror.offered;
    bool again = offered->asked_end == log->end_offset + 1 && offered->base_offset == first.base_offset &&
                 offered->epoch == first.leader_epoch && offered->crc == first.crc;
    *offered = (struct offered_batch){again ? 0 : log->end_offset + 1, first.base_offset, first.leader_epoch,
                                      first.crc};
    return !again;
}

/* ---- appending ---- */

static enum err write_run(struct partition *partition, const uint8_t *data, size_t size, int64_t now_ms)
{
    struct plog *log = partition->log;
    struct record_batch first;
    int64_t start = log->start_offset, end = log->end_offset;
    enum err err = batch_view(data, size, &first);
    if (!err && first.base_offset < end) { /* The log begins inside this batch. */
        err = plog_restart(log, first.base_offset);
        partition->flushed_end = log->recovery_point;
        if (!err)
            err = plog_append(log, data, size, now_ms);
        if (err)
            return err_worse(err, plog_restart(log, start));
        plog_cut_start(log, start);
    } else if (!err) {
        err = journaling_append(partition, data, size, now_ms);
    }
    if (err)
        return err;
    isr_on_append(&partition->isr, end, now_ms);
    traffic_count(&partition->traffic->bytes_in, size);
    return OK;
}

static enum err append_run(struct partition *partition, const uint8_t *data, size_t size, int64_t now_ms)
{
    enum err err = log_dir_begin_write(partition->dir, size);
    if (err)
        return err;

    err = write_run(partition, data, size, now_ms);
    log_dir_end_write(partition->dir, size);
    return err;
}

void mirrored_put_filler(int64_t offset, int32_t epoch, struct buf *out)
{
    struct batch_meta meta = BATCH_META_NONE;
    struct batch_writer writer = {.base_timestamp = -1, .max_timestamp = -1};
    meta.base_offset = offset;
    meta.leader_epoch = epoch;
    batch_finish(&writer, &meta, out);
}

static enum err bridge_gap(struct partition *partition, const struct record_batch *next, int64_t now_ms)
{
    const struct plog *log = partition->log;
    enum err err = OK;
    while (!err && next->base_offset > log->end_offset &&
           batch_last_offset(next) - log->end_offset >= SPAN_MAX) {
        struct buf bytes = {0};
        int64_t gap = next->base_offset - log->end_offset;
        /* The last epoch here may have ended earlier at the source. */
        mirrored_put_filler(log->end_offset + min_of(gap, SPAN_MAX) - 1, next->leader_epoch, &bytes);
        err = append_run(partition, bytes.data, bytes.size, now_ms);
        buf_free(&bytes);
    }
    return err;
}

/* `end` and `epoch`: of the log with all batches before this one. */
static enum source_stop judge(const struct partition *partition, const struct record_batch *batch,
                              struct epoch_start end)
{
    bool begins_log = end.offset == partition->log->start_offset;
    if (!batch_crc_ok(batch) || batch->base_offset - end.offset > GAP_MAX)
        return SOURCE_CORRUPT;
    if ((batch->base_offset < end.offset && !begins_log) || epoch_falls(end.epoch, batch->leader_epoch))
        return SOURCE_OTHER_LOG;
    return batch->leader_epoch > partition->state.leader_epoch ? SOURCE_NEW_EPOCH : SOURCE_TAKEN;
}

/* false: there is no further batch to append, and batches->stop says why. */
static bool next_batch(const struct partition *partition, struct source_batches *batches, size_t at,
                       struct epoch_start end, struct record_batch *batch)
{
    enum err err = batch_view(batches->data + at, batches->size - at, batch);
    if (err && err != ERR_RANGE)
        batches->stop = err == ERR_UNSUPPORTED ? SOURCE_OLD_FORMAT : SOURCE_CORRUPT;
    if (err || batch_next_offset(batch) > batches->limit)
        return false;
    if (batch->leader_epoch < 0) {
        batch->leader_epoch = max_of(end.epoch, 0);
        batch_stamp(batches->data + at, batch->base_offset, batch->leader_epoch);
    }
    batches->epoch = batch->leader_epoch;
    batches->base_offset = batch->base_offset;
    batches->stop = judge(partition, batch, end);
    return batches->stop == SOURCE_TAKEN;
}

static size_t skip_known(const struct plog *log, const struct source_batches *batches)
{
    struct record_batch batch;
    size_t at = 0;
    while (!batch_view(batches->data + at, batches->size - at, &batch) &&
           batch_next_offset(&batch) <= log->end_offset)
        at += (size_t)batch.size;
    return at;
}

void mirrored_append(struct partition *partition, struct source_batches *batches, int64_t now_ms)
{
    struct plog *log = partition->log;
    verify(partition->role == PARTITION_LEADER);
    verify(partition->mirror.phase == PHASE_COPYING);
    struct epoch_start end = {epochs_last(&log->epochs), log->end_offset};
    struct record_batch batch;
    size_t first = skip_known(log, batches), run = first, at = first;
    uint64_t records = 0;
    int64_t begun_at = log->end_offset;
    enum err err = OK;
    /* Each SPAN_MAX offsets take a segment, so the rest waits for the next call. */
    while (!err && end.offset - begun_at <= GAP_MAX && next_batch(partition, batches, at, end, &batch)) {
        bool fits = at - run + (size_t)batch.size <= (size_t)log->config.segment_bytes &&
                    batch_last_offset(&batch) - log->end_offset < SPAN_MAX;
        if (!fits && at > run && !(err = append_run(partition, batches->data + run, at - run, now_ms)))
            run = at;
        if (!fits && !err)
            err = bridge_gap(partition, &batch, now_ms);
        at += (size_t)batch.size;
        records += (uint64_t)batch.count;
        end = (struct epoch_start){batch.leader_epoch, batch_next_offset(&batch)};
    }
    if (!err && at > run && !(err = append_run(partition, batches->data + run, at - run, now_ms)))
        run = at;
    batches->taken_size = run - first;
    batches->err = err;
    batches->stop = err ? SOURCE_NOT_WRITTEN : batches->stop;
    traffic_count(&partition->traffic->records_in, err ? 0 : records);
    partition_written(partition, &(struct append_result){.disk = err});
    partition_touch(partition);
}

/* ---- removing ---- */

void mirrored_follow_start(struct partition *partition, int64_t source_start)
{
    int64_t watermark = partition->isr.high_watermark;
    int64_t start = min_of(source_start, watermark);
    if (partition->tier)
        tiered_want_start(partition, start);
    if (partition->tier || start <= partition->log->start_offset)
        return;
    plog_cut_start(partition->log, start);
    partition_touch(partition);
}

/* A gap before `offset` goes too, so the log may end anywhere from the start of that segment on. */
void mirrored_prepare_cut(struct partition *partition, int64_t offset, bool restart)
{
    const struct plog *log = partition->log;
    int64_t base = log->segments.items[plog_segment_at(log, offset)]->base;

    checkpoint_set_limits(partition, offset, restart ? 0 : min_of(base, offset));
}

enum err mirrored_cut(struct partition *partition, int64_t offset, bool restart)
{
    struct plog *log = partition->log;
    struct isr *isr = &partition->isr;
    verify(partition->role == PARTITION_LEADER);
    verify(partition->mirror.phase == PHASE_COPYING);
    enum err err = restart || offset <= log->start_offset ? partition_begin_at(partition, offset)
                                                          : plog_cut_end(log, offset);
    isr->high_watermark = min_of(isr->high_watermark, log->end_offset);
    isr->epoch_start = log->end_offset; /* See limit_first_fetch(). */
    for (int32_t i = 0; i < isr->count; i++)
        isr->followers[i].end_offset = isr->followers[i].start_offset = -1;
    if (partition->flushed_end > log->recovery_point)
        partition->flushed_end = log->recovery_point;
    partition_touch(partition);
    return err;
}

int16_t mirrored_abort_txn(struct partition *partition)
{
    const struct producers *producers = &partition->log->producers;
    struct env *env = partition->replicas->env;
    verify(partition->mirror.phase == PHASE_DETACHED);
    verify(producers->open.count > 0);
    const struct producer *producer = producers_find(producers, producers->open.items[0].producer_id);
    struct append_how how = {.internal = true,
                             .promotes = true,
                             .now_ms = env_now(env),
                             .wall_ms = replicas_stamp(partition->replicas)};
    struct append_result result;
    struct buf batch = {0};
    txn_marker_write(producer->id, producer->epoch, (struct txn_marker){false, producer->coordinator_epoch},
                     how.wall_ms, &batch);
    int16_t error = partition_append(partition, &how, batch.data, batch.size, &result);
    buf_free(&batch);
    return error;
}

void mirrored_check(const struct partition *partition)
{
    if (partition->log && partition->mirror.phase == PHASE_COPYING && partition->role == PARTITION_LEADER)
        verify(epochs_last(&partition->log->epochs) <= partition->state.leader_epoch);
}
