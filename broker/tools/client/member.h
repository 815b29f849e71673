/*
 * member.h - a command as a member of a consumer group (KIP-848, or member_classic.c).
 *
 * The coordinator says which partitions are ours. We go there in three steps, each of which is tried until it
 * succeeds, so nothing depends on the answer to any single request:
 *
 *     give up    stop reading what we shall not have, and commit how far it was given out
 *     take on    ask where the group is in what is new, and read on from there
 *     report     tell the coordinator what we have: only then do others get what we gave up
 *
 * A clean handover therefore neither loses nor doubles a record. Who is thrown out of the group (a pause
 * longer than its session) drops everything and joins anew; what was given out since the last commit comes
 * again then.
 */
#ifndef BROKER_CLIENT_MEMBER_H
#define BROKER_CLIENT_MEMBER_H

#include "broker/tools/client/reader.h"
#include "common/uuid.h"

struct member_topic {
    struct routed_topic *topic;
    int32_t count;
    int64_t *ends; /* Where reading ends in each partition that was there; NULL: never. */
};

struct claim {      /* A partition that we have. */
    struct uuid id; /* Of its topic when we got it: the name may belong to another one by now. */
    int32_t partition;
    struct reading *reading; /* NULL: given up, but not committed yet. */
    int64_t position, committed;
    bool is_wanted;
};

enum member_protocol {
    MEMBER_ANY /* The classic one where the cluster has no other. */,
    MEMBER_CONSUMER,
    MEMBER_CLASSIC
};

struct member_classic {
    char *id;           /* The coordinator gives it. NULL: not yet. */
    bool rejoins;       /* As soon as all is given up. */
    size_t topics;      /* How many were subscribed when it joined... */
    int64_t reshapings; /* ...and what the routes said of them. */
};

struct member {
    struct reader *reader;
    const char *group;
    struct when from; /* Where to begin when the group has not been there. */
    enum member_protocol protocol;
    bool peeks;       /* Commits nothing: the group stays where it is. */
    int64_t until_ms; /* The other members are not waited for beyond it. */
    char id[UUID_TEXT];
    struct member_classic classic;
    int32_t coordinator; /* -1: not known. */
    int32_t epoch;       /* Or generation. 0: not joined. */
    bool moving;         /* What we have is not yet what we shall have. */
    bool told;           /* The coordinator knows what we have. */
    int64_t beat_ms, commit_ms, retry_ms;
    VEC(struct member_topic) topics;
    struct map positions;             /* A topic's name -> its position in `topics`, plus one. */
    VEC(struct claim) claims;         /* Sorted by topic id and partition. */
    VEC(struct partition_key) wanted; /* The partitions that we shall have. */
    bool finished;                    /* The group has read all up to the ends. */
    /* Puts out what was given to on_record: only that is committed. false: it cannot. */
    bool (*flush)(void *context);
};

void member_init(struct member *member, struct reader *reader, const char *group, struct when from);
void member_subscribe(struct member *member, struct routed_topic *topic, bool until_end);
struct routed_topic *member_topic_named(const struct member *member,
                                        struct str name); /* NULL: not subscribed. */
void member_turn(struct member *member);                  /* Does what is due, waiting for answers. */
int64_t member_due_ms(const struct member *member);       /* When member_turn() has something to do. */
/* Commits, leaves the group and frees it. false: the last records given out are not committed. */
bool member_leave(struct member *member);

/* ---- for the other kinds of member: taker.c, member_classic.c ---- */

/* Asks the coordinator. NULL: no answer; we shall look for him again. */
void *member_ask(struct member *member, int16_t key, int16_t version, const void *request,
                 struct arena *arena);
/* Is it no error? Otherwise prepares what cures it, or gives up. */
bool member_is_fine(struct member *member, int16_t error, struct str message);
bool member_find_coordinator(struct member *member);
struct routed_topic *member_topic(const struct member *member, struct uuid id);   /* NULL: not subscribed. */
struct str *member_topic_names(const struct member *member, struct arena *arena); /* topics.count of them. */

void member_free(struct member *member);

void member_classic_report(struct member *member);
void member_classic_leave(struct member *member);

#endif
