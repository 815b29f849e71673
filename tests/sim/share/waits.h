/*
 * waits.h - back-off and delayed delivery in the share group of taker.c (Q7 and Q8).
 *
 * It goes by the records' timestamps, the leaders' clocks, and the releases that were answered. Q2 and the
 * end of a run check that no waiting record is lost. All functions do nothing without the feature.
 */
#ifndef TESTS_SIM_SHARE_WAITS_H
#define TESTS_SIM_SHARE_WAITS_H

#include "tests/sim/share/takings.h"

/* ---- the load ---- */

enum { WAITS_CONFIGS = 4 };

/* Fills in the group's configs, and returns their number. */
int32_t waits_configs(const struct world *world, struct arena *arena,
                      struct incremental_alter_configs_request_config *configs);

/* The faults are over, and a node's clock is so far behind that its records would not become due in time. */
bool waits_delay_has_to_end(const struct world *world);

int64_t waits_timestamp(struct world *world, int64_t wall_ms); /* For a record that is produced then. */

/* ---- events ---- */

struct release {
    int64_t first, last;
    int16_t deliveries;
    int64_t sent_us;
};

void waits_released(struct world *world, struct place place, struct release release); /* It has succeeded. */
void waits_fetch(struct world *world, struct place place, enum taking_fetch event, int64_t sent_us);
void waits_given(struct world *world, const struct history *history, const struct taken *taken,
                 int64_t offset);
void waits_check_delay(const struct world *world, const struct history *history, const struct taken *taken,
                       const struct record *record);
/* The group's committed start offset has passed the record. */
void waits_passed(const struct world *world, const struct history *history, int64_t offset);

/* Call it for a partition's leader after each event loop iteration. */
void waits_watch(const struct machine *machine, const struct partition *partition,
                 const struct history *history);
void waits_forget_releases(struct world *world); /* A change of the group's offsets ends their back-offs. */
void waits_free(struct world *world);

#endif
