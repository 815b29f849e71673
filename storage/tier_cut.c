/* tier_cut.c - see tier_cut.h. */
#include "storage/tier_cut.h"

#include "common/bugs.h"
#include "common/minmax.h"
#include "storage/tier_batches.h"

enum { UNFLUSHED_FILES_MAX = 64 };

/* ---- which segments are restored ---- */

struct layout { /* Positions in the survey. */
    const struct surveyed_segment *all;
    size_t first, end; /* Of the segments that are restored. */
    size_t whole_end;  /* Up to here they are consecutive and complete. */
    size_t kept_end;   /* Up to here they stay in the list. */
};

static bool is_whole(const struct surveyed_segment *segment)
{
    return segment->has_log && segment->has_index;
}

static bool continues(const struct surveyed_segment *all, size_t i)
{
    return is_whole(&all[i - 1]) && is_whole(&all[i]) && all[i - 1].segment.end == all[i].segment.base;
}

/* Retention deletes a segment's objects one by one, so the oldest segment needs both. */
static struct layout lay_out(const struct tier_cut *cut)
{
    struct layout layout = {.all = cut->survey.segments.items, .end = cut->survey.segments.count};
    while (layout.first < layout.end && !is_whole(&layout.all[layout.first]))
        layout.first++;
    while (layout.end > layout.first && !layout.all[layout.end - 1].has_log)
        layout.end--;
    for (size_t i = layout.first + 1; cut->after_gaps && i < layout.end; i++)
        if (is_whole(&layout.all[i]) && !continues(layout.all, i))
            layout.first = i;

    layout.whole_end = layout.first + (layout.first < layout.end);
    while (layout.whole_end < layout.end && continues(layout.all, layout.whole_end))
        layout.whole_end++;
    layout.kept_end = layout.whole_end;
    return layout;
}

/* With `first` NULL the list is empty. */
static struct tier_state begin_at(struct tier_state state, const struct remote_segment *first)
{
    const struct remote_segment *head = &state.head;
    if (head->sequence == 0)
        return state;
    state.first_sequence = first ? first->sequence : head->sequence + 1;
    state.first_base = first ? first->base : head->end;
    state.first_bytes_before = first ? first->bytes_before : head->bytes_before + head->size;
    state.start = max_of(state.first_base, state.start);
    return state;
}

/* ---- commits after the cut ---- */

static bool is_late_commit(const struct record_batch *batch, int64_t cut_ms, struct txn_marker *marker)
{
    return (batch->attributes & BATCH_CONTROL) && batch->max_timestamp >= cut_ms &&
           txn_marker_read(batch, marker) && marker->commit;
}

static enum err find_late_commit(struct tier_access *access, const struct remote_segment *segment,
                                 int64_t cut_ms, bool *found)
{
    const struct tier_index *index;
    struct record_batch batch;
    struct txn_marker marker;
    struct buf bytes = {0};
    enum err err = access->walk.get(&access->walk, segment, &index);
    for (size_t i = 0; !err && !*found && i < index->chunks.count;) {
        if (index->chunks.items[i].max_timestamp < cut_ms) {
            i++;
            continue;
        }
        err = tier_get_some_chunks(access, index, i, &bytes);
        i += TIER_CHUNKS_AT_ONCE;
        for (size_t at = 0; !err && at < bytes.size; at += (size_t)batch.size) {
            err = batch_view(bytes.data + at, bytes.size - at, &batch) ? ERR_CORRUPT : OK;
            *found |= !err && is_late_commit(&batch, cut_ms, &marker);
        }
    }
    buf_free(&bytes);
    return err;
}

/* The newest producer snapshot remembers every marker of so long before its upload. */
static enum err may_have_markers(struct tier_access *access, const struct remote_segment *newest,
                                 const struct tier_cut *cut, bool *may)
{
    const struct tier_index *index;
    const struct producer *producer;
    struct producers producers = {0};
    struct buf snapshot = {0};
    *may = newest->uploaded_ms - cut->cut_ms >= cut->producers_kept_ms / 2 || !cut->producers_kept_ms;
    enum err err = access->walk.get(&access->walk, newest, &index);
    if (!err)
        err = tier_get_producers(access, index, &snapshot);
    if (!err)
        err = producers_load(&producers, snapshot.data, snapshot.size);
    for (size_t at = 0; map_next(&producers.by_id, &at, &producer);)
        *may |= producer->coordinator_epoch >= 0;
    *may |= producers.open.count > 0;
    producers_clear(&producers);
    buf_free(&snapshot);
    return err;
}

