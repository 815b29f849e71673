/* plog_read.c - finding records by offset and by time; see plog.h. */
#include "storage/plog.h"

#include "protocol/record_iter.h"
#include "storage/plog_changes.h"
#include "storage/plog_recent.h"
#include "storage/plog_rolling.h"
#include "storage/proof.h"

struct located { /* A batch in its segment. */
    int64_t offset, last, pos;
    int32_t size;
};

/* Looks among the batches that were written last. */
static bool locate_in_tail(const struct plog *log, const struct segment *segment, int64_t offset,
                           struct located *found)
{
    if (segment != plog_active(log) || log->tail_count == 0 || offset < log->tail[0].offset ||
        offset >= log->end_offset)
        return false;
    int at = log->tail_count - 1;
    while (log->tail[at].offset > offset)
        at--;
    at += log->tail[at].next <= offset; /* Compaction left a gap in the log that this one is a copy of. */
    int64_t end = at + 1 < log->tail_count ? log->tail[at + 1].pos : segment->size;
    const struct tail_entry *entry = &log->tail[at];
    *found = (struct located){entry->offset, entry->next - 1, entry->pos, (int32_t)(end - entry->pos)};
    return true;
}

static enum err locate(struct plog *log, struct segment *segment, int64_t offset, struct located *found)
{
    if (locate_in_tail(log, segment, offset, found))
        return OK;
    struct batch_scan scan;
    struct record_batch batch;
    enum err err = segment_scan(segment, offset, log->config.index_interval_bytes, false, &scan);
    int64_t pos = scan.pos;
    while (!err && !(err = scan_next(&scan, &batch)) && batch_last_offset(&batch) < offset)
        pos = scan.pos;
    *found = (struct located){.pos = pos};
    if (!err)
        *found = (struct located){batch.base_offset, batch_last_offset(&batch), pos, batch.size};
    scan_free(&scan);
    return err;
}

enum err plog_locate(struct plog *log, struct segment *segment, int64_t offset, int64_t *pos, int32_t *size)
{
    struct located found;
    enum err err = locate(log, segment, offset, &found);
    *pos = found.pos;
    *size = found.size;
    return err;
}

static enum err check_place(struct plog *log, struct segment *segment, int64_t offset, int64_t pos)
{
    struct plog_slice slice = {.base = segment->base, .pos = pos, .size = BATCH_HEADER};
    struct proof proof;
    enum err err = segment_file(segment, false, &slice.file);
    if (err)
        return err;
    proof_begin(&proof, log, offset, &slice);
    err = proof_check_place(&proof);
    proof_free(&proof);
    return err;
}

/* How far into `segment` a reader may see when nothing from `limit` on is for him. */
static enum err visible_end(struct plog *log, size_t number, int64_t limit, int64_t *end)
{
    struct segment *segment = log->segments.items[number];
    *end = segment->size;
    if (limit >= log->end_offset ||
        (number + 1 < log->segments.count && limit >= log->segments.items[number + 1]->base))
        return OK;
    int32_t size;
    enum err err = plog_locate(log, segment, limit, end, &size);
    return err == ERR_RANGE ? OK : err;
}

/* Is `offset` one of those that got lost in front of the batch at `pos`? */
static enum err check_gap(struct segment *segment, int64_t offset, int64_t pos)
{
    uint8_t base[8];
    size_t got;
    struct file *file;
    enum err err = segment_file(segment, false, &file);
    if (!err)
        err = file->ops->read(file, pos, base, sizeof base, &got);
    return err || offset >= (int64_t)get_be64(base) ? err : ERR_CORRUPT;
}

/* A reader gets what stands in front of a rotten batch. ERR_CORRUPT: he wants the batch itself. */
static enum err stop_at_rot(const struct plog *log, struct segment *segment, int64_t offset, int64_t pos,
                            int64_t *end)
{
    enum err err = OK;
    for (size_t i = 0; i < log->rotten.count && !err; i++) {
        const struct rot *rot = &log->rotten.items[i];
        if (rot->base != segment->base)
            continue;
        if (rot->pos >= pos && rot->pos < *end)
            *end = rot->pos;
        else if (rot->pos < pos && rot->offset <= offset) /* What its header says may have led behind it. */
            err = check_gap(segment, offset, pos);
    }
    return err ? err : *end > pos ? OK : ERR_CORRUPT;
}

