/*
 * assignment.h - compares where this broker has each replica with where the metadata says it is, and queues
 * what the controller has to hear (KIP-858). metadata/directories.h has the terms and the states, and
 * lifecycle/assignment_report.c sends the requests.
 *
 * No log is created for a replica whose directory is recorded: an empty one would pass for the true one after
 * the next start. A directory is reported only when the replica's own directory in it is durable, so that a
 * power failure makes no replica blank.
 *
 * OWNER: struct replicas, by value. THREAD: the control loop.
 */
#ifndef BROKER_REPLICA_ASSIGNMENT_H
#define BROKER_REPLICA_ASSIGNMENT_H

#include "broker/base/metadata/directories.h"
#include "broker/core/replica/partition.h"
#include "common/timers.h"

enum assignment_report {
    ASSIGN_NOTHING,
    ASSIGN_BLANK,     /* The log is not where the metadata expects it. */
    ASSIGN_DIRECTORY, /* It is in partition->dir. */
    ASSIGN_NONE,      /* It is blank, and wants to copy the leader's log. */
    ASSIGN_MOVING,    /* It is being moved to another directory, or was moved by hand: see arrivals.h. */
};

struct assignments {
    struct list to_sync, to_report, reported; /* Of struct partition; the last are in a request. */
    struct timer timer;                       /* Starts the next job. */
    bool is_syncing;
};

void assignments_init(struct replicas *replicas);
void assignments_free(struct replicas *replicas);
/* After a registration, and when the directories have got their numbers. */
void assignments_review_all(struct replicas *replicas);
/* cairn.version has crossed CAIRN_NODE_CHECKS. All loops are paused. */
void assignments_on_level(struct replicas *replicas);
/* Whether the metadata is wrong about which replicas are blank. The broker must stay fenced meanwhile. */
bool assignments_are_pending(const struct replicas *replicas);
/* Under this registration; 0: it has none. */
uint16_t assignment_number_of(const struct replicas *replicas, const struct log_dir *dir);

/* A replica that the metadata expects here and that was not found; NULL: this one is to be created. */
struct partition *assignment_add_absent(struct replicas *replicas, const struct topic *topic, int32_t index);
/* After the partition has taken a state, before its role. true: an absent replica has begun a log. */
bool assignment_take_state(struct partition *partition);
void assignment_review(struct partition *partition); /* After any change of its state, log or directory. */
enum assignment_report assignment_report_of(const struct partition *partition);
/* Whether its log is in the directory that the metadata has for it. */
bool assignment_is_in_place(const struct partition *partition);
/* Whether it would be recognized in `dir` as well as where it is. */
bool assignment_allows_move(const struct partition *partition, const struct log_dir *dir);

#endif