/* No transaction that has to be aborted begins in the segments that stay in the list. */
static enum err find_kept_end(struct tier_access *access, const struct tier_cut *cut, struct layout *layout)
{
    const struct surveyed_segment *all = layout->all;
    int64_t offset = all[layout->whole_end - 1].segment.stable_end;
    bool may, found = false;
    enum err err = may_have_markers(access, &all[layout->whole_end - 1].segment, cut, &may);
    for (size_t i = layout->first; !err && may && !found && i < layout->whole_end; i++) {
        if (all[i].segment.max_timestamp >= cut->cut_ms)
            err = find_late_commit(access, &all[i].segment, cut->cut_ms, &found);
        int64_t before = i > layout->first ? all[i - 1].segment.stable_end : all[i].segment.base;
        offset = found && before < offset ? before : offset;
    }

    while (layout->kept_end > layout->first && all[layout->kept_end - 1].segment.end > offset)
        layout->kept_end--;
    bool has_other_head = layout->kept_end > layout->first && layout->kept_end < layout->whole_end;
    return !err && has_other_head ? tier_check_segment(access, &all[layout->kept_end - 1].segment, -1) : err;
}

/* ---- the plan ---- */

/* A download has found an object damaged. Returns whether that is news. */
static bool mark_suspect(struct tier_access *access, struct tier_survey *survey)
{
    for (size_t i = 0; i < survey->segments.count; i++) {
        struct surveyed_segment *surveyed = &survey->segments.items[i];
        if (surveyed->segment.sequence != access->suspect.sequence || !is_whole(surveyed))
            continue;

        *(access->suspect_chunk < 0 ? &surveyed->has_index : &surveyed->has_log) = false;
        access->why.size = 0;
        return true;
    }
    return false;
}

static struct tier_state run_of(struct tier_state state, const struct surveyed_segment *first, size_t count)
{
    state.head = first[count - 1].segment;
    if (!first->has_index)
        state.head.index_size = 0;
    return begin_at(state, &first->segment);
}

static void set_lists(const struct tier_state *state, const struct layout *layout, struct tier_cut *cut)
{
    const struct surveyed_segment *all = layout->all;
    if (layout->first == layout->end) {
        cut->kept = begin_at(*state, NULL);
        cut->end = cut->kept.start;
        return;
    }

    if (layout->kept_end < layout->whole_end)
        cut->tail = run_of(*state, &all[layout->kept_end], layout->whole_end - layout->kept_end);
    if (layout->kept_end > layout->first)
        cut->kept = run_of(*state, &all[layout->first], layout->kept_end - layout->first);
    else
        cut->kept = (struct tier_state){.version = state->version, .start = cut->tail.start};

    for (size_t i = layout->whole_end; i < layout->end; i++) {
        if (continues(all, i))
            vec_last(&cut->later).head = all[i].segment;
        else if (all[i].has_log)
            vec_push(&cut->later, run_of(*state, &all[i], 1));
    }
    cut->end = all[layout->end - 1].segment.end;
}

/* `next`: the position after the lost offsets. */
static void add_loss(struct tier_cut *cut, struct tier_loss loss, size_t next)
{
    if (next > 0 && cut->survey.segments.items[next - 1].segment.end == loss.to)
        loss.cause = cut->survey.segments.items[next - 1];
    if (loss.from < loss.to)
        vec_push(&cut->losses, loss);
}

static void list_losses(const struct tier_state *state, const struct layout *layout, struct tier_cut *cut)
{
    int64_t offset = cut->kept.start;
    add_loss(cut, (struct tier_loss){.kind = LOSS_OLDEST, .from = state->start, .to = offset}, layout->first);

    for (size_t i = layout->first; i < layout->end; i++) {
        const struct remote_segment *segment = &layout->all[i].segment;
        if (!layout->all[i].has_log)
            continue;
        add_loss(cut, (struct tier_loss){.kind = LOSS_MIDDLE, .from = offset, .to = segment->base}, i);
        if (!layout->all[i].has_index)
            add_loss(cut, (struct tier_loss){.kind = LOSS_INDEX, .from = segment->base, .to = segment->end},
                     i + 1);
        offset = segment->end;
    }

    add_loss(cut, (struct tier_loss){.kind = LOSS_NEWEST, .from = offset, .to = state->head.end},
             cut->survey.segments.count);
}

enum err tier_plan_cut(struct tier_access *access, struct tier_cut *cut)
{
    struct layout layout;
    enum err err = tier_survey(access, &cut->survey);
    if (err)
        return err;

