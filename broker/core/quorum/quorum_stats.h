/*
 * quorum_stats.h - record rates, commit latency and network traffic of the metadata quorum on this node.
 *
 * Only /metrics reads them. Like Kafka's rates and averages, they cover the current window of 30 s and the
 * one before it.
 *
 * PURE. OWNER: struct quorum, by value. All zeroes is a valid start.
 */
#ifndef BROKER_QUORUM_QUORUM_STATS_H
#define BROKER_QUORUM_QUORUM_STATS_H

#include "broker/base/net/peer.h"

enum { QUORUM_STATS_WINDOW_MS = 30000 };

struct windowed_sum {
    int64_t window; /* The number of the window that `current` belongs to. */
    int64_t current, previous;
};

struct quorum_stats {
    struct windowed_sum appended, fetched; /* Records: as the leader, and from the leader. */
    struct windowed_sum commits, commit_ns;
    /* One batch is timed at a time. Those that are appended while it waits are not sampled. */
    int64_t timed_end_offset; /* 0: none is being timed. */
    int64_t timed_since_ns;
    int32_t timed_epoch;
    struct peer_traffic traffic; /* Of this node's requests to voters. */
};

void windowed_sum_add(struct windowed_sum *sum, int64_t value, int64_t now_ms);
double windowed_sum_per_second(const struct windowed_sum *sum, int64_t now_ms);

/* The leader of `epoch` has appended a batch that ends at `end_offset`. */
void quorum_stats_time_batch(struct quorum_stats *stats, int32_t epoch, int64_t end_offset, int64_t now_ns);
/* The high watermark has moved. A batch that was appended in another epoch is not counted. */
void quorum_stats_on_commit(struct quorum_stats *stats, int32_t epoch, int64_t high_watermark,
                            int64_t now_ns);
double quorum_stats_commit_ms(const struct quorum_stats *stats, int64_t now_ns); /* 0: no recent commit. */

#endif
