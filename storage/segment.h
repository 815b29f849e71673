/*
 * segment.h - one file of a partition log with its indexes.
 *
 * NNNNNNNNNNNNNNNNNNNN.log        batches, as they travelled; N is the first offset
 *                     .index      every few KiB: a batch's last offset - N (int32), its position (int32)
 *                     .timeindex  timestamp (int64), offset - N (int32)
 *                     .digest     tells whether these three are what they were: see digest.h
 *                     .txnindex   aborted transactions: int16 0 and the four numbers of aborted_txn
 *
 * The index of the segment that is written stands in memory and reaches its files when the segment
 * is complete; those of older segments are read when somebody asks, and forgotten when nobody does any more.
 * A lost index costs a scan. That a .txnindex is lost only the log can tell: see plog_tally.c.
 */
#ifndef STORAGE_SEGMENT_H
#define STORAGE_SEGMENT_H

#include "common/buf.h"
#include "common/env.h"
#include "common/vec.h"
#include "protocol/record_batch.h"

struct index_entry {
    int32_t offset; /* Relative to the segment's base. */
    int32_t pos;
};

struct time_entry {
    int64_t timestamp;
    int32_t offset;
};

/* An aborted transaction whose marker stands in this segment, and so its line of NNN.txnindex. */
struct aborted_txn {
    int64_t producer_id, first_offset, last_offset;
    int64_t stable_offset; /* No transaction that is listed later begins before it. */
};
typedef VEC(struct aborted_txn) aborted_list;

struct segment {
    struct disk *disk;
    char *path; /* Of the .log file; the others differ in their ending. */
    int64_t base;
    int64_t size;
    int64_t next; /* The offset behind the last batch that it was given, once it is indexed; -1: not known. */
    int64_t reserved;          /* So far this process has asked for room on the disk. */
    struct file *file;         /* NULL: not open. */
    struct file *aborted_file; /* Its .txnindex, while that is added to. */
    bool used;                 /* Since plog_close_idle() last looked. */
    int64_t max_timestamp;     /* -1: no record has one. */
    int64_t max_timestamp_offset;
    int64_t first_timestamp; /* Of the first batch; -1: none. Known once it is indexed. */
    int64_t begun_ms;        /* When this process first wrote to it, by the monotonic clock, plus one. */
    bool indexed;            /* The two lists below are loaded... */
    bool index_saved;        /* ...and the files have the same. */
    bool dated;              /* Without them the three times above are known all the same. */
    bool age_warmed;         /* What segment_check_age() reads has been sent for: see cold.h. */
    bool unreadable;         /* A helper has tried in vain, and it has not been opened since. */
    bool flawed;             /* Records were found damaged when they were to be made anew. */
    bool all_noted;          /* This process has passed its batches to segment_note() from the first on. */
    bool has_empty_marker;   /* segment_note() has seen one. */
    VEC(struct index_entry) index;
    VEC(struct time_entry) times;
    int64_t unindexed; /* Bytes since the last entry. */
    bool aborted_loaded;
    bool aborted_unsaved; /* Its file is older than the list: see plog_catch_up(). */
    int aborted_writes;   /* Pending changes that write to that file. */
    aborted_list aborted;
    uint32_t aborted_crc;     /* Of that list at the last plog_tally(); 0: it was empty. */
    struct buf base_snapshot; /* The producers at its base, until a flush has synced their file. */
};

/* Makes the object only; the file is opened when it is needed. */
struct segment *segment_new(struct disk *disk, const char *dir, int64_t base);
void segment_free(struct segment *segment);

/* The open file; creates an empty one when `create`. The caller borrows it. */
NODISCARD enum err segment_file(struct segment *segment, bool create, struct file **file);

/* The files of a segment: .log first, then those that can be made anew. */
enum { SEGMENT_FILES = 5 };
extern const char *const segment_endings[SEGMENT_FILES];

/* The offset in a file name of 20 digits and a dot; -1: the name is not of that form. */
int64_t segment_name_offset(const char *name);

/* Creates the files of a new one. Other files with its name are of an earlier one, and go. */
NODISCARD enum err segment_begin(struct segment *segment);

/* "<path without .log><ending>" into `out`. */
enum { SEGMENT_PATH_MAX = 1024 };
void segment_path(const struct segment *segment, const char *ending, char out[SEGMENT_PATH_MAX]);
/* All of one of its other files. The caller owns *file, which is not synced yet. */
NODISCARD enum err segment_read_beside(struct segment *segment, const char *ending, struct buf *out);
NODISCARD enum err segment_write_beside(struct segment *segment, const char *ending, const struct buf *bytes,
                                        struct file **file);

