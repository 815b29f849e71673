/*
 * lifecycle.h - this broker's registration with the controller, its heartbeats and its controlled shutdown.
 * lifecycle.c lists the states.
 *
 * OWNER: the node, on its thread.
 */
#ifndef BROKER_LIFECYCLE_LIFECYCLE_H
#define BROKER_LIFECYCLE_LIFECYCLE_H

#include "broker/core/cluster/view.h"
#include "broker/core/lifecycle/assignment_report.h"
#include "broker/core/lifecycle/internal_topics.h"
#include "broker/core/lifecycle/stalls.h"
#include "broker/core/lifecycle/usage.h"
#include "broker/core/safety/address_checks.h"
#include "broker/core/safety/stamps.h"

struct registration {
    struct runtime *runtime;
    struct cluster_view *view;
    struct log_dirs *log_dirs;
    struct server *server;
    struct replicas *replicas;
    struct quorum *quorum;
    void (*on_running)(void *owner); /* Each time the broker is unfenced. */
    /* In a controlled shutdown: may it hand over its partitions, or with `ends` stop? Asked for a bounded
     * time. */
    bool (*may_leave)(void *owner, bool ends);
    bool (*may_part)(void *owner); /* After that, with no more heartbeats. Asked until it says yes. */
    void *owner;

    int64_t previous_epoch; /* Of the life before, if it ended in order and nothing was damaged. */
    uint32_t place_crc;     /* See place.h. */
    bool registering, amending, reporting, telling_dirs;
    bool is_caught_up;         /* The last heartbeat response has said so. */
    bool cordons_untold;       /* The heartbeat under way tells what was so before. */
    bool dirs_untold;          /* The next heartbeat tells again which replicas are offline. */
    bool has_listed;           /* A start with a large image lists the broker's partitions ahead only once. */
    struct assigned *assigned; /* That list, until it is used or outdated; see replica/assigned.h. */
    struct stalls stalls;
    struct usage_pages usage;
    struct stamps stamps;
    struct assignment_reporter assignments;
    struct address_checks address_checks;
    struct timer heartbeat;
    /* These steps need all loops paused, and wait for late ones. */
    struct timer accepted, rejected, unfenced;
    int64_t accepted_epoch;
    int16_t rejection;
    int64_t refusal_ms; /* A rejected registration is not logged again before this time. */
    int64_t leaving_ms; /* When it began to leave. */
    int64_t closing_ms; /* Since when may_part() is asked; 0: it is not. */
    bool parting;       /* It may go; only its last words and its files are left. */
    struct internal_growth internal_growth;
};

/* `trusted`: the last process shut down cleanly, and no log is damaged. */
void lifecycle_start(struct registration *registration, bool trusted);
void lifecycle_leave(struct registration *registration);
void lifecycle_applied(struct registration *registration); /* More metadata is there. */
void lifecycle_report_soon(struct registration *registration);
void lifecycle_report_now(struct registration *registration);    /* In any state that has heartbeats. */
void lifecycle_drop_assigned(struct registration *registration); /* The partitions are about to change. */
void lifecycle_free(struct registration *registration);

/* ---- dirs_report.c ---- */
void dirs_init_stamps(struct registration *registration); /* Of the log directories. */
/* Which of them are cordoned, by the settings that are in force now. The controller hears of a change. */
void dirs_note_cordons(struct registration *registration);
void dirs_report(
    struct registration *registration); /* Which replicas have lost their disk, or got it back. */

void lifecycle_check(const struct registration *registration); /* Its invariants; see node_check(). */

#endif
