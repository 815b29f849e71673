/*
 * balancer.h - seeds in which the balancer moves replicas, and what must hold for it (B1 to B6).
 *
 * WHY. The balancer acts on reports that are seconds old, while producers write. So what it may do is checked
 * all the time, and what it must achieve is checked when the faults have ended and the sizes stand still.
 *
 *   balancer_plan.c     what a seed draws           balancer_truth.c    each decision: B3, B5
 *   balancer_faults.c   lost, late, failed          balancer_disks.c    disks of limited size: B4
 *   balancer_admin.c    its requests: A1            balancer_goals.c    what is left to do: B1, B2
 *   balancer_ending.c   an operator's tasks on a calm cluster
 *   balancer_racks.c    whole racks are cut off: B6
 *
 * A lost broker and a failed disk outlast the other faults, until B1 holds without them. Then they return and
 * all marks are taken back, because the rest of a run needs every node. The balancer stays on.
 *
 * The cluster has a spare broker. An empty broker may join late, and a controller may be killed when it has
 * started a move. All other invariants hold during the moves.
 */
#ifndef TESTS_SIM_BALANCER_H
#define TESTS_SIM_BALANCER_H

#include "broker/base/metadata/balancing.h"
#include "messages.h"
#include "tests/sim/truth.h"

enum { BALANCER_STEP_US = 100000, BALANCER_PATIENCE_US = 120000000, LOG_DIRS_MAX = 2 };

struct sent_change { /* A client has asked for this. Requests name their topic, and may arrive late. */
    char topic[64];
    int32_t index;    /* Of a reassignment; -1: all partitions get a new replication factor. */
    int32_t count;    /* Of replicas. */
    uint64_t brokers; /* A bit for each one that a reassignment names. */
};

struct moved_partition {
    uint64_t dropped;   /* A bit for each broker whose replica the balancer has ever taken away. */
    uint64_t leaving;   /* The same for those that were leaving when the controller was last seen. */
    int32_t rack_count; /* Of its target, when the controller was last seen. */
    bool took_writes;   /* It had min.insync.replicas in sync then. */
    int64_t still_end;  /* Its committed end when B4's exact check began. */
};

struct seen_broker {  /* In the image of the active controller, which includes what is not committed. */
    int64_t alive_us; /* When it was last unfenced. */
    int64_t whole_us; /* When it last had no offline replica. */
    int64_t held_until_ms;
    bool is_removing;
};

struct limited_disks {             /* Of one machine. */
    int64_t total;                 /* Of each; 0: it is huge. */
    int64_t foreign[LOG_DIRS_MAX]; /* Bytes of another program. */
};

struct balancer_admin {
    struct timer next;
    struct alter_balancer_request request;
    int repeats_left; /* Of a pending request. */
    bool is_waiting;
    bool is_in_doubt; /* A request got no response, and may still arrive. */
    bool is_decided;  /* The last request has got a response that was not pending. */
    int16_t error;
    char message[300];
    bool expects_rest; /* No move has run for long, so DescribeBalancer has to match the metadata. */
};

struct balancer_truth {
    struct world *world;
    VEC(struct sent_change) changes;
    struct map placed_by_hand;        /* The names of topics for which a client has sent an assignment. */
    uint64_t asked[BALANCER_ACTIONS]; /* A bit for each broker that a request with this action has named. */
    struct map partitions;            /* struct place -> struct moved_partition */
    struct seen_broker brokers[MACHINES_MAX + 1];
    int32_t controller_epoch; /* The highest one seen. */

    uint64_t dropping;     /* A bit for each broker whose replica the balancer's latest record takes away. */
    int64_t started;       /* Moves that are committed. */
    bool is_rolling;       /* B3: no move may start. */
    int64_t bytes_at_roll; /* On all disks, when that began. */
    int64_t records_at_roll;
    bool sizes_stand; /* B4 is checked at the end of each move. */
    struct limited_disks disks[MACHINES_MAX + 1];

    struct balancer_admin admin;
    struct timer join, loss, failover;
    int lost; /* The broker that stays down; 0: none. */
};

