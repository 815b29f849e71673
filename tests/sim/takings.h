/*
 * takings.h - what became of each record in the share group of the takers; see taker.c.
 */
#ifndef TESTS_SIM_TAKINGS_H
#define TESTS_SIM_TAKINGS_H

#include "tests/sim/truth.h"

#define TAKERS "takers"
#define TAKERS_DLQ "dlq.takers"

struct taken {
    int64_t first, last;
    int16_t deliveries;
    int32_t node;     /* Whom the taker asked... */
    int64_t asked_us; /* ...and when. */
};
void takings_given(struct world *world, const char *who, struct place place, const struct taken *taken);
void takings_lost(struct world *world); /* Somebody asked, and got no answer. */

enum taking_end { TAKING_UNKNOWN, TAKING_ACCEPTED }; /* An accepted one, or one whose answer was lost. */
void takings_ended(struct world *world, struct place place, int64_t first, int64_t last, enum taking_end end);
/* A batch was committed to the dead-letter topic. */
void takings_dead_lettered(struct world *world, const struct record_batch *batch);
bool takings_are_all(const struct world *world, struct buf *why);
void takings_free(struct world *world);

#endif
