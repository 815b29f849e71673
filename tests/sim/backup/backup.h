/*
 * backup.h - the continuous backup, and what a restore from it must bring back (V1 to V16).
 *
 *     backup_truth.c    when each batch was committed and each log start offset reached
 *     backup_objects.c  the objects that the committed states list
 *     backup_restore.c  runs the product's restore on the store as it is
 *     backup_disk.c     the disk that it writes to
 *     backup_cluster.c  the share groups, schemas, leader epochs and producer ids that it has restored
 *     backup_records.c  what it has restored of one partition
 *     backup_offsets.c  the group offsets that it has restored
 *     backup_checkpointed.c  the group offsets that it would restore without their backup
 *     backup_time.c     restores to an earlier time
 *     backup_admin.c    switches the backup on and off
 *     backup_ending.c   what a healed cluster has to achieve
 *
 * A restore takes no simulated time and changes nothing, so it runs at random moments of every such seed.
 * Times are those of world_wall_ms(), from which no node's clock differs by more than plan.skew_ms.
 *
 * What other files call does nothing in a seed without the feature.
 *
 * Every topic that is not tiered is backed up. About once a second the store is restored onto one new
 * broker's disk, with the plan and the log writer of `cairn restore`. Clocks stay within the cut's margin
 * and do not jump. P15 includes that the restore point catches up, that each base follows its leader's
 * compaction and deletions, and that replaced objects and orphans leave the store. Then mirrored topics and
 * u0 are compared with their leaders' logs.
 */
#ifndef TESTS_SIM_BACKUP_H
#define TESTS_SIM_BACKUP_H

#include "broker/services/restore/plan.h"
#include "protocol/record_iter.h"
#include "tests/sim/truth.h"

void backup_truth_begin(struct world *world);
void backup_truth_end(struct world *world);
/* The batch is the last one of the history. */
void backup_note_batch(struct world *world, const struct history *history, const struct record_batch *batch);
/* The record is committed, and brokers_image() does not have it yet. */
void backup_note_metadata(struct world *world, const struct meta_record *record);
/* `history` is NULL for the partition with unclean elections. */
void backup_watch(const struct machine *machine, const struct partition *partition,
                  const struct history *history);

/* The end of a topic's backup gives all its partitions one new leader epoch. */
bool backup_may_have_ended(const struct world *world, const struct image *image, struct uuid topic_id);
/* The metadata of a cluster with a backup never rests. Does the image lack nothing but restore points? */
bool backup_only_point_follows(const struct world *world, const struct image *image);

void backup_check_removal(const struct world *world, const char *key, int machine); /* Before it is done. */
void backup_add_kept_keys(const struct world *world, struct map *keys);

/* Waits until the backup has all that is committed, and restores it. */
void backup_catch_up(struct world *world, void (*get_well)(struct world *world));
void backup_ending(struct world *world, void (*get_well)(struct world *world));
int64_t backup_end_sum(const struct world *world); /* It grows while uploads make progress. */

/* ---- among the files of the backup ---- */

#define WHY_ARG(why) (int)(why).size, (const char *)(why).data /* For "%.*s". */

struct noted_batch {
    int64_t at_ms; /* When it was first seen committed. */
    bool is_marker;
    int64_t producer_id; /* -1 outside transactions. */
    int64_t transaction; /* See markers_transaction_of(). */
    size_t marker;       /* The index of the batch that ends its transaction; 0: none does yet. */
};

struct noted_start {
    int64_t at_ms, offset;
};

struct noted_commit { /* A record of __consumer_offsets. */
    size_t batch;
    int64_t offset; /* -1: it deletes the offset. */
    struct uuid topic_id;
    int64_t timestamp;
};

struct noted_commits { /* Of one group in one partition, oldest first. */
    char topic[64];    /* The name under which it was written last. */
    struct uuid topic_id;
    int32_t index;
    VEC(struct noted_commit) all;
};

struct noted_log {
    VEC(struct noted_batch) batches; /* One for each of its history's. */
    VEC(size_t) open;                /* Those without a marker. */
    VEC(struct noted_start) starts;  /* The highest log start offset of any replica, whenever it rose. */
    struct map commits;              /* "GROUP TOPIC-ID PARTITION" -> struct noted_commits */
    struct map named_commits;        /* "GROUP TOPIC PARTITION" -> the last of those with this name. */
    int64_t first_record_ms; /* Without a history: when a replica first had a committed record, or 0. */
};