static inline uint64_t broker_bit(int32_t id)
{
    return (uint64_t)1 << id;
}

/* ---- balancer_truth.c. Those that take a world or a machine can be called in any seed. ---- */

void balancer_truth_begin(struct world *world);
void balancer_truth_end(struct world *world);
void balancer_truth_on_request(struct world *world, int16_t key, const void *request);
/* The record is committed, and brokers_image() does not have it yet. */
void balancer_truth_on_metadata(struct world *world, const struct meta_record *record);
void balancer_truth_watch(const struct machine *machine); /* After each iteration of a node. */
/* For D2: a step that has passed B5 took this replica away. */
bool balancer_truth_has_dropped(const struct world *world, struct place place, int32_t id);
bool balancer_truth_is_dropping(const struct world *world, int32_t id); /* The present record does. */
bool balancer_truth_may_remove(const struct world *world, int32_t id);  /* A client has asked for that. */
struct moved_partition *balancer_truth_partition(struct balancer_truth *truth, struct place place);

/* ---- balancer_faults.c ---- */

void balancer_faults_begin(struct world *world); /* Before any node starts. */
void balancer_faults_on_move(struct balancer_truth *truth);
bool balancer_faults_hold_voter(const struct world *world);      /* The quorum can spare no other. */
void balancer_faults_lose(struct balancer_truth *truth, int id); /* It stays down from its next end on. */
void balancer_faults_mend(struct balancer_truth *truth); /* The lost broker and the failed disk return. */
struct machine *balancer_faults_controller(struct world *world); /* NULL: none is active. */

/* ---- balancer_racks.c ---- */

/* The nodes of a rack to cut off in place of the next fault, or 0. It draws nothing in seeds without racks.
 */
uint64_t balancer_racks_draw_cut(struct world *world);
int32_t balancer_racks_count(const struct image *image, const struct id_list *ids);
void balancer_racks_on_request(struct balancer_truth *truth, int16_t key, const void *request);
void balancer_racks_check_new(const struct balancer_truth *truth, const struct meta_partition *state);

/* ---- balancer_disks.c ---- */

void balancer_disks_begin(struct balancer_truth *truth);
void balancer_disks_attach(struct machine *machine);         /* Before its node starts. */
int64_t balancer_disks_used(const struct world *world);      /* By all replicas. */
int64_t balancer_records_written(const struct world *world); /* To all partitions. */
void balancer_disks_enlarge(struct balancer_truth *truth);
/* Leaves each disk little room below the limit, or much. */
void balancer_disks_tighten(struct balancer_truth *truth);
void balancer_disks_crowd(struct balancer_truth *truth, int id); /* Its disks go above the limit. */
void balancer_disks_note_sizes(struct balancer_truth *truth);    /* Sets `sizes_stand`. */
void balancer_disks_check_start(const struct balancer_truth *truth, const char *name, int32_t id);
void balancer_disks_check_end(struct balancer_truth *truth, struct place place, int32_t id);

/* ---- balancer_admin.c ---- */

void balancer_admin_begin(struct balancer_truth *truth);
/* These run the world. The first returns whether the controller has agreed. */
bool balancer_admin_ask(struct balancer_truth *truth, struct alter_balancer_request request);
void balancer_admin_await_late(struct balancer_truth *truth); /* Those that were sent during the faults. */
void balancer_admin_check_status(struct balancer_truth *truth);

/* ---- balancer_goals.c. These run the world. ---- */

void balancer_goals_await(struct balancer_truth *truth);        /* B1 */
void balancer_goals_await_rest(struct balancer_truth *truth);   /* B2 */
void balancer_goals_check_spread(struct balancer_truth *truth); /* B1, when all brokers are up and at rest. */
int32_t balancer_goals_replicas_on(const struct world *world, int32_t id);
int64_t balancer_goals_rest_us(const struct world *world); /* A move that is due starts within this time. */

/* ---- balancer_ending.c ---- */

/* Call it when the other faults have ended. Afterwards all nodes run, and the metadata has no marks. */
void balancer_ending(struct world *world, void (*get_well)(struct world *world));

#endif
