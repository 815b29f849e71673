/*
 * plog.h - the log of one partition: ordered batches on disk, in Kafka's own files.
 *
 * PROMISES. An append is in the page cache when it returns, and survives the process; it survives
 * the machine once a flush that began after it has ended (plog_flush.c). Opening after a crash keeps
 * the longest run of whole, correct batches and never skips a hole. What stands below the recovery
 * point was flushed, so damage there is never cut away in silence: the log refuses to open.
 *
 * INVARIANTS (plog_check): start <= end; segments ascend and touch, except for gaps that Kafka left
 * (plog_gaps.c); the last one is written to.
 *
 * OWNER: struct partition (and the metadata quorum's log). THREAD: the node's; flushes and removals
 * run as jobs on files of their own, and most changes of the directory as tasks (plog_changes.h).
 */
#ifndef STORAGE_PLOG_H
#define STORAGE_PLOG_H

#include "common/epochs.h"
#include "common/logger.h"
#include "common/time_span.h"
#include "storage/producers.h"
#include "storage/segment.h"
#include "storage/segment_range.h"

struct plog_config {
    int64_t segment_bytes, segment_ms;
    int64_t index_interval_bytes, segment_index_bytes;
    int64_t retention_ms, retention_bytes; /* -1: for ever, without limit. */
    int64_t delete_retention_ms, min_compaction_lag_ms, max_compaction_lag_ms;
    double min_dirty_ratio;
    bool compact, remove; /* cleanup.policy */
    bool preallocate;
    bool tiered; /* The records before its start may live on in the store, so their producers count. */
    int32_t promoted_epoch; /* See plog_promotion.c; 0: it was never mirrored. */
    int32_t record_max;     /* max.decompressed.message.bytes; 0: there is no limit. */
};

struct tail_entry {       /* Batches that were written last, so that their readers need no index. */
    int64_t offset, next; /* Of its first record, and behind its last one. */
    int64_t pos;
};

enum { TAIL_MAX = 32 };

struct fresh { /* All from `offset` on was written so lately that it is fresh until then. */
    int64_t offset, until_ms;
};

struct rot {        /* A batch on disk that is not what was written: see scrub.h. */
    int64_t base;   /* Of its segment... */
    int64_t pos;    /* ...and where it begins in that file. */
    int64_t offset; /* Behind the good batch before it. */
    /* For the owner: */
    int64_t retry_ms; /* Nobody could help, and nobody is asked before. */
    bool unfit;       /* What others have there is good and not the same, or it never reached them. */
};

struct empty_run { /* Offsets without a record: see plog_empty.h. */
    int64_t from, to;
    uint32_t cuts; /* Of the log, when the run was found. */
};

struct recent_snapshot { /* See plog_recent.h. */
    int64_t offset;      /* 0: there is none. */
    struct buf bytes;
};

struct plog_changes;

