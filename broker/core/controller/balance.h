/*
 * balance.h - where replicas should stand so that brokers carry about the same, and how little has to move.
 *
 * WHY. Kafka never moves a replica by itself: a broker that joins stays empty, and one that shall go has to
 * be emptied by hand. People then need a plan, and bytes are what it costs.
 *
 * In this order: brokers that leave are emptied, replicas that share a rack without need are parted, and then
 * whoever carries too much gives to whoever carries too little, until all are within BALANCE_PERCENT of the
 * average or nothing more can be won. Who is within it is left in peace, so a balanced cluster stays as it
 * is. Last, leads are handed on between replicas that are there anyway, which costs nothing.
 *
 * Bytes are shared in proportion to the disks, as far as even replica counts and spread topics allow. The
 * cost grows with the partitions plus the moves, because each move is the best of a few candidates.
 *
 * PURE. INVARIANTS. A partition keeps its number of replicas, each on another broker; its racks never get
 * fewer; and while nobody leaves and racks are right, no broker ends above the heaviest one before, in bytes
 * or in replicas, unless it is within BALANCE_PERCENT.
 */
#ifndef BROKER_CONTROLLER_BALANCE_H
#define BROKER_CONTROLLER_BALANCE_H

#include "broker/base/metadata/meta_record.h"

/* Brokers differ by less than this, or by few bytes: that is balance. */
enum { BALANCE_PERCENT = 10, BALANCE_BYTES = 64 << 20 };

/* No plan fills a disk beyond this. It leaves room for new records below the 90 % at which `doctor` warns. */
enum { BALANCE_DISK_PERCENT = 85 };

enum balance_role {
    BALANCE_TAKES,  /* Gives and takes. */
    BALANCE_KEEPS,  /* Stays as it is: it does not respond, or may get nothing new. */
    BALANCE_LEAVES, /* Gives all that it has. */
};

struct balance_load {
    int64_t replicas, bytes;
    int64_t leaders; /* Partitions whose first replica it has. */
};

struct balance_broker {
    struct str rack; /* Null: none, which is like no other one. */
    enum balance_role role;
    int64_t room; /* Bytes that it can take. What it gives away does not count: that goes last. */
    struct balance_load before, after; /* Set by balance_plan(). */
    int64_t capacity;                  /* Of its open disks, in bytes; 0: not known. */
    int64_t size_max;                  /* The largest replica that one of its disks can take; 0: any. */
};

struct balance_partition {
    int32_t topic;                /* Counted from 0. A topic's partitions stay spread as well as they are. */
    int64_t size;                 /* Of one replica, in bytes. */
    bool stuck;                   /* Nobody leads it, so nobody can copy it. */
    struct id_list before, after; /* Places in `brokers`, whoever leads first. `after` is set by the plan. */
};

enum balance_scope {
    BALANCE_ALL,
    BALANCE_LEAVING_ONLY, /* Only the replicas of brokers that leave are moved. */
};

struct balance {
    struct balance_broker *brokers;
    int32_t broker_count;
    struct balance_partition *partitions;
    int32_t partition_count, topic_count;
    enum balance_scope scope;
};

/* The bytes that a plan may add to a disk. Negative: it is above the limit. A size of -1 is not known. */
int64_t balance_disk_room(int64_t total_bytes, int64_t usable_bytes);

/* What leaves and finds no other broker, or no room there, stays: the broker has replicas `after`, too. */
void balance_plan(struct balance *balance);

/* DescribeLogDirs names no file systems. Two disks that look alike count as one, which can only plan less. */
bool balance_is_same_disk(int64_t total_a, int64_t usable_a, int64_t total_b, int64_t usable_b);

/* ---- the steps of a plan, for the balancer, which has goals of its own ---- */

struct balance_work;

struct balance_tolerance { /* A broker within either of these of its share is even. */
    int32_t percent;
    int64_t bytes;
};

/* Sets `before` and `after` of the brokers. Between the steps the caller may change `room`, `size_max` and
 * `stuck`. */
struct balance_work *balance_begin(struct balance *balance, struct balance_tolerance tolerance);
void balance_end(struct balance_work *work);

/* The best broker for the replica in `slot`, or for one more if that is their number. -1: none has room. */
int32_t balance_find_home(const struct balance_work *work, int32_t index, int32_t slot,
                          const struct id_list *avoided);
void balance_put(struct balance_work *work, int32_t index, int32_t slot, int32_t home);
void balance_drop(struct balance_work *work, int32_t index, int32_t slot);
/* How many other replicas of the partition are in the rack of that one. */
int32_t balance_crowd(const struct balance_work *work, int32_t index, int32_t slot);

void balance_settle(struct balance_work *work); /* Empties the brokers that leave, and spreads over racks. */
void balance_even_load(struct balance_work *work);
void balance_even_leaders(struct balance_work *work);
/* Whether the broker's bytes, replicas or leaders were that far from its share before the plan. */
bool balance_was_off(const struct balance_work *work, int32_t home, int32_t percent);

#endif
