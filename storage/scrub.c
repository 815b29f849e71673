/* scrub.c - see scrub.h. */
#include "storage/scrub.h"

#include "common/bugs.h"

enum { WORK_BYTES = 1024 * 1024 };

/* ---- on the log's thread ---- */

void scrub_begin(struct scrub *scrub, const struct plog *log, int64_t from, int64_t to)
{
    *scrub = (struct scrub){.next = from > log->start_offset ? from : log->start_offset,
                            .limit = to < log->end_offset ? to : log->end_offset};
}

void scrub_free(struct scrub *scrub)
{
    file_unref(scrub->file);
    scrub->file = NULL;
    epochs_free(&scrub->epochs);
}

/* Where a segment's part of the log begins: what was deleted in front of it may rot. */
static int64_t first_pos(struct plog *log, struct segment *segment)
{
    int64_t pos;
    int32_t size;
    return log->start_offset <= segment->base || plog_locate(log, segment, log->start_offset, &pos, &size)
               ? 0
               : pos;
}

bool scrub_seeks_start(const struct scrub *scrub, const struct plog *log)
{
    return !scrub->file && log->start_offset > log->segments.items[plog_segment_at(log, scrub->next)]->base;
}

/*
 * In the place of a file that is gone: this one is damaged, and can be mended. An empty one would pass for
 * the work of compaction after a restart.
 */
static enum err put_stump(struct plog *log, struct segment *segment)
{
    segment_close_files(segment);
    enum err err = log->disk->ops->open(log->disk, segment->path, FILE_CREATE, &segment->file);
    if (err)
        return err;
    log->names_unsynced = true;
    vec_push(&log->dirty, file_ref(segment->file));
    return segment->file->ops->truncate(segment->file, segment->size > 0);
}

/* A file of its own: the log's are kept open as long as they are in use, and there may be many. */
static enum err open_segment(struct scrub *scrub, struct plog *log, struct segment *segment)
{
    int flags = FILE_READ_ONLY | FILE_PASSING | (scrub->fresh ? FILE_FRESH : 0);
    enum err err = log->disk->ops->open(log->disk, segment->path, flags, &scrub->file);
    if (err == ERR_MISSING && scrub->replicated && segment != plog_active(log) &&
        !(err = put_stump(log, segment)))
        err = log->disk->ops->open(log->disk, segment->path, flags, &scrub->file);
    return err;
}

static bool take_segment(struct scrub *scrub, struct plog *log)
{
    size_t number = plog_segment_at(log, scrub->next);
    struct segment *segment = log->segments.items[number];
    if (scrub->next >= scrub->limit || scrub->next >= log->end_offset)
        return false;
    scrub->err = open_segment(scrub, log, segment);
    if (scrub->err) {
        scrub->file = NULL;
        return false;
    }
    scrub->end = number + 1 < log->segments.count ? log->segments.items[number + 1]->base : log->end_offset;
    scrub->next = scrub->end;
    scrub->size = segment->size;
    scrub->cuts = log->cuts;
    scrub->swaps = log->swaps;
    scrub->known = log->rotten.count;
    scrub->at = scrub->before =
        (struct rot){.base = segment->base, .pos = first_pos(log, segment), .offset = segment->base};
    scrub->rotten = false;
    for (size_t i = 0; i < log->epochs.list.count; i++)
        vec_push(&scrub->epochs.list, log->epochs.list.items[i]);
    return true;
}

static bool is_known(const struct plog *log, const struct rot *rot)
{
    for (size_t i = 0; i < log->rotten.count; i++)
        if (log->rotten.items[i].base == rot->base && log->rotten.items[i].pos == rot->pos)
            return true;
    return false;
}

static const struct rot *note_rot(struct plog *log, const struct rot *rot)
{
    if (is_known(log, rot))
        return NULL;
    vec_push(&log->rotten, *rot);
    return &vec_last(&log->rotten);
}

bool scrub_next(struct scrub *scrub, struct plog *log, const struct rot **found)
{
    size_t number = plog_segment_at(log, scrub->at.base);
    bool changed = scrub->cuts != log->cuts || scrub->swaps != log->swaps ||
                   scrub->known > log->rotten.count || log->segments.items[number]->base != scrub->at.base;
    *found = NULL;
    if (scrub->err)
        return false;
    if (scrub->file && !scrub->rotten && scrub->at.pos < scrub->size)
        return true;
    /* Whole batches may be missing at its end. */
    if (scrub->file && !changed && !scrub->rotten && scrub->at.offset < scrub->end)
        scrub->rotten = scrub->end > plog_sparse_end(log) || plog_is_torn(log, number, scrub->at.offset);
    if (scrub->file && scrub->rotten && changed)
        scrub->next = scrub->at.base > log->start_offset ? scrub->at.base : log->start_offset;
    else if (scrub->file && scrub->rotten)
        *found = note_rot(log, &scrub->at);
    scrub_free(scrub);
    return take_segment(scrub, log);
}

