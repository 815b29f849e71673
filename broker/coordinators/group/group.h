/*
 * group.h - consumer groups: who reads which partitions, and how far they are.
 *
 * A group lives in the shard of __consumer_offsets that its id hashes to, as Kafka's own records. What it
 * is made of:
 *
 *   classic.c    the old protocol: members join, one of them assigns (JoinGroup, SyncGroup)
 *   consumer.c   the new one: the coordinator assigns (ConsumerGroupHeartbeat); migrate.c lets both meet
 *   matches.c    which topics consumers mean that subscribe by a pattern
 *   offsets.c    committed offsets, also those that wait for the end of a transaction
 *   share_group.h  who gets records of a share group (ShareGroupHeartbeat)
 *   streams.h    who does which tasks of a Streams application (StreamsGroupHeartbeat)
 *   groups.c     the shard: replay, expiry, removal
 *
 * An operation gets the request, changes the group, puts the records of the change, and answers through
 * coordinator_reply(). SPEC: rules 44 to 51 of Kafka's behaviour; KIP-62, KIP-345, KIP-394, KIP-447.
 */
#ifndef BROKER_GROUP_GROUP_H
#define BROKER_GROUP_GROUP_H

#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/coordinators/coordinator/topic_index.h"
#include "broker/coordinators/group/classic.h"
#include "broker/coordinators/group/consumer.h"
#include "broker/coordinators/group/room.h"
#include "broker/coordinators/group/share_group.h"
#include "broker/coordinators/group/streams.h"

/* The state of one shard. */
struct groups {
    struct shard *shard;
    struct map by_id;
    struct map txns; /* Producer id -> struct txn_offsets: its open transaction. */
    struct topic_index offsets_by_name, offsets_by_id; /* Committed ones: struct group_offset. */
    struct topic_index share_topics;                   /* struct indexed_topic, by id. */
    struct map mirror_marks;                           /* See mirror_marks.h. */
    int64_t replay_ms; /* When the record that is being replayed was written, since 1970. */
    struct timer regular;
    struct map misplaced; /* These two are for renamed_offsets.h. */
    struct timer renaming;
    int64_t first_metadata_offset; /* The end of the metadata when this broker became their coordinator. */
    struct {
        int64_t metadata_offset, sent_ms;
    } mirrored; /* Of the latest CommitMirrorOffsets. */
};

struct group_offset {
    char *topic;
    struct uuid topic_id; /* Zero: it was not written down. Another one of this name begins anew. */
    int32_t partition;
    int64_t offset;
    int32_t leader_epoch; /* -1: not told. */
    bool transactional;   /* A transaction has written it. */
    bool pending;         /* Its transaction is open. */
    char *metadata;
    int64_t commit_ms, expire_ms; /* Since 1970; the latter -1: by offsets.retention.minutes. */
    int64_t record;               /* Where it stands in __consumer_offsets: the later one counts. */
    struct group *group;          /* NULL while it is pending. Then it is in neither index. */
    struct list by_name, by_id;
};

enum { REASONS_KEPT = 16, REASON_TEXT = 160 };

struct rebalance { /* Why members had to stop and share anew. */
    int64_t wall_ms;
    char *reason;
};

struct group {
    struct groups *groups;
    char *id;
    struct map offsets; /* Partition and topic -> struct group_offset */
    struct classic classic;
    struct consumer *consumer; /* NULL: it is a classic group... */
    struct share_group *share; /* ...or this is not NULL, and it is a share group... */
    struct streams *streams;   /* ...or this, and it is a streams group. */
    bool recorded;             /* The log has a record of the group itself, which a tombstone must end. */
    int64_t epoch_ms;          /* Of one that is not classic: when its epoch last rose, since 1970. */
    struct rebalance rebalances[REASONS_KEPT];
    uint32_t rebalance_count; /* In all. */
    size_t counted;           /* See room.h. */
};

extern const struct coordinator_kind group_kind;

static inline struct coordinators *coordinators_of(const struct groups *groups)
{
    return groups->shard->coordinators;
}

static inline struct timers *timers_of(const struct group *group)
{
    return coordinators_of(group->groups)->timers;
}

static inline int64_t group_now(const struct group *group)
{
    return env_now(coordinators_of(group->groups)->env);
}

/* The heartbeats of consumer, share and streams groups take an id of only blanks for an empty one. */
static inline bool id_is_blank(struct str id)
{
    return id.size >= 0 && str_trim(id).size <= 0;
}

/*
 * The error for a heartbeat with this epoch to a group that is gone, or that is a classic one which the
 * member could take over. Kafka always says GROUP_ID_NOT_FOUND, which ends a client that only had to join
 * again.
 */