struct plog {
    struct disk *disk;
    const struct logger *logger;
    char *dir;
    struct plog_config config;
    VEC(struct segment *) segments;
    int64_t start_offset, end_offset;
    int64_t recovery_point; /* All below it is on the platter. */
    int64_t durable_end;    /* Only while the log is opened: see struct plog_how. */
    struct epochs epochs;
    struct producers producers;
    bool producers_provisional;       /* Until plog_set_promotion(), if the owner sets it. */
    struct tail_entry tail[TAIL_MAX]; /* Of the last segment, oldest first. */
    int tail_count;
    VEC(struct file *) dirty; /* Complete files that wait for a flush... */
    int64_t dirty_end;        /* ...and up to where one of them may hold records that do. */
    int64_t doubt;       /* The last process may have failed to sync up to here, plus one: plog_doubt.c. */
    VEC(char *) garbage; /* Files that were set aside, for the owner to remove. */
    int64_t saved_end;   /* Where it ended when plog_save() last ran; -1: it has to run. */
    int64_t cut_since_flush; /* Lowest end that the log was cut to since the last flush began. */
    int64_t truncated_end; /* The highest end offset that a truncation took away: see sync_truncation()... */
    bool may_be_truncated; /* ...or the previous process may have truncated it, and no flush has ended since.
                            */
    int64_t
        unflushed_cut; /* From here on a power failure may bring other records back; INT64_MAX: nowhere. */
    bool was_flushed;  /* Its directory is on the platter, with all that it had at some time. */
    int64_t last_append_ms;
    struct fresh fresh[2]; /* The older one first. */
    struct recent_snapshot recent[2];
    int64_t recent_pos;  /* The size of the last segment when the later one was taken. */
    enum err behind;     /* Why some small file could not be written yet: see plog_catch_up()... */
    bool epochs_unsaved; /* ...the one of the epochs, which waits for a flush anyway... */
    bool snapshots_left; /* ...or producers' snapshots could not be removed: all but... */
    int64_t snapshots_first, snapshots_last; /* ...these. */
    bool epochs_stale;    /* That one differs in epochs without records: it counts once there are more. */
    bool epochs_unsynced; /* Their file must reach the platter before the next recovery point... */
    int flushes;          /* Under way. */
    bool names_unsynced;  /* ...and so must the names of segments that came or went... */
    bool is_new;          /* ...and the directory itself, with what it says of its owner. */
    bool tallied;         /* It has lists of aborted transactions, or had: see plog_tally.c... */
    bool tally_unsaved;   /* ...whose file waits for a flush, and is synced with that of the epochs. */
    int64_t clean_offset; /* First offset that no compaction has seen. */
    /* How far the clock that dates its files is behind the time that retention is given. */
    int64_t file_clock_lag_ms;
    struct time_span expired_ahead; /* Timestamps in the future that retention counts as expired. */
    int64_t gaps_end;               /* Up to here Kafka left gaps between segments: plog_gaps.c. 0: none. */
    uint32_t cuts;          /* How often its end was cut: who works on its files looks for a change. */
    uint32_t swaps;         /* The same for what compaction did. */
    VEC(struct rot) rotten; /* What is known to be. Nobody gets to read it. */
    VEC(struct empty_run) empty_runs;
    int64_t marked_start;         /* What the file of start_marker.c says; 0: there is none. */
    struct segment_range range;   /* What the file of segment_range.h says. */
    bool keeps_range;             /* It creates those two files. */
    bool lacks_segments;          /* It was opened with fewer segments than the range said. */
    bool found_holes;             /* Its opening has put files in the place of missing segments. */
    struct plog_changes *changes; /* See plog_changes.h. NULL: there has been none. */
    /* These four are explained in plog_rolling.h. */
    struct file *prepared; /* The next segment's file, once it exists. */
    bool is_preparing;     /* It has been asked for. */
    int64_t closed_from; /* The indexes and snapshots from this base on are not synced; INT64_MAX: all are. */
    bool closed_unsaved; /* One of them could not be written. */
    bool is_truncating;  /* Its files are behind a truncation: see plog_begin_cut(). */
    bool is_roll_due;    /* Retention has stopped at the active segment: see plog_prepare_roll(). */
};

struct plog_how {
    struct disk *disk;
    const struct logger *logger;
    const char *dir; /* Made when it is not there. */
    const struct plog_config *config;
    int64_t recovery_point; /* From the checkpoint; 0: trust nothing. */
    int64_t start_offset;   /* From the checkpoint; 0: the first segment's. */
    int64_t committed_end;  /* From the checkpoint; 0: it is not known. */
    int64_t durable_end;    /* The records before it were synced, though perhaps not their indexes. */
    bool clean;             /* The node ended in order: nothing needs to be checked. */
    bool keeps_range;       /* It is a replica, which gets the files of segment_range.h and start_marker.c. */
    bool lacks_start;       /* No checkpoint has its log start offset, so the start marker counts. */
};

/* ERR_CORRUPT: damage in records that were synced. ERR_IO, ERR_FULL: the directory cannot be used. */
NODISCARD enum err plog_open(const struct plog_how *how, struct plog **log);
/* The leader's epoch begins at the end of the log. */
void plog_begin_epoch(struct plog *log, int32_t epoch);
/* Sets config.promoted_epoch, and loads the producers again if that changes them. */
NODISCARD enum err plog_set_promotion(struct plog *log, int32_t epoch);

/* Writes what makes the next start quick. Without it, closing is like a crash of the process. */
NODISCARD enum err plog_save(struct plog *log);
bool plog_is_saved(const struct plog *log); /* That is done, it is on the platter, and nothing has changed. */
void plog_close(struct plog *log);
/* Of the record at `offset` in a log that is not open; -1: its list does not tell. */
int32_t plog_listed_epoch(struct disk *disk, const struct logger *logger, char *dir, int64_t offset);

