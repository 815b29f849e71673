/*
 * proposals.h - which replicas a leader has proposed for the ISR, as its AlterPartition requests show.
 *
 * A proposal is open from its request until the controller rejects that request, or the partition epoch
 * changes. A response that does not arrive decides nothing.
 */
#ifndef TESTS_SIM_PROPOSALS_H
#define TESTS_SIM_PROPOSALS_H

#include "messages.h"
#include "tests/sim/truth.h"

/* P6: each replica that it adds has fetched all committed records in this leader epoch. */
void proposals_on_request(const struct machine *leader, const struct alter_partition_request *request);
void proposals_on_response(const struct world *world, const struct alter_partition_request *request,
                           const struct alter_partition_response *response);
/* May the controller still accept a proposal with this replica that was made in that state? */
bool proposals_include(const struct world *world, const struct meta_partition *state, int32_t id);

#endif
