/*
 * task.h - runs the tasks of tiered and of backed-up partitions. Each KIND says what to upload and when.
 *
 * A PARTITION has one task at a time, and none while the metadata lacks the state that the last one made:
 *
 *     IDLE --due--> BUSY --a new state--> PROPOSED --the metadata has it--> IDLE
 *                     \--no new state, or an error--> IDLE
 *
 * Another leader epoch makes it IDLE, and the result of a task in flight is dropped.
 *
 * OWNER: struct remote_store. THREAD: the control loop.
 */
#ifndef BROKER_REMOTE_TASK_H
#define BROKER_REMOTE_TASK_H

#include "broker/services/remote/coverage.h"
#include "broker/services/remote/remote.h"
#include "messages.h"
#include "protocol/tier_stuck.h"

/* A kind numbers the purposes of its tasks. Each purpose fails and backs off by itself. */
enum { TASK_PURPOSES_MAX = 6 };
enum { TASK_STUCK_MS = 3000 }; /* After failures for so long, a partition is reported. */

struct list_end { /* Of the last upload to a list, which the next one continues. */
    struct tier_index *index;
    struct buf producers;
};

struct task_failure { /* Of the attempts at one purpose since the last that succeeded. */
    char *why;        /* The error of the last attempt; NULL: none has failed. */
    int64_t first_ms, last_ms;
    int64_t backoff_ms, due_ms; /* The wait after the last attempt, and its end. */
    int64_t losses;             /* The latest attempts in a row that found an object missing or damaged. */
    int64_t loss_ms;            /* When the first of those ended. */
};

enum look_again {
    LOOK_FOR_GARBAGE, /* Inherited or held objects may be deleted from here on. */
    LOOK_FOR_LOSSES,  /* The store lacked the claim, so it may be an empty replacement. */
    LOOK_FOR_UPLOADS, /* Records that wait for the upload interval are due at once. */
    LOOK_REASONS,
};

struct remote_work { /* Of one partition. It is the first field of its kind's struct. */
    struct remote_store *remote;
    struct task_queue *queue;
    struct partition *partition;
    struct list in_all, in_due, in_reporting;
    uint64_t serial;      /* Changes with the leader epoch. */
    int32_t leader_epoch; /* That all below belongs to. */
    bool busy;
    bool must_look[LOOK_REASONS]; /* Once more, when the running task has ended. */
    int last_purpose;             /* Of the last task... */
    int64_t begun_ms;             /* ...and when that began. */
    int64_t due_end;              /* Records before this offset do not wait for the upload interval. */
    struct list_end last;
    struct coverage coverage;
    struct task_failure failures[TASK_PURPOSES_MAX];
};

struct remote_task { /* It is the first field of its kind's struct. */
    struct job job;
    struct remote_store *remote;
    struct task_queue *queue;
    struct partition_key key;
    uint64_t serial, number;
    int slot;
    int64_t begun_ms;
    enum err err;

    /* The kind's plan sets these: */
    int purpose;
    bool needs_all_loops; /* Its result is taken with all loops paused. */
    struct tier_access access;
    struct tier_upload upload;
};

struct remote_kind {
    size_t task_size;
    struct remote_work *(*work_of)(const struct partition *partition); /* NULL: it is not of this kind. */
    bool (*has_proposal)(const struct remote_work *work);
    void (*make_due)(struct remote_work *work);
    void (*look_again)(struct remote_work *work, enum look_again reason);

    /* The partition's loop is paused, except in run(). plan() yields false, or has filled in the task. */
    bool (*plan)(struct remote_work *work, struct remote_task *task);
    enum err (*run)(struct remote_task *task); /* On a thread of its own. */
    /* For metrics, also of a stale result. The partition is NULL if it is gone. */
    void (*count)(const struct partition *partition, const struct remote_task *task);
    void (*take)(struct remote_work *work, struct remote_task *task);
    void (*drop)(struct remote_work *work);    /* Instead, if the local log was replaced. May be NULL. */
    void (*release)(struct remote_task *task); /* Frees what the kind has added. May be NULL. */

    bool (*has_other_report)(const struct task_queue *queue); /* Than those of partitions. May be NULL. */
    /* Returns whether it has added anything. */
    bool (*put_reports)(struct task_queue *queue, struct arena *arena, struct update_tier_request *request);

    const char *(*why_stuck)(const struct remote_work *work, enum tier_stuck what); /* NULL: it is not. */
    int64_t (*stuck_offset)(const struct remote_work *work, enum tier_stuck what);
};

void task_queue_init(struct task_queue *queue, const struct remote_kind *kind, void *owner);
struct remote_work *task_queue_take_due(struct task_queue *queue); /* There has to be one. */
int32_t task_queue_count_reports(const struct task_queue *queue, int32_t most);
struct remote_work *task_queue_take_report(struct task_queue *queue); /* There has to be one. */
int64_t task_queue_sample(struct task_queue *queue);                  /* Returns the number of partitions. */
void task_queue_check(const struct task_queue *queue);
void tasks_look_again(struct remote_store *remote, enum look_again reason);

/* Its first three fields are set. */
void task_work_join(struct remote_work *work);
bool task_work_is_outdated(const struct remote_work *work); /* It is new, or of an earlier leader epoch. */
void task_work_reset(struct remote_work *work);             /* For the partition's leader epoch. */
void task_work_leave(struct remote_work *work);             /* After a reset. */
const struct remote_work *task_work_of(const struct partition *partition); /* NULL: it uses no store. */
void task_work_sample(struct remote_work *work); /* For its coverage, if this broker leads it. */
bool task_work_is_idle(const struct remote_work *work);

void task_start(
    struct remote_work *work); /* If one is due. It is idle, a slot is free, and its loop paused. */
/* Whether a successful upload has left no record that is due, so that the upload interval begins again. */
bool task_has_caught_up(const struct remote_work *work, const struct remote_task *task);
/* Puts off the next task with this purpose. `why` is for `cairn doctor`. */
void task_note_failure(struct remote_work *work, int purpose, struct str why);
void task_forget_failure(struct remote_work *work, int purpose);
struct str task_error(const struct remote_task *task);
/* NULL unless the last task has this purpose, and has not ended or is not committed after five minutes. */
const char *task_why_overdue(const struct remote_work *work, int purpose);

void list_end_take(struct list_end *last, struct tier_upload *upload);
void list_end_free(struct list_end *last);

#endif
