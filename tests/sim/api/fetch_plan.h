/* fetch_plan.h - the broker configs of seeds with fetch sessions, follower fetching or throttles. */
#ifndef TESTS_SIM_FETCH_PLAN_H
#define TESTS_SIM_FETCH_PLAN_H

#include "tests/sim/world.h"

enum { FETCH_PLAN_RACKS = 3 };

/* Of a broker or a client. It is empty in a seed without follower fetching. */
const char *fetch_plan_rack(const struct world *world, int machine);
void fetch_plan_settings(const struct machine *machine, struct buf *out);

#endif
