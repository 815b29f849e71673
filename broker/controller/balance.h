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
 * PURE. INVARIANTS. A partition keeps its number of replicas, each on another broker; its racks never get
 * fewer; and while nobody leaves and racks are right, no broker ends above the heaviest one before, in bytes
 * or in replicas, unless it is within BALANCE_PERCENT.
 */
#ifndef BROKER_CONTROLLER_BALANCE_H
#define BROKER_CONTROLLER_BALANCE_H

#include "broker/metadata/meta_record.h"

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
};

struct balance_partition {
    int32_t topic;                /* Counted from 0. A topic's partitions stay spread as well as they are. */
    int64_t size;                 /* Of one replica, in bytes. */
    bool stuck;                   /* Nobody leads it, so nobody can copy it. */
    struct id_list before, after; /* Places in `brokers`, whoever leads first. `after` is set by the plan. */
};

struct balance {
    struct balance_broker *brokers;
    int32_t broker_count;
    struct balance_partition *partitions;
    int32_t partition_count, topic_count;
};

/* The bytes that a plan may add to a disk. Negative: it is above the limit. A size of -1 is not known. */
int64_t balance_disk_room(int64_t total_bytes, int64_t usable_bytes);

/* What leaves and finds no other broker, or no room there, stays: the broker has replicas `after`, too. */
void balance_plan(struct balance *balance);

#endif
