/* balance_work.h - the state of a plan, which balance.c shares with balance_leaders.c. */
#ifndef BROKER_CONTROLLER_BALANCE_WORK_H
#define BROKER_CONTROLLER_BALANCE_WORK_H

#include "broker/core/controller/balance.h"
#include "common/vec.h"

struct home { /* What the plan notes of a broker. */
    VEC(int32_t) held;
    size_t cursor; /* Where in `held` the next search for a replica begins. */
    int32_t rack;  /* The first broker that stands in it. */
    int64_t bias;  /* By how many bytes its share exceeds the average, because of its disks. */
};

struct band { /* What brokers may carry without anybody caring. */
    int64_t low, high;
};

struct balance_work {
    struct balance *balance;
    struct balance_tolerance tolerance;
    struct home *homes;
    int32_t *spread; /* [topic * broker_count + broker]: how many replicas of it are there. */
    int32_t *order;  /* Brokers that take, in any order. */
    int32_t order_count;
    int32_t (*held_at)[REPLICAS_MAX]; /* [partition][slot]: where that replica is in its broker's `held`. */
    bool *exhausted;                  /* [giver * broker_count + taker]: the goal in hand found no move. */
    struct balance_load total;        /* Of the brokers that give. */
    struct band replicas, bytes, leaders;
};

static inline struct balance_broker *broker_at(const struct balance_work *work, int32_t home)
{
    return &work->balance->brokers[home];
}

static inline struct balance_partition *partition_at(const struct balance_work *work, int32_t index)
{
    return &work->balance->partitions[index];
}

static inline int32_t slot_of(const struct balance_partition *partition, int32_t home)
{
    int32_t slot = 0;
    while (partition->after.ids[slot] != home)
        slot++;
    return slot;
}

#endif
