/*
 * import_log.c - reads the files of Kafka's __cluster_metadata-0; see import_metadata.h.
 *
 * All of the log is applied, also an end that may not be committed: no file says how much is. import_plan.h
 * explains why that is safe.
 */
#include "broker/tools/cli/migrate/import_metadata.h"

#include "broker/base/metadata/kraft_records.h"
#include "common/minmax.h"
#include "protocol/record_iter.h"
#include "storage/plog.h"

#include <stdio.h>
#include <stdlib.h>

/* Room for Cairn to count on from there. */
#define OFFSET_MAX (INT64_MAX / 4)
#define EPOCH_MAX (INT32_MAX / 2)

void kafka_metadata_init(struct kafka_metadata *metadata)
{
    *metadata = (struct kafka_metadata){.image = image_new()};
}

void kafka_metadata_deinit(struct kafka_metadata *metadata)
{
    image_free(metadata->image);
    map_free_with_values(&metadata->acls);
    map_free_with_values(&metadata->early);
    map_free_with_values(&metadata->dropped);
    buf_free(&metadata->voters);
    buf_free(&metadata->pending);
}

struct reader {
    struct kafka_metadata *metadata;
    struct disk *disk;
    const char *dir;
    VEC(int64_t) segments;   /* Base offsets, ascending. */
    int64_t snapshot_offset; /* Of the newest; -1: there is none. */
    int32_t snapshot_epoch;
    bool superseded; /* The log is one that the snapshot, fetched from a leader, was to replace. */
    char path[SEGMENT_PATH_MAX]; /* Of the file that is being read. */
    struct buf cause;
};

static void note_file(void *context, const char *name)
{
    enum { OFFSET_DIGITS = 20, EPOCH_DIGITS = 10 };
    struct reader *reader = context;
    if (strspn(name, "0123456789") != OFFSET_DIGITS)
        return;
    int64_t offset = strtoll(name, NULL, 10);
    const char *rest = name + OFFSET_DIGITS;
    if (strcmp(rest, ".log") == 0)
        vec_push(&reader->segments, offset);
    if (*rest == '-' && strspn(rest + 1, "0123456789") == EPOCH_DIGITS &&
        strcmp(rest + 1 + EPOCH_DIGITS, ".checkpoint") == 0) {
        int64_t epoch = strtoll(rest + 1, NULL, 10);
        reader->snapshot_offset = offset; /* Names come sorted. */
        reader->snapshot_epoch = (int32_t)min_of(epoch, INT32_MAX);
    }
}

static bool starts_with_control(const struct record_batch *batch, enum control_type type)
{
    struct record_iter iter;
    struct record record;
    bool does = !record_iter_init(&iter, batch, BATCH_UNPACKED_MAX) && (batch->attributes & BATCH_CONTROL) &&
                record_next(&iter, &record) && record.key.size == 4 && get_be16(record.key.data + 2) == type;
    record_iter_free(&iter);
    return does;
}

static enum err read_snapshot(struct reader *reader)
{
    struct file *file;
    struct batch_scan scan;
    struct record_batch batch;
    bool ended = false;
    snprintf(reader->path, sizeof reader->path, "%s/%020lld-%010d.checkpoint", reader->dir,
             (long long)reader->snapshot_offset, reader->snapshot_epoch);
    enum err err = reader->disk->ops->open(reader->disk, reader->path, FILE_READ_ONLY, &file);
    if (err)
        return err;
    scan_init(&scan, file, 0, file->ops->size(file), true);
    while (!err && scan.pos < scan.end && !(err = scan_next(&scan, &batch))) {
        ended = starts_with_control(&batch, CONTROL_FOOTER);
        /* The snapshot of offset 0 is from the format step. The first leader writes its records to the log.
         */
        if (reader->snapshot_offset > 0 || (batch.attributes & BATCH_CONTROL))
            err = import_batch_apply(reader->metadata, &batch, &reader->cause);
    }
    if (!reader->cause.size && err != ERR_IO && (err || !ended)) {
        buf_printf(&reader->cause, "the snapshot is corrupt or truncated at byte %lld", (long long)scan.pos);
        err = ERR_CORRUPT;
    }
    scan_free(&scan);
    file_unref(file);
    if (!err && (reader->snapshot_offset > OFFSET_MAX || reader->snapshot_epoch > EPOCH_MAX))
        return ERR_RANGE;
    reader->metadata->image->next_offset = reader->snapshot_offset;
    reader->metadata->image->epoch = reader->snapshot_epoch;
    return err;
}

