/* aside_dir.c - see aside_dir.h. */
#include "storage/aside_dir.h"

#include "common/crc32c.h"

#include <stdio.h>
#include <stdlib.h>

enum { MANIFEST_MAX = 2048, CHUNK_SIZE = 256 << 10, FILE_PATH_MAX = SEGMENT_PATH_MAX + 32 };

/* ---- the manifest ---- */

const char *aside_state_name(enum aside_state state)
{
    static const char *const names[ASIDE_STATES] = {"lost", "uncommitted", "replaced"};
    return names[state];
}

void aside_manifest_put(const struct aside_manifest *manifest, struct buf *out)
{
    char id[UUID_TEXT];
    size_t start = out->size;
    buf_printf(out, "version=0\ndirectory=%s\ntopic=%s\ntopic.id=%s\npartition=%d\nstate=%s\n",
               manifest->directory, manifest->topic, uuid_print(manifest->topic_id, id), manifest->partition,
               aside_state_name(manifest->state));
    buf_printf(out, "first.offset=%lld\nend.offset=%lld\nhigh.watermark=%lld\n",
               (long long)manifest->first_offset, (long long)manifest->end_offset,
               (long long)manifest->high_watermark);
    buf_printf(out, "committed.epoch=%d\nlast.epoch=%d\ntime.ms=%lld\n", manifest->committed_epoch,
               manifest->last_epoch, (long long)manifest->time_ms);
    buf_printf(out, "crc=%u\n", crc32c(0, out->data + start, out->size - start));
}

/* Takes one line off `text`, and copies what follows its equals sign. */
static void take_value(struct str *text, char value[ASIDE_NAME_MAX])
{
    const char *end = text->size > 0 ? memchr(text->data, '\n', (size_t)text->size) : NULL;
    const char *equals = end ? memchr(text->data, '=', (size_t)(end - text->data)) : NULL;
    value[0] = '\0';
    if (!equals)
        return;

    snprintf(value, ASIDE_NAME_MAX, "%.*s", (int)(end - equals - 1), equals + 1);
    *text = (struct str){end + 1, text->size - (int32_t)(end + 1 - text->data)};
}

static int64_t take_number(struct str *text)
{
    char value[ASIDE_NAME_MAX];
    take_value(text, value);
    return strtoll(value, NULL, 10);
}

static bool is_plausible(const struct aside_manifest *manifest)
{
    return manifest->topic[0] && !strchr(manifest->topic, '/') && manifest->partition >= 0 &&
           manifest->first_offset >= 0 && manifest->end_offset >= -1 && manifest->high_watermark >= 0 &&
           manifest->time_ms >= 0;
}

/* The values are read by position. Printing them again checks the keys, the numbers and the checksum. */
bool aside_manifest_parse(struct str text, struct aside_manifest *manifest)
{
    char value[ASIDE_NAME_MAX];
    struct str rest = text;
    *manifest = (struct aside_manifest){0};

    take_value(&rest, value);
    take_value(&rest, manifest->directory);
    take_value(&rest, manifest->topic);
    take_value(&rest, value);
    if (!uuid_parse(str_of(value), &manifest->topic_id))
        return false;

    manifest->partition = (int32_t)take_number(&rest);
    take_value(&rest, value);
    for (enum aside_state state = 0; state < ASIDE_STATES; state++)
        if (strcmp(value, aside_state_name(state)) == 0)
            manifest->state = state;
    manifest->first_offset = take_number(&rest);
    manifest->end_offset = take_number(&rest);
    manifest->high_watermark = take_number(&rest);
    manifest->committed_epoch = (int32_t)take_number(&rest);
    manifest->last_epoch = (int32_t)take_number(&rest);
    manifest->time_ms = take_number(&rest);

    struct buf again = {0};
    aside_manifest_put(manifest, &again);
    bool is_same = str_eq(text, (struct str){(const char *)again.data, (int32_t)again.size});
    buf_free(&again);
    return is_same && is_plausible(manifest);
}

enum err aside_manifest_read(struct disk *disk, const char *path, struct aside_manifest *manifest)
{
    char file_path[FILE_PATH_MAX], text[MANIFEST_MAX];
    struct file *file;
    size_t size = 0;
    snprintf(file_path, sizeof file_path, "%s/" ASIDE_MANIFEST, path);
    enum err err = disk->ops->open(disk, file_path, FILE_READ_ONLY, &file);
    if (err)
        return err;

    err = file->ops->read(file, 0, text, sizeof text, &size);
    file_unref(file);
    if (err)
        return err;
    if (!aside_manifest_parse((struct str){text, (int32_t)size}, manifest))
        return ERR_CORRUPT;

    const char *slash = strrchr(path, '/');
    return strcmp(slash ? slash + 1 : path, manifest->directory) == 0 ? OK : ERR_MISSING;
}

enum err aside_manifest_write(struct disk *disk, const char *path, const struct aside_manifest *manifest)
{
    char file_path[FILE_PATH_MAX];
    struct buf text = {0};
    snprintf(file_path, sizeof file_path, "%s/" ASIDE_MANIFEST, path);
    aside_manifest_put(manifest, &text);