/* A control batch whose record compaction has removed: see plog_empty.h. */
static inline bool batch_is_empty_marker(const struct record_batch *batch)
{
    return batch->count == 0 && (batch->attributes & BATCH_CONTROL);
}

/* Takes note of a batch that now stands at `pos`. */
void segment_note(struct segment *segment, const struct record_batch *batch, int64_t pos,
                  int64_t index_interval);

/* Reads the indexes if they are not there, or makes them anew from the log when they cannot be right. */
NODISCARD enum err segment_load_index(struct segment *segment, int64_t index_interval);
/* The first and the largest timestamp alone, for who goes through all segments of a log: a few bytes of each.
 */
NODISCARD enum err segment_load_dates(struct segment *segment, int64_t index_interval);
/* Gives back the memory of what stands in its files. */
void segment_forget_index(struct segment *segment);
/*
 * Looks whether its largest timestamp is that of its records, and makes the indexes anew if not. For who is
 * about to delete it for its age: an index may cost time, but no records.
 */
NODISCARD enum err segment_check_age(struct segment *segment, int64_t index_interval);
/* Makes them anew from records that are known to be good. */
NODISCARD enum err segment_rebuild_index(struct segment *segment, int64_t index_interval);
/* The same where it may be the records that are damaged: if they are, indexes of better days stay. */
NODISCARD enum err segment_repair_index(struct segment *segment, int64_t index_interval);
int64_t segment_digested_end(struct segment *segment); /* By its digest alone; -1: it has none. */
/* Its good batches end at offset `next`. ERR_CORRUPT: it is known to have had more, or others. */
NODISCARD enum err segment_check_end(struct segment *segment, int64_t next, int64_t index_interval);
/* The segment has become shorter, and ends at offset `end`: only what stands behind the last entry is read.
 */
NODISCARD enum err segment_cut_index(struct segment *segment, int64_t end, int64_t index_interval);
/* Writes the digest and both index files, whose handles join `dirty`, to be synced and let go. */
NODISCARD enum err segment_save_index(struct segment *segment, struct file **index, struct file **times);

NODISCARD enum err segment_load_aborted(struct segment *segment);
void segment_close_files(struct segment *segment); /* They are opened again when they are needed. */

/* What the other files consist of. */
void segment_put_index(const struct segment *segment, struct buf *out);
void segment_put_times(const struct segment *segment, struct buf *out);
void segment_put_digest(const struct segment *segment, struct buf *out);
void segment_put_aborted(const struct segment *segment, struct buf *out);
/* Only the entries from this index on. Returns their position in the file. */
int64_t segment_put_aborted_from(const struct segment *segment, size_t index, struct buf *out);

/* A position at or before the batch that holds `offset`. */
int64_t segment_floor(const struct segment *segment, int64_t offset);
int64_t segment_ceiling(const struct segment *segment, int64_t offset); /* One at or behind it. */

/* ---- stepping through the batches of a file ---- */

/* An offset shortly before the first record that is so late; INT64_MAX: that of the index's last entry. */
int64_t segment_search_from(const struct segment *segment, int64_t timestamp);

enum { SCAN_WINDOW = 64 * 1024 }; /* So much is read at a time. */

struct batch_scan {
    struct file *file;
    int64_t pos, end; /* Of the next batch; of the file. */
    struct buf window;
    int64_t window_pos;
    bool whole;          /* Bring in all of each batch and check its checksum; otherwise the header alone. */
    int64_t needed_from; /* What ends before this offset may be damaged: nobody reads it any more. */
};

void scan_init(struct batch_scan *scan, struct file *file, int64_t pos, int64_t end, bool whole);
/*
 * The next batch, which began at scan->pos before the call. *batch->data is valid until the next one. Of a
 * control batch all is there in any case: its record says what it ends.
 * ERR_RANGE: the end, or a batch that is cut short by it. ERR_CORRUPT: damage at scan->pos.
 */
NODISCARD enum err scan_next(struct batch_scan *scan, struct record_batch *batch);
/* Does a whole message of format 0 or 1 stand at scan->pos, and not just damage that looks like one? */
bool scan_is_legacy(struct batch_scan *scan);
void scan_free(struct batch_scan *scan);

/* Where a batch begins that stands two or more in front of the one at `pos`; or 0. */
int64_t segment_behind(const struct segment *segment, int64_t pos);

/*
 * Begins a scan at or before the batch that holds `offset`. The index gets made anew if it leads elsewhere:
 * after a power failure its file can have any bytes. scan_free() ends it, after an error too.
 */
NODISCARD enum err segment_scan(struct segment *segment, int64_t offset, int64_t index_interval, bool whole,
                                struct batch_scan *scan);

#endif
