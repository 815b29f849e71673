/*
 * consumer.h - a group as the consumer protocol has it (KIP-848): the coordinator decides who reads what, and
 * each member moves there at its own pace.
 *
 * THREE EPOCHS. The group's rises with every change of members, subscriptions or topics. The target's says
 * for which of them an assignment was made. A member's says how far it has come.
 *
 *     STABLE     has what the target says
 *     REVOKING   was told to give partitions up, and has not said yet that it did
 *     WAITING    has its epoch, but others still hold partitions that it will get
 *
 * A partition has one owner: who has it, or has not yet confirmed that it gave it up. Nobody else gets it
 * before (G2). A member is told its partitions until it says that it has them, since an answer can get lost.
 *
 * SPEC: KIP-848; rules 51 of Kafka's behaviour.
 */
#ifndef BROKER_GROUP_CONSUMER_H
#define BROKER_GROUP_CONSUMER_H

#include "broker/coordinators/group/classic.h"
#include "broker/coordinators/group/matches.h"
#include "broker/coordinators/group/partition_set.h"
#include "broker/coordinators/group/subscription.h"

/* Kafka's numbers, as they stand in the log. */
enum member_state { MEMBER_STABLE, MEMBER_REVOKING, MEMBER_WAITING };

enum { EPOCH_JOIN = 0, EPOCH_LEAVE = -1, EPOCH_LEAVE_STATIC = -2 };

struct consumer_member {
    struct group *group;
    char *id, *instance_id, *rack, *client_id, *client_host;
    char *user; /* Who it is; NULL: it has not been heard since this coordinator took over. */
    struct user_groups user_groups; /* Owned. Those of `user`. */
    char *assignor;                 /* That it would like; NULL: any. */
    name_list names;                /* Subscribed. */
    char *regex;
    struct match *match; /* Of `regex`. */
    topic_list topics;   /* What names and pattern come to at the moment... */
    uint64_t made;       /* ...by this result of the pattern. */
    int32_t rebalance_ms;
    int32_t epoch, previous_epoch;
    enum member_state state;
    struct partition_set assigned, revoking, target;
    bool confirmed; /* It has said that it has `assigned`. */
    struct timer session, rebalance;
    size_t counted; /* See room.h. */
    /* Of a member that still speaks the classic protocol (migrate.c): */
    int32_t classic_session_ms; /* 0: it does not. */
    protocol_list protocols;
};

struct consumer {
    struct group *group;
    struct map members;   /* Id -> struct consumer_member */
    struct map instances; /* Instance id -> struct consumer_member */
    struct map owners;    /* struct group_partition -> struct consumer_member */
    int32_t epoch, target_epoch;
    int64_t target_ms;       /* When the target was made, since 1970; 0: not known. */
    struct timer delay;      /* Of the next one, if that is due but too soon. */
    int64_t metadata_hash;   /* Of the topics, as Kafka's coordinator left it; 0: not known. */
    uint64_t topics_version; /* Of the metadata that subscriptions were last resolved with. */
    uint64_t matches_made;   /* Results of patterns that there were then. */
    bool outdated; /* Topics had changed before this coordinator took over, and nobody has acted on it... */
    bool unjudged; /* ...or nobody knows yet, as patterns have to be matched first. The target stays. */
    bool has_overlap; /* The classic protocol has left a partition with several members. */
};

void consumer_heartbeat(struct groups *groups, struct request *request);
const char *consumer_state(const struct group *group);
const char *consumer_assignor(const struct group *group);
void consumer_add_topics(const struct group *group, struct read_topics *topics);
/* May it commit, or ask for what was committed? */
int16_t consumer_check_member(const struct group *group, struct str member_id, int32_t epoch);

/* The member, if it may still commit some partitions though the epoch that it names is over; or NULL. */
const struct consumer_member *consumer_find_late(const struct group *group, struct str member_id,
                                                 int32_t epoch);
bool consumer_had(const struct consumer_member *member, struct group_partition partition, int32_t epoch);

/* ---- inside: consumer.c ---- */
struct consumer_member *consumer_find(const struct group *group, struct str id);
struct consumer_member *consumer_add(struct group *group, struct str id); /* There must be none. */
struct consumer_member *consumer_add_as(struct group *group, struct str id, struct str instance_id);
void consumer_count(struct consumer_member *member); /* What it says is something else now. */
bool consumer_is_full(const struct group *group);
void consumer_remove(struct consumer_member *member); /* With its records. */
void consumer_forget(struct consumer_member *member); /* Without. */
void consumer_after_leave(struct group *group);       /* What the member had is for the others. */
void consumer_heard(struct consumer_member *member);
/* Who has to give partitions up has so much time for it. Members of the classic protocol have theirs. */
void consumer_set_deadline(struct consumer_member *member);
/* Raises the group's epoch if `changed` or if topics have changed, and makes a new target if it is due. */
void consumer_retarget(struct group *group, bool changed);
void consumer_reconcile(struct consumer_member *member, const struct partition_set *owned);
/* Empties both sets. true: it has something else than before. */
bool consumer_set_owned(struct consumer_member *member, struct partition_set *assigned,
                        struct partition_set *revoking);
void consumer_index_owners(struct group *group); /* After loading, or an upgrade from the classic protocol. */
/* Topic names, in any order. true: they are others than before. */
bool consumer_set_names(struct consumer_member *member, const struct str *names, int32_t count);
/* A new process takes the place of a static member, with what is meant for it. If it wants the same
 * `assignor` and `names` the same topics, which it is about to say, nothing changes for the others. */
struct consumer_member *consumer_succeed(struct consumer_member *old, struct str id, struct str assignor,
                                         bool names);
bool consumer_resolve(struct consumer_member *member); /* true: these are other topics than before. */
struct consumer *consumer_new(struct group *group);
bool consumer_make(struct group *group);   /* false: it is, and stays, a classic group with members. */
void consumer_unmake(struct group *group); /* Without members: it may become a classic one. */

/* ---- migrate.c: one group, members of both protocols ---- */
/* A classic group becomes a consumer group, its members stay. false: it cannot. */
bool migrate_forward(struct group *group);
/* The last member that spoke the new protocol has gone: it is a classic group again. */
void migrate_back_if_due(struct group *group);
/* Requests of the classic protocol to a consumer group. */
void migrate_join(struct group *group, struct request *request);
void migrate_sync(struct group *group, struct request *request);
int16_t migrate_heartbeat(struct group *group, const struct heartbeat_request *body);
int16_t migrate_leave(struct group *group, const struct leaver *leaver);

/* ---- consumer_records.c ---- */
void consumer_put_epoch(struct group *group);
void consumer_put_target_epoch(struct group *group);
void consumer_put_subscription(const struct consumer_member *member);
void consumer_put_target(const struct consumer_member *member);
void consumer_put_current(const struct consumer_member *member);
void consumer_put_gone(const struct consumer_member *member);
void consumer_put_end(struct group *group);
/* true: it was one of these records. `kind` is the key's version. */
bool consumer_replay(struct groups *groups, int16_t kind, struct cursor key, int16_t version,
                     struct cursor value, bool removed, struct arena *arena);
void consumer_loaded(struct group *group);
void consumer_judge(struct group *group); /* Is the target outdated? If that can be said by now. */

#endif
