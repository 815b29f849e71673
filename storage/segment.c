/* segment.c - see segment.h. */
#include "storage/segment.h"

#include "common/bugs.h"

#include <stdio.h>

enum { INDEX_ENTRY = 8, TIME_ENTRY = 12 };

const char *const segment_endings[SEGMENT_FILES] = {".log", ".index", ".timeindex", ".txnindex"};

struct segment *segment_new(struct disk *disk, const char *dir, int64_t base)
{
    char path[SEGMENT_PATH_MAX];
    int size = snprintf(path, sizeof path, "%s/%020lld.log", dir, (long long)base);
    verify(size > 0 && (size_t)size < sizeof path);
    struct segment *segment = mem_zalloc(sizeof *segment);
    segment->disk = disk;
    segment->path = mem_copy_text(path, (size_t)size);
    segment->base = base;
    segment->max_timestamp = segment->first_timestamp = -1;
    segment->max_timestamp_offset = base;
    return segment;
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
    mem_free(segment->path);
    mem_free(segment);
}

enum err segment_file(struct segment *segment, bool create, struct file **file)
{
    if (!segment->file) {
        enum err err =
            segment->disk->ops->open(segment->disk, segment->path, create ? FILE_CREATE : 0, &segment->file);
        if (err)
            return err;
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

void segment_note(struct segment *segment, const struct record_batch *batch, int64_t pos,
                  int64_t index_interval)
{
    int64_t last = batch_last_offset(batch);
    if (segment->first_timestamp < 0)
        segment->first_timestamp = batch->max_timestamp;
    if (batch->max_timestamp > segment->max_timestamp) {
        segment->max_timestamp = batch->max_timestamp;
        segment->max_timestamp_offset = last;
    }
    if (segment->unindexed > index_interval) {
        vec_push(&segment->index, ((struct index_entry){(int32_t)(last - segment->base), (int32_t)pos}));
        struct time_entry *before = segment->times.count ? &vec_last(&segment->times) : NULL;
        if (segment->max_timestamp >= 0 && (!before || segment->max_timestamp > before->timestamp))
            vec_push(&segment->times,
                     ((struct time_entry){segment->max_timestamp,
                                          (int32_t)(segment->max_timestamp_offset - segment->base)}));
        segment->unindexed = 0;
    }
    segment->unindexed += batch->size;
    segment->size = pos + batch->size;
    segment->index_saved = false;
}

/* The last entry at or before `offset`; NULL: the segment's beginning. */
static const struct index_entry *find_entry(const struct segment *segment, int64_t offset)
{
    size_t low = 0, high = segment->index.count; /* The answer is in front of `low`. */
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (segment->base + segment->index.items[middle].offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low ? &segment->index.items[low - 1] : NULL;
}

int64_t segment_floor(const struct segment *segment, int64_t offset)
{
    const struct index_entry *entry = find_entry(segment, offset);
    return entry ? entry->pos : 0;
}

int64_t segment_behind(const struct segment *segment, int64_t pos)
{
    size_t low = 0, high = segment->index.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (segment->index.items[middle].pos < pos)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 1 ? segment->index.items[low - 2].pos : 0;
}

/* ---- the index files ---- */

static enum err read_whole(struct segment *segment, const char *ending, struct buf *out)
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

/* Kafka preallocates its indexes, so one that was not closed ends in zeros: they stop the reading. */
static bool parse_index(struct segment *segment, const struct buf *bytes)
{
    for (size_t at = 0; at + INDEX_ENTRY <= bytes->size; at += INDEX_ENTRY) {
        struct index_entry entry = {(int32_t)get_be32(bytes->data + at),
                                    (int32_t)get_be32(bytes->data + at + 4)};
        const struct index_entry *before = segment->index.count ? &vec_last(&segment->index) : NULL;
        if (entry.offset == 0 && entry.pos == 0)
            break;
        if (entry.pos < 0 || entry.pos >= segment->size || entry.offset < 0 ||
            (before && (entry.offset <= before->offset || entry.pos <= before->pos)))
            return false;
        vec_push(&segment->index, entry);
    }
    return true;
}

static bool parse_times(struct segment *segment, const struct buf *bytes)
{
    for (size_t at = 0; at + TIME_ENTRY <= bytes->size; at += TIME_ENTRY) {
        struct time_entry entry = {(int64_t)get_be64(bytes->data + at),
                                   (int32_t)get_be32(bytes->data + at + 8)};
        const struct time_entry *before = segment->times.count ? &vec_last(&segment->times) : NULL;
        if (entry.timestamp == 0 && entry.offset == 0)
            break;
        if (entry.offset < 0 ||
            (before && (entry.timestamp < before->timestamp || entry.offset < before->offset)))
            return false;
        if (before && entry.timestamp == before->timestamp)
            continue;
        vec_push(&segment->times, entry);
    }
    /* Records without times have none here. But so has a file that a crash left empty. */
    return segment->times.count > 0 || (segment->dated && segment->max_timestamp < 0);
}

/* The last entry of the time index. */
static void take_latest(struct segment *segment, struct time_entry last)
{
    segment->max_timestamp = last.timestamp;
    segment->max_timestamp_offset = segment->base + last.offset;
}

/* Takes note of the batches from `pos` on. */
static enum err note_from(struct segment *segment, int64_t pos, int64_t index_interval)
{
    struct file *file;
    enum err err = segment_file(segment, false, &file);
    segment->indexed = segment->dated = segment->index_saved = false;
    if (err)
        return err;
    segment->unindexed = 0;
    struct batch_scan scan;
    struct record_batch batch;
    int64_t size = segment->size;
    scan_init(&scan, file, pos, size, false);
    for (; !(err = scan_next(&scan, &batch)); pos = scan.pos)
        segment_note(segment, &batch, pos, index_interval);
    segment->size = size;
    segment->indexed = true;
    scan_free(&scan);
    return err == ERR_RANGE ? OK : err;
}

enum err segment_rebuild_index(struct segment *segment, int64_t index_interval)
{
    segment->index.count = segment->times.count = 0;
    segment->max_timestamp = segment->first_timestamp = -1;
    return note_from(segment, 0, index_interval);
}

/* Entries come from a file, in which anything can stand. */
static bool is_batch(struct segment *segment, struct index_entry entry)
{
    struct file *file;
    struct batch_scan scan;
    struct record_batch batch;
    if (segment_file(segment, false, &file))
        return false;
    scan_init(&scan, file, entry.pos, segment->size, false);
    bool is = !scan_next(&scan, &batch) && batch_last_offset(&batch) == segment->base + entry.offset;
    scan_free(&scan);
    return is;
}

enum err segment_cut_index(struct segment *segment, int64_t end, int64_t index_interval)
{
    while (segment->index.count && vec_last(&segment->index).pos >= segment->size)
        segment->index.count--;
    while (segment->times.count && segment->base + vec_last(&segment->times).offset >= end)
        segment->times.count--;
    if (!segment->indexed || !segment->index.count || !segment->times.count ||
        !is_batch(segment, vec_last(&segment->index)))
        return segment_rebuild_index(segment, index_interval);
    take_latest(segment, vec_last(&segment->times));
    return note_from(segment, vec_last(&segment->index).pos, index_interval);
}

/* No index has it, and segments are rolled and compacted by it. */
static enum err read_first_timestamp(struct segment *segment)
{
    uint8_t header[BATCH_HEADER];
    struct record_batch batch;
    struct file *file;
    size_t got = 0;
    enum err err = segment_file(segment, false, &file);
    if (!err)
        err = file->ops->read(file, 0, header, sizeof header, &got);
    if (err || got < sizeof header)
        return err;
    err = batch_view(header, got, &batch);
    segment->first_timestamp = batch.max_timestamp;
    return err == ERR_RANGE ? OK : err; /* The records are not there, of course. */
}

enum err segment_load_index(struct segment *segment, int64_t index_interval)
{
    if (segment->indexed)
        return OK;
    struct buf index = {0}, times = {0};
    segment->index.count = segment->times.count = 0;
    bool good = !read_whole(segment, ".index", &index) && parse_index(segment, &index) &&
                !read_whole(segment, ".timeindex", &times) && parse_times(segment, &times) &&
                !read_first_timestamp(segment);
    buf_free(&index);
    buf_free(&times);
    if (!good)
        return segment_rebuild_index(segment, index_interval);
    if (segment->times.count)
        take_latest(segment, vec_last(&segment->times));
    segment->indexed = segment->index_saved = true;
    return OK;
}

enum err segment_load_dates(struct segment *segment, int64_t index_interval)
{
    char path[SEGMENT_PATH_MAX];
    uint8_t bytes[TIME_ENTRY];
    struct file *file;
    size_t got = 0;
    if (segment->indexed || segment->dated)
        return OK;
    segment_path(segment, ".timeindex", path);
    enum err err = segment->disk->ops->open(segment->disk, path, FILE_READ_ONLY, &file);
    if (!err) {
        int64_t size = file->ops->size(file);
        err = size < TIME_ENTRY || size % TIME_ENTRY
                  ? ERR_CORRUPT
                  : file->ops->read(file, size - TIME_ENTRY, bytes, sizeof bytes, &got);
        file_unref(file);
    }
    struct time_entry last = {0};
    if (!err && got == sizeof bytes)
        last = (struct time_entry){(int64_t)get_be64(bytes), (int32_t)get_be32(bytes + 8)};
    if (last.timestamp <= 0 || last.offset < 0 || read_first_timestamp(segment))
        return segment_load_index(segment, index_interval);
    take_latest(segment, last);
    segment->dated = true;
    return OK;
}

void segment_forget_index(struct segment *segment)
{
    if (!segment->indexed || !segment->index_saved)
        return;
    vec_free(&segment->index);
    vec_free(&segment->times);
    segment->indexed = false;
    segment->dated = true;
}

enum err segment_scan(struct segment *segment, int64_t offset, int64_t index_interval, bool whole,
                      struct batch_scan *scan)
{
    struct file *file;
    *scan = (struct batch_scan){0};
    enum err err = segment_load_index(segment, index_interval);
    if (!err)
        err = segment_file(segment, false, &file);
    if (err)
        return err;
    const struct index_entry *entry = find_entry(segment, offset);
    scan_init(scan, file, entry ? entry->pos : 0, segment->size, false);
    struct record_batch batch;
    if (entry && !has_bug(BUG_INDEX_TRUSTED) &&
        (scan_next(scan, &batch) || batch.base_offset < segment->base ||
         batch.base_offset > segment->base + entry->offset)) {
        err = segment_rebuild_index(segment, index_interval);
        entry = find_entry(segment, offset);
    }
    scan->pos = entry ? entry->pos : 0;
    scan->whole = whole;
    return err;
}

/* The largest timestamp in the batch that holds `offset`; INT64_MAX: in those behind the last index entry. */
static enum err look_at(struct segment *segment, int64_t offset, int64_t index_interval, int64_t *latest)
{
    struct batch_scan scan;
    struct record_batch batch;
    bool found = false;
    *latest = -1;
    enum err err = segment_scan(segment, offset, index_interval, false, &scan);
    while (!err && !found && !(err = scan_next(&scan, &batch))) {
        found = batch_last_offset(&batch) >= offset;
        if ((found || offset == INT64_MAX) && batch.max_timestamp > *latest)
            *latest = batch.max_timestamp;
    }
    scan_free(&scan);
    return err == ERR_IO || err_may_pass(err) ? err : OK;
}

/*
 * Two looks tell of a bit that flipped and of entries that are lost. Where all records have the same time, or
 * the latest one comes first, reading on from there would hold up the node for gigabytes.
 */
enum err segment_check_age(struct segment *segment, int64_t index_interval)
{
    int64_t latest, last;
    enum err err = look_at(segment, segment->max_timestamp_offset, index_interval, &latest);
    if (!err)
        err = look_at(segment, INT64_MAX, index_interval, &last);
    if (err)
        return err;
    return latest == segment->max_timestamp && last <= latest
               ? OK
               : segment_rebuild_index(segment, index_interval);
}

static enum err write_whole(struct segment *segment, const char *ending, const struct buf *bytes,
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

void segment_put_index(const struct segment *segment, struct buf *out)
{
    for (size_t i = 0; i < segment->index.count; i++) {
        buf_put_u32(out, (uint32_t)segment->index.items[i].offset);
        buf_put_u32(out, (uint32_t)segment->index.items[i].pos);
    }
}

static void put_time(struct time_entry entry, struct buf *out)
{
    buf_put_u64(out, (uint64_t)entry.timestamp);
    buf_put_u32(out, (uint32_t)entry.offset);
}

void segment_put_times(const struct segment *segment, struct buf *out)
{
    for (size_t i = 0; i < segment->times.count; i++)
        put_time(segment->times.items[i], out);
    /* The last entry is the largest timestamp of all: retention goes by it. */
    if (segment->max_timestamp >= 0 &&
        (segment->times.count == 0 || vec_last(&segment->times).timestamp < segment->max_timestamp))
        put_time((struct time_entry){segment->max_timestamp,
                                     (int32_t)(segment->max_timestamp_offset - segment->base)},
                 out);
}

enum err segment_save_index(struct segment *segment, struct file **index, struct file **times)
{
    *index = *times = NULL;
    if (!segment->indexed)
        return OK;
    struct buf bytes = {0};
    segment_put_index(segment, &bytes);
    enum err err = write_whole(segment, ".index", &bytes, index);
    bytes.size = 0;
    segment_put_times(segment, &bytes);
    if (!err)
        err = write_whole(segment, ".timeindex", &bytes, times);
    segment->index_saved = !err;
    buf_free(&bytes);
    return err;
}

/* ---- aborted transactions ---- */

enum { ABORTED_ENTRY = 34 };

enum err segment_load_aborted(struct segment *segment)
{
    if (segment->aborted_loaded)
        return OK;
    struct buf bytes = {0};
    enum err err = read_whole(segment, ".txnindex", &bytes);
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

void segment_put_aborted(const struct segment *segment, struct buf *out)
{
    for (size_t i = 0; i < segment->aborted.count; i++)
        put_aborted(&segment->aborted.items[i], out);
}

enum err segment_append_aborted(struct segment *segment)
{
    char path[SEGMENT_PATH_MAX];
    struct buf bytes = {0};
    segment_path(segment, ".txnindex", path);
    enum err err = segment->aborted_file
                       ? OK
                       : segment->disk->ops->open(segment->disk, path, FILE_CREATE, &segment->aborted_file);
    if (err)
        return err;
    struct file *file = segment->aborted_file;
    put_aborted(&vec_last(&segment->aborted), &bytes);
    err =
        file->ops->write(file, (int64_t)(segment->aborted.count - 1) * ABORTED_ENTRY, bytes.data, bytes.size);
    buf_free(&bytes);
    return err;
}

enum err segment_save_aborted(struct segment *segment, struct file **file)
{
    struct buf bytes = {0};
    segment_put_aborted(segment, &bytes);
    enum err err = write_whole(segment, ".txnindex", &bytes, file);
    buf_free(&bytes);
    return err;
}
