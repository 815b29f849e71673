/*
 * aside_rule.h - which records a replica sets aside, and which of them count as lost; see aside.h.
 *
 * WHY. A replica's high watermark lags: by one fetch on a follower, and by seconds after a crash. So the
 * records above it may have been acknowledged too. A clean election chooses a leader that has all of those,
 * and the metadata names the leader epoch of the partition's last unclean election. Records of an earlier
 * epoch that the leader lacks count as lost, and those of a later one as uncommitted. An election after a
 * crash of all replicas is unclean only on evidence of a loss (controller/lost_records.h).
 *
 * Only an in-sync follower that has been replicating truncates without keeping anything, and only above its
 * high watermark. That is the truncation that a failover waits for.
 *
 * PURE.
 */
#ifndef BROKER_REPLICA_ASIDE_RULE_H
#define BROKER_REPLICA_ASIDE_RULE_H

#include "storage/aside_dir.h"

enum aside_verdict {
    VERDICT_ERASE,
    VERDICT_UNCOMMITTED,
    VERDICT_COMPARE, /* They are kept, and aside_is_missed() decides once the replica is in sync again. */
    VERDICT_LOST
};

struct aside_facts { /* About the records that a replica is about to remove. */
    int64_t first_offset, end_offset;
    int64_t high_watermark;
    int32_t first_epoch, last_epoch; /* Their leader epochs; -1: not known. */
    int32_t unclean_epoch;           /* As in struct meta_partition. */
    bool is_in_sync;                 /* It is a follower in the ISR of the current leader. */
    bool has_appended;               /* This process has, so the high watermark is not a checkpoint's. */
    bool may_have_gaps;              /* It is a follower, and its leader's log may be compacted. */
    bool is_passed;                  /* The leader's log begins after all of them. */
};

enum aside_verdict aside_judge_truncation(const struct aside_facts *facts);

/*
 * Is a log that was replaced still needed? `log` is its replacement, which is in sync; NULL: the partition
 * was reassigned to other brokers.
 */
bool aside_is_missed(const struct aside_manifest *former, const struct plog *log, int32_t unclean_epoch);

#endif
