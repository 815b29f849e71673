/*
 * streams.h - a group whose members are the threads of a Kafka Streams application (KIP-1071).
 *
 * The first member tells what the application consists of (topology.h). From then on the coordinator knows
 * which topics it needs, has those created that are missing, and shares the tasks out (task_assignor.h).
 *
 * Members move to their targets as those of consumer groups do, see consumer.h: who has to give something up
 * does that first, and nobody gets an active task that another one has not let go of. In one process no task
 * is there twice, not even as a copy, since its threads share a directory.
 *
 * A task that stays with its member in another role changes in one assignment, so that the client keeps the
 * store open: a standby task stays until it can become the active one, and an active task becomes a standby
 * while it is revoked.
 *
 * SPEC: KIP-1071 as Kafka 4.4 has it. The records are kinds 17 to 23 of __consumer_offsets.
 */
#ifndef BROKER_GROUP_STREAMS_H
#define BROKER_GROUP_STREAMS_H

#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/coordinators/group/kept.h"
#include "broker/coordinators/group/subscription.h"
#include "broker/coordinators/group/tasks.h"

struct group;
struct groups;
struct task_worker;

/* Kafka's numbers, as they stand in the log. */
enum streams_member_state { STREAMS_STABLE = 1, STREAMS_REVOKING, STREAMS_WAITING };

struct streams_member {
    struct group *group;
    char *id;
    struct kept info;    /* streams_group_member_metadata_value: what it told of itself. */
    struct kept offsets; /* streams_group_heartbeat_request, with the task offsets that it last reported. */
    int32_t epoch, previous_epoch;
    enum streams_member_state state;
    struct task_set assigned, revoking, target;
    bool confirmed; /* It has said that it has `assigned`. */
    struct timer session, rebalance;
    size_t counted; /* See room.h. */
};

/* See streams_description.h. */
struct streams_description {
    struct kept pushed; /* streams_group_topology_description_update_request */
    bool refused;       /* It is too large, so it is not requested again. */
    int64_t request_ms; /* No member is asked for it before this time. */
    size_t counted;     /* See room.h. */
};

struct streams {
    struct group *group;
    struct map members;   /* Id -> struct streams_member */
    struct map holders;   /* See task_holders.c. */
    struct kept topology; /* streams_group_topology_value */
    struct streams_description description;
    struct task_plan plan;
    uint64_t topics_version; /* Of the metadata that the plan was made with; UINT64_MAX: there is none. */
    int32_t epoch, target_epoch;
    int64_t target_ms;      /* When the target was made, since 1970; 0: not known. */
    int32_t copies;         /* streams.num.standby.replicas as it was then; -1: not known. */
    bool outdated;          /* Topics had changed before this coordinator took over. */
    int32_t endpoint_epoch; /* Rises when who can be asked for his state comes, or has other tasks. */
    char *stopped_by;       /* A member that wants all of them to end; NULL: none. */
    struct timer delay;     /* Until tasks are shared out: others may come or go at about the same time. */
    int64_t create_ms;      /* Missing topics are not asked for again before. */
    size_t counted;         /* Of the topology, see room.h. */
};

static inline const topology_value *streams_topology(const struct streams *streams)
{
    return streams->topology.value;
}

static inline const struct streams_group_member_metadata_value *
streams_info(const struct streams_member *member)
{
    return member->info.value;
}

struct streams *streams_new(struct group *group);
void streams_free(struct group *group);
const char *streams_state(const struct group *group);
void streams_add_topics(const struct group *group, struct read_topics *topics);
struct streams_member *streams_find(const struct group *group, struct str id);
/* May it commit, or ask for what was committed? */
int16_t streams_check_member(const struct group *group, struct str member_id, int32_t epoch);
/* Had the member got the partition of the topic by then, and has it still? */
bool streams_had(const struct group *group, struct str member_id, int32_t epoch, struct str topic,
                 int32_t partition);

/*
 * StreamsGroupHeartbeat. The caller sends the answer, and before that may have streams->plan.missing created.
 * `group` is NULL if the member was refused.
 */
struct streams_group_heartbeat_response *streams_heartbeat(struct groups *groups, struct request *request,
                                                           struct group **group);

/* ---- inside: streams.c ---- */
struct streams_member *streams_add(struct group *group, struct str id);
void streams_forget(struct streams_member *member);
void streams_count(struct streams_member *member);                   /* What it says is something else now. */
void streams_remove(struct streams_member *member, const char *why); /* With its records. */
void streams_heard(struct streams_member *member);
void streams_set_deadline(struct streams_member *member); /* If it has to give tasks up. */
/* The members begin anew with this one; there must be none. */
void streams_set_topology(struct group *group, const topology_value *topology);
/* Raises the group's epoch if `changed` or if topics have changed, and makes a new target if it is due. */
void streams_retarget(struct group *group, bool changed);
/* `owned` NULL: the member did not say. */
void streams_reconcile(struct streams_member *member, const struct task_set *owned);

/* ---- streams_records.c ---- */
void streams_put_epoch(struct group *group);
void streams_put_target_epoch(struct group *group);
void streams_put_topology(struct group *group);
void streams_put_info(const struct streams_member *member);
void streams_put_target(const struct streams_member *member);
void streams_put_current(const struct streams_member *member);
void streams_put_gone(const struct streams_member *member);
void streams_put_end(struct group *group);
/* `kind` is the key's version, 17 to 23. */
void streams_replay(struct groups *groups, int16_t kind, struct cursor key, int16_t version,
                    struct cursor value, bool removed, struct arena *arena);
void streams_loaded(struct group *group);

/* ---- streams_offsets.c ---- */

/* A list that the heartbeat leaves out stays as it was. */
void task_offsets_store(struct streams_member *member, const struct streams_group_heartbeat_request *beat);

/* Gives the worker the member's report, of the tasks that the topology names. The caller frees
 * worker->stored. */
void task_offsets_list(const struct streams_member *member, struct task_worker *worker);

/* `out` then points into the member's memory. */
void task_offsets_show(const struct streams_member *member,
                       struct streams_group_describe_response_member *out);

/* ---- task_holders.c ---- */

/* A member's `assigned` and `revoking` change only between these two calls. */
void task_holders_remove(struct streams_member *member);
void task_holders_add(struct streams_member *member);

/* Does another member still have the task in a way that keeps this one from getting it as `kind`? */
bool task_holders_block(const struct streams_member *member, enum task_kind kind,
                        struct group_partition task);
void task_holders_check(const struct streams *streams);

/* ---- streams_tags.c ---- */

/* The detail of the status MISSING_CLIENT_TAGS; NULL: the member has all of them. */
const char *streams_missing_tags(const struct streams_member *member, struct arena *arena);

#endif
