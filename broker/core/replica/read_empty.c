/*
 * read_empty.c - keeps batches without records from consumers that would fail on them; see partition.h.
 *
 * WHY. librdkafka takes a response without a record for a sign that the record is too large, and fails at
 * about the eleventh. With read_committed, kafka-python and aiokafka fail at a control batch without its
 * record. So:
 *
 * - A slice begins with a batch that has records, or else with the last batch that the consumer may see.
 * - It ends before an empty marker. In a local slice its proof finds that place, on a background thread.
 * - An empty marker that is the last batch is sent as an empty data batch.
 *
 * A run of empty batches can be of any length. A read skips a bounded part of it, the log remembers how far
 * that came, and the reader is woken as if it had waited for the disk.
 */
#include "broker/core/replica/partition.h"

#include "common/minmax.h"
#include "storage/plog_empty.h"

enum { STEPS_PER_READ = 8 };

static void read_and_look(struct partition *partition, const struct read_want *want, int64_t now_ms,
                          struct read_result *result)
{
    partition_read(partition, want, now_ms, result);
    if (result->remote && result->slice.size)
        slice_find_empty(&result->slice);
}

static void drop_records(struct read_result *result)
{
    file_unref(result->slice.file);
    result->slice = (struct plog_slice){0};
    result->unproved = false;
    vec_free(&result->aborted);
}

static int64_t limit_of(const struct read_want *want, const struct read_result *result)
{
    return want->committed_only ? result->stable_offset : result->high_watermark;
}

/* Reads from `offset`, up to which the log has no record since want->offset. */
static void read_after_run(struct partition *partition, const struct read_want *want, int64_t offset,
                           int64_t now_ms, struct read_result *result)
{
    struct read_want later = *want;
    later.last_epoch = -1; /* It was checked against the offset that the consumer asked for. */
    later.offset = -1;

    for (int step = 0; later.offset < offset; step++) {
        drop_records(result);
        if (step == STEPS_PER_READ) {
            result->cold = true;
            result->remote = false;
            partition_wake_readers_soon(partition);
            break;
        }
        later.offset = offset;
        read_and_look(partition, &later, now_ms, result);
        if (result->slice.begins_empty)
            offset = plog_skip_empty(partition->log, offset, limit_of(want, result), &result->slice);
    }

    /* What was skipped would have counted for fetch.min.bytes. */
    result->slice.goes_on |= result->slice.backlog > 0;
    if (!result->error && !result->slice.size && offset > want->offset)
        plog_note_empty_run(partition->log, want->offset, offset);
}

/* The consumer's own offset is checked without reading anything there, which may have left the cache. */
static void resume(struct partition *partition, const struct read_want *want, int64_t run_end, int64_t now_ms,
                   struct read_result *result)
{
    struct read_want nothing = *want;
    nothing.max_bytes = 0;
    nothing.whole_batch = false;
    partition_read(partition, &nothing, now_ms, result);
    if (result->error || !result->more)
        return;

    int64_t last = limit_of(want, result) - 1, offset = min_of(run_end, last);
    read_after_run(partition, want, max_of(offset, want->offset), now_ms, result);
}

static void begin(struct partition *partition, const struct read_want *want, int64_t now_ms,
                  struct read_result *result)
{
    read_and_look(partition, want, now_ms, result);
    if (!result->slice.begins_empty)
        return;

    int64_t next = plog_skip_empty(partition->log, want->offset, limit_of(want, result), &result->slice);
    if (next > want->offset)
        read_after_run(partition, want, next, now_ms, result);
}

void partition_read_records(struct partition *partition, const struct read_want *want, int64_t now_ms,
                            struct read_result *result)
{
    verify(want->replica_id == -1);
    int64_t run_end = partition->log ? plog_empty_run_end(partition->log, want->offset) : want->offset;
    if (run_end > want->offset)
        resume(partition, want, run_end, now_ms, result);
    else
        begin(partition, want, now_ms, result);

    if (!result->slice.size || slice_is_in_memory(&result->slice)) {
        result->unproved = false;
        return;
    }
    result->slice.ends_at_empty_marker = true;
    if (!result->unproved && plog_may_have_empty_marker(partition->log, result->slice.base))
        result->unproved = result->slice.trusted = true;
}
