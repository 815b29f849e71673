/*
 * import_formats.c - finds messages of format v0 and v1 in Kafka's segments; see import.h.
 *
 * WHY. Cairn cannot serve them, and they can be anywhere in a log, because message.format.version could be
 * lowered. So the header of every batch is read. Those below the log start offset are deleted, although Kafka
 * keeps their segment: the copy of such a log begins after the last of them, and the node rebuilds the
 * indexes of the segment that was shortened.
 */
#include "broker/tools/cli/migrate/import.h"

#include "broker/shell/shell.h"
#include "storage/checkpoint_text.h"
#include "storage/plog.h"

#include <limits.h>

/* Where the last message of an old format in a log ends. */
struct old_end {
    int64_t base, pos; /* The segment, and the position in it. */
    int64_t offset;    /* The one after the message. */
    bool ends_segment;
};

/* `name` is TOPIC-N/FILE. */
static struct str partition_of(const char *name)
{
    return (struct str){name, (int32_t)strcspn(name, "/")};
}

static int64_t base_of(const char *name)
{
    const char *slash = strchr(name, '/');
    return slash ? segment_name_offset(slash + 1) : -1;
}

/* Without a checkpoint nothing counts as deleted. */
static int64_t log_start_offset(const struct import_dir *dir, struct str partition)
{
    char path[PATH_MAX];
    struct buf text = {0};
    struct map offsets = {0};

    snprintf(path, sizeof path, "%s/log-start-offset-checkpoint", dir->source);
    if (!plog_read_file(&shell_disk, path, &text)) {
        buf_put_u8(&text, 0);
        checkpoint_text_read((char *)text.data, text.size - 1, &offsets);
    }
    intptr_t found = (intptr_t)map_get_str(&offsets, partition);

    map_free(&offsets);
    buf_free(&text);
    return found > 0 ? found - 1 : 0;
}

/* Returns why the scan ended. A compressed message has the offset of the last message in it. */
static enum err scan_segment(struct batch_scan *scan, struct old_end *end)
{
    for (;;) {
        struct record_batch batch;
        enum err err = scan_next(scan, &batch);

        if (err == ERR_UNSUPPORTED && batch.base_offset < INT64_MAX && scan_is_legacy(scan)) {
            scan->pos += batch.size;
            end->pos = scan->pos;
            end->offset = batch.base_offset >= end->offset ? batch.base_offset + 1 : end->offset;
            end->ends_segment = scan->pos == scan->end;
        } else if (err) {
            return err;
        }
    }
}

static void note_old_end(struct import *import, struct import_dir *dir, const char *name,
                         const struct old_end *end)
{
    struct str partition = partition_of(name);
    int64_t start = log_start_offset(dir, partition);

    if (!text_ends_with(name, ".log")) {
        findings_refuse(&import->findings,
                        "%s/%s is an unfinished compaction with messages of format v0 or v1. Start Kafka so "
                        "that it finishes, and stop it again",
                        dir->source, name);
        return;
    }
    if (end->offset > start || end->offset <= end->base) {
        findings_refuse(&import->findings,
                        "%s/%s has messages of format v0 or v1, from before Kafka 0.11, which Cairn cannot "
                        "serve. Write them to a new topic, or delete the records before offset %lld with "
                        "kafka-delete-records; the checkpointed log start offset is %lld",
                        dir->source, name, (long long)end->offset, (long long)start);
        return;
    }

    struct old_end *known = map_get_str(&dir->old_ends, partition);
    if (!known) {
        known = arena_zalloc(&import->arena, sizeof *known);
        map_put_str(&dir->old_ends, partition, known);
        findings_differ(&import->findings,
                        "%.*s has messages of format v0 or v1 below its log start offset, %lld; they are "
                        "deleted, and are not carried",
                        STR_ARG(partition), (long long)start);
    }
    if (end->base >= known->base)
        *known = *end;
}

void import_formats_check(struct import *import, struct import_dir *dir, const char *name)
{
    char path[PATH_MAX];
    struct file *file;
    struct batch_scan scan = {0};
    struct old_end end = {.base = base_of(name)};

    if (end.base < 0 || !(text_ends_with(name, ".log") || text_ends_with(name, ".log.swap")))
        return;

    snprintf(path, sizeof path, "%s/%s", dir->source, name);
    enum err err = shell_disk.ops->open(&shell_disk, path, FILE_READ_ONLY, &file);
    if (!err) {
        scan_init(&scan, file, 0, file->ops->size(file), false);
        err = scan_segment(&scan, &end);
        scan_free(&scan);
        file_unref(file);
    }

    /* ERR_RANGE is the end, or an unfinished write there. A running Kafka may have deleted the file. */
    if (err == ERR_CORRUPT || err == ERR_UNSUPPORTED)
        findings_skip(&import->findings, "%s from byte %lld on, where no valid batch begins", path,
                      (long long)scan.pos);
    else if (err != ERR_RANGE && err != ERR_MISSING)
        findings_refuse(&import->findings, "cannot read %s: %s. Fix that, then run the import again", path,
                        err_text(err));

    if (end.pos > 0)
        note_old_end(import, dir, name, &end);
}

struct import_part import_formats_part(struct import *import, const struct import_dir *dir, const char *name)
{
    const struct old_end *end = map_get_str(&dir->old_ends, partition_of(name));
    int64_t base = base_of(name);

    if (!end || base < 0 || base > end->base)
        return (struct import_part){.name = name};
    if (base < end->base || end->ends_segment || !text_ends_with(name, ".log"))
        return (struct import_part){0};

    struct str shortened =
        arena_printf(&import->arena, "%.*s/%020lld.log", STR_ARG(partition_of(name)), (long long)end->offset);
    return (struct import_part){.name = shortened.data, .from = end->pos};
}
