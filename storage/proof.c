/* proof.c - see proof.h. */
#include "storage/proof.h"

enum { PLACE_BYTES = 64 * 1024 }; /* To look at the neighbours costs as much as to read so many. */

/* No further than scrubbing does: what is deleted may rot, and nobody mends it. */
static int64_t look_behind(const struct plog *log, const struct segment *segment, int64_t offset, int64_t pos)
{
    int64_t behind = segment_behind(segment, pos);
    if (log->start_offset <= segment->base)
        return behind;
    int64_t least = segment_floor(segment, log->start_offset);
    return offset <= log->start_offset ? pos : behind > least ? behind : least;
}

void proof_begin(struct proof *proof, const struct plog *log, int64_t offset, const struct plog_slice *slice)
{
    size_t number = plog_segment_at(log, slice->base);
    const struct segment *segment = log->segments.items[number];
    *proof = (struct proof){.file = file_ref(slice->file),
                            .offset = offset,
                            .start = log->start_offset,
                            .behind = look_behind(log, segment, offset, slice->pos),
                            .first = slice->pos,
                            .end = slice->pos + slice->size,
                            .good = slice->pos,
                            .size = segment->size,
                            .next = segment->base,
                            .ends_at_empty_marker = slice->ends_at_empty_marker,
                            .trusted = slice->trusted,
                            .limit = number + 1 < log->segments.count ? log->segments.items[number + 1]->base
                                                                      : log->end_offset};
    const struct epoch_start *starts = log->epochs.list.items;
    for (size_t i = 0; i < log->epochs.list.count && starts[i].offset < proof->limit; i++)
        if (i + 1 == log->epochs.list.count || starts[i + 1].offset > offset)
            vec_push(&proof->epochs.list, starts[i]);
}

void proof_free(struct proof *proof)
{
    file_unref(proof->file);
    epochs_free(&proof->epochs);
}

bool proof_is_light(const struct proof *proof)
{
    struct file *file = proof->file;
    int64_t end = proof->behind + SCAN_WINDOW < proof->size ? proof->behind + SCAN_WINDOW : proof->size;
    return proof->end - proof->behind <= SCAN_WINDOW / 2 && !file->ops->is_cold(file, proof->behind) &&
           !file->ops->is_cold(file, end - 1);
}

static enum err verdict(enum err err)
{
    return !err || err == ERR_IO ? err : ERR_CORRUPT;
}

struct before {  /* The batch in front of the slice. */
    int64_t pos; /* That of the slice: none is known. */
    int64_t next;
    bool fell; /* It begins too early. */
};

static enum err approach(const struct proof *proof, struct batch_scan *scan, struct before *before)
{
    struct record_batch batch;
    enum err err = OK;
    *before = (struct before){.pos = proof->first, .next = proof->next};
    while (scan->pos < proof->first && !(err = scan_next(scan, &batch)))
        *before = (struct before){scan->pos - batch.size, batch_next_offset(&batch),
                                  batch.base_offset < before->next};
    if (err || scan->pos != proof->first) { /* What is damaged there says nothing about this one. */
        *before = (struct before){.pos = proof->first};
        scan->pos = proof->first;
    }
    return err == ERR_IO ? err : OK;
}

/*
 * Offset and epoch of a batch that ends at `pos`, where the one before has ended at offset `next`. An offset
 * that has grown looks like a gap, which compaction may have left, but for the batch that follows.
 */
static enum err check_order(const struct proof *proof, const struct record_batch *batch, int64_t next,
                            int64_t pos)
{
    int32_t epoch = epochs_at(&proof->epochs, batch_last_offset(batch));
    if (batch->base_offset < next || batch_next_offset(batch) > proof->limit ||
        (epoch >= 0 && epoch != batch->leader_epoch))
        return ERR_CORRUPT;
    if (batch->base_offset == next || pos + BATCH_HEADER > proof->size)
        return OK;
    uint8_t header[BATCH_HEADER];
    struct record_batch following;
    size_t got;
    enum err err = proof->file->ops->read(proof->file, pos, header, sizeof header, &got);
    if (err || got < sizeof header)
        return err;
    err = batch_view(header, got, &following);
    return (!err || err == ERR_RANGE) && following.base_offset < batch_next_offset(batch) ? ERR_CORRUPT : OK;
}

/*
 * If its own offset has grown, or the one before claims less than it has, the reader would take the records
 * between for compacted. Only its checksum tells all of the latter: `thorough`.
 */
static enum err check_place(const struct proof *proof, bool thorough)
{
    struct batch_scan scan;
    struct record_batch batch;
    struct before before;
    scan_init(&scan, proof->file, proof->behind, proof->size, false);
    enum err err = approach(proof, &scan, &before);
    if (!err)
        err = scan_next(&scan, &batch);
    bool gap = !err && batch.base_offset > proof->offset && before.pos < proof->first;
    if (!err)
        err = gap && before.fell ? ERR_CORRUPT : check_order(proof, &batch, before.next, scan.pos);
    if (!err && gap && thorough && before.next > proof->start) {
        scan.pos = before.pos;
        scan.whole = true;
        err = scan_next(&scan, &batch);
    }
    scan_free(&scan);
    return verdict(err);
}

enum err proof_check_place(const struct proof *proof)
{
    return check_place(proof, false);
}

enum err proof_next(struct proof *proof, struct batch_scan *scan, struct record_batch *batch)
{
    *batch = (struct record_batch){0};
    bool first = proof->good == proof->first;
    int64_t left = proof->end - proof->good;
    enum err err = scan_next(scan, batch);
    if (err == ERR_RANGE && !first && (left < BATCH_HEADER || left < batch->size)) {
        proof->good = proof->end; /* If its length has rotted, that shows when it is asked for. */
        batch->size = 0;
        return OK;
    }
    if (!err)
        err = first ? check_place(proof, true) : check_order(proof, batch, proof->next, scan->pos);
    if (err)
        return verdict(err);
    proof->good = scan->pos;
    proof->next = batch_next_offset(batch);
    return OK;
}

/* What cannot be read passes, as it would without a proof. */
static void pass_next(struct proof *proof, struct batch_scan *scan, struct record_batch *batch)
{
    bool is_whole = scan_next(scan, batch) == OK;
    proof->good = is_whole ? scan->pos : proof->end;
    if (!is_whole)
        batch->size = 0;
}

static void work_on_batch(struct proof *proof, struct batch_scan *scan)
{
    struct record_batch batch;
    int64_t pos = proof->good;
    if (proof->trusted)
        pass_next(proof, scan, &batch);
    else
        proof->err = proof_next(proof, scan, &batch);

    bool is_marker = !proof->err && batch.size && batch_is_empty_marker(&batch);
    if (is_marker && proof->ends_at_empty_marker && pos > proof->first)
        proof->good = proof->end = pos;
}

bool proof_work(struct proof *proof, int64_t *bytes)
{
    struct batch_scan scan;
    int64_t from = proof->good;
    scan_init(&scan, proof->file, from, proof->end, !proof->trusted);
    do
        work_on_batch(proof, &scan);
    while (!proof->err && proof->good < proof->end && proof->good - from < *bytes);
    scan_free(&scan);
    *bytes -= proof->good - from + (from == proof->first ? PLACE_BYTES : 0);
    return !proof->err && proof->good < proof->end;
}