/* ---- on any thread ---- */

/*
 * Offset and epoch stand in front of what the checksum covers. An offset that has become too large looks like
 * a gap, which compaction may have left, until the next batch begins before it.
 */
static bool is_in_order(struct scrub *scrub, const struct record_batch *batch)
{
    int32_t epoch = epochs_at(&scrub->epochs, batch_last_offset(batch));
    if (has_bug(BUG_GAP_IS_CORRUPT) && batch->base_offset > scrub->at.offset)
        return false;
    if (batch->base_offset >= scrub->at.offset)
        return batch_next_offset(batch) <= scrub->end && (epoch < 0 || epoch == batch->leader_epoch);
    if (scrub->before.offset < scrub->at.offset)
        scrub->at = scrub->before;
    return false;
}

void scrub_work(struct scrub *scrub)
{
    struct batch_scan scan;
    struct record_batch batch;
    int64_t from = scrub->at.pos;
    enum err err = OK;
    scan_init(&scan, scrub->file, from, scrub->size, true);
    while (!err && scan.pos < scan.end && scan.pos - from < WORK_BYTES) {
        err = scan_next(&scan, &batch);
        if (!err && !is_in_order(scrub, &batch))
            err = ERR_CORRUPT;
        if (err)
            break;
        bool gap = batch.base_offset > scrub->at.offset;
        if (gap)
            scrub->before = scrub->at;
        scrub->at.pos = scan.pos;
        scrub->at.offset = batch_next_offset(&batch);
        if (!gap)
            scrub->before = scrub->at;
    }
    scrub->moved = scan.pos - from;
    scrub->err = err == ERR_IO ? ERR_IO : OK;
    scrub->rotten = err && err != ERR_IO;
    scan_free(&scan);
}

/* ---- mending ---- */

struct gap { /* What the good batches around the rotten ones leave free. */
    struct plog *log;
    struct file *file;
    int64_t pos, size; /* Of the first one; of the segment. */
    int64_t end;       /* Offset behind the segment. */
    bool dense;        /* Compaction has never been here, nor where this log was copied from. */
};

/* Is the batch that stands there, rotten as it is, the same as the good one? */
static enum err compare(const struct gap *gap, const struct record_batch *good, bool *same)
{
    struct buf bytes = {0};
    size_t size = (size_t)good->size, got;
    buf_reserve(&bytes, size);
    enum err err = gap->file->ops->read(gap->file, gap->pos, bytes.data, size, &got);
    *same = !err && got == size &&
            (get_be32(bytes.data + BATCH_CRC_AT) == good->crc ||
             memcmp(bytes.data + BATCH_ATTRIBUTES_AT, good->data + BATCH_ATTRIBUTES_AT,
                    size - BATCH_ATTRIBUTES_AT) == 0);
    buf_free(&bytes);
    return err;
}

/* Does something begin at `pos` that may follow on `next`? */
static bool goes_on(const struct gap *gap, int64_t pos, int64_t next, bool dense)
{
    struct batch_scan scan;
    struct record_batch batch;
    if (pos == gap->size)
        return next == gap->end || (!dense && next < gap->end && gap->end <= gap->log->gaps_end);
    scan_init(&scan, gap->file, pos, gap->size, false);
    bool good = !scan_next(&scan, &batch) && batch.base_offset >= next && batch.base_offset < gap->end &&
                (!dense || batch.base_offset == next);
    scan_free(&scan);
    return good;
}

struct patch {    /* What of another replica's batches goes into a gap. */
    size_t size;  /* From their beginning. */
    int64_t next; /* Offset behind them. */
    bool closes;  /* Nothing is left of the gap. */
};

