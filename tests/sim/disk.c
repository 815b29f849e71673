/* disk.c - see disk.h. */
#include "tests/sim/disk.h"

#include "tests/sim/disk_cache.h"
#include "tests/sim/world.h"

#include <stdio.h>
#include <stdlib.h>

struct sim_file {
    struct file file; /* First. */
    struct sim_disk *disk;
    struct inode *inode;
    char path[]; /* By which it was opened. */
};

static void note_call(const struct sim_disk *disk, enum disk_call call, const char *path)
{
    if (disk->on_call)
        disk->on_call(disk->machine, call, path);
}

/* ---- files ---- */

static void note_file_call(struct file *file, enum disk_call call)
{
    const struct sim_file *self = (struct sim_file *)(void *)file;
    note_call(self->disk, call, self->path);
}

static struct inode *inode_of(struct file *file)
{
    return ((struct sim_file *)(void *)file)->inode;
}

static bool operate(struct file *file)
{
    return machine_disk_op(((struct sim_file *)(void *)file)->disk->machine);
}

static void note_time(struct file *file)
{
    const struct sim_disk *disk = ((struct sim_file *)(void *)file)->disk;
    inode_of(file)->changed_ms = disk->wall_ms ? disk->wall_ms(disk->machine) : 0;
}

static enum err file_read(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    const struct buf *cache = &inode_of(file)->cache;
    size_t left = pos < (int64_t)cache->size ? cache->size - (size_t)pos : 0;
    ((struct sim_file *)(void *)file)->disk->reads++;
    *got = left < size ? left : size;
    if (*got)
        memcpy(data, cache->data + pos, *got);
    return OK;
}

static enum err file_write(struct file *file, int64_t pos, const void *data, size_t size)
{
    struct machine *machine = ((struct sim_file *)(void *)file)->disk->machine;
    bool was_dead = machine->process->dead;
    if (operate(file)) {
        inode_write(inode_of(file), pos, data, size);
        note_time(file);
        return OK;
    }
    if (!was_dead) /* Death came in the middle of it. */
        inode_write(inode_of(file), pos, data, (size_t)world_draw(machine->world, size + 1));
    return ERR_IO;
}

static enum err file_truncate(struct file *file, int64_t size)
{
    struct inode *inode = inode_of(file);
    note_file_call(file, DISK_TRUNCATE);
    if (!operate(file))
        return ERR_IO;
    note_time(file);
    inode_truncate(inode, size);
    return OK;
}

void sim_disk_fail_sync(struct file *file)
{
    inode_fail_sync(inode_of(file));
}

static enum err file_sync(struct file *file)
{
    struct inode *inode = inode_of(file);
    struct machine *machine = ((struct sim_file *)(void *)file)->disk->machine;
    note_file_call(file, DISK_SYNC);
    if (inode->has_error && !machine->process->dead) {
        inode->has_error = false;
        machine->sync_failed = true;
        return ERR_IO;
    }
    if (machine_sync_fails(machine)) {
        sim_disk_fail_sync(file);
        return ERR_IO;
    }
    if (!operate(file))
        return ERR_IO;
    inode_sync(inode);
    return OK;
}

/* Each directory at the top is a file system. */
static struct inode *file_system_of(const struct sim_disk *disk, const char *path)
{
    path += strspn(path, "/");
    struct inode *top = map_get_str(&disk->root->names, (struct str){path, (int32_t)strcspn(path, "/")});
    return top ? top : disk->root;
}

struct awaited {
    const struct sim_disk *disk;
    const char *dir;
};

static void await_tasks(void *context, const char *name)
{
    const struct awaited *awaited = context;
    char path[2 * sizeof awaited->disk->last_path];
    snprintf(path, sizeof path, "%s/%s", awaited->dir, name);

    const struct inode *inode = sim_disk_find(awaited->disk, path);
    if (inode && inode->is_dir)
        note_call(awaited->disk, DISK_LOOK, path);
}

/* A directory that is being renamed has its tasks under the name that it is about to get. */
static void await_renames(struct sim_disk *disk, const char *parent)
{
    struct str dir;
    void *tasks;
    for (size_t at = 0; map_next_key(&disk->pending, &at, &dir, &tasks);) {
        char path[sizeof disk->last_path];
        text_join(path, sizeof path, dir, "");

        bool is_below = strncmp(path, parent, strlen(parent)) == 0 && path[strlen(parent)] == '/';
        if (is_below && !sim_disk_find(disk, path))
            note_call(disk, DISK_LOOK, path);
    }
}

