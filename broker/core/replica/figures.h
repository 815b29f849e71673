/*
 * figures.h - the offsets and the size of a partition, for the control loop to read without a pause.
 *
 * A data loop publishes them with atomic stores whenever they change, and before it acknowledges a batch or
 * shows a new high watermark. Each figure is one that the partition had; two may be from different moments,
 * but a later offset in the order start, stable offset, high watermark, end is never from an earlier one.
 *
 * Only the control loop lowers an offset. It publishes that before the pause ends, by partition_touch().
 *
 * INVARIANTS (figures_check). The published offsets of a partition that is not touched are its current ones.
 */
#ifndef BROKER_REPLICA_FIGURES_H
#define BROKER_REPLICA_FIGURES_H

#include <stdint.h>

struct partition;

struct oldest_txn {      /* The open transaction that began first; see struct producer. */
    int64_t producer_id; /* -1: there is none. */
    int64_t first_offset, last_ms, heard_ms;
    int32_t producer_epoch, coordinator_epoch;
};

struct partition_figures {
    int64_t start_offset, local_start_offset; /* Of both tiers, and of the local log. */
    int64_t stable_offset, high_watermark, end_offset;
    int64_t recovery_point, clean_offset;
    int64_t safe_watermark;                    /* See partition_safe_watermark(). */
    int64_t size, segments;                    /* Of the local log. */
    int64_t copy_lag_bytes, copy_lag_segments; /* Closed segments that are not in the remote store. */
    int64_t corrupt_ranges;
    struct oldest_txn oldest_txn;
    int32_t start_epoch, local_start_epoch; /* At those offsets. An epoch that is not known is -1. */
    int32_t end_epoch, latest_epoch;        /* Of the last record, and the last one that the log has begun. */
};

struct published_figures {
    struct partition_figures figures;
    int64_t active_base, closed_size; /* The owner's own, so that an append does not visit all segments. */
};

struct visible_offsets { /* What a consumer's Fetch needs of them. */
    int64_t start_offset, stable_offset, high_watermark;
    int32_t latest_epoch;
};

/* For any loop. The partition must have a log, and be on a data loop. */
struct visible_offsets partition_published_offsets(const struct partition *partition);
/* For the control loop. The partition must have a log. */
struct partition_figures partition_figures(const struct partition *partition);
/* For its data loop, or with that paused. It does nothing for a partition of the control loop. */
void partition_publish(struct partition *partition);
void figures_check(const struct partition *partition);

#endif
