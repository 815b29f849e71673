/*
 * journaling.h - how the appends to a durable partition reach the disk: by the journal, or by a flush.
 *
 * A small append is copied to its loop's queue for the log directory's journal (storage/journal.h). Any other
 * leaves a gap, which only a flush of the log closes. So a journal that is full, absent or not yet allowed
 * makes a partition slower, and never unsafe.
 *
 *     recovery point ...... gap ...... start ...... written ...... end ...... gap ...... log end offset
 *                                        | in the journal  | on its way |
 *
 * The journal's records count towards partition->flushed_end once the recovery point has reached `start`.
 *
 * A RUN is the entries of one log between two truncations. It begins only when the log's directory and its
 * last truncation are on the disk, and makes all earlier entries of the partition void.
 *
 * INVARIANTS (journaling_check). start <= written <= end, and flushed_end never passes the log end offset.
 *
 * THREAD: the partition's owner, or the control loop while that is paused.
 */
#ifndef BROKER_REPLICA_JOURNALING_H
#define BROKER_REPLICA_JOURNALING_H

#include "storage/journal_replay.h"
#include "storage/log_dir.h"

struct partition;
struct replicas;

struct journal_run {
    uint64_t number;        /* 0: none has begun. */
    uint32_t cuts;          /* The log's, when this was last looked at. */
    bool has_stale_entries; /* A journal may have entries of an earlier run, and none of a later one. */
    int64_t start, written, end;
    int64_t new_bytes; /* Appended since the last sync began. */
    int64_t
        mean_bytes; /* Of the recent flushes. While it is high, small appends stay out of the journal too. */
    int64_t waits_since_ms; /* When `written` last moved, or `end` left it behind. */
};

struct journal_copies {          /* The records of a partition that a journal's file has, needed or not. */
    struct dir_journal *journal; /* NULL: there are none. */
    uint32_t file_number;
    int64_t first_offset;
};

/* ---- a partition ---- */

/* As plog_append(). The caller touches the partition. */
NODISCARD enum err journaling_append(struct partition *partition, const uint8_t *data, size_t size,
                                     int64_t now_ms);

void journaling_advance(struct partition *partition); /* Updates flushed_end. */
void journaling_settle(struct partition *partition);  /* The same, and it begins to write what is queued. */

void journaling_note_sync(struct partition *partition); /* A flush of all its records begins. */

/* Its records before `offset` are deleted, so a journal that has copies of them has to go. */
void journaling_erase_before(struct partition *partition, int64_t offset);

bool journaling_covers(const struct partition *partition); /* All of its log gets durable without a flush. */
bool journaling_is_pending(const struct partition *partition);
void journaling_begin_log(struct partition *partition);          /* It has another log. */
int8_t journaling_disk_speed(const struct partition *partition); /* DISK_FAST unless it is durable. */
void journaling_check(const struct replicas *replicas);

/* ---- the log directories: journals.c ---- */

/* At the start: reads the journal that a crash has left. ERR_IO, and those that may pass. */
NODISCARD enum err journals_open(struct replicas *replicas, struct log_dir *dir);

/* As journal_durable_end(), for the journals of all log directories. On any thread. */
int64_t journals_durable_end(const struct replicas *replicas, struct journal_key key, int64_t end);

/*
 * For a log in `dir` that was just opened after a crash, on any thread. *is_complete is false if a corrupt
 * journal may have had records of it.
 */
NODISCARD enum err journals_replay(const struct replicas *replicas, const struct log_dir *dir,
                                   struct journal_key key, struct plog *log, bool *is_complete);

/* After the start, and once a second: retires each journal that was replayed, is no longer allowed, or has
 * had deleted records for log.segment.delete.delay.ms. */
void journals_review(struct replicas *replicas);

/* On the thread of `loop`: a sync that records have waited for has ended. See sync_times.h. */
void journals_note_sync(const struct log_dir *dir, struct env *env, int loop, int64_t began_ns);

bool journals_await_replay(const struct log_dir *dir); /* A log that is not open may need its journal. */

void journals_trim(struct replicas *replicas, int loop); /* Once a second: frees an idle loop's buffers. */
void journals_free(struct replicas *replicas);

#endif
