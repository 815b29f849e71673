/* flaw.c - see flaw.h. */
#include "tests/sim/flaw.h"

#include "common/mem.h"
#include "tests/sim/world.h"

#include <stdio.h>
#include <string.h>

enum { NEEDS_DEVICE = 1 << FLAW_DEVICE, NEEDS_ROOM = 1 << FLAW_FULL, NEEDS_DESCRIPTOR = 1 << FLAW_SCARCE };

enum { RESERVE_LEFT = 48 << 20 }; /* On a disk that is full although no operation fails. */

struct flawed_file {
    struct file file; /* First. */
    struct file *below;
    struct flaw *flaw;
    char *path;
};

static const enum err errors[FLAW_KINDS] = {OK, ERR_IO, ERR_FULL, ERR_SCARCE};

bool flaw_is_told(const struct flaw *flaw, const char *line, size_t size)
{
    const char *text = flaw->kind == FLAW_FULL ? "a disk is full" : err_text(errors[flaw->kind]);
    size_t length = strlen(text);
    for (size_t i = 0; flaw->struck && i + length <= size; i++)
        if (memcmp(line + i, text, length) == 0)
            return true;
    return false;
}

/* Counts an operation with these needs, and says whether it fails. */
static enum err strike(struct flaw *flaw, const char *what, const char *path, int needs)
{
    enum flaw_kind chosen = flaw->choose ? flaw->choose(flaw, what, path, needs) : FLAW_NONE;
    if (chosen) {
        flaw->struck++;
        return errors[chosen];
    }

    if (strncmp(path, flaw->where, strlen(flaw->where)) != 0 || flaw->mended || !(needs >> flaw->kind & 1))
        return OK;
    flaw->seen++;
    if (flaw->at == 0 || flaw->seen < flaw->at || (flaw->seen > flaw->at && !flaw->lasts))
        return OK;
    if (flaw->struck++ == 0)
        snprintf(flaw->first, sizeof flaw->first, "%s %s", what, path);
    return errors[flaw->kind];
}

/* ---- files ---- */

static struct flawed_file *own_file(struct file *file)
{
    return (struct flawed_file *)(void *)file;
}

struct file *flaw_file_below(struct file *file)
{
    return sim_disk_inode_of(file) ? file : own_file(file)->below;
}

static enum err file_read(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    struct flawed_file *self = own_file(file);
    enum err err =
        strike(self->flaw, "read", self->path, NEEDS_DEVICE | (self->flaw->reopens ? NEEDS_DESCRIPTOR : 0));
    *got = 0;
    return err ? err : self->below->ops->read(self->below, pos, data, size, got);
}

static enum err file_write(struct file *file, int64_t pos, const void *data, size_t size)
{
    struct flawed_file *self = own_file(file);
    bool grows = pos + (int64_t)size > self->below->ops->size(self->below);
    enum err err = strike(self->flaw, "write", self->path, NEEDS_DEVICE | (grows ? NEEDS_ROOM : 0));
    enum err written = self->below->ops->write(self->below, pos, data, err ? size / 2 : size);
    return err ? err : written;
}

static enum err file_truncate(struct file *file, int64_t size)
{
    struct flawed_file *self = own_file(file);
    enum err err = strike(self->flaw, "truncate", self->path, NEEDS_DEVICE);
    return err ? err : self->below->ops->truncate(self->below, size);
}

static enum err file_sync(struct file *file)
{
    struct flawed_file *self = own_file(file);
    enum err err = strike(self->flaw, "sync", self->path, NEEDS_DEVICE);
    if (err)
        sim_disk_fail_sync(self->below);
    return err ? err : self->below->ops->sync(self->below);
}

/* With an error of the device, the simulated disk's own sync fails. */
static enum err strike_all(struct flaw *flaw, const char *path, int needs)
{
    enum err err = strike(flaw, "sync_all", path, needs);
    if (err != ERR_IO)
        return err;

    container_of(flaw->below, struct sim_disk, disk)->machine->bad_sync = SYNC_FAILS;
    return OK;
}

static enum err file_sync_all(struct file *file)
{
    struct flawed_file *self = own_file(file);
    enum err err = strike_all(self->flaw, self->path, NEEDS_DEVICE);
    return err ? err : self->below->ops->sync_all(self->below);
}

static int64_t file_size(struct file *file)
{
    struct file *below = own_file(file)->below;
    return below->ops->size(below);
}

static int64_t file_changed_ms(struct file *file)
{
    struct file *below = own_file(file)->below;
    return below->ops->changed_ms(below);
}

static bool file_is_cold(struct file *file, int64_t pos)
{
    struct flawed_file *self = own_file(file);
    return self->flaw->disk.may_wait && self->below->ops->is_cold(self->below, pos);
}

static void file_close(struct file *file)
{
    file_unref(own_file(file)->below);
    mem_free(own_file(file)->path);
    mem_free(file);
}

/* ---- names ---- */

static struct flaw *own(struct disk *disk)
{
    return (struct flaw *)(void *)disk;
}

