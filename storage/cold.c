/* cold.c - see cold.h. */
#include "storage/cold.h"

#include "common/minmax.h"

enum { DATES_AT_ONCE = 32, SEARCH_BYTES_MAX = 8 << 20 };

static void add_twin(const struct plog *log, const struct segment *segment, struct cold *cold)
{
    struct segment *twin = segment_new(log->disk, log->dir, segment->base);
    twin->size = segment->size;
    twin->indexed = segment->indexed;
    vec_push(&cold->twins, twin);
}

static bool has_dates(const struct segment *segment)
{
    return segment->indexed || segment->dated;
}

/* Where a search by time ends. NULL: nowhere, or cold->twins have to tell first. */
static struct segment *find_by_time(const struct plog *log, int64_t timestamp, struct cold *cold)
{
    struct segment *latest = NULL;
    for (size_t i = 0; i < log->segments.count && cold->twins.count < DATES_AT_ONCE; i++) {
        struct segment *segment = log->segments.items[i];
        if (!has_dates(segment) && segment->unreadable)
            return NULL;
        if (!has_dates(segment))
            add_twin(log, segment, cold);
        else if (segment->max_timestamp >= timestamp &&
                 (!latest || segment->max_timestamp > latest->max_timestamp))
            latest = segment;
        if (latest && timestamp >= 0)
            break;
    }
    return cold->twins.count ? NULL : latest;
}

static void find_ranges(const struct segment *segment, const struct cold_want *want, struct cold_range out[2])
{
    if (want->offset >= 0) { /* All headers between two entries stand close behind the first. */
        int64_t first = segment_floor(segment, want->offset), last = segment_ceiling(segment, want->offset);
        out[0] = (struct cold_range){segment->base, first, first + SCAN_WINDOW + want->bytes};
        if (last + BATCH_HEADER > out[0].end)
            out[1] = (struct cold_range){segment->base, last, last + SCAN_WINDOW};
        return;
    }
    int64_t timestamp = want->timestamp < 0 ? segment->max_timestamp : want->timestamp;
    int64_t first = segment_floor(segment, segment_search_from(segment, timestamp)), end = segment->size;
    for (size_t i = segment->index.count; i > 2 && segment->index.items[i - 3].pos > first; i--)
        end = segment->index.items[i - 1].pos; /* It is three entries from there at most. */
    out[0] = (struct cold_range){segment->base, first, min_of(end, first + SEARCH_BYTES_MAX) + SCAN_WINDOW};
}

static bool is_cold(const struct segment *segment, struct cold_range range, struct cold_range read)
{
    struct file *file = segment->file;
    int64_t end = min_of(range.end, segment->size);
    if (range.base == read.base && range.pos >= read.pos && end <= read.end)
        return false;
    return range.pos < end && (file->ops->is_cold(file, range.pos) || file->ops->is_cold(file, end - 1));
}

bool cold_find(struct plog *log, const struct cold_want *want, struct cold *cold)
{
    if (!log->disk->may_wait)
        return false;
    *cold = (struct cold){.round = COLD_DATES, .index_interval = log->config.index_interval_bytes};
    const struct segment *segment = want->offset < 0
                                        ? find_by_time(log, want->timestamp, cold)
                                        : log->segments.items[plog_segment_at(log, want->offset)];
    if (!segment || segment->size == 0)
        return cold->twins.count > 0;
    if (!segment->file || !segment->indexed) {
        if (segment->unreadable) /* Each who asks gets his error at once. */
            return false;
        cold->round = COLD_SEGMENT;
        add_twin(log, segment, cold);
        return true;
    }
    find_ranges(segment, want, cold->ranges);
    if (!is_cold(segment, cold->ranges[0], want->read) && !is_cold(segment, cold->ranges[1], want->read))
        return false;
    /* Or who takes a little at a time would wait each time. */
    cold->ranges[0].end += SCAN_WINDOW + want->bytes;
    cold->round = COLD_RECORDS;
    cold->file = file_ref(segment->file);
    return true;
}

bool cold_find_dirty(struct plog *log, struct cold *cold)
{
    const struct plog_config *config = &log->config;
    if (!log->disk->may_wait ||
        (config->min_compaction_lag_ms == 0 && config->max_compaction_lag_ms == INT64_MAX))
        return false;
    *cold = (struct cold){.round = COLD_DATES, .index_interval = config->index_interval_bytes};
    size_t first = plog_segment_at(log, log->clean_offset);
    for (size_t i = first; i < log->segments.count && cold->twins.count < DATES_AT_ONCE; i++)
        if (!has_dates(log->segments.items[i]) && !log->segments.items[i]->unreadable)
            add_twin(log, log->segments.items[i], cold);
    return cold->twins.count > 0;
}

/* The last segment's indexes are in no file. */
static void copy_indexes(const struct segment *segment, struct segment *twin)
{
    for (size_t i = 0; i < segment->index.count; i++)
        vec_push(&twin->index, segment->index.items[i]);
    twin->max_timestamp = segment->max_timestamp;
    twin->max_timestamp_offset = segment->max_timestamp_offset;
    twin->flawed = segment->flawed;
}

