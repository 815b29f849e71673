/*
 * routes.h - which broker leads which partition, kept true while leaders change.
 *
 * Whoever is turned away by a leader, or finds it gone, calls routes_doubt(). The cluster is then asked: at
 * once first, and ever more slowly while it tells nothing new. All watches hear of each answer, and that is
 * when they try again; so nobody else needs timers or pauses for retries.
 *
 * A doubt concerns all topics. routes_find() asks only about its own, and not at all if that is known. A
 * command that has many names adds them all first, so that one request finds them.
 */
#ifndef BROKER_CLIENT_ROUTES_H
#define BROKER_CLIENT_ROUTES_H

#include "broker/tools/client/client.h"
#include "broker/tools/client/when.h"
#include "common/pattern.h"

struct reset;

struct route {
    int32_t leader; /* -1: none at the moment. */
    int32_t epoch;
};

struct routed_topic {
    char *name;
    struct uuid id;
    int16_t error; /* Why nothing is known about it, in Kafka's numbers. */
    /* Partitions that the command works with. Answers come in any turn, so only routes_grow() changes it. */
    int32_t count;
    int32_t known;            /* Partitions that the cluster has told of. */
    struct route *partitions; /* Moves when partitions are added. */
    bool create;              /* When it is missing. */
    bool included;            /* It matches routes->include. */
};

struct routes_watch {
    struct list link; /* First. */
    void (*changed)(struct routes_watch *watch);
};

struct routes {
    struct client *client;
    struct map topics;                 /* Name -> struct routed_topic. */
    struct map by_id;                  /* The same by topic id, once that is known. */
    const struct routed_topic *sought; /* routes_find() waits for it. */
    bool is_doubted;                   /* The next request is about all topics. */
    int64_t refreshed_ms;              /* When the last such request was answered. */
    struct list watches;
    struct timer timer; /* The next question. */
    bool asking; /* The last question has no answer yet. If that takes long, the next broker is asked. */
    int64_t pause_ms, answered_ms, answers;
    int64_t reshapings;    /* How often a topic has come or grown. */
    int64_t age_ms;        /* See routes_refresh(). */
    int64_t find_ms;       /* So long routes_find() waits. */
    bool partial;          /* Do without partitions that have no leader and get none: their offsets are -1. */
    bool fickle;           /* The same with topics that are deleted. */
    bool needs_no_leaders; /* A topic is found as soon as its partitions are known. */
    bool goes_on;       /* An error does not end the process: the offset is -1, and the topic is not found. */
    bool awaits_topics; /* routes_find() returns NULL for a topic that does not exist. */
    struct pattern *include; /* Owned. Topics that come to match it are added; NULL: none. */
    bool internal;           /* The cluster's own too. */
    /* Partitions end at their last stable offset, as they do for a read_committed consumer. */
    bool committed;
    bool writing; /* One partition with a leader is enough to begin: the writer waits for the others. */
};

void routes_init(struct routes *routes, struct client *client);
void routes_free(struct routes *routes); /* Before the client is closed. */

/* Waits until its partitions have leaders. Ends the command with a message when that does not happen. */
struct routed_topic *routes_find(struct routes *routes, const char *name, bool create);
/* Does not wait: it has no partitions before routes_grow(). */
struct routed_topic *routes_add(struct routes *routes, struct str name);
struct routed_topic *routes_topic_by_id(const struct routes *routes, struct uuid id); /* NULL: none has it. */
bool routes_grow(struct routed_topic *topic); /* Takes up partitions that were added. false: none were. */

void routes_watch(struct routes *routes, struct routes_watch *watch,
                  void (*changed)(struct routes_watch *watch));
void routes_doubt(struct routes *routes);
/* Doubts an answer older than `age_ms`: nobody is turned away because a topic has grown. */
void routes_refresh(struct routes *routes);
/* Lets the cluster say once more how things are, and waits for it. */
void routes_await(struct routes *routes, int64_t until_ms);

/* Who leads it, if it can be asked now; otherwise NULL, and the routes are doubted. */
struct peer *routes_leader(struct routes *routes, const struct routed_topic *topic, int32_t partition);
struct peer *routes_poller(struct routes *routes, const struct routed_topic *topic, int32_t partition);

/* Can such a refusal end without anybody changing the request? */
bool routes_heal(int16_t error);

/*
 * Where records of this time (ms, or OFFSET_EARLIEST and its like) begin in each partition, -1: nowhere.
 * `offsets` has room for topic->count. Waits for leaders; ends the command with a message when none comes.
 */
void routes_offsets(struct routes *routes, struct routed_topic *topic, int64_t timestamp, int64_t *offsets);

/* The same for a place as people write it, kept within what each partition has. */
void routes_places(struct routes *routes, struct routed_topic *topic, struct when when, int64_t *offsets);
/* The same with the details: adds the topic's partitions to `reset`, and plans them. */
void routes_plan(struct routes *routes, struct routed_topic *topic, struct when when, struct reset *reset);

#endif
