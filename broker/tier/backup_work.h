/*
 * backup_work.h - what the files of the backup share; see backups.h.
 *
 * A PARTITION has one task at a time, and none while the metadata lacks the state that the last one made:
 *
 *     IDLE --due--> BUSY --a new state--> PROPOSED --the metadata has it--> IDLE
 *                     \--no new state, or an error--> IDLE
 *
 * A DRAFT is a base that is being uploaded, in many tasks. Compaction waits meanwhile, so that it is a copy
 * of one moment. It becomes the state's `next`. If the local log no longer continues the backup, it becomes
 * the base of a backup that begins again.
 *
 *     NONE --compaction or retention has gone on, or the backup must begin again--> WANTED
 *     WANTED --no compaction is running--> UPLOADING --its last segment--> NONE, with a new state
 *     WANTED, UPLOADING --an error, or the local log has changed--> NONE
 *
 * Another leader epoch makes it IDLE without a draft, and the result of a task in flight is dropped.
 */
#ifndef BROKER_TIER_BACKUP_WORK_H
#define BROKER_TIER_BACKUP_WORK_H

#include "broker/replica/backed_up.h"
#include "broker/tier/work.h"
#include "storage/backup_sweep.h"

enum backup_task_kind { BACKUP_SWEEP, BACKUP_PROMOTE, BACKUP_LOG, BACKUP_BASE };

struct list_end { /* Of the last upload to a list, which the next one continues. */
    struct tier_index *index;
    struct buf producers;
};

struct backup_draft {
    enum { DRAFT_NONE, DRAFT_WANTED, DRAFT_UPLOADING } phase;
    bool restarts;
    struct backup_base base; /* Its end is that of what is uploaded so far. */
    int64_t target;          /* Where it is going to end. */
    uint32_t swaps, cuts;    /* Of the local log when it began. */
    uint64_t number;         /* Of the partition then. */
    int64_t progress_ms;     /* When it was wanted, or last grew. */
    struct list_end last;
};

struct backup_failure { /* Of the attempts since the last that succeeded. */
    char *why;          /* NULL: none has failed. */
    int64_t first_ms, due_ms, backoff_ms;
    int losses; /* The latest attempts in a row that found an object missing or damaged. */
};

struct compaction_hold {   /* Compaction waits for the upload of a record for two to three periods. */
    int64_t released;      /* It does not wait for records before this offset. */
    int64_t older, newer;  /* The stable offsets of the last two periods. */
    int64_t period_end_ms; /* When the next one is taken. */
};

struct backup_work {
    struct tiers *tiers;
    struct partition *partition;
    struct list in_all, in_due, in_reporting;
    uint64_t serial;      /* Changes with the leader epoch. */
    int32_t leader_epoch; /* That all below belongs to. */
    bool busy;
    struct backup_state proposed; /* Counts while its version is above the committed one. */

    int64_t waiting_ms;   /* Since when records wait for their upload. */
    int64_t waiting_size; /* The local size then. */
    int64_t purge_ms;     /* Since when a DeleteRecords waits for it; 0: none does. */
    struct list_end last; /* Of the log. */
    enum backup_task_kind last_kind;

    bool is_examined;  /* The local log was compared with the backup in this leader epoch. */
    bool must_restart; /* The backup has to begin again... */
    bool has_diverged; /* ...because it has records that the local log has lost. */
    struct backup_draft draft;

    bool has_garbage;   /* The store may have objects that the state does not list. */
    int64_t sweep_ms;   /* When the listed ones are looked for in any case. */
    int64_t led_ms;     /* When the leader epoch began, since 1970. */
    int64_t settled_ms; /* When the metadata last got a new base, or led_ms. */
    int64_t newest_base_ms;

    struct backup_failure upload_failure, cleanup_failure;
    struct compaction_hold hold;
    struct coverage coverage;
    /* The backups before it began again, oldest first, while a restore may need them. */
    VEC(struct checkpoint_backup) former;
};

struct backup_task {
    struct job job;
    struct tiers *tiers;
    struct partition_key key;
    uint64_t serial, number;
    enum backup_task_kind kind;
    int slot;
    int64_t begun_ms, begun_size;
    struct tier_access access;
    enum err err;
    struct tier_upload upload;
    struct remote_segment producers_from; /* Its snapshot is that at the upload's base; all zero: none. */
    struct tier_retention retention;
    struct backup_sweep sweep;
    struct tier_generations generations;
};

static inline const struct backup_state *backup_state_of(const struct backup_work *work)
{
    return &work->partition->backup->state;
}

/* ---- backups.c ---- */

int64_t backup_now(const struct backup_work *work);
int64_t backup_wall(const struct backup_work *work); /* Above 0. */
void backup_make_due(struct backup_work *work);
void backup_hold_compaction(struct backup_work *work); /* Sets backed_up.cleanable. */
/* Adds the log start offset and the next version, and reports it. Its loop is paused. */
void backup_propose(struct backup_work *work, struct backup_state next);

/* ---- backup_plan.c ---- */

/* By published figures, without a pause. false: backup_plan() would find nothing to do. */
bool backup_may_have_task(struct backup_work *work, const struct partition_figures *figures);
/* Its loop is paused. It may propose a state that needs no job. true: it has filled in the task. */
bool backup_plan(struct backup_work *work, struct backup_task *task);
bool backup_is_continued(const struct backup_work *work); /* By the local log, also of a follower. */
void backup_finish_draft(struct backup_work *work);
void backup_drop_draft(struct backup_work *work);

/* ---- backup_task.c ---- */

void backup_start_task(struct backup_work *work); /* If one is due. A slot is free, and its loop paused. */
void backup_fail(struct backup_work *work, struct backup_failure *failure, struct str why);
void backup_forget_failure(struct backup_failure *failure);
void list_end_free(struct list_end *last);

#endif
