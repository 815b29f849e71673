/*
 * compacted_tail.h - records that a mirror has to truncate, but that compaction has already used.
 *
 * WHY. Compaction removes a key's earlier values in favor of its last one. If the source then loses that last
 * one, a truncation here would leave the key without any value. Each replica compacts by itself, so each has
 * to check. A leader stops the copy. A follower takes its log offline, and renewal.c fetches the leader's.
 *
 * The follower does not truncate first, so after a restart the leader's response leads to the same decision.
 *
 * THREAD: the partition's loop.
 */
#ifndef BROKER_REPLICA_COMPACTED_TAIL_H
#define BROKER_REPLICA_COMPACTED_TAIL_H

#include "broker/core/replica/partition.h"

/* Has compaction used records from `offset` on to remove earlier ones, or may it be doing so? */
bool compacted_tail_is_used(const struct partition *partition, int64_t offset);

/* For a follower that is told to truncate to `offset`. true: it must not, and its log is going offline. */
bool compacted_tail_gives_up(struct partition *partition, int64_t offset);

#endif
