/*
 * cut.h - the time at which a restore cuts all transactions, and what each partition gets.
 *
 *     cut.c           the time, by the checkpoints alone
 *     cut_segments.c  each partition's segments, by what the store has; that may move the time back
 *     cut_backups.c   the same for a partition with a backup
 *     cut_closings.c  the last uploads of a cluster that was shut down
 *     cut_offsets.c   the group offsets in the backup of __consumer_offsets
 *     cut_shares.c    share groups' start offsets, by the checkpoints
 *
 * THE CUT is the earliest time that any partition is covered until (coverage.h), less a margin, as the
 * markers' times are by the coordinator's clock. storage/tier_cut.h applies it. A backup's base and log start
 * offset have to be from before the cut (common/backup_state.h).
 *
 * `cairn restore`, `cairn backup verify`, the brokers' restore point and the simulator all use this.
 * THREAD: what takes a store blocks on it, so it runs in a command.
 */
#ifndef BROKER_RESTORE_CUT_H
#define BROKER_RESTORE_CUT_H

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/tiers.h"
#include "broker/services/checkpoint/checkpoint_set.h"
#include "storage/tier_cut.h"

#define CUT_MISSING "MISSING: "       /* Begins each note that is about a lost object. */
#define CUT_INCOMPLETE "INCOMPLETE: " /* Begins each note about what the store may never have had. */
#define CUT_IGNORED "is named by --ignore-topic"

enum { CUT_INTERVALS_RECENT = 3 };

struct backup_entry { /* What one checkpoint says of a partition's backup. */
    int64_t covered_ms;
    int64_t metadata_offset;
    const struct backup_state *state;
};

struct cut_partition { /* One that is tiered or backed up. */
    bool is_backup;
    bool was_added;      /* A recent checkpoint has its topic without it. */
    bool awaits_tiering; /* It has become tiered, and its former backup covers the cut. */
    int64_t covered_ms;  /* As its leaders report it. */
    int64_t untiered_ms; /* When it was not uploaded yet, if that was recent, or when it joined the cut. */

    struct tier_state state;            /* These two are of a tiered one. */
    int64_t metadata_offset;            /* That the state is of. */
    VEC(struct backup_entry) entries;   /* Of a backup: the latest coverage first. */
    const struct checkpoint_tail *tail; /* NULL: none counts. */

    /* The result of cut_plan(): */
    struct tier_cut segments; /* Its remote segments, or its backup's log. */
    struct tier_cut base;     /* Its backup's base. */
    tier_runs runs;           /* All that is copied into its local log, one after another. */
    int64_t start, end;       /* Its offsets, without the abort markers that are appended. */
    int64_t late;             /* With cut.is_past: see struct tier_end. */
    int64_t lost_offset;      /* From here on its newest backup lacks an object; -1: it does not. */
    bool has_former_backup;   /* It is tiered, and its runs are those of its former backup. */
    bool has_moved_cut;       /* Its backup has begun again, and the cut has gone back to the one before. */
    bool is_doubtful;         /* No backup of it fits the cut, so it may not agree with other partitions. */
};

struct cut {
    const struct checkpoint_set *set;
    struct settings settings;      /* With the source's metadata. */
    struct checkpoint_stamp stamp; /* Of that metadata. */
    bool after_gaps;               /* See struct tier_cut. */
    bool is_latest;                /* It does not go back for a backup that has begun again. */
    const struct map *ignored;     /* Its keys are the topics of --ignore-topic. May be NULL. */

    struct arena arena;
    struct map topics; /* Topic id -> struct cut_partition, one for each partition. */
    int64_t partition_count;
    struct tier_generations generations;

    /* The result: */
    int64_t cut_ms;
    int64_t uncovered;           /* Partitions whose uploads have not caught up in any checkpoint. */
    const struct topic *slowest; /* With the next, it has the earliest coverage; NULL: none has. */
    int32_t slowest_index;
    int32_t leader_epoch;     /* The highest in any restored segment. */
    bool is_shut_down;        /* The cut is after a controlled shutdown, and so leaves nothing out. */
    bool is_past;             /* The time is the operator's, and nothing later is restored (past.h). */
    int64_t closed_ms;        /* When the last broker stopped. */
    int64_t running_cut_ms;   /* The cut without that shutdown. */
    producer_list committing; /* Their open transactions are committed instead of aborted. */
    VEC(const char *) notes;  /* For the operator. They live in the arena. */
};

/* Within so much the brokers' clocks must agree. */
int64_t cut_margin_ms(int64_t interval_ms);
bool image_is_uploaded(const struct image *image, const struct topic *topic); /* Tiered, or backed up. */

/* The first six fields are set, and the others zero. The set and the metadata must outlive the cut. */
void cut_choose_time(struct cut *cut);
/* After that. Its cut_ms is 0 unless the checkpoints have a fitting backup of every partition. */
struct restore_point cut_restore_point(const struct cut *cut);
/* After cut_choose_time(). It reads indexes and lists objects, and sets each partition's result. */
NODISCARD enum err cut_plan(struct cut *cut, struct store *store, struct buf *why);
/* NULL: it is neither tiered nor backed up. */
struct cut_partition *cut_partition_of(const struct cut *cut, struct uuid topic_id, int32_t index);
struct tier_place cut_place(const struct cut *cut, const struct topic *topic, int32_t index);
/* The metadata, or the later brokers and partitions of a closing without it (checkpoint/leaders.c). */
const struct image *cut_last_leaders(const struct cut *cut);
/* The broker's last state, if that is the closing of its registered process; or NULL. */
const struct tier_checkpoint *cut_closing_of(const struct cut *cut, int32_t broker_id);
void cut_free(struct cut *cut);

/*
 * After cut_plan(): adds the offsets that groups had committed at the cut in this partition of
 * __consumer_offsets. Their texts live in the cut's arena. ERR_MISSING: it has no backup that fits the cut.
 */
NODISCARD enum err cut_group_offsets(struct cut *cut, struct store *store, int32_t index,
                                     struct checkpoint_groups *out, struct buf *why);

/* ---- among the files of the cut ---- */

int64_t cut_margin(const struct cut *cut);
/* NULL: the topic's transactions are cut like all others. */
const char *cut_reason_to_pass_over(const struct cut *cut, const struct topic *topic);
/* Is the topic deleted, and uploaded until then? If so it lacks nothing, even if the cut passes over it. */
bool cut_has_whole_deleted(const struct cut *cut, const struct topic *topic);
bool cut_base_fits(const struct cut *cut, const struct backup_base *base, int64_t cut_ms);
void cut_note_coverage(struct cut *cut); /* Adds the notes on what holds a cut back, or is left out of it. */
void cut_take_closings(struct cut *cut);
bool cut_takes_newer(const struct cut *cut); /* Segments that were uploaded after the checkpoints. */
/* Appends the partition's tail to its runs. *is_whole: they then have all that its broker had. */
NODISCARD enum err cut_add_tail(struct cut_partition *known, struct tier_access *access, bool *is_whole);
void cut_add_runs(const struct tier_cut *segments, bool with_kept, tier_runs *runs);
/* Replaces a tiered partition's result, if its former backup has more (metadata/remote_deletions.h). */
NODISCARD enum err cut_former_backup(struct cut *cut, const struct topic *topic, struct tier_access *access);
/* Chooses for cut->cut_ms. If only an earlier cut has a backup that fits, it lowers *whole_ms to that. */
NODISCARD enum err cut_backup(struct cut *cut, const struct topic *topic, struct tier_access *access,
                              int64_t *whole_ms);

#endif