static inline int16_t group_gone_error(int32_t member_epoch)
{
    return member_epoch > EPOCH_JOIN ? KE_UNKNOWN_MEMBER_ID : KE_GROUP_ID_NOT_FOUND;
}

struct group *group_find(const struct groups *groups, struct str id); /* NULL: none. */
bool group_has_room(const struct groups *groups,
                    struct str id); /* For one more without members: see room.h. */
enum { EPOCH_NEW_GROUP = 1 };       /* Of one that is not classic. Its first member raises it. */
struct group *group_make(struct groups *groups, struct str id);
/* Frees a group of which nothing is left, and ends its records. Its epochs would start again. */
void group_drop_if_unused(struct group *group);
void group_drop_if_new(struct group *group); /* The same for one that has not had an epoch. */
int32_t group_epoch(const struct group *group);
bool group_is_empty(const struct group *group);                               /* It has no members. */
void group_add_topics(const struct group *group, struct read_topics *topics); /* That members subscribe to. */
const char *group_state(const struct group *group);
const char *group_type(const struct group *group); /* Of its protocol: "classic", "consumer" and so on. */
void group_note_rebalance(struct group *group, const char *reason, ...) PRINTF(2, 3);
/*
 * Many who come one after the other cost one target and not one each. So the next one waits for the group's
 * `interval`, a setting, since the last one was made: for so many milliseconds, 0 if that is over.
 */
int64_t group_target_wait_ms(const struct group *group, const char *interval, int64_t target_ms);
/*
 * Is it no wonder that a member was not heard until this timer fired? The node itself did nothing for a
 * while, and what he said may still wait to be read; or he was turned away, as too few replicas were in sync.
 */
bool group_was_deaf(const struct group *group, const struct timer *session);
/* When a member shall report again: after the `interval`, a setting, or as soon as there is the target for
 * which the timer is set. */
int32_t group_beat_ms(const struct group *group, const char *interval, const struct timer *target);
/* Who asks, as members are described: both texts are replaced. */
void group_name_client(const struct request *request, char **client_id, char **client_host);
struct str group_make_id(struct groups *groups, struct arena *arena);
void group_put_tombstone(struct group *group); /* Of the record of a classic group, if there is one. */
void group_put_end(struct group *group);       /* Of all its records but offsets. */
/* DeleteGroups. */
int16_t group_delete(struct groups *groups, struct str id);
void groups_topics_gone(struct coordinators *coordinators, const struct former_topics *gone);

/* ---- offsets.c ---- */

/* May this member, in this generation, commit? */
struct commit_right {
    struct str member_id, instance_id;
    int32_t generation;
    bool txn;
    bool old; /* The request is older than the consumer protocol. */
};
int16_t group_check_commit(struct group *group, const struct commit_right *right);
/* After KE_STALE_MEMBER_EPOCH: may it commit for this partition, as it had that in the epoch that it names?
 */
bool group_had(const struct group *group, struct str member_id, int32_t epoch, const struct topic *topic,
               int32_t partition);

/* Takes note of a commit that the caller has allowed; with a producer, when its transaction commits. */
struct commit {
    struct str topic;
    struct uuid topic_id;
    int32_t partition;
    int64_t offset;
    int32_t leader_epoch;
    struct str metadata;
    int64_t expire_ms;
    int64_t producer_id; /* -1: none. */
    bool by_mirror;
};
void group_commit(struct group *group, const struct commit *commit);
const struct group_offset *group_committed(const struct group *group, struct str topic, int32_t partition);
/* Will the end of a transaction change it? A null topic: or any other. */
bool group_is_unstable(const struct group *group, struct str topic, int32_t partition);
void group_forget_offset(struct group *group, struct str topic, int32_t partition);
typedef VEC(struct group_offset *) offset_list;
/* Replaces `found` by the committed offsets of all groups that have the topic's id or its name, each once. */
void offsets_of_topic(const struct groups *groups, const struct topic *topic, offset_list *found);
void offset_set_topic_id(struct group_offset *offset, struct uuid topic_id);
void group_expire_offsets(struct group *group, int64_t wall_ms);
void group_free_offsets(struct group *group);

void offsets_replay(struct groups *groups, const struct offset_commit_key *key,
                    const struct offset_commit_value *value, const struct record *record,
                    const struct record_batch *batch);
void offsets_on_marker(struct groups *groups, int64_t producer_id, bool commit);
void offsets_free_txns(struct groups *groups);

/* ---- group_check.c ---- */

struct coordinators;

/* It assumes that only coordinators have written the records that were loaded. */
void groups_check(const struct coordinators *coordinators);

/* ---- replaced_topics.c ---- */

/* The image has undeleted this topic. */
void groups_topic_undeleted(struct coordinators *coordinators, const struct topic *topic);

#endif
