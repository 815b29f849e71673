/*
 * table_mirrored.c - W1 for the offsets that a mirror has copied from the source of source.h; see table.h.
 *
 * A row has to be a committed record in some history of the source. A record needs a row if all histories
 * have it, and the source has not deleted it.
 */
#include "tests/sim/excuses.h"
#include "tests/sim/table/table.h"

static bool is_committed_in(const struct source_partition *source, const struct source_batch *batch,
                            uint32_t history)
{
    if (batch->marker || !(batch->histories & history))
        return false;

    const struct source_batch *marker = batch->transactional ? source_marker(source, batch, history) : NULL;
    return !batch->transactional || (marker && marker->commit);
}

/* Returns a bit for each history in which the batch has committed records. */
static uint32_t committing_histories(const struct source_partition *source, const struct source_batch *batch)
{
    uint32_t histories = 0;
    for (uint32_t bit = 1; bit && bit <= source->history; bit <<= 1)
        if (is_committed_in(source, batch, bit))
            histories |= bit;
    return histories;
}

static bool needs_row(const struct source_partition *source, const struct source_batch *batch, int64_t offset)
{
    bool is_kept = !batch->removed && (batch->kept >> (offset - batch->base) & 1);
    if (!is_kept || offset < source->highest_start || !committing_histories(source, batch))
        return false;

    return !excused(committing_histories(source, batch) != 2 * source->history - 1,
                    "W1: a mirrored record is not committed in every history of the source") &&
           !excused(source->topic->policy == SOURCE_COMPACTS, "W1: a mirrored topic is compacted") &&
           !excused(batch->transactional && source->topic->forced,
                    "W1: a forced promotion may have aborted a transaction");
}

bool table_mirrored_allows(const struct source_partition *source, int64_t offset, bool has_row)
{
    for (size_t i = 0; i < source->all.count; i++) {
        const struct source_batch *batch = source->all.items[i];
        if (offset < batch->base || offset >= batch->next)
            continue;

        if (has_row ? committing_histories(source, batch) != 0 : needs_row(source, batch, offset))
            return has_row;
    }
    return !has_row;
}

int64_t table_mirrored_next(const struct source_partition *source, int64_t offset)
{
    int64_t next = INT64_MAX;
    for (size_t i = 0; i < source->all.count && next > offset; i++)
        if (source->all.items[i]->next > offset && source->all.items[i]->base < next)
            next = source->all.items[i]->base;
    return next > offset ? next : offset;
}
