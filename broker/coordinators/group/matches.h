/*
 * matches.h - which topics the patterns match that consumers subscribe by.
 *
 * WHY APART. Clients choose the patterns, and there can be many topics. So what takes more than a moment goes
 * on with a helper, a piece at a time, where all such patterns take turns. Until there is a result the one
 * before it holds. It is looked for anew when topics have changed.
 *
 * A pattern that would take too long for a name does not match it, and one that takes too long for all of
 * them matches nothing. The log tells of both.
 *
 * OWNER: one for all groups of a node, as many members have the same pattern.
 */
#ifndef BROKER_GROUP_MATCHES_H
#define BROKER_GROUP_MATCHES_H

#include "broker/base/metadata/image.h"
#include "common/env.h"
#include "common/list.h"
#include "common/pattern.h"
#include "common/timers.h"
#include "common/vec.h"

struct coordinators;

enum {
    MATCH_TURN_TOPICS = 10000,    /* Whose names are taken down in one turn of the node. */
    MATCH_TURN_STEPS = 5000,      /* Of all patterns in one turn of the node, as pattern.h counts them... */
    MATCH_PIECE_STEPS = 1000000,  /* ...of one with a helper, before it is another one's turn... */
    MATCH_ALL_STEPS = 100000000,  /* ...and for all topics... */
    MATCH_FAILURE_STEPS = 1000000 /* ...of which a name that took too long uses up so many. */
};

typedef VEC(struct uuid) topic_id_list;

struct match {
    struct job job;          /* First. */
    struct list link;        /* In matches->waiting. */
    struct matches *matches; /* NULL: the node has ended. */
    int refs;
    char *text;
    struct pattern *pattern;
    topic_id_list found; /* The result. Some of them may have gone. */
    uint64_t made;       /* Its number among all results; 0: there is none yet. */
    uint64_t version;    /* Of the topics that it is of, or will be. */
    size_t counted;      /* See room.h. */
    /* The work in hand. A helper may have it, and the pattern: */
    bool busy, begun;
    topic_id_list topics;
    struct buf names;   /* Of as many of them as have one by now: a byte for the size, and the text. */
    size_t named;       /* So many of the topics were asked for theirs... */
    size_t at, name_at; /* ...and so many have been looked at. */
    size_t passed_over; /* Of those, since they took too long. */
    int64_t steps_left;
    topic_id_list next;
};

struct matches {
    struct coordinators *coordinators;
    struct map by_text;
    struct list waiting;
    struct match *working;           /* With a helper. */
    uint64_t made;                   /* Results so far that were others than before. */
    int64_t turn_steps, turn_topics; /* Left in this turn. */
    struct timer turn;               /* The next one. */
    int64_t quiet_until_ms;
};

/* NULL: it is not a regular expression, see pattern_new(). */
struct match *match_take(struct coordinators *coordinators, struct str text, struct buf *why);
void match_drop(struct match *match);                 /* NULL is fine. */
void match_refresh(struct match *match);              /* There may be a new result at once, or later. */
void matches_free(struct coordinators *coordinators); /* After all groups. */

#endif
