/*
 * tiered_epochs.c - OffsetForLeaderEpoch for an epoch that has ended in the remote segments.
 *
 * WHY. The local log forgets epochs with its segments. An end that is too late would hide from a consumer
 * that an unclean election has replaced records that it has read (KIP-320).
 *
 * THREAD: the control loop, with the partition's loop paused.
 */
#include "broker/core/replica/tiered.h"

#include "broker/core/replica/replicas.h"
#include "protocol/kafka_error.h"

int16_t tiered_end_of_epoch(struct partition *partition, int32_t epoch, struct epoch_start *end)
{
    const struct tier_hooks *hooks = partition->replicas->tier_hooks;
    const struct tier_state *state = &partition->tier->state;
    const struct epochs *local = &partition->log->epochs;
    bool is_forgotten = epoch >= 0 && local->list.count && epoch < local->list.items[0].epoch;
    if (!is_forgotten || !tier_covers(state, end->offset - 1))
        return KE_NONE;

    if (epoch >= state->head.last_epoch) {
        end->epoch = state->head.last_epoch >= 0 ? state->head.last_epoch : epoch;
        return KE_NONE;
    }

    struct plog_time found = {-1, -1, -1};
    int16_t error = KE_NONE;
    if (!hooks->search(hooks->owner, partition, SEARCH_EPOCH_END + epoch, &found, &error))
        error = KE_OFFSET_NOT_AVAILABLE;

    if (error)
        *end = (struct epoch_start){-1, -1};
    else if (found.offset <= end->offset)
        *end = (struct epoch_start){found.epoch, found.offset};
    return error;
}