/* An epoch begins in front of a careful reader's slice, where it is checked, and nowhere else. */
static int64_t limit_from(const struct plog *log, const struct plog_want *want, int64_t offset)
{
    int32_t epoch = want->careful ? epochs_at(&log->epochs, offset) : -1;
    int64_t end = epoch < 0 ? INT64_MAX : epochs_end_of(&log->epochs, epoch, log->end_offset).offset;
    return end < want->limit ? end : want->limit;
}

static enum err find_slice(struct plog *log, const struct plog_want *want, bool raw, struct plog_slice *slice)
{
    *slice = (struct plog_slice){0};
    if (want->offset < log->start_offset || want->offset > log->end_offset)
        return ERR_RANGE;
    for (size_t i = plog_segment_at(log, want->offset); i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        if (want->offset >= want->limit || segment->base >= want->limit)
            return OK;
        struct located first;
        slice->base = segment->base;
        enum err err = locate(log, segment, want->offset, &first);
        int64_t pos = first.pos, end;
        bool last = i + 1 == log->segments.count;
        if (err == ERR_UNSUPPORTED ||
            (err == ERR_RANGE && (pos < segment->size || plog_is_torn(log, i, want->offset))) ||
            (err == ERR_RANGE && last && want->offset < log->end_offset))
            return ERR_CORRUPT; /* Going on behind it would hide that records are lost. */
        if (err == ERR_RANGE)
            continue; /* Compaction took the end of this segment. */
        if (!err && !raw && (want->careful || first.offset > want->offset))
            err = check_place(log, segment, want->offset, pos);
        int64_t limit = limit_from(log, want, first.last);
        if (!err)
            err = visible_end(log, i, limit, &end);
        if (err)
            return err;
        if (end <= pos)
            return OK;
        err = raw ? OK : stop_at_rot(log, segment, want->offset, pos, &end);
        if (err)
            return err;
        slice->backlog = end - pos < INT32_MAX ? (int32_t)(end - pos) : INT32_MAX;
        slice->goes_on = (!last && log->segments.items[i + 1]->base < want->limit) ||
                         (limit < want->limit && limit < log->end_offset);
        int64_t size = want->max_bytes > 0 ? want->max_bytes : 0;
        if (size < first.size && !want->whole_batch)
            return OK;
        if (size < first.size)
            size = first.size;
        /* The newest batches were found in memory: an idle log's file may be closed. */
        struct file *file;
        err = segment_file(segment, false, &file);
        if (err || __atomic_load_n(&file->unreadable, __ATOMIC_RELAXED))
            return err ? err : ERR_IO;
        slice->size = (int32_t)(end - pos < size ? end - pos : size);
        slice->begins_empty = first.size == BATCH_HEADER;
        slice->pos = pos;
        slice->file = file_ref(file);
        return OK;
    }
    return OK;
}

enum err plog_read(struct plog *log, const struct plog_want *want, struct plog_slice *slice)
{
    return find_slice(log, want, false, slice);
}

static enum err read_into(struct plog *log, const struct plog_want *want, bool raw, struct buf *out)
{
    struct plog_slice slice;
    enum err err = find_slice(log, want, raw, &slice);
    if (err || slice.size == 0)
        return err;
    size_t got;
    buf_reserve(out, (size_t)slice.size);
    err = slice.file->ops->read(slice.file, slice.pos, out->data + out->size, (size_t)slice.size, &got);
    out->size += err ? 0 : got;
    file_unref(slice.file);
    return err;
}

enum err plog_read_into(struct plog *log, const struct plog_want *want, struct buf *out)
{
    return read_into(log, want, false, out);
}

enum err plog_read_raw(struct plog *log, const struct plog_want *want, struct buf *out)
{
    return read_into(log, want, true, out);
}

/* ---- by time ---- */

