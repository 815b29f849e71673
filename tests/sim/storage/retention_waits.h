/* retention_waits.h - which expired records a replica's retention has to leave (D5 to D7). */
#ifndef TESTS_SIM_RETENTION_WAITS_H
#define TESTS_SIM_RETENTION_WAITS_H

#include "tests/sim/truth.h"

struct awaited { /* The first offsets that have to stay, or INT64_MAX. */
    int64_t by_backup, by_table, by_delay, by_deletion;
};

/* Call these before and after the product's retention. */
struct awaited retention_waits_find(const struct machine *machine, const struct partition *partition);
void retention_waits_check(const struct machine *machine, const struct partition *partition,
                           struct awaited awaited);

#endif