static enum err disk_sync_all(struct disk *disk, const char *path)
{
    struct sim_disk *self = container_of(disk, struct sim_disk, disk);
    enum err err = disk->ops->list(disk, path, await_tasks, &(struct awaited){self, path});
    if (err)
        return err;

    await_renames(self, path);
    note_call(self, DISK_SYNC, path);
    if (machine_sync_fails(self->machine)) {
        inode_fail_sync_all(file_system_of(self, path), self->machine->world);
        return ERR_IO;
    }
    if (!machine_disk_op(self->machine))
        return ERR_IO;

    inode_sync_all(file_system_of(self, path));
    return OK;
}

static enum err file_sync_all(struct file *file)
{
    const struct sim_file *self = (struct sim_file *)(void *)file;
    char dir[sizeof self->disk->last_path];
    snprintf(dir, sizeof dir, "%.*s", (int)(strrchr(self->path, '/') - self->path), self->path);
    return disk_sync_all(&self->disk->disk, dir);
}

static int64_t file_size(struct file *file)
{
    return (int64_t)inode_of(file)->cache.size;
}

/* All records in there have a time of their own, so only a mirror needs this one. */
static int64_t file_changed_ms(struct file *file)
{
    return inode_of(file)->changed_ms ? inode_of(file)->changed_ms : INT64_MAX;
}

static void file_close(struct file *file)
{
    mem_free(file);
}

/* No cache promises to keep anything, not even what was read a moment ago. */
static bool file_is_cold(struct file *file, int64_t pos)
{
    struct world *world = ((struct sim_file *)(void *)file)->disk->machine->world;
    (void)pos;
    return (int)world_draw(world, 100) < world->plan.cold_percent;
}

static const struct file_ops file_ops = {file_read, file_write,      file_truncate, file_sync,
                                         file_size, file_changed_ms, file_close,    NULL,
                                         NULL,      file_is_cold,    NULL,          file_sync_all};

const struct inode *sim_disk_inode_of(struct file *file)
{
    return file->ops == &file_ops ? inode_of(file) : NULL;
}

/* ---- names ---- */

static struct inode *new_inode(struct sim_disk *disk, bool is_dir)
{
    struct inode *inode = mem_zalloc(sizeof *inode);
    inode->is_dir = is_dir;
    inode->next = disk->all;
    disk->all = inode;
    return inode;
}

static struct inode *find_dir(const struct sim_disk *disk, const char *path, struct str *name)
{
    struct inode *dir = disk->root;
    while (*path == '/')
        path++;
    for (const char *slash; dir && dir->is_dir && (slash = strchr(path, '/')); path = slash + 1)
        dir = map_get_str(&dir->names, (struct str){path, (int32_t)(slash - path)});
    *name = str_of(path);
    return dir && dir->is_dir ? dir : NULL;
}

/* The directory that holds the last name of a path; NULL: there is none. */
static struct inode *parent_of(const struct sim_disk *disk, const char *path, struct str *name)
{
    struct sim_disk *own = (struct sim_disk *)(uintptr_t)disk;
    const char *slash = strrchr(path, '/');
    size_t size = slash ? (size_t)(slash - path) : 0;
    if (disk->last_dir && size == disk->last_size && memcmp(path, disk->last_path, size) == 0) {
        *name = str_of(slash + 1);
        return disk->last_dir;
    }
    struct inode *dir = find_dir(disk, path, name);
    if (slash && size < sizeof disk->last_path) {
        memcpy(own->last_path, path, size);
        own->last_size = size;
        own->last_dir = dir;
    }
    return dir;
}

const struct inode *sim_disk_find(const struct sim_disk *disk, const char *path)
{
    struct str name;
    struct inode *dir = parent_of(disk, path, &name);
    return dir && str_empty(name) ? dir : dir ? map_get_str(&dir->names, name) : NULL;
}

const struct buf *sim_disk_peek(const struct sim_disk *disk, const char *path)
{
    const struct inode *inode = sim_disk_find(disk, path);
    return inode && !inode->is_dir ? &inode->cache : NULL;
}

static char *copy(struct str name)
{
    return name.size < 0 ? NULL : mem_copy_text(name.data, (size_t)name.size);
}

