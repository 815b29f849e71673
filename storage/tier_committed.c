/* tier_committed.c - see tier_committed.h. */
#include "storage/tier_committed.h"

#include "common/bugs.h"
#include "common/minmax.h"
#include "storage/tier_batches.h"

/* A timestamp that is further ahead of its segment's upload is not the time of writing. */
enum { CLOCK_LEAD_MS_MAX = 60000 };

struct batch_cursor {
    struct tier_access access;
    struct remote_segment segment; /* Of `bytes`. */
    struct buf bytes;
    size_t pos;
    int64_t offset;     /* Batches that end here or before have been passed. */
    int64_t loaded_end; /* The offset after `bytes`. */
};

struct outcomes { /* Of one producer's transactions whose markers lie between the cursors, oldest first. */
    VEC(bool) counts;
    size_t first;
};

struct reading {
    struct tier_reader *reader;
    const struct tier_range *range;
    struct batch_cursor main, ahead;
    struct map outcomes; /* By producer id. */
    bool is_past_time;   /* A later timestamp has ended the records outside transactions. */
    bool is_stopped;
    bool only_finds_end;
};

/* ---- batches ---- */

/* Returns the first run that has batches from *offset on, and moves that into it. NULL: there is none. */
static const struct tier_state *find_run(const tier_runs *runs, int64_t *offset)
{
    for (size_t i = 0; i < runs->count; i++) {
        const struct tier_state *run = &runs->items[i];
        int64_t first = max_of(*offset, max_of(run->start, run->first_base));
        if (tier_segment_count(run) > 0 && first < run->head.end) {
            *offset = first;
            return run;
        }
    }
    return NULL;
}

/* Replaces the cursor's bytes with the next chunks. They are empty at the end. */
static enum err load_chunks(struct reading *self, struct batch_cursor *cursor)
{
    struct tier_access *access = &cursor->access;
    const struct tier_index *index = NULL;
    cursor->bytes.size = cursor->pos = 0;
    cursor->offset = max_of(cursor->offset, cursor->loaded_end);

    const struct tier_state *run = find_run(&self->range->runs, &cursor->offset);
    if (!run)
        return OK;

    access->state = *run;
    enum err err = OK;
    if (cursor->offset >= cursor->segment.end)
        err = tier_find_offset(&access->walk, cursor->offset, &cursor->segment);
    if (!err)
        err = access->walk.get(&access->walk, &cursor->segment, &index);
    if (err)
        return err;

    size_t first = tier_index_chunk_at(index, cursor->offset), after = first + TIER_CHUNKS_AT_ONCE;
    cursor->loaded_end =
        after < index->chunks.count ? index->chunks.items[after - 1].end : cursor->segment.end;
    return tier_get_some_chunks(access, index, first, &cursor->bytes);
}

/* At the end batch->size is 0. The batch is valid until the cursor's next call. */
static enum err next_batch(struct reading *self, struct batch_cursor *cursor, struct record_batch *batch)
{
    do {
        if (cursor->pos == cursor->bytes.size) {
            enum err err = load_chunks(self, cursor);
            *batch = (struct record_batch){0};
            if (err || !cursor->bytes.size)
                return err;
            if (cursor == &self->main && !self->only_finds_end &&
                !self->reader->on_download(self->reader, (int64_t)cursor->bytes.size))
                self->is_stopped = true;
        }

        if (batch_view(cursor->bytes.data + cursor->pos, cursor->bytes.size - cursor->pos, batch))
            return ERR_CORRUPT;
        cursor->pos += (size_t)batch->size;
    } while (batch_next_offset(batch) <= cursor->offset);

    cursor->offset = batch_next_offset(batch);
    return OK;
}

/* ---- transactions ---- */

static struct outcomes *outcomes_of(struct reading *self, int64_t producer_id)
{
    struct outcomes *outcomes = map_get_int(&self->outcomes, producer_id);
    if (!outcomes) {
        outcomes = mem_zalloc(sizeof *outcomes);
        map_put_int(&self->outcomes, producer_id, outcomes);
    }
    return outcomes;
}

static bool read_marker(const struct record_batch *batch, struct txn_marker *marker)
{
    return (batch->attributes & BATCH_CONTROL) && txn_marker_read(batch, marker);
}

