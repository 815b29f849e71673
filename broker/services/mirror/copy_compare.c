/*
 * copy_compare.c - COMPARE: does the source have the same records as this log? See copy.h.
 *
 * WHY. A source that was restored from a backup writes other records at the same offsets, in the same epoch.
 * Only the batches show that. Logs that agree on a batch agree on all before it, so the last one is enough.
 *
 * If the source has compacted that batch, the copy searches backwards for the source's last batches before
 * this log's end, in steps that double, and then by bisection.
 *
 * LIMITS. A search takes at most two requests for each bit of an offset. Up to COMPARED_MAX batches of a
 * response are compared.
 */
#include "broker/services/mirror/copy.h"

#include "broker/core/replica/tiered.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum { COMPARED_MAX = 16, FIRST_STEP = 16 };

static bool is_uncompacted(const struct record_batch *batch)
{
    return batch->count == batch->last_offset_delta + 1 && !(batch->attributes & BATCH_DELETE_HORIZON);
}

/* Compaction, on either side, changes the records of a batch but not its place or its producer. */
static bool is_same_batch(const struct record_batch *ours, const struct record_batch *theirs)
{
    if (batch_is_filler(ours) ||
        (ours->count == 0 && ours->producer_id < 0)) /* It may only mark the end of a gap. */
        return batch_next_offset(ours) == batch_next_offset(theirs);
    return ours->base_offset == theirs->base_offset && ours->last_offset_delta == theirs->last_offset_delta &&
           (theirs->leader_epoch < 0 || ours->leader_epoch == theirs->leader_epoch) &&
           ours->producer_id == theirs->producer_id &&
           (!is_uncompacted(ours) || !is_uncompacted(theirs) || ours->crc == theirs->crc);
}

/* The last batch is only in the remote store, so it is compared with what the metadata says of it. */
static bool ends_remote_segment(const struct remote_segment *head, const struct record_batch *theirs)
{
    return batch_next_offset(theirs) == head->end && theirs->max_timestamp <= head->max_timestamp &&
           (theirs->leader_epoch < 0 || theirs->leader_epoch == head->last_epoch);
}

/* Reads the batch that has `offset`, or the next one. */
static enum err read_batch(struct plog *log, int64_t offset, struct buf *bytes, struct record_batch *batch)
{
    struct plog_want want = {offset, log->end_offset, BATCH_HEADER, true, false};
    enum err err = plog_read_into(log, &want, bytes);
    return err ? err : batch_view(bytes->data, bytes->size, batch);
}

static enum err compare_last(const struct partition *partition, const struct record_batch *theirs, bool *same)
{
    struct plog *log = partition->log;
    if (log->start_offset == log->end_offset) {
        *same = ends_remote_segment(&partition->tier->state.head, theirs);
        return OK;
    }

    struct record_batch ours;
    struct buf bytes = {0};
    enum err err = read_batch(log, log->end_offset - 1, &bytes, &ours);

    *same = !err && (is_same_batch(&ours, theirs) || has_bug(BUG_SOURCE_UNCHECKED));
    buf_free(&bytes);
    return err;
}

/* Returns true if the batches are the same. Otherwise the copy retries or has failed. */
static bool take_result(struct mirror_copy *copy, enum err err, bool same, int64_t offset)
{
    if (err)
        copy_retry(copy, "cannot read offset %lld of this replica: %s", (long long)offset, err_text(err));
    else if (!same)
        copy_fail(
            copy,
            "the source has other records at offset %lld: it was truncated, or the topic was created again "
            "there. Promote it with --force, or delete it here",
            (long long)offset);
    return !err && same;
}

/* ---- earlier batches ---- */

