/*
 * fetch_offsets.h - the offset in a replica's Fetch request, which acknowledges all records before it.
 *
 *   K9  the batch before that offset is in the replica's log, with no later epoch than the request names. It
 * is durable in the metadata log, and with flush.messages=1.
 */
#ifndef TESTS_SIM_FETCH_OFFSETS_H
#define TESTS_SIM_FETCH_OFFSETS_H

#include "messages.h"
#include "tests/sim/truth.h"

void fetch_offsets_check(const struct machine *machine,
                         const struct fetch_request *request); /* As it is sent. */
/* The highest offset that the replica has sent in this leader epoch; 0: none. */
int64_t fetch_offsets_highest(const struct world *world, struct place place, int32_t leader_epoch,
                              int32_t replica);
/* The same for one registration of the broker. */
int64_t fetch_offsets_highest_of(const struct world *world, struct place place, int32_t leader_epoch,
                                 int32_t replica, int64_t broker_epoch);

#endif
