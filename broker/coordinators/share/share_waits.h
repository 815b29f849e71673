/*
 * share_waits.h - back-off and delayed delivery: which records of share.h wait, and how many may.
 *
 *                 a release or an expired lock, with a back-off
 *     ACQUIRED -------------------------------------------------> waiting
 *     AVAILABLE ------------------------------------------------> waiting
 *                 a fetch finds that its timestamp is not due        |
 *     AVAILABLE <----------------------------------------------------+ its due time has come
 *
 * Nothing new is stored: for the coordinator, a waiting record is AVAILABLE. A new leader begins each
 * back-off anew from the delivery count, and finds the delays in the log again.
 *
 * LIMITS. Waiting records do not count as in flight, and finished ones count for nothing. No new records are
 * taken in at either limit, but due ones are delivered. A release is never refused, so the records in flight
 * may join those that wait beyond their limit.
 *
 * PURE.
 */
#ifndef BROKER_SHARE_SHARE_WAITS_H
#define BROKER_SHARE_SHARE_WAITS_H

#include "broker/coordinators/share/share.h"

/*
 * The most records that wait or are in flight. If a finished range follows each, the coordinator's snapshot
 * still fits Kafka's default of 1 MiB for a record.
 */
enum { SHARE_UNFINISHED_MAX = 25000 };

/* Call it with the present time before any change while records may wait, and before share_load(). */
void share_advance(struct share *share, struct wait_clock clock);

/* Would a state that is loaded from the coordinator forget a wait, or begin one that is over? */
bool share_has_waits(const struct share *share);

struct share_figures {
    int64_t waiting;      /* Records that are not due. */
    int64_t next_due_ms;  /* Since 1970; -1: none waits. */
    int64_t due_since_ms; /* Since 1970, of the first due record that no member has fetched; -1: none. */
    int64_t lag_offset;   /* The first record that is neither finished nor waiting. */
    bool is_at_limit;     /* No new records are taken in until waiting ones are done with. */
};

struct share_figures share_figures(const struct share *share);

void share_waits_check(const struct share *share); /* It reads all waiting records. */

#endif
