/*
 * mirrored.h - a partition whose records come from another cluster.
 *
 * Its leader appends the source's batches as they are, and adds no epoch of its own to the log. So a follower
 * may have a later epoch than a new leader, and a leader epoch does not tell who wrote a batch.
 *
 * INVARIANTS (mirrored_check). No batch has an epoch above the partition's leader epoch.
 * THREAD: the partition's loop, unless said otherwise.
 */
#ifndef BROKER_REPLICA_MIRRORED_H
#define BROKER_REPLICA_MIRRORED_H

#include "broker/core/replica/partition.h"
#include "storage/offset_ranges.h"

/* Takes its phase from the metadata, after its state has changed or its log was opened. Control loop. */
void mirrored_take_phase(struct partition *partition);

/*
 * A log that begins at the end of the remote segments takes their last epoch, which a crash makes it forget.
 * That epoch shows whether the source was truncated, and whether the log's producers are the source's.
 */
void mirrored_recall_epoch(struct partition *partition);

/* After log->config was set from the topic's configs: only the source's start offset deletes records. */
void mirrored_configure(struct partition *partition);
/* As of when the log cleaner may compact any partition: see mirror/cleanable.c. */
struct log_moment partition_cleanable(const struct partition *partition, int64_t wall_ms);

/*
 * Has the log cleaner remove the records at these offsets, except for tombstones and markers. It sets
 * partition->mirror.ranges_removed when it has. false: it cannot begin yet. Control loop; in compaction.c.
 */
bool compaction_remove(struct partition *partition, const offset_ranges *ranges);

/* Like epochs_end_of(), but an epoch after the log's last one is known to end where the log does. */
struct epoch_start mirrored_end_of_epoch(const struct partition *partition, int32_t epoch);

/*
 * Up to where a follower's log can be the same as this one, if its last epoch ends at `epoch_end` here. The
 * source's compaction may have removed the first batches of the next epoch, which then began earlier than the
 * list says. So a follower whose log ends in the gap before that epoch truncates to the start of the gap.
 * That holds for any log that begins with a gap: a replica that copied it does not know the epochs in there.
 */
int64_t mirrored_common_end(const struct partition *partition, const struct read_want *want,
                            int64_t epoch_end);

/*
 * For a follower. The leader sends from its file at the last moment, and may have truncated and refilled it
 * by then, which the epochs do not show here. So a response that begins with a new epoch or after a gap
 * counts only when the next request brings the same. true: this one does not count.
 */
bool mirrored_awaits_repeat(struct partition *partition, const uint8_t *data, size_t size);

/* ---- for the leader ---- */

enum source_stop {
    SOURCE_TAKEN,       /* All whole batches were appended. */
    SOURCE_NEW_EPOCH,   /* The next one has an epoch above the partition's. */
    SOURCE_CORRUPT,     /* The CRC or the offsets of the next one are wrong. */
    SOURCE_OLD_FORMAT,  /* It has message format v0 or v1. */
    SOURCE_OTHER_LOG,   /* It overlaps this log's end, or its epoch is below the last one. */
    SOURCE_NOT_WRITTEN, /* See `err`. */
};

struct source_batches {
    uint8_t *data; /* The last batch may be cut short. One without an epoch gets that of the one before it. */
    size_t size;
    int64_t limit; /* The source's high watermark, or less. */
    /* The result: */
    enum source_stop stop;
    int32_t epoch;       /* Of the batch of SOURCE_NEW_EPOCH or SOURCE_OTHER_LOG. */
    int64_t base_offset; /* Of the same batch. */
    enum err err;
    size_t taken_size;
};

/* A batch that a mirror has written into a gap of its source: an empty one, or a marker. It has no time. */
static inline bool batch_is_filler(const struct record_batch *batch)
{
    return batch->max_timestamp < 0 &&
           ((batch->attributes & BATCH_CONTROL) || (batch->count == 0 && batch->producer_id < 0));
}

void mirrored_put_filler(int64_t offset, int32_t epoch, struct buf *out); /* An empty one. */

/* Batches that end at the log's end or before it are skipped. */
void mirrored_append(struct partition *partition, struct source_batches *batches, int64_t now_ms);

/* Moves the log start offset towards the source's, as far as the log is committed. */
void mirrored_follow_start(struct partition *partition, int64_t source_start);

/*
 * Cuts the log back to `offset`, committed or not; with `restart` all of it goes, and it continues there. The
 * followers do the same at their next fetch. Control loop, after mirrored_prepare_cut() and a checkpoint.
 * Then the caller ends the checkpoints' limits with checkpoint_drop_limits(), also if it has not cut.
 */
void mirrored_prepare_cut(struct partition *partition, int64_t offset, bool restart);
NODISCARD enum err mirrored_cut(struct partition *partition, int64_t offset, bool restart);

/* Appends an abort marker for the oldest open transaction of a detached partition. Yields Kafka's error. */
int16_t mirrored_abort_txn(struct partition *partition);

void mirrored_check(const struct partition *partition);

#endif