    do {
        access->suspect = (struct remote_segment){0};
        layout = lay_out(cut);
        err = layout.first < layout.end ? find_kept_end(access, cut, &layout) : OK;
    } while (tier_is_loss(err) && mark_suspect(access, &cut->survey));

    if (!err) {
        set_lists(&access->state, &layout, cut);
        list_losses(&access->state, &layout, cut);
    }
    if (!err && cut->end < access->state.head.end &&
        may_have_markers(access, &access->state.head, cut, &cut->lacks_markers))
        cut->lacks_markers = true;
    vec_free(&cut->survey.segments);
    return err;
}

void tier_cut_free(struct tier_cut *cut)
{
    vec_free(&cut->survey.segments);
    vec_free(&cut->later);
    vec_free(&cut->losses);
}

/* ---- the tail ---- */

static enum err append(struct tier_tail *tail, struct plog *log, const struct buf *batches)
{
    enum err err = plog_append(log, batches->data, batches->size, 0);
    producers_replicated(&log->producers, log->end_offset);
    if (!err && log->dirty.count >= UNFLUSHED_FILES_MAX)
        err = plog_flush_now(log, false);
    tail->local_fault = err != OK;
    return err;
}

static enum err resume_log(struct tier_access *access, struct tier_tail *tail, struct plog *log)
{
    const struct tier_index *index;
    struct buf snapshot = {0};
    enum err err = access->walk.get(&access->walk, &tail->kept.head, &index);
    if (!err)
        err = tier_get_producers(access, index, &snapshot);
    if (!err) {
        err = plog_restart(log, tail->kept.head.end);
        err = err ? err : plog_resume(log, &index->epochs, &snapshot);
        tail->local_fault = err != OK;
    }
    buf_free(&snapshot);
    return err;
}

struct copying {
    struct tier_access *access;
    struct tier_tail *tail;
    struct plog *log;
    struct map undecided; /* The producers with a transaction that has stayed open across lost records. */
};

static bool must_abort(struct copying *self, const struct record_batch *batch, struct txn_marker *marker)
{
    bool is_undecided =
        (batch->attributes & BATCH_CONTROL) && map_remove_int(&self->undecided, batch->producer_id);
    if (has_bug(BUG_COMMIT_UNCUT) && self->tail->is_backup)
        return false;
    return is_late_commit(batch, is_undecided ? INT64_MIN : self->tail->cut_ms, marker);
}

static enum err copy_batches(void *context, const struct buf *bytes)
{
    struct copying *self = context;
    int64_t from = self->tail->is_backup ? self->access->state.start : 0;
    int64_t copied = self->log->end_offset; /* Runs may overlap. */
    struct tier_tail *tail = self->tail;
    struct plog *log = self->log;
    struct record_batch batch;
    struct txn_marker marker;
    struct buf out = {0};
    enum err err = OK;
    for (size_t at = 0; !err && at < bytes->size; at += (size_t)batch.size) {
        if (batch_view(bytes->data + at, bytes->size - at, &batch)) {
            err = ERR_CORRUPT;
        } else if (batch_next_offset(&batch) <= from || batch_next_offset(&batch) <= copied) {
            continue;
        } else if (tail->end && !tier_end_keeps(tail->end, &batch)) {
            err = copied < tail->end->late ? tier_end_put_rest(tail->end, &batch, &out) : OK;
        } else if (must_abort(self, &batch, &marker)) {
            size_t start = out.size;
            marker.commit = false;
            txn_marker_write(batch.producer_id, batch.producer_epoch, marker, batch.max_timestamp, &out);
            batch_stamp(out.data + start, batch.base_offset, batch.leader_epoch);
            tail->aborted++;
        } else {
            buf_put(&out, batch.data, (size_t)batch.size);
        }
    }
    /* Without a segment before it, the log begins with the first batch, wherever that does. */
    if (!err && out.size && !tail->kept.head.sequence && log->end_offset == 0 && get_be64(out.data) > 0) {
        int64_t first = (int64_t)get_be64(out.data);
        err = plog_restart(log, tail->is_backup && from < first ? from : first);
        tail->local_fault = err != OK;
    }
    err = err || !out.size ? err : append(tail, log, &out);
    buf_free(&out);
    return err;
}

static bool is_committing(const struct tier_tail *tail, int64_t producer_id)
{
    for (size_t i = 0; i < tail->committing.count; i++)
        if (tail->committing.items[i] == producer_id)
            return true;
    return false;
}