static void change_name(struct sim_disk *disk, struct inode *dir, struct str from, struct str to,
                        struct inode *inode)
{
    const struct inode *moved = from.size < 0 ? NULL : map_get_str(&dir->names, from);
    const struct inode *covered = to.size < 0 ? NULL : map_get_str(&dir->names, to);
    if ((moved && moved->is_dir) || (covered && covered->is_dir))
        disk->last_dir = NULL;
    names_change(&dir->names, from, to, inode);
    vec_push(&dir->renamings, ((struct renaming){copy(from), copy(to), inode}));
}

static struct sim_disk *own(struct disk *disk)
{
    return (struct sim_disk *)(void *)disk;
}

static enum err disk_open(struct disk *disk, const char *path, int flags, struct file **file)
{
    struct sim_disk *self = own(disk);
    struct str name;
    note_call(self, DISK_LOOK, path);
    struct inode *dir = parent_of(self, path, &name);
    struct inode *inode = dir ? map_get_str(&dir->names, name) : NULL;
    if (!dir || (!inode && !(flags & FILE_CREATE)))
        return ERR_MISSING;
    if (self->machine->process->dead || (inode && inode->is_dir))
        return ERR_IO;
    if (!inode) {
        note_call(self, DISK_CREATE, path);
        if (!machine_disk_op(self->machine))
            return ERR_IO;
        inode = new_inode(self, false);
        change_name(self, dir, STR_NULL, name, inode);
    }
    struct sim_file *opened = mem_alloc(sizeof *opened + strlen(path) + 1);
    *opened = (struct sim_file){{.ops = &file_ops, .refs = 1}, self, inode};
    memcpy(opened->path, path, strlen(path) + 1);
    *file = &opened->file;
    return OK;
}

static enum err disk_rename(struct disk *disk, const char *from, const char *to)
{
    note_call(own(disk), DISK_RENAME, from);
    struct str old_name, new_name;
    struct inode *dir = parent_of(own(disk), from, &old_name), *to_dir = parent_of(own(disk), to, &new_name);
    struct inode *inode = dir ? map_get_str(&dir->names, old_name) : NULL;
    if (!inode || !to_dir)
        return ERR_MISSING;
    verify(dir == to_dir); /* Nothing moves between directories, or a crash could leave two of it, or none. */
    struct inode *there = map_get_str(&dir->names, new_name);
    if (there && there->is_dir && there->names.count)
        return ERR_EXISTS;
    if (!machine_disk_op(own(disk)->machine))
        return ERR_IO;
    change_name(own(disk), dir, old_name, new_name, inode);
    if (own(disk)->on_rename)
        own(disk)->on_rename(own(disk)->machine, to);
    return OK;
}

static enum err disk_link(struct disk *disk, const char *from, const char *to)
{
    note_call(own(disk), DISK_LOOK, from);
    note_call(own(disk), DISK_CREATE, to);
    struct str old_name, new_name;
    struct inode *dir = parent_of(own(disk), from, &old_name), *to_dir = parent_of(own(disk), to, &new_name);
    struct inode *inode = dir ? map_get_str(&dir->names, old_name) : NULL;
    if (!inode || !to_dir)
        return ERR_MISSING;
    if (!machine_disk_op(own(disk)->machine))
        return ERR_IO;

    change_name(own(disk), to_dir, STR_NULL, new_name, inode);
    return OK;
}

static enum err disk_remove(struct disk *disk, const char *path)
{
    note_call(own(disk), DISK_REMOVE, path);
    struct str name;
    struct inode *dir = parent_of(own(disk), path, &name);
    struct inode *inode = dir ? map_get_str(&dir->names, name) : NULL;
    if (!inode)
        return ERR_MISSING;
    if (inode->is_dir && inode->names.count)
        return ERR_EXISTS;
    if (!machine_disk_op(own(disk)->machine))
        return ERR_IO;
    change_name(own(disk), dir, name, STR_NULL, NULL);
    return OK;
}

static enum err disk_make_dir(struct disk *disk, const char *path)
{
    struct inode *dir = own(disk)->root;
    note_call(own(disk), sim_disk_find(own(disk), path) ? DISK_LOOK : DISK_MAKE_DIR, path);
    while (*path) {
        path += strspn(path, "/");
        struct str name = {path, (int32_t)strcspn(path, "/")};
        path += name.size;
        if (name.size == 0)
            continue;
        struct inode *next = map_get_str(&dir->names, name);
        if (!next) {
            if (!machine_disk_op(own(disk)->machine))
                return ERR_IO;
            next = new_inode(own(disk), true);
            change_name(own(disk), dir, STR_NULL, name, next);
        }
        if (!next->is_dir)
            return ERR_EXISTS;
        dir = next;
    }
    return OK;
}

