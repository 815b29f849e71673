/*
 * takings.h - what became of each record in the share group of taker.c (Q1 to Q6).
 *
 * It goes by the committed batches and by what the members sent and received. The group's start offsets in
 * __share_group_state are under test: each record that they pass needs a reason.
 */
#ifndef TESTS_SIM_TAKINGS_H
#define TESTS_SIM_TAKINGS_H

#include "messages.h"
#include "tests/sim/truth.h"

#define TAKERS "takers"
#define TAKERS_DLQ "dlq.takers"

/* A batch was committed to any partition. */
void takings_committed(struct world *world, const struct history *history, const struct record_batch *batch);
/* Call it after the replica was compared with the history. */
void takings_watch(const struct world *world, const struct partition *partition,
                   const struct history *history);

enum taking_fetch { FETCH_SENT, FETCH_ANSWERED, FETCH_LOST };
void takings_fetch(struct world *world, struct place place, enum taking_fetch event);

struct taken {
    int64_t first, last;
    int16_t deliveries;
    int32_t node;     /* Whom the taker asked... */
    int64_t asked_us; /* ...and when. */
    const struct records *records;
};
/* Returns false if bit rot has made some of the records unreadable. */
bool takings_given(struct world *world, const char *who, struct place place, const struct taken *taken);

/* May the response lack what happened when the partition's highest leader epoch was `epoch_then`? */
bool takings_may_be_from_replaced_leader(const struct world *world, const struct history *history,
                                         const struct taken *taken, int32_t epoch_then);

enum taking_end {
    TAKING_ACCEPT_SENT,
    TAKING_REJECT_SENT,
    TAKING_UNKNOWN, /* The response to an acceptance was lost. */
    TAKING_ACCEPTED,
};
void takings_ended(struct world *world, struct place place, int64_t first, int64_t last, enum taking_end end);
/* A client is about to change the offsets of the group, whose members have all ended, or has done so. */
void takings_set_resetting(struct world *world, bool is_resetting);
int64_t takings_start(const struct world *world, struct place place); /* No record before it is owed. */
/* The group begins again at this offset, or perhaps goes on as before. */
void takings_rewind(struct world *world, struct place place, int64_t offset, bool is_certain);
/* Returns the first offset from `from` on that the group had no reason to pass at that time, or INT64_MAX. */
int64_t takings_first_owed_at(const struct world *world, struct place place, int64_t from, int64_t wall_ms);
/* The first offset that the group has not passed, of those committed since it subscribed, or INT64_MAX. */
int64_t takings_owed_from(const struct world *world, struct place place);
int64_t takings_accepted(const struct world *world); /* How many records; each counts once. */
bool takings_are_all(const struct world *world, struct buf *why);
void takings_free(struct world *world);

#endif