static enum err disk_open(struct disk *disk, const char *path, int flags, struct file **file)
{
    static const struct file_ops ops = {file_read, file_write,      file_truncate, file_sync,
                                        file_size, file_changed_ms, file_close,    NULL,
                                        NULL,      file_is_cold,    NULL,          file_sync_all};
    struct flaw *self = own(disk);
    struct file *below = NULL;
    enum err there = self->below->ops->open(self->below, path, flags & ~FILE_CREATE, &below);
    bool makes = there == ERR_MISSING && (flags & FILE_CREATE);
    enum err err = strike(self, "open", path, NEEDS_DEVICE | NEEDS_DESCRIPTOR | (makes ? NEEDS_ROOM : 0));
    if (!err)
        err = makes ? self->below->ops->open(self->below, path, flags, &below) : there;
    if (err) {
        file_unref(below);
        return err;
    }
    struct flawed_file *opened = mem_zalloc(sizeof *opened);
    *opened = (struct flawed_file){{.ops = &ops, .refs = 1}, below, self, mem_copy_text(path, strlen(path))};
    *file = &opened->file;
    return OK;
}

static enum err disk_rename(struct disk *disk, const char *from, const char *to)
{
    struct flaw *self = own(disk);
    enum err err = strike(self, "rename", from, NEEDS_DEVICE);
    return err ? err : self->below->ops->rename(self->below, from, to);
}

static enum err disk_link(struct disk *disk, const char *from, const char *to)
{
    struct flaw *self = own(disk);
    if (!self->below->ops->link)
        return ERR_UNSUPPORTED;

    enum err err = strike(self, "link", to, NEEDS_DEVICE | NEEDS_ROOM);
    return err ? err : self->below->ops->link(self->below, from, to);
}

static enum err disk_remove(struct disk *disk, const char *path)
{
    struct flaw *self = own(disk);
    enum err err = strike(self, "remove", path, NEEDS_DEVICE);
    return err ? err : self->below->ops->remove(self->below, path);
}

static void pass_over(void *context, const char *name)
{
    (void)context;
    (void)name;
}

static enum err disk_make_dir(struct disk *disk, const char *path)
{
    struct flaw *self = own(disk);
    bool makes = self->below->ops->list(self->below, path, pass_over, NULL) == ERR_MISSING;
    enum err err = strike(self, "make_dir", path, NEEDS_DEVICE | (makes ? NEEDS_ROOM : 0));
    return err ? err : self->below->ops->make_dir(self->below, path);
}

static enum err disk_sync_dir(struct disk *disk, const char *path)
{
    struct flaw *self = own(disk);
    enum err err = strike(self, "sync_dir", path, NEEDS_DEVICE | NEEDS_DESCRIPTOR);
    return err ? err : self->below->ops->sync_dir(self->below, path);
}

static enum err disk_sync_all(struct disk *disk, const char *path)
{
    struct flaw *self = own(disk);
    enum err err = strike_all(self, path, NEEDS_DEVICE | NEEDS_DESCRIPTOR);
    return err ? err : self->below->ops->sync_all(self->below, path);
}

static enum err disk_list(struct disk *disk, const char *path, void (*each)(void *context, const char *name),
                          void *context)
{
    struct flaw *self = own(disk);
    enum err err = strike(self, "list", path, NEEDS_DEVICE | NEEDS_DESCRIPTOR);
    return err ? err : self->below->ops->list(self->below, path, each, context);
}

/* A small disk reserves a twentieth. */
static int64_t reserve_left(int64_t total)
{
    return total / 25 < RESERVE_LEFT ? total / 25 : RESERVE_LEFT;
}

static enum err disk_space(struct disk *disk, const char *path, int64_t *total, int64_t *free_bytes)
{
    struct flaw *self = own(disk);
    enum err err = self->below->ops->space(self->below, path, total, free_bytes);
    bool is_meant =
        strncmp(path, self->where, strlen(self->where)) == 0 || strncmp(path, self->where, strlen(path)) == 0;
    if (self->kind == FLAW_FULL && is_meant && self->lasts && self->struck && !self->mended)
        *free_bytes = self->at ? 0 : reserve_left(*total);
    return err;
}

static void disk_defer_task(struct disk *disk, const char *dir, struct disk_task *task)
{
    disk_defer(own(disk)->below, dir, task);
}

static void disk_finish_tasks(struct disk *disk, const char *dir)
{
    disk_finish(own(disk)->below, dir);
}

#define DISK_OPS                                                                                \
    .open = disk_open, .rename = disk_rename, .remove = disk_remove, .make_dir = disk_make_dir, \
    .sync_dir = disk_sync_dir, .list = disk_list, .space = disk_space, .link = disk_link,       \
    .defer = disk_defer_task, .finish = disk_finish_tasks

void flaw_init(struct flaw *flaw, struct disk *below)
{
    static const struct disk_ops ops = {DISK_OPS, .sync_all = disk_sync_all}, plain_ops = {DISK_OPS};
    *flaw =
        (struct flaw){.disk = {.ops = below->ops->sync_all ? &ops : &plain_ops}, .below = below, .where = ""};
}
