/*
 * parts.h - the inside of struct registry, for this folder and for tests.
 *
 *   registry.c          the component's life, and what the metadata says about _schemas
 *   tasks.c             the steps of calls, with their limits, jobs and timeouts
 *   follow.c, replay.c  committed records reach the state
 *   catch_up.c          proves that the state has all that was acknowledged
 *   loading.c           refuses calls early that a long load would let time out
 *   changes.c           the queue of changes, which go to lead.c, forward.c or create.c
 *   upkeep.c            reports the highest id to the controller, and repairs another registry's records
 *
 * Responses from other nodes mostly only note their results. registry_settle() then does whatever is due.
 *
 * A TASK waits in one phase at a time. Each may end in a response, a timeout or a cancellation.
 *
 *     step --> BEHIND --------------------> step
 *     step --> AWAITS_JOB ----------------> step
 *     step --> WORKING -------------------> step
 *     step --> QUEUED --on the leader-----> step --> APPENDED --> step, or the response
 *              QUEUED --on other brokers--> FORWARDED --> QUEUED, or REPLICATING --> the response
 */
#ifndef BROKER_REGISTRY_PARTS_H
#define BROKER_REGISTRY_PARTS_H

#include "broker/core/cluster/peers.h"
#include "broker/core/replica/partition.h"
#include "broker/services/registry/metadata_barrier.h"
#include "broker/services/registry/registry.h"

enum {
    REGISTRY_CALLS_MAX = 4096,                  /* That wait on one broker. */
    REGISTRY_CALL_BYTES_MAX = 32 * 1024 * 1024, /* Of their requests together. */
    REGISTRY_JOBS_MAX = 2,                      /* The call that decides may have one more. */
    REGISTRY_RETRY_MS = 100,
    REGISTRY_PEER_TIMEOUT_MS = 5000,
    REGISTRY_REASON_SIZE = 400,
};

enum registry_error { /* The first five are Confluent's. */
                      REGISTRY_NOT_PERMITTED = 42205,
                      REGISTRY_STORE_FAILED = 50001,
                      REGISTRY_TIMED_OUT = 50002,
                      REGISTRY_FORWARDING_FAILED = 50003,
                      REGISTRY_NO_LEADER = 50004,
                      REGISTRY_NOT_ENABLED = 50101,
                      REGISTRY_BUSY = 50301,
};

enum task_phase {
    TASK_STEPPING,    /* Only inside a function. */
    TASK_BEHIND,      /* It waits for a catch-up. */
    TASK_AWAITS_JOB,  /* All jobs are taken. */
    TASK_WORKING,     /* A job has it. */
    TASK_QUEUED,      /* It is a change that waits to be decided or forwarded. */
    TASK_APPENDED,    /* Its records are not in the state yet. */
    TASK_FORWARDED,   /* A request to the leader has it. */
    TASK_REPLICATING, /* The leader has answered, and its records are not in the state yet. */
    TASK_PHASES,
};

struct registry_task {
    struct list link;          /* In the list of its phase. */
    struct registry *registry; /* NULL: the node has ended while a job had the task. */
    enum task_phase phase;
    struct registry_call *call; /* NULL: it is a bare catch-up. */
    registry_done *done;
    void (*on_current)(void *context, bool is_current);
    void *context;
    bool has_ended; /* Its owner is gone. It is freed when the job or the request gives it back. */
    size_t size;    /* Of its request, if it counts against the limits. Otherwise 0. */
    int64_t deadline_ms;
    struct timer timer;
    struct job job;

    uint64_t round;              /* The first round of catch_up.c that proves enough for it. */
    int64_t target;              /* What the state has to reach while it is behind; -1: not known yet. */
    uint64_t current_generation; /* The generation of the state that was current for it; 0: none was. */

    const char *change; /* See registry_call_change(). */
    struct buf subject;
    bool is_forwarded;     /* Another broker has sent it. */
    bool is_sent;          /* Its request to the leader may have left this broker. */
    bool may_have_written; /* Here or on the leader. */
    bool has_more_parts;   /* After the records that it has appended. */
    struct uuid topic_id;  /* Of the _schemas that it was forwarded for, or has appended to. */
    int32_t leader_epoch;  /* In which it has appended. */
    int64_t end_offset;    /* Of its records; -1: it has none. */
};

struct registry_topic { /* By the committed metadata. */
    struct uuid id;     /* Zero: there is none. */
    int32_t partition_count;
    int32_t leader, leader_epoch;
    struct id_gap gap;   /* Without its random number. */
    int32_t reported_id; /* The highest id that the controller knows. */
    bool is_managed, is_mirrored;
};

struct registry_follower {
    struct registry_state *state;
    uint64_t generation;
    int64_t next_offset;
    int32_t last_epoch; /* Of the last batch; -1: there was none. */
    bool needs_start;   /* The log begins after next_offset. */
    bool is_loaded;     /* It has reached the last stable offset in this generation. */
    int64_t
        complete_offset; /* Up to here it may lack a record that compaction has removed for a later one. */
    int64_t synced_ms;   /* When it last had all. While it loads: when it last made progress. */
    int64_t skipped_records;
    int32_t read_epoch; /* The leader epoch in which this broker last read its own log. */
    uint32_t read_cuts; /* How often that log had been truncated then. */

    bool is_calling;
    uint64_t call_generation;
    int64_t call_ms, retry_ms, complain_ms;
};

/* The state's progress at one moment of a load. */
struct registry_load_sample {
    uint64_t generation; /* Of the state; 0: there is no sample. */
    int64_t at_ms, offset;
};

enum round_phase { ROUND_NONE, ROUND_METADATA, ROUND_LEADER };