/* Records without a time go by their file's, which is left to retention. */
static bool is_old(const struct cold *cold, const struct segment *segment)
{
    return segment->max_timestamp >= 0 && segment->max_timestamp < cold->old_ms;
}

bool cold_find_old(struct plog *log, int64_t wall_ms, struct cold *cold)
{
    const struct plog_config *config = &log->config;
    if (!log->disk->may_wait || !config->remove || config->retention_ms < 0)
        return false;
    *cold = (struct cold){.round = COLD_AGES,
                          .index_interval = config->index_interval_bytes,
                          .old_ms = wall_ms - config->retention_ms};
    int64_t rest = plog_size(log);
    for (size_t i = 0; i < log->segments.count && cold->twins.count < DATES_AT_ONCE; i++) {
        const struct segment *segment = log->segments.items[i];
        rest -= segment->size;
        bool goes_anyway = config->retention_bytes >= 0 && rest >= config->retention_bytes;
        if (goes_anyway || segment->size == 0)
            continue;
        if (has_dates(segment) && !is_old(cold, segment))
            break;
        if (segment->age_warmed)
            continue;
        add_twin(log, segment, cold);
        if (segment->indexed)
            copy_indexes(segment, vec_last(&cold->twins));
    }
    return cold->twins.count > 0;
}

/* Up to the first that stays. What cannot be read is for the log to find out. */
static void read_ages(struct cold *cold)
{
    size_t count = 0;
    for (bool old = true; old && count < cold->twins.count; count++) {
        struct segment *twin = cold->twins.items[count];
        old = !segment_load_dates(twin, cold->index_interval) && is_old(cold, twin) &&
              !segment_check_age(twin, cold->index_interval);
        segment_close_files(twin);
        segment_forget_index(twin);
    }
    while (cold->twins.count > count)
        segment_free(cold->twins.items[--cold->twins.count]);
}

static enum err read_range(struct file *file, struct cold_range range, struct buf *bytes)
{
    enum err err = OK;
    size_t got = SCAN_WINDOW;
    buf_reserve(bytes, SCAN_WINDOW);
    for (int64_t pos = range.pos; pos < range.end && got == SCAN_WINDOW && !err; pos += SCAN_WINDOW)
        err = file->ops->read(file, pos, bytes->data, SCAN_WINDOW, &got);
    return err;
}

static enum err read_segment(struct segment *twin, struct buf *bytes)
{
    struct file *file;
    enum err err = segment_file(twin, false, &file);
    if (err || twin->indexed)
        return err;
    for (int i = 1; i < SEGMENT_FILES; i++) {
        bytes->size = 0;
        if (segment_read_beside(twin, segment_endings[i], bytes) == ERR_IO)
            break; /* Who loads it will find that out. */
    }
    return read_range(file, (struct cold_range){twin->base, 0, BATCH_HEADER}, bytes);
}

void cold_work(struct cold *cold)
{
    struct buf bytes = {0};
    if (cold->round == COLD_AGES) {
        read_ages(cold);
        return;
    }
    for (size_t i = 0; i < cold->twins.count && !cold->err; i++) {
        struct segment *twin = cold->twins.items[i];
        enum err err = cold->round == COLD_DATES ? segment_load_dates(twin, cold->index_interval)
                                                 : read_segment(twin, &bytes);
        twin->unreadable = err != OK;
        cold->err = err == ERR_IO || err_may_pass(err) ? err : OK;
        segment_close_files(twin);
    }
    for (size_t i = 0; cold->file && i < countof(cold->ranges) && !cold->err; i++)
        cold->err = read_range(cold->file, cold->ranges[i], &bytes);
    buf_free(&bytes);
}

/* Of many segments in many logs at a time: none keeps a descriptor for it. */
static enum err take_dates(const struct cold *cold, struct segment *segment)
{
    bool was_open = segment->file != NULL;
    enum err err = segment_load_dates(segment, cold->index_interval);
    if (!was_open)
        segment_close_files(segment);
    return err;
}

static enum err take_segment(const struct cold *cold, struct segment *segment)
{
    struct file *file;
    enum err err = segment_file(segment, false, &file);
    return err ? err : segment_load_index(segment, cold->index_interval);
}

bool cold_take(struct cold *cold, struct plog *log)
{
    for (size_t i = 0; i < cold->twins.count && !cold->err; i++) {
        const struct segment *twin = cold->twins.items[i];
        struct segment *segment = log->segments.items[plog_segment_at(log, twin->base)];
        if (segment->base != twin->base)
            continue;
        if (cold->round == COLD_AGES) {
            segment->age_warmed = take_dates(cold, segment) || is_old(cold, segment);
            continue;
        }
        enum err err = twin->unreadable            ? ERR_CORRUPT
                       : cold->round == COLD_DATES ? take_dates(cold, segment)
                                                   : take_segment(cold, segment);
        if (err_may_pass(err))
            cold->err = err;
        else
            segment->unreadable = err != OK;
    }
    return !cold->err && cold->round != COLD_RECORDS;
}

void cold_free(struct cold *cold)
{
    file_unref(cold->file);
    for (size_t i = 0; i < cold->twins.count; i++)
        segment_free(cold->twins.items[i]);
    vec_free(&cold->twins);
}