/*
 * Appends whole batches whose offsets follow on the end of the log and whose epochs are stamped, and never
 * fall. On an error the log is as before; ERR_IO means that its directory must not be used any more.
 */
NODISCARD enum err plog_append(struct plog *log, const uint8_t *data, size_t size, int64_t now_ms);

/* Has this process written all from `offset` on within a minute? Certain for the last half of one. */
bool plog_is_fresh(const struct plog *log, int64_t offset, int64_t now_ms);

struct plog_slice { /* Batches as they stand in a file. The receiver owns one reference to it. */
    struct file *file;
    int64_t base; /* Of its segment. */
    int64_t pos;
    int32_t size; /* 0: nothing to read, and no file. The last batch may be cut short. */
    /* These two are also set if the first batch is too large for the reader. */
    int32_t backlog;   /* Its size if there were no max_bytes. */
    bool goes_on;      /* A later segment or epoch has more: waiting would not make it longer. */
    bool begins_empty; /* Its first batch is too small to have a record. */
    /* The reader sets these two for proof_work(). */
    bool ends_at_empty_marker; /* Nothing passes from such a batch on, unless it is the first. */
    bool trusted;              /* The proof looks for nothing else. */
};

struct plog_want {
    int64_t offset; /* The first batch may begin before it. */
    int64_t limit;  /* Nothing from here on. */
    int32_t max_bytes;
    bool whole_batch; /* At least one whole batch, even if it is larger than max_bytes. */
    bool careful;     /* One epoch only; it and the first offset, which no checksum covers, are checked. */
};

/* ERR_RANGE: the offset is below the start or above the end. ERR_CORRUPT: what stands there is damaged, in
 * the segment of slice->base. */
NODISCARD enum err plog_read(struct plog *log, const struct plog_want *want, struct plog_slice *slice);
/* No record from here on stands in the slice that was read from `offset` on; `limit` as it was then. */
int64_t plog_slice_end(const struct plog *log, int64_t offset, const struct plog_slice *slice, int64_t limit);
/* The same into memory, for readers inside the node. Appends to `out`. */
NODISCARD enum err plog_read_into(struct plog *log, const struct plog_want *want, struct buf *out);
/* Damaged records are there, too: for who looks at the checksums and can do without some. */
NODISCARD enum err plog_read_raw(struct plog *log, const struct plog_want *want, struct buf *out);

/* Cuts the end so that nothing at or above `offset` is left. ERR_CORRUPT: the log is unchanged. */
NODISCARD enum err plog_cut_end(struct plog *log, int64_t offset);
/* Drops everything and goes on at `offset`. */
NODISCARD enum err plog_restart(struct plog *log, int64_t offset);
/*
 * The same two for an event loop. Readers see the result at once, and the files follow on a background
 * thread. They wait for the disk if plog_has_changes(), and an append does if plog_is_truncating().
 */
NODISCARD enum err plog_begin_cut(struct plog *log, int64_t offset);
NODISCARD enum err plog_begin_restart(struct plog *log, int64_t offset);
bool plog_is_truncating(struct plog *log);
/* After plog_restart(): it continues a log with these epochs and this producer snapshot. */
NODISCARD enum err plog_resume(struct plog *log, const struct epochs *epochs, const struct buf *snapshot);
/* Rebuilds the producers from this snapshot of `offset` and the batches that follow it. */
NODISCARD enum err plog_learn_producers(struct plog *log, int64_t offset, const struct buf *snapshot);
/* Moves the start forward; segments that end below it become garbage. */
void plog_cut_start(struct plog *log, int64_t offset);
/* Applies retention to whole segments below `limit`. true: the start has moved. */
bool plog_retain(struct plog *log, int64_t wall_ms, int64_t limit);
int64_t plog_expired_end(struct plog *log, int64_t wall_ms,
                         int64_t limit); /* Up to where that would delete. */
NODISCARD enum err plog_roll(struct plog *log);

struct plog_time {
    int64_t offset, timestamp; /* -1, -1: no such record. */
    int32_t epoch;
};
/* The first record below `limit` with at least this timestamp. ERR_CORRUPT: the segment of found->offset is
 * damaged. */
NODISCARD enum err plog_find_time(struct plog *log, int64_t timestamp, int64_t limit,
                                  struct plog_time *found);