/* The first record of a batch that is good enough, or the one with exactly the largest timestamp. */
static enum err find_in_batch(const struct plog *log, const struct record_batch *batch, int64_t timestamp,
                              struct plog_time *found)
{
    struct record_iter iter;
    struct record record;
    enum err err = record_iter_init_within(&iter, batch, log->config.record_max);
    while (!err && record_next(&iter, &record))
        if (record.timestamp >= timestamp && record.offset >= log->start_offset) {
            *found = (struct plog_time){record.offset, record.timestamp, batch->leader_epoch};
            break;
        }
    if (!err && iter.in.bad)
        err = ERR_CORRUPT;
    record_iter_free(&iter);
    return err;
}

/* To pass over damage would be to name a later record than the first. No checksum covers an offset. */
static enum err search(struct plog *log, size_t number, struct batch_scan *scan, int64_t timestamp,
                       int64_t limit, struct plog_time *found)
{
    struct segment *segment = log->segments.items[number];
    struct record_batch batch;
    int64_t next = segment->base, first_pos = scan->pos;
    int64_t end = number + 1 < log->segments.count ? log->segments.items[number + 1]->base : log->end_offset;
    enum err err = OK;
    scan->needed_from = log->start_offset > segment->base ? log->start_offset : 0;
    for (int64_t pos = scan->pos; !err && found->offset < 0 && next < limit; pos = scan->pos) {
        err = scan_next(scan, &batch);
        if (err)
            return err == ERR_RANGE && (pos < scan->end || plog_is_torn(log, number, next)) ? ERR_CORRUPT
                                                                                            : err;
        bool late = batch.max_timestamp >= timestamp, by_index = pos == first_pos && pos > 0;
        if ((batch.base_offset < next || batch.base_offset >= end) && next >= log->start_offset)
            return ERR_CORRUPT;
        if (batch.base_offset > next && ((late && !by_index) || batch_next_offset(&batch) >= limit))
            err = check_place(log, segment, batch.base_offset, pos);
        next = batch_next_offset(&batch);
        if (!err && late && next > log->start_offset)
            err = find_in_batch(log, &batch, timestamp, found);
    }
    return err;
}

static enum err find_in_segment(struct plog *log, size_t number, int64_t timestamp, int64_t limit,
                                struct plog_time *found)
{
    struct segment *segment = log->segments.items[number];
    enum err err = segment_load_index(segment, log->config.index_interval_bytes);
    if (err)
        return err;
    int64_t from = segment_search_from(segment, timestamp);
    if (from < log->start_offset)
        from = log->start_offset;
    struct batch_scan scan;
    err = segment_scan(segment, from, log->config.index_interval_bytes, true, &scan);
    if (!err)
        err = search(log, number, &scan, timestamp, limit, found);
    scan_free(&scan);
    return err == ERR_RANGE ? OK : err;
}

static enum err blame(const struct segment *segment, enum err err, struct plog_time *found)
{
    found->offset = segment->base;
    return err == ERR_UNSUPPORTED ? ERR_CORRUPT : err;
}

/* Where nothing can be read, any time may have stood. */
static enum err load_dates(const struct plog *log, struct segment *segment)
{
    enum err err = segment_load_dates(segment, log->config.index_interval_bytes);
    return !err && segment->flawed && segment->max_timestamp < 0 ? ERR_CORRUPT : err;
}

enum err plog_find_time(struct plog *log, int64_t timestamp, int64_t limit, struct plog_time *found)
{
    *found = (struct plog_time){-1, -1, -1};
    for (size_t i = 0; i < log->segments.count && found->offset < 0; i++) {
        struct segment *segment = log->segments.items[i];
        enum err err = load_dates(log, segment);
        if (!err && segment->max_timestamp >= timestamp && segment->base < limit)
            err = find_in_segment(log, i, timestamp, limit, found);
        if (err)
            return blame(segment, err, found);
    }
    if (found->offset >= limit)
        *found = (struct plog_time){-1, -1, -1};
    return OK;
}

