/*
 * survey.h - all consumer groups and how far behind they are.
 *
 * Who knows a group is not who knows where its partitions end, and neither need be this node. So it asks the
 * brokers, itself among them, what any client could ask: who is there, what they have committed, and, of the
 * leaders, where those partitions end. Who does not answer in time is left out.
 *
 * A survey is shared by all who ask while it is under way, and for a moment after it.
 */
#ifndef BROKER_HTTP_SURVEY_H
#define BROKER_HTTP_SURVEY_H

#include "broker/cluster/peers.h"

struct partition_end {
    struct str topic;
    int32_t partition, leader;
    int64_t end; /* Of the records that are committed; -1: nobody has said. */
};

struct group_place {
    const struct partition_end *at;
    int64_t offset; /* Where the group goes on reading. */
};

struct surveyed_group {
    struct str id, state, type; /* "classic", "consumer", "streams" or "share" */
    struct str reasons; /* Of rebalances, the latest first: "MS TEXT" and a line's end each; or null. */
    int32_t coordinator, members; /* The latter -1: nobody has said. */
    struct group_place *places;
    int32_t place_count;
};

struct survey_wait {
    struct list link; /* First. The owner may unlink it. */
    void (*done)(struct survey_wait *wait);
};

struct survey {
    struct runtime *runtime;
    struct cluster_view *view;
    struct peers *node_peers;
    bool everywhere; /* Groups of all brokers, not just of this one. */
    struct arena memory;
    VEC(struct surveyed_group) groups;
    struct map by_id; /* Id -> number in groups, plus one. */
    struct map ends;  /* Topic and partition -> struct partition_end */
    struct map peers; /* Broker id -> struct peer: connections apart from those that do the work. */
    struct list waits;
    int open; /* Questions without an answer. */
    bool running, asked_ends;
    int64_t done_ms; /* When it was last complete. */
};

void survey_init(struct survey *survey, struct peers *peers, bool everywhere);
void survey_free(struct survey *survey);
/* `done` may be called at once. */
void survey_ask(struct survey *survey, struct survey_wait *wait);

/* Of two that are not below zero. Offsets are what clients say. */
static inline int64_t sum_capped(int64_t one, int64_t other)
{
    return one > INT64_MAX - other ? INT64_MAX : one + other;
}

/* How many records are left to be read; -1: not known. */
static inline int64_t place_lag(const struct group_place *place)
{
    return place->at->end < 0 ? -1 : place->at->end > place->offset ? place->at->end - place->offset : 0;
}

#endif
