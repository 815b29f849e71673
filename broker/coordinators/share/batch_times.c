/* batch_times.c - see batch_times.h. */
#include "broker/coordinators/share/batch_times.h"

#include "broker/coordinators/share/share_waits.h"
#include "common/bugs.h"
#include "common/check.h"
#include "common/minmax.h"
#include "protocol/record_iter.h"

/* A producer may send any timestamp. This one is never reached, and leaves room for a delay. */
#define TIMESTAMP_MAX ((int64_t)1 << 60)

static int64_t rounded(int64_t timestamp)
{
    return wait_round_up(min_of(timestamp, TIMESTAMP_MAX));
}

bool batch_is_due(const struct record_batch *header, int64_t timestamp_max)
{
    int64_t latest = has_bug(BUG_DELAY_BY_FIRST) ? header->base_timestamp : header->max_timestamp;
    return latest < 0 || latest <= timestamp_max;
}

bool batch_has_one_time(const struct record_batch *header)
{
    return header->count == 1 || (header->attributes & BATCH_APPEND_TIME);
}

void batch_times_of_header(const struct record_batch *header, struct batch_times *times)
{
    times->first = header->base_offset;
    times->last = batch_last_offset(header);
    times->ranges.count = 0;
    if (header->max_timestamp >= 0)
        vec_push(&times->ranges,
                 ((struct share_delayed){times->first, times->last, rounded(header->max_timestamp)}));
}

/* false: there is no room for it. An offset that compaction has removed joins the range around it. */
static bool add_record(struct batch_times *times, const struct record *record, bool follows_range)
{
    int64_t timestamp = rounded(record->timestamp);
    if (follows_range && vec_last(&times->ranges).timestamp == timestamp) {
        vec_last(&times->ranges).last = record->offset;
        return true;
    }
    if (times->ranges.count == SHARE_UNFINISHED_MAX)
        return false;

    vec_push(&times->ranges, ((struct share_delayed){record->offset, record->offset, timestamp}));
    return true;
}

/* false: the records are malformed. */
static bool add_records(struct record_iter *iter, struct batch_times *times)
{
    struct record record;
    bool follows_range = false;

    for (int64_t before = -1; record_next(iter, &record); before = record.offset) {
        if (record.offset <= before)
            return false;

        bool counts = record.offset >= times->first && record.timestamp >= 0;
        if (counts && !add_record(times, &record, follows_range)) {
            times->last = record.offset - 1;
            break;
        }
        follows_range = counts;
    }
    return !iter->in.bad;
}

enum err batch_times_read(const struct record_batch *batch, const struct times_want *want,
                          struct batch_times *times)
{
    struct record_iter iter;
    if (!batch_crc_ok(batch))
        return ERR_CORRUPT;

    times->first = max_of(want->from, batch->base_offset);
    times->last = batch_last_offset(batch);
    times->ranges.count = 0;

    bool is_last_try = want->unpacked_max >= BATCH_UNPACKED_MAX;
    enum err err = is_last_try ? record_iter_init_within(&iter, batch, want->record_max)
                               : record_iter_init(&iter, batch, want->unpacked_max);
    bool is_read = !err && add_records(&iter, times);
    record_iter_free(&iter);

    if (err == ERR_LIMIT && !is_last_try)
        return ERR_LIMIT;
    if (!is_read)
        batch_times_of_header(batch, times);
    return OK;
}

enum err batch_times_load(const struct times_source *source, const struct times_want *want,
                          struct batch_times *times)
{
    size_t size = (size_t)source->header.size, got = 0;
    uint8_t *data = mem_alloc(size);
    struct record_batch batch;

    enum err err = source->file->ops->read(source->file, source->pos, data, size, &got);
    if (!err && (batch_view(data, got, &batch) || batch.base_offset != source->header.base_offset ||
                 batch.last_offset_delta != source->header.last_offset_delta))
        err = ERR_CORRUPT;
    if (!err)
        err = batch_times_read(&batch, want, times);

    mem_free(data);
    return err;
}

/* ---- the job ---- */

/* It frees itself, which may be after its reader or the node has ended. */
struct times_job {
    struct job job;
    struct times_reader *reader; /* NULL: nobody wants the result. */
    struct times_source source;
    struct times_want want;
    enum err err;
    struct batch_times times;
};

static void load(struct job *job)
{
    struct times_job *self = container_of(job, struct times_job, job);
    self->err = batch_times_load(&self->source, &self->want, &self->times);
}

static void on_loaded(struct job *job)
{
    struct times_job *self = container_of(job, struct times_job, job);
    struct times_reader *reader = self->reader;
    file_unref(self->source.file);

    if (reader) {
        vec_free(&reader->times.ranges);
        *reader = (struct times_reader){.done = reader->done,
                                        .has_result = true,
                                        .base_offset = self->source.header.base_offset,
                                        .crc = self->source.header.crc,
                                        .err = self->err,
                                        .times = self->times};
        reader->done(reader);
    } else {
        vec_free(&self->times.ranges);
    }
    mem_free(self);
}

bool times_reader_has(const struct times_reader *reader, const struct record_batch *header, int64_t from)
{
    if (!reader->has_result || reader->base_offset != header->base_offset || reader->crc != header->crc)
        return false;
    return reader->err || (from >= reader->times.first && from <= reader->times.last);
}

void times_reader_start(struct times_reader *reader, struct env *env, const void *lane,
                        const struct times_source *source, struct times_want want)
{
    verify(reader->done != NULL);
    if (reader->job)
        return;

    reader->job = mem_alloc(sizeof *reader->job);
    *reader->job = (struct times_job){.job = {.work = load, .done = on_loaded, .lane = lane},
                                      .reader = reader,
                                      .source = *source,
                                      .want = want};
    file_ref(source->file);
    env->ops->submit(env, &reader->job->job);
}

void times_reader_clear(struct times_reader *reader)
{
    if (reader->job)
        reader->job->reader = NULL;

    vec_free(&reader->times.ranges);
    *reader = (struct times_reader){.done = reader->done};
}
