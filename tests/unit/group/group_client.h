/*
 * group_client.h - members of a group that behave as Kafka's clients do, see group_world.h.
 *
 * They give partitions up in their own time, say so, and take on new ones afterwards. Answers may get lost.
 */
#ifndef TESTS_UNIT_GROUP_CLIENT_H
#define TESTS_UNIT_GROUP_CLIENT_H

#include "tests/unit/group/group_world.h"

enum {
    TOPICS = 3,
    BEAT_MS = 3000,
    RETRY_MS = 100,
    REVOKE_MS = 4000,
    SESSION_MS = 10000,
    REBALANCE_MS = 60000
};

extern const char *const topic_names[TOPICS];

enum client_kind {
    CLIENT_CONSUMER,    /* ConsumerGroupHeartbeat. */
    CLIENT_EAGER,       /* JoinGroup, for which it gives everything up. */
    CLIENT_COOPERATIVE, /* JoinGroup, and it keeps what it may. */
};

struct wish { /* What the leader of a classic group learns of a member. */
    struct str id;
    const struct consumer_protocol_subscription *subscription;
};

struct client {
    enum client_kind kind;
    bool alive;
    char id[80];                       /* "": the coordinator will name it. */
    char instance[8];                  /* "": it is no static member. */
    uint32_t topics;                   /* Bits. */
    int32_t epoch;                     /* Or generation. */
    struct partition_set owned, given; /* What it reads; what it was told to have. */
    int64_t beat_ms, revoked_ms; /* When it has given up what it must; INT64_MAX: nothing is under way. */
    /* Of the new protocol: */
    bool tell_all;   /* The next heartbeat says everything: it joins, or an answer was lost. */
    bool tell_owned; /* It has something else than it told last. */
    /* Of the classic one: */
    enum { CLIENT_JOINS, CLIENT_SYNCS, CLIENT_STAYS } step;
    struct ask *waits; /* For this answer. */
    bool deaf;         /* It neither joins again nor gives anything up when it is told to. */
    bool refused;      /* The others do not speak its protocol: it gave up. */
    int range;         /* It speaks the protocol of eager ones too, as its first or second choice; or 0. */
    uint32_t joined_topics; /* That it told last. */
    int32_t partitions;     /* That all topics had when it led; 0: it does not lead. */
    struct arena arena;     /* Of the wishes. */
    VEC(struct wish) wishes;
};

/* `id` "": as the kind has it. */
void client_come(struct client *client, enum client_kind kind, const char *instance, uint32_t topics);
/* Does what is due. true: it reads other partitions than before. */
bool client_live(struct client *client);
void client_leave(struct client *client, bool tell);
void client_free(struct client *client);

/* ---- inside ---- */
struct str client_instance(const struct client *client);
struct str *client_topics(const struct client *client, struct arena *arena, int32_t *count);
void client_lose_all(struct client *client); /* The group went on without it. */
bool client_loses_answer(void);
/* Begins to give up what is not in `given`. */
void client_take(struct client *client);

/* ---- classic_client.c ---- */
void classic_client_act(struct client *client);
void classic_client_rejoin(struct client *client);
void classic_client_leave(struct client *client);
void classic_client_give_up(struct client *client); /* It waits no longer. */

#endif
