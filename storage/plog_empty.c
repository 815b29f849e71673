/* plog_empty.c - see plog_empty.h. */
#include "storage/plog_empty.h"

#include "common/minmax.h"
#include "storage/proof.h"

enum { RUNS_MAX = 64 };

/* ---- a data batch in the place of an empty marker ---- */

struct memory_file {
    struct file file;
    struct buf bytes;
};

static const uint8_t *memory_bytes(struct file *file)
{
    return container_of(file, struct memory_file, file)->bytes.data;
}

static void memory_close(struct file *file)
{
    struct memory_file *memory = container_of(file, struct memory_file, file);
    buf_free(&memory->bytes);
    mem_free(memory);
}

/* The outcome of its transaction is unknown. The producer stays, since a mirror knows the batch by it. */
static void replace_marker(const struct record_batch *marker, struct plog_slice *slice)
{
    static const struct file_ops send_only = {.bytes = memory_bytes, .close = memory_close};
    struct memory_file *memory = mem_zalloc(sizeof *memory);
    memory->file = (struct file){.ops = &send_only, .refs = 1};
    batch_rewrite(marker,
                  &(struct batch_change){.base_timestamp = -1, .max_timestamp = marker->max_timestamp},
                  &memory->bytes);

    file_unref(slice->file);
    slice->file = &memory->file;
    slice->pos = 0;
    slice->size = BATCH_HEADER;
}

/* ---- skipping ---- */

/* `proof` is NULL for remote batches, which were checked when they were downloaded. */
static bool next_is_empty(struct batch_scan *scan, struct proof *proof, struct record_batch *batch)
{
    scan->whole = false;
    if (scan_next(scan, batch) || batch->size != BATCH_HEADER || batch->count != 0)
        return false;
    if (!proof)
        return true;

    /* A damaged offset would make the reader miss records. */
    scan->pos -= BATCH_HEADER;
    scan->whole = true;
    return proof_next(proof, scan, batch) == OK;
}

int64_t plog_skip_empty(const struct plog *log, int64_t offset, int64_t limit, struct plog_slice *slice)
{
    enum { STEP_BYTES = EMPTY_BATCHES_PER_STEP * BATCH_HEADER };
    verify(slice->size > 0);
    bool remote = slice_is_in_memory(slice);
    int64_t left = remote ? slice->file->ops->size(slice->file) - slice->pos : slice->backlog;
    struct plog_slice step = *slice;
    step.size = left < STEP_BYTES ? (int32_t)left : STEP_BYTES;

    struct proof proof = {0};
    struct batch_scan scan;
    if (!remote)
        proof_begin(&proof, log, offset, &step);
    scan_init(&scan, step.file, step.pos, step.pos + step.size, false);

    struct record_batch batch;
    int64_t next = offset;
    bool empty;
    while ((empty = next_is_empty(&scan, remote ? NULL : &proof, &batch)) &&
           batch_next_offset(&batch) < limit)
        next = batch_next_offset(&batch);
    if (empty && next == offset && batch_is_empty_marker(&batch))
        replace_marker(&batch, slice);

    scan_free(&scan);
    proof_free(&proof);
    return next;
}

/* ---- runs that were skipped before ---- */

void plog_note_empty_run(struct plog *log, int64_t from, int64_t to)
{
    verify(from < to);
    struct empty_run merged = {from, to, log->cuts};
    size_t kept = 0;
    for (size_t i = 0; i < log->empty_runs.count; i++) {
        struct empty_run run = log->empty_runs.items[i];
        if (run.cuts != log->cuts)
            continue;
        if (run.to < from || run.from > to) {
            log->empty_runs.items[kept++] = run;
            continue;
        }
        merged.from = min_of(run.from, merged.from);
        merged.to = max_of(run.to, merged.to);
    }

    log->empty_runs.count = kept;
    if (kept == RUNS_MAX)
        vec_remove(&log->empty_runs, 0);
    vec_push(&log->empty_runs, merged);
}

int64_t plog_empty_run_end(const struct plog *log, int64_t offset)
{
    for (size_t i = 0; i < log->empty_runs.count; i++) {
        const struct empty_run *run = &log->empty_runs.items[i];
        if (run->cuts == log->cuts && run->from <= offset && offset < run->to)
            return run->to;
    }
    return offset;
}

/* ---- empty markers after a slice's first batch ---- */

bool plog_may_have_empty_marker(const struct plog *log, int64_t base)
{
    const struct segment *segment = plog_active(log);
    if (segment->base != base)
        segment = log->segments.items[plog_segment_at(log, base)];

    bool compacted = log->config.compact || base < plog_sparse_end(log);
    return segment->has_empty_marker || (compacted && !segment->all_noted);
}

void slice_find_empty(struct plog_slice *slice)
{
    const uint8_t *data = slice->file->ops->bytes(slice->file) + slice->pos;
    struct record_batch batch;
    for (int32_t at = 0; at < slice->size; at += batch.size) {
        if (batch_view(data + at, (size_t)(slice->size - at), &batch))
            return;
        if (at == 0)
            slice->begins_empty = batch.size == BATCH_HEADER;
        else if (batch_is_empty_marker(&batch))
            slice->size = at;
    }
}