struct late_time { /* The cluster dated something as `cut_ms` at the true time `at_ms`. */
    int64_t cut_ms, at_ms;
};

struct backup_truth {
    struct world *world;
    struct prng prng;
    struct config config; /* Of the node that restores. */
    struct map logs;      /* struct place -> struct noted_log */
    struct map heads;     /* The key of each segment that has been the last one of a committed list. */
    int64_t switched_ms;  /* When the metadata last changed which topics are uploaded. */
    int64_t changed_end;  /* The metadata has only restore points from this offset on. */
    struct timer restore, change;
    VEC(struct late_time) late_times;
};

/* Nothing from after this true time may take effect in a restore with that cut. */
int64_t backup_latest_time_of(const struct world *world, int64_t cut_ms);
struct noted_log *backup_log_of(const struct world *world, struct place place);
void backup_note_heads(const struct world *world, struct place place, const struct backup_state *state);
bool backup_has_deleted_replaced(const struct world *world, struct buf *why);
/* `topic` NULL: for all brokers. `value` NULL: the config is deleted. */
void backup_admin_switch(struct world *world, const char *topic, const char *value);
void backup_admin_begin(struct world *world);

enum restore_demand {
    RESTORE_ANY,       /* It is as complete as it says. */
    RESTORE_DAMAGED,   /* The same, and the store has lost objects that the restore point counts on. */
    RESTORE_REPEATED,  /* As the next, after an attempt in which a disk operation fails. */
    RESTORE_CAUGHT_UP, /* No partition is doubtful or uncovered. */
    RESTORE_SHUT_DOWN, /* All nodes have stopped, and it has all that is committed. */
};

struct restoring {
    struct world *world;
    enum restore_demand demand;
    struct restore *restore;
    struct cut *cut;
    struct restored_disk *disk;
    int64_t due_ms;          /* What was committed before this time has to be restored. */
    struct map transactions; /* The number of a transaction -> struct restored_part of any partition */
    struct arena arena;
};

enum outcome_in_restore { OUTCOME_NONE, OUTCOME_ABORTED, OUTCOME_COMMITTED };

struct restored_log {
    struct restoring *restoring;
    const struct topic *topic;
    struct place place;
    const struct cut_partition *known;
    const struct history *history; /* NULL: the truth is not known, as of a mirror. */
    const struct noted_log *noted;
    bool is_promised; /* The cut has no reservations about this partition. */
    int64_t start;
    struct buf batches;

    /* backup_check_records() sets these two. */
    int64_t end; /* Of the restored batches that are committed. A shutdown also uploads those that are not. */
    enum outcome_in_restore
        *outcomes; /* Of each committed batch's transaction, if it has restored records. */
};

void backup_restore(struct world *world, enum restore_demand demand);
void backup_restore_with(struct world *world, enum restore_demand demand, struct restore_options options);
/* Only plans one, for that node and without any option. false: it is refused, and `why` has the reason. */
bool backup_plan_restore(struct world *world, const struct config *config, int32_t node_id, struct buf *why);
void backup_run_restore(struct world *world, enum restore_demand demand, const struct config *config,
                        struct restore_options options);

/* After a restore of the latest state, with that cut: restores to some time of its window, if it has one. */
void backup_restore_earlier(struct world *world, const struct restore *latest, const struct cut *cut);
void backup_check_earlier_topics(const struct restoring *self);
void backup_check_nothing_later(const struct restored_log *log);

struct restored_disk *backup_disk_write(const struct restoring *restoring);
void backup_disk_free(struct restored_disk *disk);
void backup_disk_read(struct restored_log *log); /* Appends to its batches, and sets a backup's start. */
typedef void restored_record_visit(void *context, const struct record *record);
void backup_disk_each_record(const struct restoring *restoring, struct place place,
                             restored_record_visit *visit, void *context);

void backup_check_cluster(struct restoring *restoring);
void backup_check_records(struct restored_log *log);
/* By the rule of the cut: is the batch with this index outside transactions, or in one that stays committed?
 */
bool backup_batch_counts(const struct restored_log *log, size_t index);
void backup_note_commits(struct noted_log *noted, const struct record_batch *batch);
void backup_check_offsets(const struct restored_log *log);
/* The key of a `commits` entry. */
struct str backup_commits_name(struct arena *arena, struct str group, struct uuid topic_id, int32_t index);
/* It changes the draft, so it comes last. */
void backup_check_checkpointed(struct restoring *self, struct restore_draft *draft);

#endif
