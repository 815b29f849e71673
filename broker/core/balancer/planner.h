/* planner.h - what the parts of balancer_plan_run() share: survey.c, needed.c, relief.c and optional.c. */
#ifndef BROKER_BALANCER_PLANNER_H
#define BROKER_BALANCER_PLANNER_H

#include "broker/core/balancer/plan.h"
#include "broker/core/controller/balance.h"

/* Below the disk limit: where needed moves stop filling a disk, and where relief and the later goals do. */
#define NEEDED_MARGIN 0.01
#define OPTIONAL_MARGIN 0.05

struct planner_disk {
    int32_t same_as;       /* The first directory on this file system, whose figures count for all. */
    int64_t leaving_bytes; /* Of replicas that are being moved away or deleted. */
    int64_t room;          /* Below the limit, less what running moves still bring. */
};

struct planner_broker {
    struct planner_disk *disks; /* One for each of its report. */
    int64_t pending_bytes;      /* That its replicas lack. */
    int64_t optional_room;      /* On all its disks, before the plan. */
    int64_t needed_room;        /* Likewise. */
    int64_t optional_size_max;  /* On its emptiest disk. */
};

/* It repeats what the passes over all partitions need of `state`, which is too large for the cache. */
struct planner_partition {
    const struct meta_partition *state;
    int64_t *copied;           /* The size of each replica in `state`; NULL: it is not moving. */
    struct id_list places;     /* Of the brokers of those replicas. */
    int8_t disk[REPLICAS_MAX]; /* For each of them; -1: it is not reported. */
    /* These have a bit for each of them. */
    uint16_t removing, offline;
    uint16_t in_sync; /* It was in the ISR when it was reported. */
    bool has_leader;  /* One that is recovering counts, since it serves followers. */
    bool has_size;    /* A report has a replica of it that was in the ISR. */
    bool is_excluded; /* From relief and the later goals. */
    bool is_planned;  /* It has a move in this plan. */
};

/* Brokers and partitions have the same places here, in `balance`, and in the plan. */
struct planner {
    struct balancer_plan *plan;
    struct arena memory;
    struct map places; /* Broker id -> its place, plus one. */
    VEC(struct planner_broker) brokers;
    struct planner_partition *partitions;
    struct balance balance; /* `before` is each partition's target. */
    struct balance_work *work;
    bool are_too_many_down;
    bool is_repairing;    /* A repair runs, or is due. */
    bool has_needed_work; /* A move of goals 1 to 3, or a manual one, runs or is planned. */
    bool is_replicated;   /* Every partition has all its replicas in the ISR, apart from adding ones. */
    bool has_optional_moves;
    bool lacks_size; /* Of some partition. */
};

/* survey.c */
void planner_survey(struct planner *planner);
void planner_free(struct planner *planner);
int32_t planner_place(const struct planner *planner, int32_t broker_id);
int32_t planner_slot(const struct planner_partition *partition, int32_t place); /* -1: it has no replica. */

/* plan.c */
/* Adds the move to the partition's `after`. */
void planner_add_move(struct planner *planner, int32_t index, enum move_reason reason);
void planner_add_withdrawal(struct planner *planner, int32_t index, const struct id_list *target);
/* `index` is -1 for a stall that is not of a partition. */
void planner_stall(struct planner *planner, int32_t index, struct stall stall);
/* Whether a replica of the partition's `after`, other than that in `slot`, is in the rack. */
bool planner_has_rack(const struct planner *planner, int32_t index, int32_t slot, struct str rack);
/* Why no broker takes another replica of the partition. */
enum stall_cause planner_why_homeless(const struct planner *planner, int32_t index);

void plan_withdrawals(struct planner *planner);
void plan_needed(struct planner *planner);
void plan_relief(struct planner *planner);
void plan_optional(struct planner *planner);

static inline struct plan_broker *planner_broker(const struct planner *planner, int32_t broker_id)
{
    return &planner->plan->brokers.items[planner_place(planner, broker_id)];
}

static inline const struct plan_topic *planner_topic(const struct planner *planner, int32_t index)
{
    return &planner->plan->topics.items[planner->balance.partitions[index].topic];
}

#endif
