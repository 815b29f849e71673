/*
 * slice_search.h - finds the records of a log slice that pass a filter, and copies them.
 *
 * Each batch is read once: its checksum, offset and epoch are checked (proof.h), and then it is searched.
 * Control batches and aborted transactions are skipped.
 *
 * MEMORY. One batch, decompressed up to BATCH_UNPACKED_MAX, and the matches: `max_bytes` and one more record.
 *
 * THREADS. The owner fills it in on the log's thread. slice_search_work() runs on any, and the log may change
 * meanwhile. Only `cancelled` may be touched during that.
 */
#ifndef STORAGE_SLICE_SEARCH_H
#define STORAGE_SLICE_SEARCH_H

#include "protocol/record_filter.h"
#include "storage/proof.h"

enum { MATCH_HEADERS_MAX = 10000 };

struct match_field {
    struct bytes bytes; /* The beginning of it. */
    int32_t size;       /* Of all of it; -1: null. */
};

struct match { /* One allocation, with its bytes. */
    int64_t offset, timestamp;
    int64_t memory;
    struct match_field key, value;
    int32_t header_count, headers_kept;
    struct match_header {
        struct match_field name, value;
    } headers[];
};

struct match_list {
    VEC(struct match *) list; /* From `first` on. */
    size_t first;
    int64_t memory;
};

static inline size_t match_list_count(const struct match_list *matches)
{
    return matches->list.count - matches->first;
}

void match_list_move(struct match_list *from, struct match_list *to,
                     bool reversed);              /* Appends all of them. */
void match_list_free(struct match_list *matches); /* It is empty afterwards. */

enum slice_reading {
    SLICE_READ,     /* As a consumer would. */
    SLICE_CACHED,   /* Only what is in the page cache. It stops at the first miss. */
    SLICE_UNCACHED, /* In large pieces, from `passing`. */
};

struct slice_search {
    struct record_filter filter; /* Borrowed. */
    int32_t max_records, max_field_bytes;
    int64_t max_bytes;
    bool keeps_last; /* At these limits it drops the first matches, instead of stopping. */

    /* For one slice: */
    struct plog_slice slice;
    struct proof proof; /* Begun, unless the slice is in memory (file_ops.bytes). */
    aborted_list aborted;
    enum slice_reading reading;
    struct file *passing; /* The slice's file, opened with FILE_DIRECT. */
    int64_t from, end;    /* Offsets. `from` moves to the start of the first batch, but not below... */
    int64_t floor;        /* ...this one. */
    int64_t max_work;     /* It stops after the batch with which `work` reaches this. */
    bool cancelled;       /* Atomic. */

    /* Results: */
    int64_t next;              /* All from `from` to here was searched. */
    int64_t bytes, work;       /* Of its batches; and the same plus what they decompress to. */
    bool missed;               /* See SLICE_CACHED. */
    enum err err;              /* Why it stopped at `next`. If proof.err is set too, the file is damaged. */
    struct match_list matches; /* In order. They add up over slices until the owner takes them. */
    bool dropped;              /* The same; see `keeps_last`. */
};

void slice_search_work(struct slice_search *search);
void slice_search_release(struct slice_search *search); /* What it holds for one slice. */

#endif
