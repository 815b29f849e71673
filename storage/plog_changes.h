/*
 * plog_changes.h - creating, renaming and rewriting a log's files on a background thread.
 *
 * WHY. On a busy disk such a call can take a second, and an event loop must not wait for it.
 *
 * HOW. The log updates its memory, and passes the change to disk_defer(). The changes of one log run in the
 * order in which they were made, and any other call that names a file in its directory waits for them. So
 * this process never sees the directory lag. A crash leaves a first part of the changes, as a power failure
 * does. A flush waits for all earlier changes and fails if one has, so no recovery point passes them.
 *
 * LIMITS. The log's thread waits when a log's pending changes hold more than CHANGES_BYTES_MAX.
 *
 * THREAD: `work` runs on any thread, and uses only the change. Everything else runs on the log's.
 */
#ifndef STORAGE_PLOG_CHANGES_H
#define STORAGE_PLOG_CHANGES_H

#include "storage/plog.h"

enum { CHANGES_BYTES_MAX = 32 << 20 };

enum change_failure {
    CHANGE_OPTIONAL, /* The log does without the change. */
    CHANGE_REPEATED, /* Flushes fail until plog_catch_up() has repeated it, for which `done` sets a flag. */
    CHANGE_FINAL,    /* Files and memory disagree. No later change runs, and the log directory is given up. */
};

struct plog_change {
    enum err (*work)(struct plog_change *change);
    void (*done)(struct plog *log, struct plog_change *change); /* May be NULL. A closed log gets no call. */
    enum change_failure failure;
    const char *complaint; /* Static text that is logged if it fails; NULL: nothing is. */

    /* The arguments of `work`. The texts are copied, and the bytes and the file's reference are taken. */
    const char *path, *new_path;
    struct buf bytes;
    struct file *file;
    int64_t first, last;
    struct segment_range old_range, new_range;

    /* Set by this module. */
    struct disk *disk;
    enum err err;
    VEC(char *) garbage;
};

void plog_change_later(struct plog *log, const struct plog_change *change);
/* Takes the results of the changes that have ended, without waiting. */
void plog_collect_changes(struct plog *log);
/* Waits for all of them. ERR_IO: the log directory must be given up. */
NODISCARD enum err plog_finish_changes(struct plog *log);
/* While this holds, a segment's file may not have its name yet. */
bool plog_has_changes(struct plog *log);
bool plog_changes_are_broken(const struct plog *log);  /* A final one has failed. */
bool plog_changes_are_pending(const struct plog *log); /* The same, as of the last collection. */

/* The usual changes. */
enum err change_replace_file(struct plog_change *change); /* `path` gets `bytes`, by a rename. */
enum err change_write_file(struct plog_change *change);   /* The same in place. */
/* For a `work`: as plog_set_aside(). */
NODISCARD enum err change_set_aside(struct plog_change *change, const char *path);
void plog_set_aside_later(struct plog *log, const char *path, enum change_failure failure);

/* ---- for flushing and closing ---- */

void plog_changes_join_flush(struct plog *log, struct plog_flush *flush);
/* On any thread. Waits for the changes, and returns the error of one that the flush depends on. */
NODISCARD enum err plog_changes_await(const struct plog_flush *flush);
void plog_changes_unref(struct plog_changes *changes); /* NULL is fine. */

/* ---- start_marker.c ---- */

struct plog;

int64_t start_marker_parse(const char *name); /* It returns 0 for any other name. */

/* For each file of a log that is being opened. Of several markers, the highest one counts. */
void start_marker_take(struct plog *log, const char *name);

/* After the log start offset has changed. The file follows on a background thread, without a sync. */
void start_marker_save(struct plog *log);

#endif
