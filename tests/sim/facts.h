/*
 * facts.h - what the committed records have said, and until when.
 *
 * WHY. When a response arrives, later records may have replaced the one that it acknowledges. So each record
 * is kept as text, "SUBJECT: STATEMENT", and a response has to state something that was true at some time
 * between the request and the response. A subject without records is FACT_ABSENT.
 */
#ifndef TESTS_SIM_FACTS_H
#define TESTS_SIM_FACTS_H

#include "tests/sim/calls.h"

#define FACT_ABSENT "absent"

void facts_init(struct world *world);
void facts_free(struct world *world); /* Also checks the claims that had to wait. */

/* A record of this leader replaces all that was true of the subject. */
void facts_replace(struct world *world, int32_t leader, const char *format, ...) PRINTF(3, 4);
/* Adds a statement about the subject of the last facts_replace(). */
void facts_add(struct world *world, const char *format, ...) PRINTF(2, 3);
/* Adds "SUBJECT: STATEMENT" that is true only at this moment, and so answers no later request. */
void facts_add_event(struct world *world, const char *format, ...) PRINTF(2, 3);

struct fact_claim {
    const char *invariant;
    struct str topic;             /* That has the record. */
    struct str text, alternative; /* One of them is enough. The second may be empty. */
    bool at_any_time;             /* It names an epoch or an offset, so it may precede the request. */
};

void facts_check(const struct seen_call *call, struct fact_claim claim);
bool facts_were_ever_true(const struct world *world, struct str text);

#endif
