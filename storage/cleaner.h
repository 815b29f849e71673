/*
 * cleaner.h - compaction of one log: of each key the last record stays, at the offset that it had.
 *
 * HOW. The new part of the log is read once to learn where the last record of each key stands. Then all
 * segments up to there are written anew without what that makes superfluous, several small ones into one,
 * and take the places of the old ones (plog_swap.c). Whole segments below the last stable offset take part,
 * never the one that is written to.
 *
 * THREADS. cleaner_next(), on the log's thread, takes up what was done and opens the files for more;
 * cleaner_work() does a few megabytes, on any thread, with those files alone. So the log can be read,
 * appended to, cut and closed in between: whatever no longer fits is given up.
 *
 * MEMORY: map_bytes, twice write_bytes, and one unpacked batch. SPEC: KIP-534, KIP-354, KIP-58.
 */
#ifndef STORAGE_CLEANER_H
#define STORAGE_CLEANER_H

#include "storage/clean_filter.h"
#include "storage/plog.h"

struct clean_need {
    int64_t from, to; /* New segments and those that may be read: `to` is where one begins. */
    double dirty;     /* Their share of all that would be read. */
    bool due;         /* Dirty enough, or waiting for too long. */
};

/* What compaction has to do for a log; `stable_offset`: all below it is committed and decided. */
NODISCARD enum err cleaner_look(struct plog *log, int64_t stable_offset, int64_t wall_ms,
                                struct clean_need *need);

struct clean_how {
    int64_t wall_ms;
    int64_t horizon_lead_ms;   /* A new delete horizon counts from so much after `wall_ms`. */
    bool wall_doubted;         /* It may be much later: delete horizons are left to the next compaction. */
    bool awaited;              /* Some replica may still lack tombstones and markers: none of them goes. */
    size_t map_bytes;          /* For the keys. When there are more, the rest waits for the next time. */
    double map_load;           /* How much of it may fill up, 0 to 1. */
    size_t write_bytes;        /* Gathered before they are written. */
    uint64_t secret[2];        /* Random. */
    const offset_ranges *only; /* See struct clean_filter; NULL: it goes by keys. */
};

struct cleaner {
    struct clean_filter filter;
    struct clean_need need;
    struct epochs epochs; /* The log's, for the worker. */
    enum { CLEAN_NOTE, CLEAN_COPY, CLEAN_SEAL, CLEAN_SYNC } phase;
    struct disk *disk;
    char *dir;     /* A copy of the log's, which may close during cleaner_work(). */
    uint32_t cuts; /* Of the log, when it began. */
    int64_t next;  /* Where the next segment to be read begins. */
    bool full;     /* The map is. */
    struct file *source;
    int64_t source_pos, source_size;
    int64_t source_next;      /* Offset behind the last batch that was read of it. */
    int64_t group, group_end; /* The segments that become one: from, and up to. */
    struct segment *target;
    struct file *files[SEGMENT_FILES]; /* Of `target`. */
    struct disk_task creation;         /* Creates those that the phase needs... */
    bool is_creating;                  /* ...and may not have run yet. */
    enum err creation_err;
    struct buf pending; /* Not written yet. */
    size_t write_bytes;
    int64_t index_interval;
    int64_t moved; /* Bytes read and written by the last cleaner_work(). */
    int64_t size_before, size_after;
    enum err err;
};

/* ERR_IO and the like: what the indexes of the log need could not be read. */
NODISCARD enum err cleaner_begin(struct plog *log, const struct clean_need *need, const struct clean_how *how,
                                 struct cleaner **cleaner);
/*
 * true: there is work. false: the end, see cleaner->err. ERR_CORRUPT, ERR_LIMIT: records are unreadable, the
 * log cannot be compacted. ERR_FULL: no room. ERR_IO: the directory must be given up. ERR_CLOSED: the log has
 * changed.
 */
bool cleaner_next(struct cleaner *cleaner, struct plog *log);
int64_t cleaner_needs(const struct cleaner *cleaner); /* Bytes that the next cleaner_work() may write. */
void cleaner_work(struct cleaner *cleaner);
void cleaner_free(struct cleaner *cleaner, struct plog *log); /* NULL: the log is gone. */

#endif
