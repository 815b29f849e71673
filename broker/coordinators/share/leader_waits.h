/*
 * leader_waits.h - what a share-partition's leader does for a group with a back-off or a delay.
 *
 * It stays loaded while records wait, also without members: otherwise a worker that connects only now and
 * then would begin their back-off again each time. But an empty group may be reset or deleted, and only the
 * share coordinator hears of that.
 *
 *                  the last member leaves                    a member comes
 *     confirmed ---------------------------> unconfirmed -------------------> asking
 *         ^                                                                     |
 *         +------------------- the coordinator has the state that it was told --+
 *
 * Nothing is delivered until the state is confirmed, and one that the coordinator no longer has is dropped.
 * An unconfirmed leader also asks by itself now and then, so that it does not outlive its group.
 *
 * OWNER: struct share_leader, by value. THREAD: the partition's loop.
 */
#ifndef BROKER_SHARE_LEADER_WAITS_H
#define BROKER_SHARE_LEADER_WAITS_H

#include "broker/coordinators/share/letter.h"
#include "broker/coordinators/share/wait_reports.h"

struct share_leader;

struct leader_waits {
    struct wait_report *report; /* NULL: the group has no waits. */
    struct share_news told;     /* What the coordinator has once the last write has succeeded. */

    bool is_unconfirmed;
    bool has_member;       /* A member has come since the state became unconfirmed. */
    bool has_written;      /* A write was under way at some time since the question was sent. */
    struct letter *letter; /* The question; NULL: none is under way. */
    int64_t ask_ms;        /* When to ask without a member. */
};

struct wait_rules leader_waits_rules(const struct settings *settings, struct str group);

void leader_waits_advance(struct share_leader *leader);   /* Reads the clocks, before a change. */
void leader_waits_on_member(struct share_leader *leader); /* A member is about to fetch. */
void leader_waits_on_timer(struct share_leader *leader);

/* Call it after each change. Returns when the leader's timer has to fire; INT64_MAX: no record waits. */
int64_t leader_waits_changed(struct share_leader *leader);

void leader_waits_stop(struct share_leader *leader);
void leader_waits_check(const struct share_leader *leader);

#endif
