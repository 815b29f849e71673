/*
 * backup_work.h - what the files of the backup share; see backups.h.
 *
 * A DRAFT is a base that is being uploaded, in many tasks. Compaction waits meanwhile, so that it is a copy
 * of one moment. It becomes the state's `next`. If the local log no longer continues the backup, it becomes
 * the base of a backup that begins again.
 *
 *     NONE --compaction or retention has gone on, or the backup must begin again--> WANTED
 *     WANTED --no compaction is running--> UPLOADING --its last segment--> NONE, with a new state
 *     WANTED, UPLOADING --an error, or the local log has changed--> NONE
 *
 * Another leader epoch drops the draft. remote/task.h runs the tasks.
 */
#ifndef BROKER_BACKUP_BACKUP_WORK_H
#define BROKER_BACKUP_BACKUP_WORK_H

#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/tiered.h"
#include "broker/services/backup/backups.h"
#include "broker/services/remote/task.h"
#include "storage/backup_sweep.h"

enum backup_task_kind { BACKUP_SWEEP, BACKUP_PROMOTE, BACKUP_TRIM, BACKUP_LOG, BACKUP_BASE };
enum backup_purpose { PURPOSE_UPLOAD, PURPOSE_CLEANUP };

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

struct compaction_hold {   /* Compaction waits for the upload of a record for two to three periods. */
    int64_t released;      /* It does not wait for records before this offset. */
    int64_t older, newer;  /* The stable offsets of the last two periods. */
    int64_t period_end_ms; /* When the next one is taken. */
};

struct backup_trim {     /* See backup_trim.c. Times are by the monotonic clock, unless said otherwise. */
    int64_t start;       /* A committed log start offset above the base's; 0: none is noted. */
    int64_t noted_ms;    /* When it was noted. */
    int64_t base_start;  /* The offset at which the committed base begins. */
    int64_t seen_ms;     /* When this leader first saw that, since 1970. */
    int64_t swept_start; /* The objects before this offset are deleted. */
};

struct backup_work {
    struct remote_work base; /* Its `last` is that of the log. */
    struct backups *backups;
    struct backup_state proposed; /* Counts while its version is above the committed one. */

    int64_t waiting_ms;   /* Since when records wait for their upload. */
    int64_t waiting_size; /* The local size then. */
    int64_t purge_ms;     /* Since when a DeleteRecords waits for it; 0: none does. */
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

    struct backup_trim trim;
    struct compaction_hold hold;
    /* The backups before it began again, oldest first, while a restore may need them. */
    VEC(struct checkpoint_backup) former;
};

struct backup_task {
    struct remote_task base;
    enum backup_task_kind kind;
    int64_t begun_size;
    struct remote_segment producers_from; /* Its snapshot is that at the upload's base; all zero: none. */
    struct tier_retention retention;
    struct backup_state trimmed; /* Its `start` is how far a trim may go. */
    struct backup_sweep sweep;
    struct tier_generations generations;
};

#define backup_work_of(work) container_of(work, struct backup_work, base)

static inline const struct backup_state *backup_state_of(const struct backup_work *work)
{
    return &work->base.partition->backup->state;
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

/* ---- backup_trim.c ---- */

void backup_trim_review(struct backup_work *work); /* On a leader, before each of the next three. */
bool backup_trim_is_due(const struct backup_work *work);
int64_t backup_trim_garbage_end(const struct backup_work *work); /* For `removes_below`; 0: none is due. */
void backup_trim_plan(struct backup_work *work, struct backup_task *task, int64_t local_size);
NODISCARD enum err backup_trim_run(struct backup_task *task); /* On the task's thread. */
void backup_trim_take(struct backup_work *work, const struct backup_task *task);

/* ---- backup_task.c: see struct remote_kind ---- */

bool backup_task_plan(struct remote_work *base, struct remote_task *task_base);
enum err backup_task_run(struct remote_task *base);
void backup_task_count(const struct partition *partition, const struct remote_task *base);
void backup_task_take(struct remote_work *base, struct remote_task *task_base);
void backup_task_drop(struct remote_work *base);

#endif