/* The first record with the largest timestamp of all, likewise. As in Kafka, records below the log start
 * offset count as long as their segment exists. */
NODISCARD enum err plog_find_latest(struct plog *log, int64_t limit, struct plog_time *found);

/* Aborted transactions with records in [from, to), as they ended. */
NODISCARD enum err plog_aborted(struct plog *log, int64_t from, int64_t to, aborted_list *found);

/*
 * Flushing, in three steps, since syncing may take long: begin and end on the log's own thread, work
 * on any other. ERR_IO: a failed sync is final, the directory must be given up (the kernel may have
 * dropped the pages). After any other error nothing is lost, and a later flush does all of it.
 */
struct plog_flush {
    struct disk *disk;
    VEC(struct file *) files;
    char *dir;
    bool epochs, tally; /* These files in it have to be synced as well. */
    bool names;         /* Some in it have changed... */
    bool is_new;        /* ...and so has its own. */
    int64_t end_offset;
    int64_t written_end; /* The files may have records up to here. */
    bool unsynced;       /* None of them was touched: a later flush does it. */
    struct plog_changes *changes;
    uint32_t known_failures; /* Of those changes, when it began. */
    VEC(int64_t) closed;     /* The bases of the segments from log->closed_from on. */
    uint32_t cuts;           /* Of the log, when it began. */
    bool has_active;         /* It syncs the active segment too. */
    VEC(int64_t) aborted;    /* The bases of the segments whose .txnindex a change is writing. */
    enum err err;
};
/* `active`: the segment that is being written as well; otherwise what was completed before it. */
void plog_flush_begin(struct plog *log, struct plog_flush *flush, bool active);
void plog_flush_work(struct plog_flush *flush);
void plog_flush_end(struct plog *log, struct plog_flush *flush);  /* `log` may be NULL: it is gone. */
NODISCARD enum err plog_flush_now(struct plog *log, bool active); /* All three, on this thread. */

int64_t plog_size(const struct plog *log); /* Bytes in all segments. */
/* Descriptors are scarce, and so is memory: what nobody used since the last call is closed and forgotten. */
void plog_close_idle(struct plog *log);
void plog_close_files(struct plog *log); /* The same with all, used or not. */
void plog_check(const struct plog *log);

/* ---- inside storage/ ---- */

struct segment *plog_active(const struct plog *log);
/* The segment that holds `offset`, or would. */
size_t plog_segment_at(const struct plog *log, int64_t offset);
/* Does the next segment not follow on `next`, where this one ends? Only Kafka's compaction leaves a hole
 * there. */
bool plog_is_torn(struct plog *log, size_t number, int64_t next);
/* Where the batch with `offset` stands, or the next one; ERR_RANGE: behind all batches of it. */
NODISCARD enum err plog_locate(struct plog *log, struct segment *segment, int64_t offset, int64_t *pos,
                               int32_t *size);
/* Renames a file, so that no restart takes it for a live one; the owner removes it later. */
enum err plog_set_aside(struct plog *log, const char *path);
/* The same with all files of a segment, which is freed. */
enum err plog_discard(struct plog *log, struct segment *segment);
void plog_discard_later(struct plog *log, struct segment *segment, bool is_replaced);
NODISCARD enum err plog_drop_from(struct plog *log, size_t number); /* That segment and all behind it. */
/* What was rotten in [from, to) is gone. */
void plog_forget_rot(struct plog *log, int64_t from, int64_t to);
void plog_save_epochs(struct plog *log);
/*
 * A full disk can have room for a batch and none for what the small files beside it have to say of it. They
 * are written once there is room, and no recovery point passes them: behind it nobody looks at the records.
 */
NODISCARD enum err plog_catch_up(struct plog *log);
NODISCARD enum err plog_save_index(struct plog *log, struct segment *segment);

/* plog_tally.c: the checksums of the lists of aborted transactions. */
extern const char plog_tally_name[];
/* This segment's list is complete, for now: the next start may take it as it is. */
void plog_tally(struct plog *log, struct segment *segment);
void plog_save_tally(struct plog *log);
/* *differs: the base of the first segment whose list cannot be believed; INT64_MAX: there is none. */
NODISCARD enum err plog_check_tally(struct plog *log, int64_t *differs);

