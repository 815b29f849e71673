/*
 * flaw.h - a disk of which the k-th operation fails, once or from then on (see scenario.h).
 *
 * It stands between a process and its disk. Of a write that fails, half gets through.
 */
#ifndef TESTS_SIM_FLAW_H
#define TESTS_SIM_FLAW_H

#include "common/env.h"

enum flaw_kind {
    FLAW_NONE,
    FLAW_DEVICE, /* Any operation fails with ERR_IO. */
    FLAW_FULL,   /* What needs room fails with ERR_FULL. */
    FLAW_SCARCE, /* What needs a descriptor fails with ERR_SCARCE. */
    FLAW_KINDS,
};

struct flaw {
    struct disk disk; /* First: what the process is given. */
    struct disk *below;
    enum flaw_kind kind;
    const char *where; /* Only paths that begin so are meant. */
    int64_t at;        /* Counted from 1 on; 0: none fails. */
    bool lasts;
    bool reopens;         /* A read needs a descriptor, as if the file cache had closed its file. */
    int64_t seen, struck; /* How many could have failed so far, and how many did. */
    char first[200];      /* What failed first. */
    /* May let any operation fail. Its needs have the bit of each kind that applies. NULL: it lets none. */
    enum flaw_kind (*choose)(struct flaw *flaw, const char *what, const char *path, int needs);
    bool mended; /* Nothing fails any more. */
};

void flaw_init(struct flaw *flaw, struct disk *below);
struct file *flaw_file_below(struct file *file); /* Of the simulated disk, with or without a flaw. */
bool flaw_is_told(const struct flaw *flaw, const char *line, size_t size); /* Does it name the error? */

#endif