/* Where either side has no record, compaction may have removed it, and that shows no difference. */
static bool agrees_on(struct mirror_copy *copy, const struct record_batch *theirs)
{
    struct plog *log = copy->partition->log;
    if (theirs->count == 0 || theirs->base_offset < log->start_offset)
        return true;

    struct record_batch ours;
    struct buf bytes = {0};
    enum err err = read_batch(log, theirs->base_offset, &bytes, &ours);
    bool overlaps =
        !err && ours.count > 0 && !batch_is_filler(&ours) && ours.base_offset < batch_next_offset(theirs);
    bool same = !overlaps || is_same_batch(&ours, theirs) || has_bug(BUG_SOURCE_UNCHECKED);
    buf_free(&bytes);
    return take_result(copy, err, same, theirs->base_offset);
}

int64_t copy_compare_offset(const struct mirror_copy *copy)
{
    const struct compare_search *search = &copy->earlier;
    if (search->asks_end)
        return copy->partition->log->end_offset;
    if (search->step == 0)
        return copy->partition->log->end_offset - 1;

    verify(search->low < search->high);
    int64_t half = (search->high - search->low + 1) / 2;
    return search->high - min_of(search->step, half);
}

static void end_search_if_done(struct mirror_copy *copy)
{
    if (copy->earlier.low < copy->earlier.high)
        return;

    copy->earlier = (struct compare_search){0};
    copy->step = STEP_FETCH;
}

/* The source has no record from `high` up to this log's end. */
static void begin_search(struct mirror_copy *copy, int64_t high)
{
    int64_t start = copy->partition->log->start_offset;
    int64_t low = max_of(copy->source_start, start);
    copy->earlier = (struct compare_search){.low = low, .high = high, .step = FIRST_STEP};
    end_search_if_done(copy);
}

static void continue_search(struct mirror_copy *copy, struct bytes rest)
{
    struct compare_search *search = &copy->earlier;
    struct record_batch batch, last[COMPARED_MAX];
    int64_t asked = copy_compare_offset(copy), next = asked;
    size_t count = 0;
    bool reaches_high = false;
    while (!reaches_high && source_next_batch(&rest, INT64_MAX, &batch)) {
        reaches_high = batch.base_offset >= search->high;
        if (!reaches_high && batch_next_offset(&batch) > next) {
            last[count++ % COMPARED_MAX] = batch;
            next = batch_next_offset(&batch);
        }
    }
    if (count == 0 && !reaches_high) {
        copy_retry(copy, "the source sent no valid batch for offset %lld", (long long)asked);
        return;
    }

    for (size_t i = count > COMPARED_MAX ? count - COMPARED_MAX : 0; i < count; i++)
        if (!agrees_on(copy, &last[i % COMPARED_MAX]))
            return;

    if (count == 0) {
        search->high = asked;
        search->step = search->step < INT64_MAX / 2 ? 2 * search->step : search->step;
    } else {
        search->low = reaches_high ? search->high : next;
    }
    end_search_if_done(copy);
}

/* ---- a response ---- */

bool copy_compare(struct mirror_copy *copy, const struct records *records)
{
    const struct plog *log = copy->partition->log;
    verify(copy->step == STEP_COMPARE);
    if (copy->earlier.step) {
        continue_search(copy, (struct bytes){records->data, records->size});
        return false;
    }

    /* It stays in this step; what is wrong with the batch is told by the append. */
    struct record_batch theirs;
    if (batch_view(records->data, (size_t)records->size, &theirs) || !batch_crc_ok(&theirs) ||
        batch_next_offset(&theirs) < log->end_offset)
        return true;

    bool same = true;
    bool both_have_it =
        theirs.base_offset < log->end_offset && partition_start_offset(copy->partition) < log->end_offset;
    enum err err = both_have_it ? compare_last(copy->partition, &theirs, &same) : OK;
    if (!take_result(copy, err, same, log->end_offset - 1))
        return false;

    if (!both_have_it)
        begin_search(copy, log->end_offset - 1);
    else if (theirs.count == 0)
        begin_search(copy, theirs.base_offset);
    else
        copy->step = STEP_FETCH;
    return copy->step == STEP_FETCH;
}
