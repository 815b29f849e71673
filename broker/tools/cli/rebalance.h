/*
 * rebalance.h - the parts of `cairn rebalance`: what brokers carry, the plan, and its execution.
 *
 * The cluster itself does the moving. A command that was interrupted therefore leaves nothing half done, and
 * the next one finds out from the cluster what still moves, and plans the rest again.
 *
 * The balancer may work at the same time. Only --cancel touches its moves: a plan leaves their partitions
 * alone, and assumes that they complete.
 */
#ifndef BROKER_CLI_REBALANCE_H
#define BROKER_CLI_REBALANCE_H

#include "broker/core/controller/balance.h"
#include "broker/tools/cli/balancer_client.h"
#include "broker/tools/cli/throttle.h"

typedef struct list_partition_reassignments_response moving_partitions;
typedef struct list_partition_reassignments_response_partition moving_partition;

struct open_dir { /* A log directory that takes new replicas. */
    const struct describe_log_dirs_response_result *described;
    struct open_dir *disk; /* The first directory on the same file system, whose `room` counts for all. */
    int64_t room;
    int32_t added; /* Replicas that the plan has put here. */
};

struct carrier { /* A broker of the plan. */
    int32_t id;
    const char *state;    /* "serves", or why it gets nothing new. */
    int32_t unseen;       /* Its logs of topics that this user may not describe. */
    bool is_down;         /* It is fenced or not registered, and not in maintenance. */
    bool is_excluded;     /* By --exclude-broker. */
    bool has_responded;   /* It has reported the sizes of its logs. */
    int64_t stored_bytes; /* The sum of those sizes. */
    int32_t departing;    /* Its replicas that running moves have yet to remove. */
    struct open_dir *dirs;
    int32_t dir_count, disk_count;
};

struct carried { /* A partition of the plan. */
    struct str topic;
    int32_t partition;
    bool led_by_first;               /* Or its first replica is not in sync. */
    const char *obstacle;            /* Why it cannot move at all; NULL: it can. */
    int32_t leader_place;            /* Of the broker that it is copied from. */
    const moving_partition *running; /* Its reassignment, or NULL. */
    const moving_partition *manual;  /* The same, unless it is the balancer's. */
};

struct rebalance {
    const struct args *args;
    struct client *client;
    int64_t throttle;                     /* --throttle; -1: there is none. */
    int32_t moves_max;                    /* --max-moves. */
    struct arena arena;                   /* For all that the last look found. */
    int32_t manual_count, balancer_count; /* Of the running reassignments. */
    bool looked;
    struct balance balance;
    /* Side by side with the brokers and the partitions of `balance`. */
    VEC(struct carrier) carriers;
    VEC(struct carried) carried;
    VEC(struct balance_broker) brokers;
    VEC(struct balance_partition) partitions;
    struct map ids, topics; /* Where a broker, and the first partition of a topic, stand in them; plus one. */
};

/* rebalance_look.c: asks the cluster how things are, forgetting what it had said before. */
void rebalance_look(struct rebalance *it);
void rebalance_forget(struct rebalance *it);
struct balance_partition *rebalance_find(struct rebalance *it, struct str topic, int32_t partition);
const moving_partitions *rebalance_moving(struct client *client, struct arena *arena); /* At this moment. */
int32_t *rebalance_ids(struct rebalance *it, const struct id_list *places); /* Of the brokers there. */
/* Those of `these` that are not among `others`. */
struct id_list rebalance_without(const struct id_list *these, const struct id_list *others);

/* rebalance_disks.c */
void rebalance_add_dir(struct carrier *carrier, const struct describe_log_dirs_response_result *dir);
/* The bytes that fit a broker with an open directory, in replicas of up to `largest_bytes`. */
int64_t rebalance_room(const struct carrier *carrier, int64_t largest_bytes);
int64_t rebalance_capacity(const struct carrier *carrier); /* Of its open disks; 0: not known. */
int rebalance_choose_dirs(struct rebalance *it); /* Before the plan starts. Returns the exit status. */

/* rebalance_run.c: each yields the exit status. */
int rebalance_prepare(struct rebalance *it); /* The directories and the throttle for the plan. */
/* `done`, unless it is NULL, gets topic and partition of each change that was accepted. */
int rebalance_send(struct rebalance *it, const struct alter_partition_reassignments_request *request,
                   struct table *done);
int rebalance_cancel(struct rebalance *it, const moving_partitions *moving, struct table *done);
/* Cancels the manual moves to brokers that are down or excluded, and throttles the other manual ones. */
int rebalance_adopt(struct rebalance *it);
int rebalance_finish(struct rebalance *it); /* Lifts its throttle, and lets first replicas lead. */

/* rebalance_follow.c: both print the progress, and why they fail. */
enum follow_result {
    FOLLOW_DONE,
    FOLLOW_INCOMPLETE, /* None of the moves runs any more, but not all were made. */
    FOLLOW_BLOCKED,    /* All that run wait for brokers that are down. */
};

enum follow_result rebalance_follow_plan(struct rebalance *it);    /* It starts the moves. */
enum follow_result rebalance_follow_running(struct rebalance *it); /* The manual ones of the last look. */

/* rebalance_throttle.c: each returns the exit status. */
int rebalance_throttle(struct rebalance *it, const struct copy *copies, size_t count);
int rebalance_lift_throttle(struct rebalance *it); /* Also that of a command that was interrupted. */

/* rebalance_cancel.c and rebalance_status.c: each returns the exit status. */
int rebalance_cancel_all(struct rebalance *it);
int rebalance_resume(const struct args *args);
int rebalance_status(const struct args *args);

#endif
