/*
 * plan.h - one plan of the balancer: what it is made from, and what it finds.
 *
 * The goals, of which a later one never undoes an earlier one:
 *
 *   1. Withdraw adding replicas whose broker is down or whose disk is too full, or that are no longer needed.
 *   2. Replace lost replicas, drain brokers that are being removed, and change replication factors.
 *   3. Relieve disks above the limit.
 *   4. Repair rack spread.
 *   5. Even out bytes and replicas, and then leaders. This also follows any move of goal 4.
 *
 * The last two wait until the cluster is healthy. Loads are the image's assignment times the reported sizes,
 * and a running move counts in full at its target, so an old report cannot cause a move twice.
 *
 * THREAD. balancer_plan_run() runs in the background. It reads only the plan, and the counted topics and
 * reports that the plan holds, which never change. All other functions are for the control loop.
 */
#ifndef BROKER_BALANCER_PLAN_H
#define BROKER_BALANCER_PLAN_H

#include "broker/base/metadata/balancing.h"
#include "common/vec.h"
#include "messages.h"

enum { PLAN_MOVES_MAX = 4096 }; /* Further ones are only counted, and planned again later. */

typedef struct broker_heartbeat_request_usage_disk reported_disk;
typedef struct broker_heartbeat_request_usage_replica reported_replica;

struct usage_report {
    int refs;
    int64_t serial, taken_ms;
    int32_t total; /* The replicas that it has when it is complete. */
    VEC(reported_disk) disks;
    VEC(reported_replica) replicas;
};

void usage_report_unref(struct usage_report *report);

enum repair_wait { /* Why the replicas of a broker that is down, or of its failed disk, stay. */
                   REPAIR_NEVER,
                   REPAIR_AFTER_THRESHOLD,
                   REPAIR_AFTER_MAINTENANCE,
                   REPAIR_DUE,
};

struct plan_broker {
    int32_t id;
    struct str rack;
    bool is_down;        /* It is fenced, or not registered. */
    bool is_unreachable; /* It has been down for the whole grace period. */
    bool is_stopping;    /* It is in maintenance, or in a controlled shutdown. */
    bool is_removing, is_cordoned;
    bool was_empty;              /* While the cluster had partitions, and it has not been filled since. */
    enum repair_wait repair;     /* Of all its replicas if it is down, otherwise of the offline ones. */
    bool is_rack_given_up;       /* Its repairs may leave a partition in fewer racks. */
    struct usage_report *report; /* NULL: there is no recent one. */
    bool is_relieving; /* A disk has not yet come down to its goal. balancer_plan_run() sets it again. */

    /* Results. */
    int64_t replica_count, bytes;
    int32_t disk_percent;
    bool has_offline_replicas;
    int64_t failed_count, rack_wait_count; /* Its replicas to repair, and those that wait for the rack. */
    int64_t needed_room, optional_room;    /* What its best disk can take, for goal 2 and for later ones. */
};

struct plan_topic {
    struct topic *topic;
    int32_t min_isr;
    int32_t wanted_factor; /* 0: the factor stays. */
    bool is_on_trial;      /* That factor is only assumed. */
};

struct move_key {
    struct uuid topic_id;
    int32_t index;
};

struct planned_move {
    struct move_key key;
    int32_t partition_epoch; /* Of the state that it was planned for. */
    struct id_list target;
    enum move_reason reason;
    int64_t size;        /* Of one replica. */
    int32_t added_count; /* Replicas that it has to copy. */
    bool is_withdrawal;  /* It takes back adding replicas of a running move. */
};

struct running_move {
    struct move_key key;
    int64_t size, bytes_left; /* -1: not known. */
};

enum stall_cause {
    STALL_NO_SPARE_BROKER,
    STALL_NO_DISK_SPACE,
    STALL_NO_LEADER,
    STALL_TOO_MANY_DOWN,
    STALL_MANUAL_REASSIGNMENT,
    STALL_EXCLUDED_TOPIC,
    STALL_NO_PROGRESS,
    STALL_TARGET_DOWN,
    STALL_UPGRADE_NEEDED,
    STALL_TOO_MANY_REPLICAS,
    STALL_OUT_OF_SYNC,
    STALL_WAITING_FOR_SIZES,
    STALL_WAITING_FOR_BROKERS,
    STALL_WAITING_FOR_THRESHOLD,
    STALL_WAITING_FOR_RACK,
    STALL_RACK_ABSENT,
    STALL_MAINTENANCE,
    STALL_CAUSES
};

struct stall {
    enum stall_cause cause;
    enum move_reason reason;
    int32_t broker_id; /* Whose replicas or disk it is about; -1: no broker's. */
    int64_t partition_count;
    struct move_key first; /* One of those partitions, if there is any. */
};

struct move_sum {
    int64_t count, bytes;
};

struct balancer_plan {
    /* What it is made from. */
    struct balancer_settings settings; /* With `is_enabled` false while the balancer is paused. */
    bool is_evening;                   /* It has begun to even the brokers out. */
    bool is_settled;                   /* No broker has come or gone for the grace period. */
    bool is_trial;                     /* It only tells whether a command can be carried out. */
    uint64_t changes;                  /* The balancer's count, when it was begun. */
    VEC(struct plan_broker) brokers;   /* balancer_plan_run() adds those that only replicas name. */
    VEC(struct plan_topic) topics;
    struct arena texts;

    /* Results. */
    VEC(struct planned_move) moves; /* The most urgent come first. */
    struct move_sum waiting[MOVE_REASONS];
    struct map running;                   /* struct move_key -> struct running_move, manual ones too. */
    VEC(struct running_move *) own_moves; /* Those of them that are the balancer's. */
    VEC(struct stall) stalls;
    VEC(struct uuid) finished_topics; /* They have the replication factor that is wanted. */
    int32_t partition_count;
    bool has_factor_changes;
    bool has_all_sizes; /* Every broker that is up has a recent report. */
    bool is_even;       /* Evening out was considered, and has nothing left to do. */
    struct arena results;
};

void balancer_plan_run(struct balancer_plan *plan);
void balancer_plan_release_inputs(
    struct balancer_plan *plan); /* The topics and the reports. The results stay. */
void balancer_plan_free(struct balancer_plan *plan);

/*
 * The target of a running move without these adding replicas, which must not be in the ISR. Removing ones
 * take their places, first those in `kept`. Without any adding replica left, it is where the move began.
 */
struct id_list move_target_without(const struct meta_partition *partition, const struct id_list *withdrawn,
                                   const struct id_list *kept);

#endif