/* The main cursor has reached a marker, which the other one may have seen. */
static void drop_outcome(struct reading *self, int64_t producer_id)
{
    struct outcomes *outcomes = map_get_int(&self->outcomes, producer_id);
    if (!outcomes || ++outcomes->first < outcomes->counts.count)
        return;

    map_remove_int(&self->outcomes, producer_id);
    vec_free(&outcomes->counts);
    mem_free(outcomes);
}

static bool is_committing(const struct tier_reader *reader, int64_t producer_id)
{
    for (size_t i = 0; i < reader->committing.count; i++)
        if (reader->committing.items[i] == producer_id)
            return true;
    return false;
}

static bool commits_in_time(const struct reading *self, const struct record_batch *batch,
                            struct txn_marker marker)
{
    return marker.commit && batch->max_timestamp <= self->range->at_ms;
}

/* Reads ahead to the producer's next marker, unless that is known. */
static enum err find_outcome(struct reading *self, int64_t producer_id, bool *counts)
{
    self->ahead.offset = max_of(self->ahead.offset, self->main.offset);

    while (!map_get_int(&self->outcomes, producer_id)) {
        struct record_batch batch;
        struct txn_marker marker;
        enum err err = next_batch(self, &self->ahead, &batch);
        if (err || !batch.size) {
            *counts = is_committing(self->reader, producer_id);
            return err;
        }

        if (read_marker(&batch, &marker)) {
            struct outcomes *found = outcomes_of(self, batch.producer_id);
            vec_push(&found->counts, commits_in_time(self, &batch, marker));
        }
    }

    const struct outcomes *outcomes = map_get_int(&self->outcomes, producer_id);
    verify(outcomes->first < outcomes->counts.count);
    *counts = outcomes->counts.items[outcomes->first];
    return OK;
}

/* ---- records ---- */

static void note_timestamp(struct reading *self, int64_t offset, int64_t timestamp)
{
    bool is_earlier =
        offset < self->range->earlier_end || self->main.segment.uploaded_ms < self->range->at_ms;
    bool is_scheduled = timestamp > self->main.segment.uploaded_ms + CLOCK_LEAD_MS_MAX;
    self->is_past_time |= !is_earlier && !is_scheduled && timestamp > self->range->at_ms;
}

static enum err deliver(struct reading *self, const struct record_batch *batch)
{
    const struct tier_range *range = self->range;
    struct record_iter records;
    struct record record;
    enum err err = record_iter_init(&records, batch, BATCH_UNPACKED_MAX);

    while (!err && !self->is_stopped && record_next(&records, &record)) {
        if (record.offset < range->start || record.offset >= range->end)
            continue;

        note_timestamp(self, record.offset, record.timestamp);
        if (!self->is_past_time || (batch->attributes & BATCH_TRANSACTIONAL))
            self->is_stopped = !self->reader->on_record(self->reader, &record);
    }

    if (err || records.in.bad) {
        buf_printf(&self->main.access.why, "the records of the batch at offset %lld cannot be read",
                   (long long)batch->base_offset);
        err = err ? err : ERR_CORRUPT;
    }
    record_iter_free(&records);
    return err;
}

static enum err take_batch(struct reading *self, const struct record_batch *batch)
{
    struct txn_marker marker;
    bool counts = !(batch->attributes & BATCH_CONTROL);
    enum err err = OK;

    if (read_marker(batch, &marker))
        drop_outcome(self, batch->producer_id);
    else if (counts && (batch->attributes & BATCH_TRANSACTIONAL))
        err = find_outcome(self, batch->producer_id, &counts);

    if (!err && counts)
        return deliver(self, batch);
    note_timestamp(self, batch->base_offset, batch->max_timestamp);
    return err;
}

static void close_cursor(struct tier_reader *reader, struct batch_cursor *cursor, struct buf *why)
{
    const struct tier_access *access = &cursor->access;
    if (access->suspect.sequence)
        tier_key(&access->place, &access->suspect, access->suspect_chunk < 0 ? ".index" : ".log",
                 reader->suspect);

    buf_put(why, cursor->access.why.data, cursor->access.why.size);
    tier_access_free(&cursor->access);
    buf_free(&cursor->bytes);
}