static enum err fill(const struct gap *gap, const uint8_t *data, size_t size, struct patch *patch)
{
    struct record_batch batch;
    enum err err;
    bool guessed = false;
    while (!(err = batch_view(data + patch->size, size - patch->size, &batch))) {
        bool whole = batch.base_offset == patch->next && batch.count == (int64_t)batch.last_offset_delta + 1;
        bool same = (gap->dense && whole) || has_bug(BUG_MENDED_BLINDLY);
        if (!batch_crc_ok(&batch))
            return ERR_CORRUPT;
        if (batch.base_offset < patch->next ||
            batch.leader_epoch != epochs_at(&gap->log->epochs, batch_last_offset(&batch)) ||
            gap->pos + (int64_t)patch->size + batch.size > gap->size)
            return ERR_INVALID;
        if (!same && patch->size == 0)
            err = compare(gap, &batch, &same);
        /* Behind one that is the same, others that compaction has not touched are if all fits to the byte. */
        if (!same && patch->size > 0 && whole && !(batch.attributes & BATCH_DELETE_HORIZON))
            same = guessed = true;
        if (err || !same)
            return err ? err : ERR_INVALID;
        patch->size += (size_t)batch.size;
        patch->next = batch_next_offset(&batch);
        patch->closes = goes_on(gap, gap->pos + (int64_t)patch->size, patch->next, gap->dense || guessed);
        if (patch->closes)
            return OK;
    }
    /* With offsets or bytes used up and the others not, no further batches can make it fit. */
    if (err != ERR_RANGE || guessed || patch->next >= gap->end ||
        gap->pos + (int64_t)patch->size == gap->size)
        return ERR_INVALID;
    return patch->size ? OK : ERR_RANGE;
}

enum err plog_mend(struct plog *log, const struct rot *rot, const uint8_t *data, size_t size, bool *all)
{
    size_t number = plog_segment_at(log, rot->offset);
    struct segment *segment = log->segments.items[number];
    bool last = number + 1 == log->segments.count;
    struct gap gap = {.log = log,
                      .pos = rot->pos,
                      .size = segment->size,
                      .end = last ? log->end_offset : log->segments.items[number + 1]->base,
                      .dense = !log->config.compact && plog_sparse_end(log) == 0};
    struct patch patch = {.next = rot->offset};
    if (!is_known(log, rot) || segment->base != rot->base)
        return ERR_MISSING;
    enum err err = segment_file(segment, false, &gap.file);
    if (!err)
        err = fill(&gap, data, size, &patch);
    if (!err)
        err = gap.file->ops->write(gap.file, rot->pos, data, patch.size);
    if (err)
        return err;
    vec_push(&log->dirty, file_ref(gap.file));
    log->dirty_end = gap.end > log->dirty_end ? gap.end : log->dirty_end;
    const struct rot rest = {.base = rot->base, .pos = rot->pos + (int64_t)patch.size, .offset = patch.next};
    plog_forget_rot(log, rot->offset, patch.next);
    if (!patch.closes) /* At once, or readers would get it until it is found again. */
        note_rot(log, &rest);
    *all = patch.closes;
    if (patch.closes && segment->flawed) {
        segment->flawed = false;
        err = segment_repair_index(segment, log->config.index_interval_bytes);
    }
    return err == ERR_IO ? err : OK; /* More damage is for scrubbing to find. */
}

static enum err copy_file(struct file *from, int64_t size, struct file *to)
{
    struct buf bytes = {0};
    size_t got = 0;
    enum err err = to->ops->truncate(to, 0);
    buf_reserve(&bytes, SCAN_WINDOW);
    for (int64_t pos = 0; pos < size && !err; pos += (int64_t)got) {
        err = from->ops->read(from, pos, bytes.data,
                              size - pos < SCAN_WINDOW ? (size_t)(size - pos) : SCAN_WINDOW, &got);
        if (!err)
            err = got ? to->ops->write(to, pos, bytes.data, got) : ERR_CORRUPT;
    }
    buf_free(&bytes);
    return err ? err : to->ops->sync(to);
}

enum err plog_put_back(struct plog *log, struct segment *segment)
{
    struct disk *disk = log->disk;
    struct file *copy;
    char path[SEGMENT_PATH_MAX];
    segment_path(segment, ".log.cleaned", path); /* Half of one would pass for a log that ends there. */
    enum err err = disk->ops->open(disk, path, FILE_CREATE, &copy);
    if (err)
        return err;
    err = copy_file(segment->file, segment->size, copy);
    if (!err)
        err = disk->ops->rename(disk, path, segment->path);
    if (err) {
        file_unref(copy);
        disk->ops->remove(disk, path);
        return err;
    }
    file_unref(segment->file);
    segment->file = copy;
    log->names_unsynced = true;
    return disk->ops->sync_dir(disk, log->dir);
}