/* As many as have room for a marker below the offset `limit`. */
static enum err abort_open(struct tier_tail *tail, struct plog *log, int64_t limit, int32_t leader_epoch)
{
    struct buf out = {0};
    for (size_t i = 0; i < log->producers.open.count && log->end_offset + (int64_t)i < limit; i++) {
        const struct producer *producer =
            producers_find(&log->producers, log->producers.open.items[i].producer_id);
        size_t start = out.size;
        int32_t coordinator_epoch = max_of(producer->coordinator_epoch, 0);
        bool commits =
            limit == INT64_MAX && (is_committing(tail, producer->id) || has_bug(BUG_OPEN_COMMITTED));
        txn_marker_write(producer->id, producer->epoch, (struct txn_marker){commits, coordinator_epoch},
                         tail->cut_ms, &out);
        batch_stamp(out.data + start, log->end_offset + (int64_t)i, leader_epoch);
        tail->aborted += !commits;
    }
    enum err err = out.size ? append(tail, log, &out) : OK;
    buf_free(&out);
    return err;
}

static enum err pass_gap(struct copying *self, int64_t gap_end)
{
    struct plog *log = self->log;
    int32_t epoch = epochs_last(&log->epochs);
    enum err err = abort_open(self->tail, log, gap_end, max_of(epoch, 0));
    for (size_t i = 0; i < log->producers.open.count; i++)
        map_put_int(&self->undecided, log->producers.open.items[i].producer_id, self);
    return err;
}

static bool has_intact_batches(const struct buf *bytes, const struct remote_segment *segment)
{
    struct record_batch batch;
    int64_t next = segment->base;
    for (size_t at = 0; at < bytes->size; at += (size_t)batch.size) {
        if (batch_view(bytes->data + at, bytes->size - at, &batch) || !batch_crc_ok(&batch) ||
            batch.base_offset < next || batch.base_offset >= segment->end ||
            batch.leader_epoch > segment->last_epoch)
            return false;
        next = batch_next_offset(&batch);
    }
    return next == segment->end;
}

static enum err copy_without_index(struct copying *self, const struct remote_segment *segment)
{
    struct tier_access *access = self->access;
    struct buf bytes = {0};
    char key[STORE_KEY_MAX];
    tier_key(&access->place, segment, ".log", key);
    buf_put_zero(&bytes, (size_t)segment->size);

    enum err err = access->store->ops->get(access->store, key, 0, &(struct iovec){bytes.data, bytes.size}, 1,
                                           &access->why);
    if (!err && !has_intact_batches(&bytes, segment)) {
        buf_printf(&access->why, "%s has a damaged batch", key);
        err = ERR_CORRUPT;
    }

    err = err ? err : copy_batches(self, &bytes);
    buf_free(&bytes);
    return err;
}

static enum err copy_run(struct copying *self)
{
    struct tier_access *access = self->access;
    const struct tier_state *state = &access->state;
    bool follows_gap =
        !self->tail->end && self->log->end_offset > 0 && self->log->end_offset < state->first_base;
    enum err err = follows_gap ? pass_gap(self, state->first_base) : OK;
    if (!err && state->head.sequence && !state->head.index_size)
        return copy_without_index(self, &state->head);

    return err ? err : tier_each_chunk_from(access, self->log->end_offset, copy_batches, self);
}

/* The log of a backup begins at its start offset, even without a batch there or within one. */
static enum err move_start(struct tier_tail *tail, struct plog *log, int64_t start)
{
    enum err err = log->end_offset < start ? plog_restart(log, start) : OK;
    if (!err && log->start_offset < start)
        plog_cut_start(log, start);
    tail->local_fault = err != OK;
    return err;
}

enum err tier_copy_tail(struct tier_access *access, struct tier_tail *tail, struct plog *log)
{
    struct copying self = {.access = access, .tail = tail, .log = log};
    int64_t start = access->state.start;
    verify(log->end_offset == 0 || tail->is_backup);
    enum err err = tail->kept.head.sequence ? resume_log(access, tail, log) : OK;
    err = err ? err : copy_run(&self);
    for (size_t i = 0; !err && i < tail->later.count; i++) {
        access->state = tail->later.items[i];
        err = copy_run(&self);
    }

    map_free(&self.undecided);
    if (!err && tail->is_backup)
        err = move_start(tail, log, start);
    err = err ? err : abort_open(tail, log, INT64_MAX, tail->leader_epoch);
    verify(err || log->producers.open.count == 0);
    return err;
}
