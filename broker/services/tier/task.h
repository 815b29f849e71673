/*
 * task.h - one task of a partition; see work.h.
 *
 * A *_plan() yields false, or has filled in the task. A *_load() runs on the task's thread. A *_take() gets
 * the result on the control loop, with the partition's loop paused.
 */
#ifndef BROKER_TIER_TASK_H
#define BROKER_TIER_TASK_H

#include "broker/services/tier/work.h"

struct task {
    struct remote_task base;
    enum tier_task kind;
    struct tier_retention retention;
    struct epoch_start start_epoch; /* Found along with that. */
    struct tier_sweep sweep;
    struct list_start released; /* Of the window, when the sweep began. */
    struct tier_generations generations;
    int64_t resume_at;
    struct tier_index *resume_index;
    struct buf resume_producers;
    struct epoch_start last_local; /* The local log's last record. */
    bool compares_local;           /* The task looks for that record in the store. */
    bool store_has_local;          /* The store has that offset with the same epoch. */
    struct tier_suspect suspect;
};

/* ---- resume.c ---- */

bool resume_plan(struct tier_work *work, struct task *task);
enum err resume_load(struct task *task);
void resume_take(struct tier_work *work, const struct task *task);

/* ---- retention.c ---- */

bool retention_plan(struct tier_work *work, struct task *task);
enum err retention_load(struct task *task);
void retention_take(struct tier_work *work, const struct task *task);

/* ---- failures.c ---- */

/* Puts off the next task of this kind. `why` is for `cairn doctor`. */
void work_fail(struct tier_work *work, enum tier_task kind, struct str why);
void work_note_result(struct tier_work *work, const struct task *task);
bool work_passes_lost(const struct tier_work *work, enum tier_task kind);
bool suspect_plan(struct tier_work *work, struct task *task);

#endif
