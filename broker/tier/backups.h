/*
 * backups.h - the continuous backup of partitions that are not tiered (common/backup_state.h).
 *
 *     backups.c        the partitions, whose turn it is, reports to the controller, and checkpoints
 *     backup_plan.c    a partition's next task
 *     backup_task.c    its job, and what comes of it
 *     restore_point.c  what the checkpoints in the store can restore
 *
 * It shares the uploads, threads, quota, checkpoints and fence of tiered storage, and like that it uploads,
 * commits in the metadata, and only then deletes what the new state does not list.
 *
 * OWNER: struct tiers. THREAD: the control loop.
 */
#ifndef BROKER_TIER_BACKUPS_H
#define BROKER_TIER_BACKUPS_H

#include "broker/checkpoint/checkpoint_set.h"
#include "broker/checkpoint/key_survey.h"
#include "broker/metadata/backups.h"
#include "common/env.h"
#include "common/list.h"

struct checkpoint_round;
struct partition;
struct tiers;
struct update_tier_request;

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
    struct list all, due, reporting; /* struct backup_work */
    bool goes_first;                 /* Before the tiered partitions, in the next turn. */
    bool must_report_default;
    int64_t default_ms;  /* Since when the metadata differs from this broker's config; 0: it does not. */
    int64_t complain_ms; /* That is not logged again before this time. */
    int64_t stop_ms;     /* Until when a shutdown waits for the backup to begin; 0: none has. */
    struct point_survey survey;
};

void backups_init(struct tiers *tiers);
void backups_on_change(void *tiers, struct partition *partition); /* See struct tier_hooks. */
void backups_on_state(struct partition *partition, const struct backup_state *next);
void backups_on_leave(void *tiers, struct partition *partition);
void backups_on_record(struct tiers *tiers, const struct meta_record *record); /* Of RESOURCE_BACKUP. */
bool backups_need_passes(const struct tiers *tiers);
void backups_pass(struct tiers *tiers);        /* Finds the partitions that have a task. It pauses no loop. */
void backups_start_tasks(struct tiers *tiers); /* As far as there are threads and quota. */
void backups_suspect_all(struct tiers *tiers); /* The store may have been replaced. */
/* Whether a shutdown has to wait, for a limited time, because the backup is only about to begin. */
bool backups_delay_stop(struct tiers *tiers);

bool backups_have_report(const struct tiers *tiers);
/* Returns whether it has added anything. */
bool backups_put_reports(struct tiers *tiers, struct arena *arena, struct update_tier_request *request);

/* For checkpoints.c. */
int64_t backups_sample(struct tiers *tiers); /* Returns the number of partitions. */
void backups_add_entries(struct tiers *tiers, struct tier_checkpoint *state);
void backups_take_over(struct tiers *tiers, const struct tier_checkpoint *last);
/* After a round that has written the metadata. One broker then reports the restore point, and takes its
 * image. */
void restore_point_survey(struct tiers *tiers, struct checkpoint_round *round);

/* Why the partition's uploads, or else its deletions, have failed for some seconds; NULL: they have not. */
const char *backup_why_stuck(const struct partition *partition, bool uploads);

void backups_free(struct tiers *tiers);
void backups_check(const struct tiers *tiers);

#endif
