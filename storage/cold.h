/*
 * cold.h - what has to come from the disk before records can be found without waiting.
 *
 * To find one, a log opens a segment, loads its indexes, and steps through the batches between two entries.
 * Who must not wait has a helper read all that first, and throw it away: it is in the page cache then. This
 * takes several rounds, as each tells where to look next. Nothing depends on it but time.
 */
#ifndef STORAGE_COLD_H
#define STORAGE_COLD_H

#include "storage/plog.h"

struct cold_range {
    int64_t base;     /* Of a segment... */
    int64_t pos, end; /* ...and in its file. */
};

struct cold_want {
    int64_t offset;         /* In the log; -1: that of... */
    int64_t timestamp;      /* ...this time; negative: of the largest one. */
    int64_t bytes;          /* So many are read from that offset on. */
    struct cold_range read; /* This was, a moment ago: to do that again would be no better. */
};

struct cold {
    enum { COLD_AGES, COLD_DATES, COLD_SEGMENT, COLD_RECORDS } round;
    VEC(struct segment *) twins; /* Of the log's segments, for all but the last: the helper's own. */
    int64_t index_interval;
    int64_t old_ms;    /* For the first: retention takes what is older. */
    struct file *file; /* For the last. */
    struct cold_range ranges[2];
    enum err err; /* ERR_IO, or what may pass. What is wrong with one segment, that remembers. */
};

/* false: nothing is known to be on the disk alone. Otherwise *cold has to be freed. */
bool cold_find(struct plog *log, const struct cold_want *want, struct cold *cold);
bool cold_find_old(struct plog *log, int64_t wall_ms, struct cold *cold); /* The same for plog_retain(). */
bool cold_find_dirty(struct plog *log, struct cold *cold);                /* And for cleaner_look(). */
void cold_work(struct cold *cold); /* On any thread, whatever becomes of the log. */
/* The log loads what was read. false: that was the last round, or another one would be of no use. */
bool cold_take(struct cold *cold, struct plog *log);
void cold_free(struct cold *cold);

#endif