enum err tier_read_committed(struct tier_reader *reader, struct buf *why)
{
    struct reading self = {.reader = reader, .range = reader->range, .main.offset = reader->range->start};
    struct outcomes *outcomes;
    enum err err = OK;
    tier_access_init(&self.main.access, reader->store, &reader->place, &(struct tier_state){0});
    tier_access_init(&self.ahead.access, reader->store, &reader->place, &(struct tier_state){0});

    while (!err && !self.is_stopped && self.main.offset < self.range->end) {
        struct record_batch batch;
        err = next_batch(&self, &self.main, &batch);
        if (err || !batch.size)
            break;
        err = take_batch(&self, &batch);
    }

    for (size_t at = 0; map_next(&self.outcomes, &at, &outcomes);) {
        vec_free(&outcomes->counts);
        mem_free(outcomes);
    }
    map_free(&self.outcomes);
    close_cursor(reader, &self.main, why);
    close_cursor(reader, &self.ahead, why);
    return err;
}

/* ---- the end of a restored log ---- */

/* Moves the main cursor to the first record that is not known to be from before the time. */
static enum err skip_earlier(struct reading *self)
{
    const struct tier_range *range = self->range;
    struct tier_access *access = &self->main.access;
    int64_t known_end = max_of(range->start, range->earlier_end);
    int64_t offset = range->end;

    for (size_t i = range->runs.count; i-- > 0;) {
        access->state = range->runs.items[i];
        if (tier_segment_count(&access->state) == 0)
            continue;

        offset = min_of(access->state.head.end, offset);
        while (offset > max_of(known_end, max_of(access->state.start, access->state.first_base))) {
            struct remote_segment segment = {0};
            enum err err = tier_find_offset(&access->walk, offset - 1, &segment);
            if (err || segment.uploaded_ms < range->at_ms) {
                self->main.offset = offset;
                return err;
            }
            offset = segment.base;
        }
    }

    self->main.offset = known_end;
    return OK;
}

/* Sets *offset to that of the batch's first record that is later than the time, if it has one. */
static enum err find_late_record(struct reading *self, const struct record_batch *batch, int64_t *offset)
{
    struct record_iter records;
    struct record record;
    if ((batch->attributes & BATCH_TRANSACTIONAL) || batch->max_timestamp <= self->range->at_ms) {
        note_timestamp(self, batch->base_offset, batch->max_timestamp);
        *offset = batch->base_offset;
        return OK;
    }

    enum err err = record_iter_init(&records, batch, BATCH_UNPACKED_MAX);
    while (!err && !self->is_past_time && record_next(&records, &record)) {
        if (record.offset >= self->range->start)
            note_timestamp(self, record.offset, record.timestamp);
        *offset = record.offset;
    }

    if (!err && records.in.bad)
        err = ERR_CORRUPT;
    record_iter_free(&records);
    return err;
}

static enum err move_end(struct reading *self, const struct record_batch *batch, struct tier_end *end)
{
    struct txn_marker marker;
    enum err err = OK;

    if (!self->is_past_time) {
        int64_t offset = batch->base_offset;
        err = find_late_record(self, batch, &offset);
        if (!self->is_past_time || has_bug(BUG_LATE_RESTORED))
            end->late = batch_next_offset(batch);
        else if (offset > batch->base_offset)
            end->late = offset;
        end->end = end->late;
    }

    bool counts =
        (batch->attributes & BATCH_TRANSACTIONAL) && is_committing(self->reader, batch->producer_id);
    if (read_marker(batch, &marker))
        counts |= commits_in_time(self, batch, marker);
    if (counts)
        end->end = batch_next_offset(batch);
    return err;
}

enum err tier_find_end(struct tier_reader *reader, struct tier_end *end, struct buf *why)
{
    struct reading self = {.reader = reader, .range = reader->range, .only_finds_end = true};
    tier_access_init(&self.main.access, reader->store, &reader->place, &(struct tier_state){0});

    enum err err = skip_earlier(&self);
    *end = (struct tier_end){self.main.offset, self.main.offset};
    while (!err && self.main.offset < self.range->end) {
        struct record_batch batch;
        err = next_batch(&self, &self.main, &batch);
        if (err || !batch.size)
            break;
        err = move_end(&self, &batch, end);
    }

    close_cursor(reader, &self.main, why);
    return err;
}