struct registry_rounds {
    enum round_phase phase;
    uint64_t number; /* Of the round in progress, or else of the last one. */
    struct metadata_barrier barrier;
    bool is_calling;
    uint64_t call_round, call_generation;
    int64_t retry_ms;
};

struct registry_upkeep {
    bool is_reporting, is_repairing;
    int32_t sent_id;              /* The id in the last report. */
    int64_t report_ms, repair_ms; /* Neither is repeated before its time. */
};

/* Responses come in order, so requests that wait for different things cannot share a connection. */
enum leader_link { LINK_FETCH, LINK_OFFSETS, LINK_CHANGES, LEADER_LINKS };

struct registry {
    struct registry_parts parts;
    bool has_listener;
    bool is_wanted; /* Somebody has asked for a catch-up. */
    bool is_closed;
    struct timer wake_timer;

    struct registry_topic topic;
    int64_t metadata_offset; /* The end of the metadata that `topic` was read from. */
    bool is_following;
    struct peer *links; /* LEADER_LINKS of them; NULL: it has never followed. */

    struct registry_follower follower;
    struct registry_rounds rounds;
    struct registry_upkeep upkeep;
    int64_t calls[REGISTRY_RESULTS]; /* See struct registry_status. */
    struct registry_load_sample load_sample;

    struct list tasks[TASK_PHASES];
    int64_t call_count, job_count;
    size_t call_bytes;
    struct registry_task *decider; /* No other change is decided until this one has ended. */
    int64_t change_retry_ms;       /* Nothing is forwarded or created before this time. */
    bool is_creating;
    char obstacle[REGISTRY_REASON_SIZE]; /* Why the last attempt to read or create the topic has failed. */
};

static inline int64_t registry_now(const struct registry *registry)
{
    return env_now(registry->parts.runtime->env);
}

static inline bool registry_has_topic(const struct registry *registry)
{
    return !uuid_is_zero(registry->topic.id);
}

static inline bool registry_is_leader(const struct registry *registry)
{
    return registry->topic.leader == registry->parts.runtime->id;
}

/* NULL: no task is in this phase. */
static inline struct registry_task *registry_first(const struct registry *registry, enum task_phase phase)
{
    const struct list *list = &registry->tasks[phase];
    return list_empty(list) ? NULL : container_of(list->next, struct registry_task, link);
}

/* ---- registry.c ---- */

void registry_wake_at(struct registry *registry, int64_t at_ms); /* There is an iteration by then. */
bool registry_is_due(struct registry *registry, int64_t at_ms);  /* If not, there is an iteration then. */
void registry_note_obstacle(struct registry *registry, const char *format, ...) PRINTF(2, 3);
/* NULL: this broker does not serve as the leader of _schemas. */
struct partition *registry_led_partition(const struct registry *registry);
const char *registry_why_read_only(const struct registry *registry); /* NULL: changes are allowed. */

/* ---- tasks.c ---- */

void task_step(struct registry_task *task);
void task_move(struct registry_task *task, enum task_phase phase);
bool task_is_current(const struct registry_task *task);
bool task_is_repeatable(const struct registry_task *task); /* Twice does no more than once. */
void task_restart(struct registry_task *task);             /* Its call begins anew at the next step. */
/* Takes it back from a job or a request. false: it had ended, and is freed. */
bool task_take_back(struct registry_task *task);

/* Each of these ends the task. */
void task_respond(struct registry_task *task);
void task_fail(struct registry_task *task, enum registry_error error, const char *format, ...) PRINTF(3, 4);
void task_redirect(struct registry_task *task); /* It was forwarded to a broker that does not lead. */

void registry_tasks_settle(struct registry *registry);
void registry_tasks_close(struct registry *registry);
void registry_tasks_free(struct registry *registry);

/* ---- follow.c and replay.c ---- */

void follow_reset(struct registry *registry); /* The state is replaced by an empty one. */
void follow_reload(struct registry *registry, const char *reason);
void follow_settle(struct registry *registry);

struct offset_query {
    enum leader_link link;
    int64_t timestamp;
    void (*on_reply)(void *registry, enum err err, void *response, struct arena *arena);
};

void leader_ask_offset(struct registry *registry, const struct offset_query *query);
int64_t leader_read_offset(struct registry *registry, enum err err, const void *response); /* -1: none. */

struct fetched {
    const uint8_t *data; /* Batches. The last one may be cut short. */
    size_t size;
    aborted_list *aborted;
    int64_t stable_offset;
    int64_t asked_ms;
};

/* It may leave some for the next time. ERR_CORRUPT: the batch at next_offset is damaged. */
NODISCARD enum err replay_fetched(struct registry *registry, const struct fetched *fetched);

/* ---- catch_up.c ---- */

void catch_up_await(struct registry_task *task);
void catch_up_forget_targets(struct registry *registry); /* They may be those of another log. */
void catch_up_settle(struct registry *registry);

/* ---- loading.c ---- */

void loading_settle(struct registry *registry);
bool loading_holds_up(const struct registry_task *task); /* It waits for a load that makes progress. */
void loading_refuse(struct registry_task *task);         /* It ends the task. */

/* ---- changes.c, lead.c, forward.c and create.c ---- */

void changes_settle(struct registry *registry);

bool lead_may_decide(const struct registry *registry);
void lead_append(struct registry_task *task, bool has_more_parts);
void lead_settle(struct registry *registry);

void forward_send(struct registry_task *task);
bool forward_on_connected(const struct call *call); /* For peer.is_wanted. */
void forward_settle(struct registry *registry);

void create_topic_if_due(struct registry *registry);

/* ---- upkeep.c ---- */

void upkeep_settle(struct registry *registry);

#endif
