/*
 * disk.h - a machine's disk: what programs see in the page cache, and what is on the platter.
 *
 * A file's writes wait in a list until somebody syncs it; a directory's names do so too. When the power
 * goes, chance decides for each file how much of the list got through: nothing, all, a run that ends in a
 * torn sector, or any sectors at all. Where the file has grown there may be garbage instead. Of a directory's
 * changes a first part survives. That is what POSIX allows, and more than any one file system does.
 *
 * When a sync fails, Linux takes what it could not write for written: programs go on reading it, the next
 * sync succeeds without it, and it is gone with the power. A failed sync of the file system does that to
 * any of its files, and the next sync of each of those fails too.
 */
#ifndef TESTS_SIM_DISK_H
#define TESTS_SIM_DISK_H

#include "common/buf.h"
#include "common/env.h"
#include "common/map.h"
#include "common/prng.h"
#include "common/vec.h"

struct machine;

struct change { /* Not on the platter yet. */
    bool truncate;
    int64_t pos; /* Or the new size. */
    size_t size, data_at;
};

struct renaming { /* From nowhere: a new name. To nowhere: it is removed. */
    char *from, *to;
    struct inode *inode;
};

struct inode {
    struct inode *next; /* All that the disk ever had; they go with it. */
    bool is_dir;
    bool has_error;     /* Changes were lost, and no sync of this file has reported that yet. */
    int64_t changed_ms; /* 0: not known. */
    struct buf cache, platter;
    VEC(struct change) changes;
    struct buf changed;
    struct map names, platter_names; /* Name -> struct inode. */
    VEC(struct renaming) renamings;
};

/* DISK_LOOK opens or lists what exists. The others are slow on a busy disk. */
enum disk_call {
    DISK_LOOK,
    DISK_CREATE,
    DISK_RENAME,
    DISK_REMOVE,
    DISK_MAKE_DIR,
    DISK_SYNC,
    DISK_TRUNCATE,
    DISK_SYNC_DIR
};

struct sim_disk {
    struct disk disk; /* First. */
    struct machine *machine;
    struct inode *root, *all;
    int64_t (*wall_ms)(const struct machine *machine); /* NULL: files have no times. */
    /* May replace the huge sizes of a disk with others. NULL: they stay. */
    void (*measure)(const struct machine *machine, const char *path, int64_t *total, int64_t *free_bytes);
    void (*on_rename)(struct machine *machine, const char *to); /* May be NULL. */
    /* Both are NULL unless node/disk_calls.h sets them. Tasks then run at once. */
    void (*on_call)(struct machine *machine, enum disk_call call, const char *path); /* Before it is made. */
    void (*defer)(struct machine *machine, const char *dir, struct disk_task *task);
    struct map pending; /* The tasks of each directory. */
    uint32_t reboots;
    int64_t reads;       /* Of files, as a measure of work. */
    char last_path[300]; /* Of the directory where a name was looked for last... */
    size_t last_size;
    struct inode *last_dir; /* ...NULL: a directory has moved since. */
};

void sim_disk_init(struct sim_disk *disk, struct machine *machine);
void sim_disk_free(struct sim_disk *disk);
/* The cache is gone. `garbage`: and some of what got through unsynced is not what was written. */
void sim_disk_power_off(struct sim_disk *disk, struct prng *prng, bool garbage);
void sim_disk_write_back(struct sim_disk *disk); /* As the kernel does before a reboot. */
void sim_disk_fail_sync(struct file *file);      /* As a sync that fails does. */
void sim_disk_mend(struct sim_disk *disk); /* The files with an unreported error are written after all. */
/* For the checkers, without a trace. NULL: no such file. */
const struct buf *sim_disk_peek(const struct sim_disk *disk, const char *path);
const struct inode *sim_disk_find(const struct sim_disk *disk, const char *path);
const struct inode *sim_disk_inode_of(struct file *file); /* NULL: it is not a file of such a disk. */

/* As a snapshot of a volume: a durable copy of what programs see. It belongs to `disk`, and has no name yet.
 */
struct inode *sim_disk_copy(struct sim_disk *disk, const struct inode *inode);
/* Durably gives the path to `inode`, or to nothing. Returns what had it. No process may run. */
struct inode *sim_disk_replace(struct sim_disk *disk, const char *path, struct inode *inode);

#endif
