/*
 * backups.h - the continuous backup of partitions that are not tiered (common/backup_state.h).
 *
 *     backups.c        the partitions, whose turn it is, reports to the controller, and checkpoints
 *     backup_plan.c    a partition's next task
 *     backup_task.c    its job, and what comes of it
 *     checkpoints.h    what `cairn restore` needs besides the segments, also of tiered topics
 *     closing.h        the last uploads of a controlled shutdown
 *     restore_point.c  what the checkpoints in the store can restore
 *
 * It uploads, commits in the metadata, and only then deletes what the new state does not list. README.md
 * explains its terms.
 *
 * OWNER: the node. THREAD: the control loop.
 */
#ifndef BROKER_BACKUP_BACKUPS_H
#define BROKER_BACKUP_BACKUPS_H

#include "broker/services/backup/checkpoints.h"
#include "broker/services/backup/closing.h"
#include "broker/services/checkpoint/checkpoint_set.h"
#include "broker/services/checkpoint/key_survey.h"
#include "broker/services/remote/remote.h"
#include "common/env.h"

struct coordinators;
struct registry;

struct point_survey {
    bool is_reading; /* The job has the next three. */
    struct checkpoint_set set;
    struct buf why;
    enum err err;
    struct job job;
    struct store *store;
    char prefix[STORE_KEY_MAX];
    struct checkpoint_stamp stamp; /* Of the round that it follows. */
    struct image *image; /* The metadata that this round has stored; NULL: the broker no longer has it. */
    bool reads_keys;
    key_survey keys;
    struct buf key_problem; /* See key_survey_judge(). */
    struct buf unreported;  /* The text of a struct restore_point, or empty. */
};

struct backups {
    struct runtime *runtime;
    struct cluster_view *view;
    struct loops *loops;
    struct replicas *replicas;
    struct coordinators *coordinators;
    struct registry *registry;
    struct remote_store *remote;

    struct checkpoints checkpoints;
    struct closing closing;
    bool must_report_default;
    int64_t default_ms;  /* Since when the metadata differs from this broker's config; 0: it does not. */
    int64_t complain_ms; /* That is not logged again before this time. */
    int64_t stop_ms;     /* Until when a shutdown waits for the backup to begin; 0: none has. */
    struct point_survey survey;
};

void backups_init(struct backups *backups);
void backups_on_change(struct backups *backups, struct partition *partition); /* See struct tier_hooks. */
void backups_on_state(struct partition *partition, const struct backup_state *next);
void backups_on_leave(struct partition *partition);
void backups_on_record(struct backups *backups, const struct meta_record *record); /* Of RESOURCE_BACKUP. */
bool backups_need_passes(const struct backups *backups);
void backups_pass(struct backups *backups); /* Finds the partitions that have a task. It pauses no loop. */
void backups_start_tasks(struct backups *backups); /* As far as there are threads and quota. */
/* Whether a shutdown has to wait, for a limited time, because the backup is only about to begin. */
bool backups_delay_stop(struct backups *backups);

/* For checkpoints.c. */
void backups_add_entries(struct backups *backups, struct tier_checkpoint *state);
void backups_take_over(struct backups *backups, const struct tier_checkpoint *last);
/* After a round that has written the metadata. One broker then reports the restore point, and takes its
 * image. */
void restore_point_survey(struct backups *backups, struct checkpoint_round *round);

void backups_free(struct backups *backups);
void backups_check(const struct backups *backups);

#endif
