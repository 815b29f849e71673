/*
 * throttle_list.h - a topic's list of throttled replicas, of which `cairn rebalance` owns only a part.
 *
 * WHY. The command must take back the throttle that it set and no other, also if an earlier command set it
 * and was interrupted. Kafka and older clusters have no place to record that, except the list itself. So the
 * list gets entries for partitions that no topic has, which throttle nothing:
 *
 *     0:1,0:2,  2000000000:0,  2000000001:2,2000000002:0,2000000003:1000,  7:1,7:2
 *     its own   1: it was "*"  broker 2,    had no rate, and was given 1000  the operator's
 *
 * These entries count up from 2000000000, and their broker ids spell numbers: 30 bits each, lowest first,
 * with bit 30 set if more follow. A former rate is stored plus one. A list without them is the operator's.
 *
 * PURE.
 */
#ifndef BROKER_CLI_THROTTLE_LIST_H
#define BROKER_CLI_THROTTLE_LIST_H

#include "common/arena.h"
#include "common/vec.h"

struct rate_change {
    int32_t broker;
    int64_t former; /* The broker's own dynamic config; -1: it had none. */
    int64_t given;
};

struct throttle_list {
    bool is_marked;       /* The command has written to it. */
    struct str own;       /* The command's entries. */
    struct str operators; /* Other entries, without "*". */
    bool was_all;         /* The operator's value is "*", which cannot stand beside other entries. */
    VEC(struct rate_change) changes;
};

/* The result borrows from `arena`, and the caller frees `changes`. */
struct throttle_list throttle_list_parse(struct str value, struct arena *arena);
struct str throttle_list_print(const struct throttle_list *list, struct arena *arena);
/* The value without the command's part; null if nothing remains. */
struct str throttle_list_operators(const struct throttle_list *list);

#endif
