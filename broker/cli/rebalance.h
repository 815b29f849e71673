/*
 * rebalance.h - the parts of `cairn rebalance`: what brokers carry, the plan, and its execution.
 *
 * The cluster itself does the moving. A command that was interrupted therefore leaves nothing half done, and
 * the next one finds out from the cluster what still moves.
 */
#ifndef BROKER_CLI_REBALANCE_H
#define BROKER_CLI_REBALANCE_H

#include "broker/cli/table.h"
#include "broker/client/cluster.h"
#include "broker/controller/balance.h"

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
    bool is_down;         /* It is fenced or not registered. */
    bool is_excluded;     /* By --exclude-broker. */
    bool has_responded;   /* It has reported the sizes of its logs. */
    int64_t stored_bytes; /* The sum of those sizes. */
    struct open_dir *dirs;
    int32_t dir_count, disk_count;
};

struct carried { /* A partition of the plan. */
    struct str topic;
    int32_t partition;
    bool led_by_first;    /* Or its first replica is not in sync. */
    const char *obstacle; /* Why it cannot move at all; NULL: it can. */
};

struct rebalance {
    const struct args *args;
    struct client *client;
    struct arena arena; /* For all that the last look found. */
    bool looked;
    struct balance balance;
    /* Side by side with the brokers and the partitions of `balance`. */
    VEC(struct carrier) carriers;
    VEC(struct carried) carried;
    VEC(struct balance_broker) brokers;
    VEC(struct balance_partition) partitions;
    struct map ids, topics; /* Where a broker, and the first partition of a topic, stand in them; plus one. */
};

typedef struct list_partition_reassignments_response moving_partitions;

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
int rebalance_choose_dirs(struct rebalance *it); /* Before the plan starts. Returns the exit status. */

/* rebalance_run.c: each yields the exit status. */
int rebalance_start(struct rebalance *it, int64_t throttle); /* What the plan says. -1: no throttle. */
/* `done` gets topic and partition of each move that was taken back. */
int rebalance_cancel(struct rebalance *it, const moving_partitions *moving, struct table *done);
int rebalance_throttle(struct rebalance *it, const moving_partitions *moving, int64_t rate);
/* Cancels the moves to brokers that are down or excluded. */
int rebalance_cancel_futile(struct rebalance *it, const moving_partitions *moving);
/* Prints the progress until nothing moves. Fails if all that is left waits for brokers that are down. */
int rebalance_follow(struct rebalance *it);
int rebalance_finish(struct rebalance *it); /* Lifts throttles, and lets first replicas lead. */

#endif
