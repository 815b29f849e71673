/*
 * journal.h - one write makes the appends to any number of logs durable.
 *
 * WHY. To sync each log costs a disk operation for each partition. So small appends, which are in the page
 * cache of their segments already, are copied to one file of the log directory. After a power failure they
 * are appended again to the logs that lack them (journal_replay.h).
 *
 * ROUNDS. Each event loop hands in one journal_write at a time. A round is one write to the file, with all
 * that has been handed in. It begins when the last one has ended, and never touches a block of a round that
 * is still needed.
 *
 * SPACE. The file grows to `capacity`, and is then reused as a ring. When a third of it is in use, a sync of
 * the whole file system begins in the background, which makes the rounds so far needless. A later round
 * records that as its tail, and only then is their space reused. A round that finds no space waits for such a
 * sync.
 *
 *     no file --the first round--> in use --journal_retire()--> no file
 *     left by a crash --the first round, or journal_retire()--> no file
 *
 * INVARIANTS (check). tail <= synced <= head, and a block is free between head and tail.
 *
 * OWNER: broker/core/replica/journaling.c. THREAD: unless it says otherwise, a function runs in a serial job.
 */
#ifndef STORAGE_JOURNAL_H
#define STORAGE_JOURNAL_H

#include "storage/journal_format.h"
#include "storage/log_dir.h"

enum { JOURNAL_CAPACITY_MIN = 16 * JOURNAL_BLOCK };

struct journal_sync {  /* Of the file system. */
    struct file *file; /* The journal's; NULL: no sync is due. */
    int64_t position;  /* It makes the rounds before this needless. */
};

struct journal_write {
    struct buf entries; /* At most journal_write_max() bytes. */
    struct buf scratch; /* The journal assembles rounds here. */
    struct journal_write *next;

    /* The results. */
    bool is_done;
    enum err err;             /* After ERR_IO and ERR_UNSUPPORTED no write succeeds. */
    uint32_t file_number;     /* Of the file that it went to. */
    struct journal_sync sync; /* If it is due, the caller passes it to journal_sync(). */
};

struct journal {
    struct log_dir *dir;
    int64_t capacity; /* Of the ring, in bytes. */
    uint64_t salt;
    bool is_left;    /* The file is an earlier process's. Its replay has to end before any job begins. */
    bool is_corrupt; /* That file is kept under another name. */

    /* Any thread uses these. */
    struct journal_write *_Atomic handed_in; /* The latest first. */
    _Atomic bool has_file, is_syncing;
    _Atomic enum err failure;
    _Atomic int64_t synced;
    _Atomic uint32_t file_number;               /* It changes whenever the file is removed, and is never 0. */
    _Atomic int64_t round_count, written_bytes; /* For the metrics. */

    /* Only the serial jobs use these. */
    struct journal_write *waiting; /* The oldest first. */
    struct file *file;
    int64_t file_size;
    int64_t head; /* The position at which the last round ends. */
    int64_t tail; /* As the last round has recorded it. */
};

/* For any thread. */
size_t journal_write_max(const struct journal *journal);
void journal_hand_in(struct journal *journal, struct journal_write *write);

/* Writes rounds until `write`, which was handed in, is done. */
void journal_complete(struct journal *journal, struct journal_write *write);

/* For another background thread. ERR_IO: the log directory must be given up. */
NODISCARD enum err journal_sync(struct journal *journal, struct journal_sync *sync);

/* For another background thread: a sync that shortens the one of journal_retire(), for which rounds wait. */
NODISCARD enum err journal_prepare_retirement(struct journal *journal);

/* Syncs the file system, and removes the file. */
NODISCARD enum err journal_retire(struct journal *journal);

/* For any thread, when all logs of the directory are flushed. The caller syncs the directory. */
NODISCARD enum err journal_remove(const struct log_dir *dir);

void journal_close(struct journal *journal); /* When no job is left. */

#endif
