/* memory_disk.c - see memory_disk.h. */
#include "tests/unit/memory_disk.h"

#include "common/buf.h"
#include "common/vec.h"

#include <stdlib.h>

struct memory_inode {
    struct buf bytes;
    int64_t changed_ms;
    int users; /* Names and open files. */
};

struct memory_file {
    struct file file; /* First. */
    struct memory_disk *disk;
    struct memory_inode *inode;
};

static struct memory_file *own(struct file *file)
{
    return (struct memory_file *)(void *)file;
}

static void let_go(struct memory_inode *inode)
{
    if (--inode->users > 0)
        return;
    buf_free(&inode->bytes);
    mem_free(inode);
}

static bool is_dead(const struct memory_disk *disk)
{
    return disk->last && disk->changes >= disk->last;
}

static bool change(struct memory_disk *disk)
{
    return !is_dead(disk) && ++disk->changes;
}

static enum err file_read(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    const struct buf *bytes = &own(file)->inode->bytes;
    size_t left = pos < (int64_t)bytes->size ? bytes->size - (size_t)pos : 0;
    *got = left < size ? left : size;
    if (*got)
        memcpy(data, bytes->data + pos, *got);
    return is_dead(own(file)->disk) ? ERR_IO : OK;
}

static enum err grow(struct memory_disk *disk, struct buf *bytes, size_t size)
{
    if (size <= bytes->size)
        return OK;
    int64_t more = (int64_t)(size - bytes->size);
    if (disk->room >= 0 && more > disk->room)
        return ERR_FULL;
    disk->room -= disk->room >= 0 ? more : 0;
    buf_put_zero(bytes, size - bytes->size);
    return OK;
}

static enum err file_write(struct file *file, int64_t pos, const void *data, size_t size)
{
    struct buf *bytes = &own(file)->inode->bytes;
    if (!change(own(file)->disk))
        return ERR_IO;
    own(file)->inode->changed_ms = own(file)->disk->wall_ms;
    enum err err = grow(own(file)->disk, bytes, (size_t)pos + size);
    if (err) { /* What fits is written all the same. */
        size = bytes->size + (size_t)own(file)->disk->room - (size_t)pos;
        err = grow(own(file)->disk, bytes, (size_t)pos + size) ? ERR_IO : ERR_FULL;
    }
    if (size)
        memcpy(bytes->data + pos, data, size);
    return err;
}

static enum err file_truncate(struct file *file, int64_t size)
{
    struct buf *bytes = &own(file)->inode->bytes;
    if (!change(own(file)->disk))
        return ERR_IO;
    if ((size_t)size > bytes->size)
        return grow(own(file)->disk, bytes, (size_t)size);
    bytes->size = (size_t)size;
    return OK;
}

static enum err file_sync(struct file *file)
{
    return is_dead(own(file)->disk) ? ERR_IO : OK;
}

static int64_t file_size(struct file *file)
{
    return (int64_t)own(file)->inode->bytes.size;
}

static int64_t file_changed_ms(struct file *file)
{
    return own(file)->inode->changed_ms;
}

static void file_close(struct file *file)
{
    let_go(own(file)->inode);
    mem_free(file);
}

static const struct file_ops file_ops = {
    file_read,  file_write, file_truncate, file_sync, file_size, file_changed_ms,
    file_close, NULL,       NULL,          NULL,      NULL,      NULL};

static enum err disk_open(struct disk *base, const char *path, int flags, struct file **file)
{
    struct memory_disk *disk = (struct memory_disk *)(void *)base;
    struct memory_inode *inode = map_get_str(&disk->files, str_of(path));
    if (is_dead(disk))
        return ERR_IO;
    if (!inode && !(flags & FILE_CREATE))
        return ERR_MISSING;
    if (!inode) {
        change(disk);
        inode = mem_zalloc(sizeof *inode);
        inode->users = 1;
        map_put_str(&disk->files, str_of(path), inode);
    }
    inode->users++;
    struct memory_file opened = {{.ops = &file_ops, .refs = 1}, disk, inode};
    *file = mem_copy(&opened, sizeof opened);
    return OK;
}

static enum err disk_remove(struct disk *base, const char *path)
{
    struct memory_disk *disk = (struct memory_disk *)(void *)base;
    if (is_dead(disk))
        return ERR_IO;
    struct memory_inode *inode = map_remove_str(&disk->files, str_of(path));
    if (!inode)
        return ERR_MISSING;
    change(disk);
    let_go(inode);
    return OK;
}

static enum err disk_rename(struct disk *base, const char *from, const char *to)
{
    struct memory_disk *disk = (struct memory_disk *)(void *)base;
    if (is_dead(disk))
        return ERR_IO;
    struct memory_inode *inode = map_remove_str(&disk->files, str_of(from));
    if (!inode)
        return ERR_MISSING;
    change(disk);
    struct memory_inode *old = map_put_str(&disk->files, str_of(to), inode);
    if (old)
        let_go(old);
    return OK;
}

static enum err disk_dir(struct disk *disk, const char *path)
{
    (void)path;
    return is_dead((struct memory_disk *)(void *)disk) ? ERR_IO : OK;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static enum err disk_list(struct disk *base, const char *path, void (*each)(void *context, const char *name),
                          void *context)
{
    struct memory_disk *disk = (struct memory_disk *)(void *)base;
    VEC(char *) names = {0};
    struct str file;
    void *inode;
    size_t size = strlen(path);
    for (size_t at = 0; map_next_key(&disk->files, &at, &file, &inode);)
        if ((size_t)file.size > size && memcmp(file.data, path, size) == 0 && file.data[size] == '/')
            vec_push(&names, mem_copy_text(file.data + size + 1, (size_t)file.size - size - 1));
    if (names.count)
        qsort(names.items, names.count, sizeof *names.items, by_text);
    for (size_t i = 0; i < names.count; i++) {
        each(context, names.items[i]);
        mem_free(names.items[i]);
    }
    vec_free(&names);
    return is_dead(disk) ? ERR_IO : OK;
}

static enum err disk_space(struct disk *base, const char *path, int64_t *total, int64_t *free_bytes)
{
    (void)path;
    int64_t room = ((struct memory_disk *)(void *)base)->room;
    *total = *free_bytes = room < 0 ? (int64_t)1 << 40 : room;
    return OK;
}

static const struct disk_ops disk_ops = {disk_open, disk_rename, disk_remove, disk_dir, disk_dir,
                                         disk_list, disk_space,  NULL,        NULL,     NULL,
                                         NULL,      NULL,        NULL,        NULL,     NULL};

void memory_disk_init(struct memory_disk *disk)
{
    *disk = (struct memory_disk){.disk = {.ops = &disk_ops}, .room = -1};
}

void memory_disk_free(struct memory_disk *disk)
{
    struct memory_inode *inode;
    for (size_t at = 0; map_next(&disk->files, &at, &inode);)
        let_go(inode);
    map_free(&disk->files);
}

int memory_disk_count(const struct memory_disk *disk, const char *ending)
{
    int count = 0;
    struct str path;
    void *inode;
    for (size_t at = 0; map_next_key(&disk->files, &at, &path, &inode);)
        count += (size_t)path.size >= strlen(ending) &&
                 memcmp(path.data + path.size - strlen(ending), ending, strlen(ending)) == 0;
    return count;
}