static enum err apply_batch(struct reader *reader, const struct record_batch *batch)
{
    struct image *image = reader->metadata->image;
    bool first = image->next_offset == reader->snapshot_offset;
    if (batch->base_offset < 0 || batch->base_offset > OFFSET_MAX || batch->leader_epoch > EPOCH_MAX) {
        buf_printf(&reader->cause, "the batch after offset %lld has an invalid offset or epoch",
                   (long long)image->next_offset);
        return ERR_CORRUPT;
    }
    if (first && batch_next_offset(batch) <= image->next_offset)
        return OK;
    reader->superseded = first && batch->leader_epoch < image->epoch;
    if (reader->superseded)
        return OK;
    if (batch->base_offset != image->next_offset || batch->leader_epoch < image->epoch) {
        buf_printf(&reader->cause,
                   "offset %lld of epoch %d or later should come next, but offset %lld of epoch %d does: a "
                   "segment or snapshot is missing or corrupt",
                   (long long)image->next_offset, image->epoch, (long long)batch->base_offset,
                   batch->leader_epoch);
        return ERR_CORRUPT;
    }
    buf_printf(&reader->cause, "offset %lld: ", (long long)batch->base_offset);
    enum err err = import_batch_apply(reader->metadata, batch, &reader->cause);
    if (err)
        return err;
    reader->cause.size = 0;
    image->next_offset = batch_next_offset(batch);
    image->epoch = batch->leader_epoch;
    return OK;
}

/* Is there an intact batch after the invalid bytes at `from`? Then they are not the end of an unfinished
 * write. */
static enum err find_later_batch(struct file *file, int64_t from, int64_t next_offset, bool *found)
{
    enum { WINDOW = 4096, MAGIC_AT = 16, OFFSETS_AHEAD_MAX = 1 << 24 };
    uint8_t window[WINDOW + MAGIC_AT];
    int64_t end = file->ops->size(file);
    enum err err = OK;
    *found = false;
    for (int64_t pos = from + 1; !err && !*found && pos < end; pos += WINDOW) {
        size_t got = 0;
        err = file->ops->read(file, pos, window, sizeof window, &got);
        for (size_t i = 0; !err && !*found && i + MAGIC_AT < got; i++) {
            if (window[i + MAGIC_AT] != 2 || get_be64(window + i) - (uint64_t)next_offset > OFFSETS_AHEAD_MAX)
                continue;
            struct batch_scan scan;
            struct record_batch batch;
            scan_init(&scan, file, pos + (int64_t)i, end, true);
            *found = !scan_next(&scan, &batch);
            scan_free(&scan);
        }
    }
    return err;
}

static enum err read_segment(struct reader *reader, int64_t base, bool last)
{
    struct file *file;
    struct batch_scan scan;
    struct record_batch batch;
    snprintf(reader->path, sizeof reader->path, "%s/%020lld.log", reader->dir, (long long)base);
    enum err err = reader->disk->ops->open(reader->disk, reader->path, FILE_READ_ONLY, &file);
    if (err)
        return err;
    scan_init(&scan, file, 0, file->ops->size(file), true);
    while (!err && !reader->superseded && scan.pos < scan.end && !(err = scan_next(&scan, &batch)))
        err = apply_batch(reader, &batch);
    if (err && err != ERR_IO && !reader->cause.size) {
        bool corrupt = true;
        err = last ? find_later_batch(file, scan.pos, reader->metadata->image->next_offset, &corrupt) : OK;
        reader->metadata->torn_bytes = scan.end - scan.pos;
        if (!err && corrupt) {
            buf_printf(&reader->cause, "the metadata log is corrupt at byte %lld", (long long)scan.pos);
            err = ERR_CORRUPT;
        }
    }
    scan_free(&scan);
    file_unref(file);
    return err;
}

static enum err read_quorum_epoch(struct reader *reader)
{
    static const char field[] = "\"leaderEpoch\":";
    struct buf text = {0};
    snprintf(reader->path, sizeof reader->path, "%s/quorum-state", reader->dir);
    enum err err = plog_read_file(reader->disk, reader->path, &text);
    buf_put_u8(&text, 0);
    const char *at = strstr((const char *)text.data, field);
    int64_t epoch = at ? strtoll(at + strlen(field), NULL, 10) : 0;
    int32_t last = reader->metadata->image->epoch;
    buf_free(&text);
    reader->metadata->quorum_epoch = epoch > last && epoch <= EPOCH_MAX ? (int32_t)epoch : last;
    return err == ERR_MISSING ? OK : err;
}

enum err import_log_read(struct kafka_metadata *metadata, struct disk *disk, const char *dir, struct buf *why)
{
    struct reader reader = {.metadata = metadata, .disk = disk, .dir = dir, .snapshot_offset = -1};
    snprintf(reader.path, sizeof reader.path, "%s", dir);
    enum err err = disk->ops->list(disk, dir, note_file, &reader);
    if (!err && reader.snapshot_offset >= 0)
        err = read_snapshot(&reader);
    for (size_t i = 0; !err && !reader.superseded && i < reader.segments.count; i++) {
        bool last = i + 1 == reader.segments.count;
        if (last || reader.segments.items[i + 1] > reader.snapshot_offset)
            err = read_segment(&reader, reader.segments.items[i], last);
    }
    if (!err)
        err = read_quorum_epoch(&reader);
    if (err && !reader.cause.size)
        buf_printf(&reader.cause, "%s", err_text(err));
    if (err)
        buf_printf(why, "%s: %.*s", reader.path, BUF_ARG(reader.cause));
    vec_free(&reader.segments);
    buf_free(&reader.cause);
    return err;
}
