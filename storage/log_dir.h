/*
 * log_dir.h - one data directory: whose it is, and what was checkpointed in it.
 *
 * meta.properties                    the cluster, the node and the directory's own id (KIP-858)
 * .kafka_cleanshutdown               the node ended in order; gone while it runs
 * directory-stamp                    shows whether the directory has gone back in time: see dir_stamp.h
 * journal                            small appends that may not be flushed yet: see journal.h
 * .ballast                           room for when there is none: see log_dir_room.c
 * recovery-point-offset-checkpoint   up to where each log is on the platter
 * log-start-offset-checkpoint        where each log begins, when it is not a segment's first record
 * replication-offset-checkpoint      each high watermark
 * cleaner-offset-checkpoint          up to where each log is compacted
 * other-dirs-offset-checkpoint       where the logs in the node's other directories ended at a clean shutdown
 * NAME-N/                            a partition, see plog.h; partition.metadata names its topic's id
 */
#ifndef STORAGE_LOG_DIR_H
#define STORAGE_LOG_DIR_H

#include "common/buf.h"
#include "common/logger.h"
#include "common/map.h"
#include "common/uuid.h"
#include "storage/checkpoint_text.h"
#include "storage/dir_stamp.h"

enum checkpoint {
    CHECKPOINT_RECOVERY,
    CHECKPOINT_START,
    CHECKPOINT_WATERMARK,
    CHECKPOINT_CLEANER,
    CHECKPOINT_COUNT
};

enum ballast { BALLAST_UNKNOWN, BALLAST_HELD, BALLAST_DROPPED, BALLAST_IMPOSSIBLE };

struct dir_journal;

struct log_dir {
    struct disk *disk;
    const struct logger *logger;
    char *path;
    struct uuid id;
    struct uuid quorum_id;  /* The id of the metadata in it: `id`, unless that was moved here. */
    char *cluster_id;       /* NULL: not known yet. */
    int32_t node_id;        /* -1: a new directory. */
    bool of_voter;          /* The metadata in it has counted in a quorum. */
    bool is_new;            /* It had no meta.properties when it was opened. */
    bool clean;             /* The last process ended in order... */
    int64_t broker_epoch;   /* ...under this registration; -1: not known. */
    bool failed;            /* The device failed: nothing in it is used any more. */
    _Atomic bool failing;   /* A data loop has seen it fail, and is telling the control loop. */
    bool cordoned;          /* It is to get no new replicas. */
    bool saving;            /* It is on its way to an orderly end. */
    bool preparing;         /* A round of checkpoints is under way: see replica/offset_checkpoints.h. */
    bool points_unsaved;    /* The last checkpoints failed: the recovery points on disk may be too high. */
    _Atomic bool is_short;  /* It is full or nearly so, and retention waits for no reader. */
    _Atomic bool full;      /* No records are taken in until there is room again... */
    int64_t room;           /* ...for so many bytes. */
    int64_t writing;        /* See log_dir_begin_write(). Atomic. */
    int64_t reserve;        /* What records leave to others: see log_dir_measure(). */
    int64_t refused;        /* Bytes for which there was no room, until there is. */
    struct dir_stamp stamp; /* The last durable one. */
    bool is_stamped;        /* This process has written it. */
    bool stamping;          /* A job is writing the next one. */
    bool is_final;          /* The last checkpoints of this process are written, or being written. */
    unsigned superseded;    /* A bit for each file that log_dir_checkpoint() has written during the round. */
    unsigned adopting;      /* A bit for each file that another thread may be renaming. */
    uint64_t saved_round;   /* The last round that has made all four files durable. */
    struct dir_journal *journal; /* See broker/core/replica/journaling.h. NULL: there can be none. */
    enum ballast ballast;
    uint32_t denials;                     /* Of the disk, when that was last looked after. */
    int partition_count;                  /* That are open. */
    struct map offsets[CHECKPOINT_COUNT]; /* "NAME-N" -> offset plus one, as of the last process. */
    struct map ends_elsewhere;            /* The same for log_dir_save_ends_elsewhere(), if it is `clean`. */
};

/*
 * Reads all of the above and takes the clean mark away. ERR_INVALID: the directory belongs to another
 * node; `why` names both. ERR_IO: the disk below it fails, and *dir is there all the same, marked so.
 * `new_id` is used when it has none.
 */
NODISCARD enum err log_dir_open(struct disk *disk, const struct logger *logger, const char *path,
                                int32_t node_id, struct uuid new_id, struct log_dir **dir, struct buf *why);
void log_dir_close(struct log_dir *dir);
void log_dir_path(const struct log_dir *dir, const char *name, char *path); /* Of SEGMENT_PATH_MAX bytes. */
NODISCARD enum err log_dir_save(struct log_dir *dir); /* Writes meta.properties again... */
NODISCARD enum err log_dir_join(struct log_dir *dir, const char *cluster_id); /* ...with the cluster's id. */

int64_t log_dir_offset(const struct log_dir *dir, enum checkpoint which, const char *partition, int64_t none);
void log_dir_forget(struct log_dir *dir,
                    const char *partition); /* What was checkpointed is not about its next log. */
/* The partition's log was moved here from `origin`, whose checkpoints are about it. */
void log_dir_copy_offsets(struct log_dir *dir, const struct log_dir *origin, const char *partition);

NODISCARD enum err log_dir_checkpoint(struct log_dir *dir, enum checkpoint which,
                                      const struct checkpoint_entry *entries, size_t count);
/*
 * The same in two steps, for any thread. The first leaves alone a file that has this `text`, which
 * is by checkpoint_text_put(). Until the second the last checkpoints hold; `files` has a bit for each
 * prepared one.
 */
NODISCARD enum err log_dir_prepare_checkpoint(const struct log_dir *dir, enum checkpoint which,
                                              const struct buf *text, bool *is_prepared);
NODISCARD enum err log_dir_adopt_checkpoints(const struct log_dir *dir, unsigned files);
/*
 * Records leave some room on the disk for what is small and matters more: the cluster's metadata, indexes,
 * checkpoints. log_dir_measure() looks how much there is, and log_dir_take_room() counts in between.
 */
void log_dir_measure(struct log_dir *dir);
void log_dir_trim_ballast(struct log_dir *dir); /* Takes or drops it. Now and then, before measuring. */
NODISCARD enum err log_dir_take_room(struct log_dir *dir, size_t size); /* ERR_FULL. For any loop. */
/*
 * The same for a data loop, which may still be writing when the disk is measured. If it succeeds, the bytes
 * count as used until log_dir_end_write().
 */
NODISCARD enum err log_dir_begin_write(struct log_dir *dir, size_t size);
void log_dir_end_write(struct log_dir *dir, size_t size);
/*
 * For who needs some room to make more, like compaction. He stops where records do, or they would be refused
 * for him; but once they are, he may use half of what they have left, or most of the ballast. ERR_FULL: there
 * are no `size` bytes for him.
 */
NODISCARD enum err log_dir_lend_room(struct log_dir *dir, int64_t size);
bool log_dir_is_gone(const struct log_dir *dir); /* Somebody has removed it, or unmounted its disk. */
/* Before the clean mark: the end offsets of the logs in the node's other directories. */
NODISCARD enum err log_dir_save_ends_elsewhere(const struct log_dir *dir,
                                               const struct checkpoint_entry *entries, size_t count);
/* The last thing a node does in good order. */
NODISCARD enum err log_dir_mark_clean(struct log_dir *dir, int64_t broker_epoch);

#endif