/* plog_gaps.c: gaps between segments that Kafka wrote. */
extern const char plog_gaps_name[];
/* Sets log->gaps_end. For a log that is being opened, once its segments are listed. */
NODISCARD enum err plog_find_gaps(struct plog *log, const struct plog_how *how, bool has_gaps_file,
                                  bool has_digests);
/* Before the log is truncated: no gap ends after `offset` any more. On an error nothing has changed. */
NODISCARD enum err plog_limit_gaps(struct plog *log, int64_t offset);
NODISCARD enum err plog_close_final_gap(struct plog *log); /* After it was opened or truncated. */
/* A segment that ends at this offset or before it may lack its last batches without being damaged. */
static inline int64_t plog_sparse_end(const struct plog *log)
{
    return log->gaps_end > log->clean_offset ? log->gaps_end : log->clean_offset;
}

/* plog_promotion.c: a batch of `epoch` is about to follow a log that ends at `offset`. */
void plog_cross_promotion(const struct plog *log, struct producers *producers, int32_t epoch, int64_t offset);

/* plog_doubt.c: around each sync... */
NODISCARD enum err plog_doubt_begin(struct plog_flush *flush, struct file **note);
void plog_doubt_end(struct file *note, enum err err);
/* ...and at the next start, where the end of one was never seen. */
NODISCARD enum err plog_doubt_read(struct plog *log);
NODISCARD enum err plog_clear_doubt(struct plog *log, struct segment *segment, int64_t recovery_point);
/* A file, if it is there, that the last process may not have synced, or in vain: the next flush does. */
NODISCARD enum err plog_sync_again(struct plog *log, const char *path);
/* The same bytes, so that the next sync has to bring them to the disk. */
NODISCARD enum err plog_write_again(struct file *file, int64_t from, int64_t end);

/*
 * Makes `producers` what they were when the log ended at `end`, from a snapshot and the batches behind
 * it. Aborted transactions that end at or after `index_from` are entered into their segments.
 */
NODISCARD enum err plog_replay_producers(struct plog *log, int64_t end, int64_t index_from,
                                         struct producers *producers);
/*
 * A snapshot of producers does not tell of transactions that had ended by then, though readers of committed
 * data must wait until the end marker is replicated. This finds those that end at `watermark` or behind it.
 */
NODISCARD enum err plog_find_unreplicated(struct plog *log, int64_t watermark);
/*
 * Drops the snapshots of other offsets. One above the end tells of records that are gone, and would lie once
 * the log grows back; one in front of compacted records may tell of a transaction whose end marker is gone.
 */
void plog_keep_snapshots(struct plog *log, int64_t first, int64_t last);
void plog_snapshot_path(const struct plog *log, int64_t offset, char path[SEGMENT_PATH_MAX]);
/*
 * Puts `next`, whose files end in .cleaned and are on the platter, in the place of `count` segments from
 * `first` on (plog_swap.c). ERR_IO: the directory must be given up; the next start completes the change.
 */
NODISCARD enum err plog_swap(struct plog *log, size_t first, size_t count, struct segment *next);
NODISCARD enum err plog_finish_swap(struct plog *log); /* Before anything else is done at the start. */
/* A small file in one piece. It is in the page cache then; `keep`, which may be NULL, is for a later sync. */
NODISCARD enum err plog_write_file(struct disk *disk, const char *path, const void *data, size_t size,
                                   struct file **keep);
/* The same, and it is on the platter when this returns: no crash leaves a half or nothing. */
NODISCARD enum err plog_write_safely(struct disk *disk, const char *path, const void *data, size_t size);
NODISCARD enum err plog_sync_parent(struct disk *disk,
                                    const char *path); /* The name itself is on the platter. */
NODISCARD enum err plog_read_file(struct disk *disk, const char *path, struct buf *out);

/* plog_txn_index.c: each segment's .txnindex. */
void plog_note_aborted(struct plog *log, struct segment *segment, const struct ended_txn *ended);
void plog_save_aborted(struct plog *log, struct segment *segment);
/* Forgets those whose markers stand at or above `end`. */
NODISCARD enum err plog_cut_aborted(struct plog *log, struct segment *segment, int64_t end);

/* Of a step after which files and memory no longer agree: another try would not make that good. */
static inline enum err plog_halfway(enum err err)
{
    return err ? ERR_IO : OK;
}

#endif
