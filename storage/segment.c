/* segment.c - its files, and its aborted transactions; see segment.h. */
#include "storage/segment.h"

#include <stdio.h>
#include <stdlib.h>

const char *const segment_endings[SEGMENT_FILES] = {".log", ".index", ".timeindex", ".digest", ".txnindex"};

struct segment *segment_new(struct disk *disk, const char *dir, int64_t base)
{
    char path[SEGMENT_PATH_MAX];
    int size = snprintf(path, sizeof path, "%s/%020lld.log", dir, (long long)base);
    verify(size > 0 && (size_t)size < sizeof path);
    struct segment *segment = mem_zalloc(sizeof *segment);
    segment->disk = disk;
    segment->path = mem_copy_text(path, (size_t)size);
    segment->base = base;
    segment->next = segment->max_timestamp = segment->first_timestamp = -1;
    segment->max_timestamp_offset = base;
    return segment;
}

int64_t segment_name_offset(const char *name)
{
    enum { DIGITS = 20 };
    if (strspn(name, "0123456789") != DIGITS || name[DIGITS] != '.' ||
        strncmp(name, "09223372036854775807", DIGITS) >= 0)
        return -1;
    return strtoll(name, NULL, 10);
}

void segment_close_files(struct segment *segment)
{
    file_unref(segment->file);
    file_unref(segment->aborted_file);
    segment->file = segment->aborted_file = NULL;
}

void segment_free(struct segment *segment)
{
    segment_close_files(segment);
    vec_free(&segment->index);
    vec_free(&segment->times);
    vec_free(&segment->aborted);
    buf_free(&segment->base_snapshot);
    mem_free(segment->path);
    mem_free(segment);
}

enum err segment_file(struct segment *segment, bool create, struct file **file)
{
    if (!segment->file) {
        int flags =
            create && segment->size == 0 ? FILE_CREATE : 0; /* Or zeros would stand for its records. */
        enum err err = segment->disk->ops->open(segment->disk, segment->path, flags, &segment->file);
        if (err)
            return err;
        segment->unreadable = false;
    }
    segment->used = true;
    *file = segment->file;
    return OK;
}

void segment_path(const struct segment *segment, const char *ending, char out[SEGMENT_PATH_MAX])
{
    struct str stem = {segment->path, (int32_t)strlen(segment->path) - 4};
    text_join(out, SEGMENT_PATH_MAX, stem, ending);
}

enum err segment_begin(struct segment *segment)
{
    for (int i = 1; i < SEGMENT_FILES; i++) {
        char path[SEGMENT_PATH_MAX];
        segment_path(segment, segment_endings[i], path);
        enum err err = segment->disk->ops->remove(segment->disk, path);
        if (err && err != ERR_MISSING)
            return err;
    }
    segment->indexed = segment->aborted_loaded = true;
    struct file *file;
    return segment_file(segment, true, &file);
}

enum err segment_read_beside(struct segment *segment, const char *ending, struct buf *out)
{
    char path[SEGMENT_PATH_MAX];
    segment_path(segment, ending, path);
    struct file *file;
    enum err err = segment->disk->ops->open(segment->disk, path, FILE_READ_ONLY, &file);
    if (err)
        return err;
    int64_t size = file->ops->size(file);
    size_t got = 0;
    buf_reserve(out, (size_t)size + 1);
    err = file->ops->read(file, 0, out->data, (size_t)size, &got);
    out->size = got;
    file_unref(file);
    return err;
}

enum err segment_write_beside(struct segment *segment, const char *ending, const struct buf *bytes,
                              struct file **file)
{
    char path[SEGMENT_PATH_MAX];
    segment_path(segment, ending, path);
    enum err err = segment->disk->ops->open(segment->disk, path, FILE_CREATE, file);
    if (err)
        return err;
    err = (*file)->ops->write(*file, 0, bytes->data, bytes->size);
    if (!err)
        err = (*file)->ops->truncate(*file, (int64_t)bytes->size);
    if (err) {
        file_unref(*file);
        *file = NULL;
    }
    return err;
}

/* ---- aborted transactions ---- */

enum { ABORTED_ENTRY = 34 };

enum err segment_load_aborted(struct segment *segment)
{
    if (segment->aborted_loaded)
        return OK;
    struct buf bytes = {0};
    enum err err = segment_read_beside(segment, ".txnindex", &bytes);
    for (size_t at = 0; !err && at + ABORTED_ENTRY <= bytes.size; at += ABORTED_ENTRY) {
        const uint8_t *entry = bytes.data + at + 2;
        vec_push(&segment->aborted,
                 ((struct aborted_txn){(int64_t)get_be64(entry), (int64_t)get_be64(entry + 8),
                                       (int64_t)get_be64(entry + 16), (int64_t)get_be64(entry + 24)}));
    }
    buf_free(&bytes);
    segment->aborted_loaded = !err || err == ERR_MISSING;
    return segment->aborted_loaded ? OK : err;
}

static void put_aborted(const struct aborted_txn *txn, struct buf *out)
{
    buf_put_u16(out, 0);
    buf_put_u64(out, (uint64_t)txn->producer_id);
    buf_put_u64(out, (uint64_t)txn->first_offset);
    buf_put_u64(out, (uint64_t)txn->last_offset);
    buf_put_u64(out, (uint64_t)txn->stable_offset);
}

int64_t segment_put_aborted_from(const struct segment *segment, size_t index, struct buf *out)
{
    for (size_t i = index; i < segment->aborted.count; i++)
        put_aborted(&segment->aborted.items[i], out);
    return (int64_t)index * ABORTED_ENTRY;
}

void segment_put_aborted(const struct segment *segment, struct buf *out)
{
    segment_put_aborted_from(segment, 0, out);
}
