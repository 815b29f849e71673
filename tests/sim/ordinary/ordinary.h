/*
 * ordinary.h - seeds that have only ordinary events, from which the cluster comes back by itself.
 *
 * WHY. A guard against a mistake must be silent when none was made. These seeds have no mistake of an
 * operator and no broken hardware, and beside the crashes and network faults of any seed they have outages:
 * reboots, power cuts and new containers on one, most or all machines, long downtimes, and steps of all
 * clocks.
 *
 *   H1  a majority of the voters elects a controller that registers the running brokers    outages.c
 *   H2  no node counts an unclean election                                                 alarms.c
 *   H3  no replica sets records aside as lost                                              alarms.c
 *   H4  `doctor` passes once the cluster has recovered                                     doctor.c
 *   H5  no client confirms anything, or asks for an unclean election                       alarms.c
 *
 * So the store's holds have to end by themselves (tier/tier_holds.c), and P15 holds without an operator.
 *
 * What other files call does nothing in a seed without the feature, unless it says otherwise.
 */
#ifndef TESTS_SIM_ORDINARY_ORDINARY_H
#define TESTS_SIM_ORDINARY_ORDINARY_H

#include "tests/sim/world.h"

static inline bool ordinary_is_on(const struct world *world)
{
    return plan_has(&world->plan, WITH_ORDINARY);
}

/* ---- ordinary_plan.c ---- */

void ordinary_limit_plan(struct plan *plan); /* After all other parts of the plan are drawn. */
void ordinary_settings(const struct plan *plan, struct buf *out);

/* ---- outages.c ---- */

/* Runs any world until then, or a little longer to end an outage. */
void outages_run(struct world *world, int64_t until_us);
/* On the calm cluster: more outages, with H1 and H4 for each. */
void outages_ending(struct world *world, void (*get_well)(struct world *world));

/* ---- alarms.c ---- */

void alarms_watch(const struct machine *machine); /* After each turn of a node. */
void alarms_check_request(const struct machine *client, int16_t key, const void *request);

/* ---- doctor.c ---- */

void doctor_check(struct world *world); /* All nodes run. */

#endif
