/*
 * survey.h - all consumer groups and how far behind they are.
 *
 * Who knows a group is not who knows where its partitions end, and neither need be this node. So it asks the
 * brokers, itself among them, what any client could ask: who is there, what they have committed, and, of the
 * leaders, where those partitions end. Who does not answer in time is left out.
 *
 * Members are only counted, so a group has the partitions in which it has committed. In the survey of all
 * brokers a share group has its assigned partitions too. That of one broker, which is for the metrics, reads
 * the age of each share-partition's first due record instead.
 *
 * A survey is shared by all who ask while it is under way, and for a moment after it.
 */
#ifndef BROKER_HTTP_SURVEY_H
#define BROKER_HTTP_SURVEY_H

#include "broker/core/cluster/peers.h"
#include "broker/front/operations/groups.h"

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
    VEC(struct described_group) groups;
    struct map by_id; /* Id -> number in groups, plus one. */
    struct offset_query starts, ends;
    struct map peers; /* Two for each broker: connections apart from those that do the work. */
    struct list waits;
    int open; /* Questions without an answer. */
    bool running, asked_ends;
    struct {
        size_t group, partition; /* The next one to ask for. */
        int64_t deadline_ms;     /* 0: none has been asked for. */
    } ages;
    int64_t done_ms; /* When it was last complete. */
};

void survey_init(struct survey *survey, struct peers *peers, bool everywhere);
void survey_free(struct survey *survey);
/* `done` may be called at once. */
void survey_ask(struct survey *survey, struct survey_wait *wait);

#endif