static enum err disk_sync_dir(struct disk *disk, const char *path)
{
    note_call(own(disk), DISK_SYNC_DIR, path);
    struct inode *dir = (struct inode *)(uintptr_t)sim_disk_find(own(disk), path);
    if (!dir)
        return ERR_MISSING;
    if (!machine_disk_op(own(disk)->machine))
        return ERR_IO;
    inode_settle_names(dir, SIZE_MAX);
    return OK;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static enum err disk_list(struct disk *disk, const char *path, void (*each)(void *context, const char *name),
                          void *context)
{
    note_call(own(disk), DISK_LOOK, path);
    const struct inode *dir = sim_disk_find(own(disk), path), *inode;
    if (!dir || !dir->is_dir)
        return ERR_MISSING;
    VEC(char *) names = {0};
    struct str name;
    for (size_t at = 0; map_next_key(&dir->names, &at, &name, &inode);)
        vec_push(&names, copy(name));
    if (names.count)
        qsort(names.items, names.count, sizeof *names.items, by_text);
    for (size_t i = 0; i < names.count; i++) {
        each(context, names.items[i]);
        mem_free(names.items[i]);
    }
    vec_free(&names);
    return OK;
}

static enum err disk_space(struct disk *disk, const char *path, int64_t *total, int64_t *free_bytes)
{
    *total = *free_bytes = (int64_t)1 << 40;
    if (own(disk)->measure)
        own(disk)->measure(own(disk)->machine, path, total, free_bytes);
    return OK;
}

static bool disk_lacks(struct disk *disk, const char *path)
{
    return !sim_disk_find(own(disk), path);
}

static void disk_defer_task(struct disk *disk, const char *dir, struct disk_task *task)
{
    if (own(disk)->defer)
        own(disk)->defer(own(disk)->machine, dir, task);
    else
        task->run(task);
}

static void disk_finish_tasks(struct disk *disk, const char *dir)
{
    note_call(own(disk), DISK_LOOK, dir);
}

#define DISK_OPS                                                                                \
    .open = disk_open, .rename = disk_rename, .remove = disk_remove, .make_dir = disk_make_dir, \
    .sync_dir = disk_sync_dir, .list = disk_list, .space = disk_space, .lacks = disk_lacks,     \
    .link = disk_link, .defer = disk_defer_task, .finish = disk_finish_tasks

static const struct disk_ops disk_ops = {DISK_OPS, .sync_all = disk_sync_all}, plain_ops = {DISK_OPS};

/* ---- an operator at work ---- */

struct inode *sim_disk_copy(struct sim_disk *disk, const struct inode *inode)
{
    struct inode *twin = new_inode(disk, inode->is_dir);
    const struct inode *child;
    struct str name;
    twin->changed_ms = inode->changed_ms;
    buf_put(&twin->cache, inode->cache.data, inode->cache.size);
    buf_put(&twin->platter, inode->cache.data, inode->cache.size);

    for (size_t at = 0; map_next_key(&inode->names, &at, &name, &child);) {
        struct inode *child_twin = sim_disk_copy(disk, child);
        map_put_str(&twin->names, name, child_twin);
        map_put_str(&twin->platter_names, name, child_twin);
    }
    return twin;
}

struct inode *sim_disk_replace(struct sim_disk *disk, const char *path, struct inode *inode)
{
    struct str name;
    struct inode *dir = parent_of(disk, path, &name);
    struct inode *old = map_get_str(&dir->names, name);

    change_name(disk, dir, inode ? STR_NULL : name, inode ? name : STR_NULL, inode);
    inode_settle_names(dir, SIZE_MAX);
    disk->last_dir = NULL;
    return old;
}

void sim_disk_init(struct sim_disk *disk, struct machine *machine)
{
    bool is_plain = machine->world && machine->world->plan.lacks_sync_all;
    *disk = (struct sim_disk){.disk = {.ops = is_plain ? &plain_ops : &disk_ops}, .machine = machine};
    disk->root = new_inode(disk, true);
}

void sim_disk_free(struct sim_disk *disk)
{
    map_free(&disk->pending);
    while (disk->all) {
        struct inode *inode = disk->all;
        disk->all = inode->next;
        inode_settle_names(inode, 0);
        vec_free(&inode->renamings);
        vec_free(&inode->changes);
        buf_free(&inode->changed);
        buf_free(&inode->cache);
        buf_free(&inode->platter);
        map_free(&inode->names);
        map_free(&inode->platter_names);
        mem_free(inode);
    }
}