/* The first record with the segment's largest timestamp, if it is below the log start offset and readable. */
static bool find_deleted_latest(const struct plog *log, struct segment *segment, struct plog_time *found)
{
    struct batch_scan scan = {0};
    struct record_batch batch;
    struct record_iter iter = {0};
    struct record record;
    int64_t latest = segment->max_timestamp, interval = log->config.index_interval_bytes;
    bool good = segment->base < log->start_offset && !segment_load_index(segment, interval) &&
                !segment_scan(segment, segment_search_from(segment, latest), interval, true, &scan);
    do
        good = good && !scan_next(&scan, &batch) && batch.base_offset >= segment->base &&
               batch.base_offset < log->start_offset;
    while (good && batch.max_timestamp < latest);
    good = good && !record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX);
    do
        good = good && record_next(&iter, &record) && record.offset < log->start_offset;
    while (good && record.timestamp < latest);
    if (good)
        *found = (struct plog_time){record.offset, record.timestamp, batch.leader_epoch};
    record_iter_free(&iter);
    scan_free(&scan);
    return good;
}

enum err plog_find_latest(struct plog *log, int64_t limit, struct plog_time *found)
{
    struct segment *latest = log->segments.items[0];
    *found = (struct plog_time){-1, -1, -1};
    for (size_t i = 0; i < log->segments.count; i++) {
        enum err err = load_dates(log, log->segments.items[i]);
        if (err)
            return blame(log->segments.items[i], err, found);
        if (log->segments.items[i]->max_timestamp > latest->max_timestamp)
            latest = log->segments.items[i];
    }
    if (latest->max_timestamp < 0 || find_deleted_latest(log, latest, found))
        return OK;
    return plog_find_time(log, latest->max_timestamp, limit, found);
}

int64_t plog_slice_end(const struct plog *log, int64_t offset, const struct plog_slice *slice, int64_t limit)
{
    size_t number = plog_segment_at(log, offset), low = 0;
    while (number < log->segments.count && log->segments.items[number]->file != slice->file)
        number++;
    if (number == log->segments.count)
        return limit;
    const struct segment *segment = log->segments.items[number];
    size_t high = segment->indexed ? segment->index.count : 0;
    int64_t end = number + 1 < log->segments.count ? log->segments.items[number + 1]->base : limit;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (segment->index.items[middle].pos < slice->pos + slice->size)
            low = middle + 1;
        else
            high = middle;
    }
    if (segment->indexed && low < segment->index.count)
        end = segment->base + segment->index.items[low].offset;
    return end < limit ? end : limit;
}

/* The first that ends at `offset` or behind it: they are listed as they ended. */
static size_t aborted_from(const aborted_list *aborted, int64_t offset)
{
    size_t low = 0, high = aborted->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (aborted->items[middle].last_offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

enum err plog_aborted(struct plog *log, int64_t from, int64_t to, aborted_list *found)
{
    for (size_t i = plog_segment_at(log, from); i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        enum err err = segment_load_aborted(segment);
        if (err)
            return err;
        for (size_t t = aborted_from(&segment->aborted, from); t < segment->aborted.count; t++) {
            const struct aborted_txn *txn = &segment->aborted.items[t];
            if (txn->first_offset < to)
                vec_push(found, *txn);
            if (txn->stable_offset >= to)
                return OK;
        }
    }
    return OK;
}

/* One that had to be made anew is written first, or that would have to be done again. */
static void forget_index(struct plog *log, struct segment *segment)
{
    if (plog_has_changes(log) || log->closed_unsaved)
        return; /* Its files may have to be written again. */
    if (segment->flawed && segment->next < 0)
        return; /* Made of damaged records. From its files it would pass for a good one. */
    if (segment->indexed && !segment->index_saved)
        plog_save_rebuilt_index(log, segment);
    if (plog_has_changes(log) || (segment->indexed && !segment->index_saved))
        return; /* It stays in memory until it is written. */
    segment_forget_index(segment);
}

static void close_unused(struct plog *log)
{
    for (size_t i = 0; i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        if (!segment->used) {
            segment_close_files(segment);
            if (segment != plog_active(log))
                forget_index(log, segment);
        }
        segment->used = false;
    }
}

void plog_close_idle(struct plog *log)
{
    if (!plog_active(log)->used)
        plog_recent_free(log);
    if (!plog_has_changes(log)) /* To open a file again would mean to wait for them. */
        close_unused(log);
}

void plog_close_files(struct plog *log)
{
    for (size_t i = 0; i < log->segments.count; i++)
        log->segments.items[i]->used = false;
    close_unused(log);
}
