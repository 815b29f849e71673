/*
 * share_group.h - a group whose members all get records of the same partitions (KIP-932).
 *
 * Nobody owns a partition, so nobody has to wait for anybody: a member takes its target at once. What is with
 * whom is the business of the partitions' leaders (share/leader.h).
 *
 * LEDGERS. Before a partition is given to a member it needs a ledger, in which its leaders write down how far
 * the group is (share/ledger.h). The group remembers for which partitions there is one, so that they can be
 * removed with it. A member that joins waits a moment for its first ones.
 *
 * SPEC: KIP-932. The records are kinds 10 to 15 of __consumer_offsets.
 */
#ifndef BROKER_GROUP_SHARE_GROUP_H
#define BROKER_GROUP_SHARE_GROUP_H

#include "broker/base/metadata/former_topics.h"
#include "broker/base/net/conn.h"
#include "broker/coordinators/group/partition_set.h"
#include "broker/coordinators/group/subscription.h"
#include "broker/coordinators/share/round.h"

struct group;
struct groups;

struct share_member {
    struct group *group;
    char *id, *rack, *client_id, *client_host;
    name_list names;
    topic_list topics; /* What names come to, as far as there are ledgers. */
    int32_t epoch, previous_epoch;
    struct partition_set assigned, target;
    struct timer session;
    size_t counted; /* See room.h. */
};

struct indexed_topic { /* One that the group has ledgers of, in groups->share_topics. */
    struct list link;
    struct group *group;
    struct uuid id;
};

struct share_group {
    struct group *group;
    struct map members; /* Id -> struct share_member */
    int32_t epoch, target_epoch;
    int64_t target_ms;              /* When the target was made, since 1970; 0: not known. */
    struct timer delay;             /* Of the next one, if that is due but too soon. */
    int64_t metadata_hash;          /* Of the topics, as Kafka's coordinator left it; 0: not known. */
    bool resolved;                  /* The members' topics are as they should be. */
    uint64_t topics_version;        /* Of the metadata that they were last resolved with. */
    struct partition_set ready;     /* They have a ledger. */
    struct partition_set beginning; /* They get one, or may have got it from an earlier coordinator. */
    struct partition_set
        firsts;              /* Of those, what its topic had when the group began to read it. In no record. */
    VEC(struct uuid) ending; /* Topics that lose theirs. */
    VEC(struct indexed_topic) topics; /* Of `ready`, `beginning` and `ending`, as they were last written. */
    struct list rounds;               /* Letters about them that are under way, */
    struct share_round *busy; /* and among them those that change something: one such errand at a time. */
    struct list callers;      /* Heartbeats that wait for ledgers. */
};

void share_group_make(struct group *group); /* Of one that has nothing in it yet. */
void share_group_free(struct group *group); /* Answers whoever waits: the coordinator has moved. */
bool share_group_is_used(const struct group *group);
const char *share_group_state(const struct group *group);
void share_group_add_topics(const struct group *group, struct read_topics *topics);
struct share_member *share_member_find(const struct group *group, struct str id);

void share_heartbeat(struct groups *groups, struct request *request);
/* Those who wait for ledgers. `lost`: this is not their coordinator any more. */
void share_group_answer_callers(struct group *group, bool lost);

/* ---- inside: share_group.c ---- */
struct share_member *share_member_add(struct group *group, struct str id);
void share_member_forget(struct share_member *member);
void share_member_count(struct share_member *member); /* What it says is something else now. */
void share_member_remove(struct share_member *member, const char *why); /* With its records. */
void share_member_subscribed(struct share_member *member);              /* To other names than before. */
void share_member_heard(struct share_member *member);
/* Raises the group's epoch if `changed` or if topics have changed, and makes a new target if it is due. */
void share_group_retarget(struct group *group, bool changed);
/* It has its target from now on. */
void share_member_advance(struct share_member *member);

/* ---- share_ledgers.c ---- */
/* Begins ledgers for what members read and has none. true: they are not there yet. */
bool share_group_begin_ledgers(struct group *group);
void share_group_index_topics(struct group *group); /* Brings `topics` up to date. */
void share_group_topics_gone(struct group *group, const struct former_topics *gone);

/*
 * For administrators, who change ledgers of groups without members. `done` is told how it went for each
 * partition; a negative count means that this is not the coordinator any more. Otherwise, at once:
 * KE_NON_EMPTY_GROUP; KE_COORDINATOR_NOT_AVAILABLE: ask again, somebody else is at it.
 */
struct share_change {
    void (*done)(void *context, const struct share_stop *stops, int32_t count);
    void *context;
};
/* Lets it go on at stops[].start. Makes the ledgers that there are none of. */
int16_t share_group_move(struct group *group, const struct share_stop *stops, int32_t count,
                         struct share_change change);
/* Removes the ledgers of topics, which are the map's keys; NULL: all. KE_UNKNOWN_TOPIC_OR_PARTITION: none. */
int16_t share_group_clear(struct group *group, const struct map *topics, struct share_change change);

/* ---- share_records.c ---- */
void share_put_epoch(struct group *group);
void share_put_target_epoch(struct group *group);
void share_put_member(const struct share_member *member);
void share_put_target(const struct share_member *member);
void share_put_current(const struct share_member *member);
void share_put_gone(const struct share_member *member);
void share_put_ledgers(struct group *group);
void share_put_end(struct group *group);
/* `kind` is the key's version, 10 to 15. */
void share_group_replay(struct groups *groups, int16_t kind, struct cursor key, int16_t version,
                        struct cursor value, bool removed, struct arena *arena);
void share_group_loaded(struct group *group);

#endif