    enum err err = plog_write_safely(disk, file_path, text.data, text.size);
    buf_free(&text);
    return err;
}

/* ---- the copy ---- */

/*
 * A truncation shortens the first segment in place, and the last one may still grow, so both are copied. So
 * is one that is not flushed: only the log may sync its own files (plog_doubt.c).
 */
enum err aside_copy_plan(struct aside_copy *copy, struct plog *log)
{
    size_t first = plog_segment_at(log, copy->manifest.first_offset);
    int64_t pos;
    int32_t size;
    enum err err = plog_locate(log, log->segments.items[first], copy->manifest.first_offset, &pos, &size);
    if (err == ERR_CORRUPT) /* No position can be trusted, so all of the segment is kept. */
        pos = 0;
    else if (err == ERR_RANGE)
        pos = log->segments.items[first]->size;
    else if (err)
        return err;

    for (size_t i = first; i < log->segments.count; i++) {
        const struct segment *segment = log->segments.items[i];
        bool is_flushed =
            i + 1 < log->segments.count && log->segments.items[i + 1]->base <= log->recovery_point;
        struct aside_part part = {.base = segment->base,
                                  .pos = i == first ? pos : 0,
                                  .end_pos = segment->size,
                                  .is_linked = i > first && is_flushed && log->disk->ops->link};
        if (part.pos >= part.end_pos)
            continue;

        part.path = mem_copy_text(segment->path, strlen(segment->path));
        copy->copied_size += part.is_linked ? 0 : part.end_pos - part.pos;
        vec_push(&copy->parts, part);
    }
    return OK;
}

static void name_segment(const struct aside_copy *copy, int64_t base, char path[FILE_PATH_MAX])
{
    snprintf(path, FILE_PATH_MAX, "%s/%020lld.log", copy->draft, (long long)base);
}

/* A segment is named after its first batch, which may begin before the first offset that is kept. */
static enum err find_base(const struct aside_copy *copy, const struct aside_part *part, struct file *source,
                          int64_t *base)
{
    uint8_t bytes[sizeof *base] = {0};
    size_t got;
    *base = part->base;
    if (part->pos == 0)
        return OK;

    enum err err = source->ops->read(source, part->pos, bytes, sizeof bytes, &got);
    int64_t stated = (int64_t)get_be64(bytes), first = copy->manifest.first_offset;
    *base = stated >= part->base && stated < first ? stated : first;
    return err;
}

static enum err copy_bytes(const struct aside_part *part, struct file *source, struct file *target)
{
    uint8_t *chunk = mem_alloc(CHUNK_SIZE);
    enum err err = OK;
    for (int64_t pos = part->pos; pos < part->end_pos && !err; pos += CHUNK_SIZE) {
        size_t size = part->end_pos - pos < CHUNK_SIZE ? (size_t)(part->end_pos - pos) : CHUNK_SIZE, got = 0;
        err = source->ops->read(source, pos, chunk, size, &got);
        if (!err && got < size)
            err = ERR_RANGE;
        if (!err)
            err = target->ops->write(target, pos - part->pos, chunk, size);
    }

    mem_free(chunk);
    return err ? err : target->ops->sync(target);
}

static enum err keep_part(const struct aside_copy *copy, const struct aside_part *part)
{
    struct disk *disk = copy->disk;
    char path[FILE_PATH_MAX];
    name_segment(copy, part->base, path);
    enum err err = part->is_linked ? disk->ops->link(disk, part->path, path) : ERR_UNSUPPORTED;
    if (err != ERR_UNSUPPORTED)
        return err;

    struct file *source = NULL, *target = NULL;
    int64_t base;
    err = disk->ops->open(disk, part->path, FILE_READ_ONLY, &source);
    if (err)
        return err;

    err = find_base(copy, part, source, &base);
    name_segment(copy, base, path);
    if (!err)
        err = disk->ops->open(disk, path, FILE_CREATE, &target);
    if (!err) {
        err = copy_bytes(part, source, target);
        file_unref(target);
    }
    file_unref(source);
    return err;
}

enum err aside_copy_work(const struct aside_copy *copy)
{
    struct disk *disk = copy->disk;
    enum err err = disk->ops->make_dir(disk, copy->draft);
    for (size_t i = 0; i < copy->parts.count && !err; i++)
        err = keep_part(copy, &copy->parts.items[i]);

    /* Writing the manifest also syncs the names of the segments. */
    if (!err)
        err = aside_manifest_write(disk, copy->draft, &copy->manifest);
    if (!err)
        err = disk->ops->rename(disk, copy->draft, copy->path);
    return err ? err : plog_sync_parent(disk, copy->path);
}

void aside_copy_free(struct aside_copy *copy)
{
    for (size_t i = 0; i < copy->parts.count; i++)
        mem_free(copy->parts.items[i].path);
    vec_free(&copy->parts);
}
