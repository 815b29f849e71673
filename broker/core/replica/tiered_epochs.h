/*
 * tiered_epochs.h - OffsetForLeaderEpoch for an epoch that has ended in the remote segments.
 *
 * WHY. The local log forgets epochs with its segments. An end that is too late would hide from a consumer
 * that an unclean election has replaced records that it has read (KIP-320).
 *
 * THREAD: the control loop, with the partition's loop paused.
 */
#ifndef BROKER_REPLICA_TIERED_EPOCHS_H
#define BROKER_REPLICA_TIERED_EPOCHS_H

#include "broker/core/replica/partition.h"

/* tier_hooks.search takes this plus an epoch in place of a timestamp, and then finds that epoch's end. */
#define SEARCH_EPOCH_END INT64_MIN

/* Corrects `end`, which is the local log's answer. Yields a retriable error until the store has answered. */
int16_t tiered_end_of_epoch(struct partition *partition, int32_t epoch, struct epoch_start *end);

#endif
