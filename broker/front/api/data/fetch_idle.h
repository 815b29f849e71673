/*
 * fetch_idle.h - a consumer that has read all of another loop's partition does not wake that loop.
 *
 * Its part of the response comes from the offsets that the owner publishes (replica/figures.h). To hear of
 * new records, all sessions of a loop share one watch on the partition. That outlives their requests, and a
 * flag arms it without a message. The flag is set before the offsets are read, and the owner tests it after
 * it has published new ones, so no change is missed.
 *
 *     armed --the partition changes: one message--> disarmed --a consumer is at its end again--> armed
 *
 * The watch ends when its partition leaves the loop, or has changed many times while it was disarmed.
 *
 * INVARIANTS (idle_watches_check). Slots wait only on a watch that is armed.
 */
#ifndef BROKER_API_DATA_FETCH_IDLE_H
#define BROKER_API_DATA_FETCH_IDLE_H

#include "broker/front/api/data/fetch_read.h"

/* For a partition of another loop. true: the slot has nothing to read, and is woken when that may change. */
bool slot_find_idle(struct slot *slot, const struct partition *partition);
/* Fills in what that has found. false: the slot was not idle. */
bool slot_take_idle(struct slot *slot, const struct partition *partition, struct part *part);

void idle_watches_check(const struct fetch_api *api);

#endif
