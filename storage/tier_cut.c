/* tier_cut.c - see tier_cut.h. */
#include "storage/tier_cut.h"

enum { HAS_LOG = 1, HAS_INDEX = 2, CHUNKS_AT_ONCE = 8 };

/* ---- which segments are still there ---- */

struct survey {
    struct tier_access *access;
    struct map generations;              /* That have been listed. */
    struct map objects;                  /* Segment id -> HAS_LOG and HAS_INDEX */
    VEC(int64_t) bases;                  /* Of all objects. */
    VEC(struct remote_segment) segments; /* Newest first. */
};

static bool note_object(void *context, const struct store_object *object)
{
    struct survey *survey = context;
    struct remote_segment segment;
    if (!tier_key_parse(object->key, &segment))
        return true;
    intptr_t has = (intptr_t)map_get_int(&survey->objects, (int64_t)segment.id);
    has |= text_ends_with(object->key, ".log") ? HAS_LOG : HAS_INDEX;
    map_put_int(&survey->objects, (int64_t)segment.id, (void *)has);
    vec_push(&survey->bases, segment.base);
    return true;
}

static enum err is_there(struct survey *survey, const struct remote_segment *segment, bool *there)
{
    struct tier_access *access = survey->access;
    char prefix[STORE_KEY_MAX];
    enum err err = OK;
    *there = segment->sequence >= access->state.first_sequence && segment->end > access->state.start;
    if (*there && !map_put_int(&survey->generations, (int64_t)segment->generation, survey)) {
        tier_prefix(&access->place, segment->generation, prefix);
        err = access->store->ops->list(access->store, prefix, "", note_object, survey, &access->why);
    }
    *there &= (intptr_t)map_get_int(&survey->objects, (int64_t)segment->id) == (HAS_LOG | HAS_INDEX);
    return err;
}

/* From the newest back to the first that is missing. */
static enum err find_segments(struct survey *survey)
{
    struct tier_walk *walk = &survey->access->walk;
    const struct tier_index *index;
    bool there = false;
    struct remote_segment last = walk->state->head;
    enum err err = last.sequence ? is_there(survey, &last, &there) : OK;
    while (!err && there && !(err = walk->get(walk, &last, &index))) {
        for (size_t i = index->segments.count; !err && there && i-- > 0;)
            if (!(err = is_there(survey, &index->segments.items[i], &there)) && there)
                vec_push(&survey->segments, index->segments.items[i]);
        if (err || !there || !index->pages.count)
            break;
        last = vec_last(&index->pages).last;
        err = last.end == vec_last(&survey->segments).base ? is_there(survey, &last, &there) : ERR_CORRUPT;
    }
    return err;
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
    state.start = state.first_base > state.start ? state.first_base : state.start;
    return state;
}

/* ---- commits after the cut ---- */

static bool is_late_commit(const struct record_batch *batch, int64_t cut_ms, struct txn_marker *marker)
{
    return (batch->attributes & BATCH_CONTROL) && batch->max_timestamp >= cut_ms &&
           txn_marker_read(batch, marker) && marker->commit;
}

static enum err get_chunks(struct tier_access *access, const struct tier_index *index, size_t first,
                           struct buf *bytes)
{
    struct iovec parts[CHUNKS_AT_ONCE];
    size_t count =
        index->chunks.count - first < CHUNKS_AT_ONCE ? index->chunks.count - first : CHUNKS_AT_ONCE;
    const struct remote_chunk *chunks = index->chunks.items + first;
    size_t size = (size_t)(chunks[count - 1].pos - chunks[0].pos) + (size_t)chunks[count - 1].size;
    bytes->size = 0;
    buf_reserve(bytes, size);
    for (size_t i = 0; i < count; i++)
        parts[i] = (struct iovec){bytes->data + (chunks[i].pos - chunks[0].pos), (size_t)chunks[i].size};
    enum err err = tier_get_chunks(access, index, first, parts, (int)count);
    bytes->size = err ? 0 : size;
    return err;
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
        err = get_chunks(access, index, i, &bytes);
        i += CHUNKS_AT_ONCE;
        for (size_t at = 0; !err && at < bytes.size; at += (size_t)batch.size) {
            err = batch_view(bytes.data + at, bytes.size - at, &batch) ? ERR_CORRUPT : OK;
            *found |= !err && is_late_commit(&batch, cut_ms, &marker);
        }
    }
    buf_free(&bytes);
    return err;
}

/* The newest producer snapshot remembers every marker of so long before its upload. */
static enum err may_have_markers(struct tier_access *access, const struct tier_cut *cut, bool *may)
{
    const struct tier_index *index;
    const struct producer *producer;
    struct producers producers = {0};
    struct buf snapshot = {0};
    *may =
        access->state.head.uploaded_ms - cut->cut_ms >= cut->producers_kept_ms / 2 || !cut->producers_kept_ms;
    enum err err = access->walk.get(&access->walk, &access->state.head, &index);
    if (!err)
        err = tier_get_producers(access, index, &snapshot);
    if (!err)
        err = producers_load(&producers, snapshot.data, snapshot.size);
    for (size_t at = 0; map_next(&producers.by_id, &at, &producer);)
        *may |= producer->coordinator_epoch >= 0;
    producers_clear(&producers);
    buf_free(&snapshot);
    return err;
}

/* No transaction that has to be aborted begins below *offset. */
static enum err find_stable_end(struct survey *survey, const struct tier_cut *cut, int64_t *offset)
{
    const struct remote_segment *segments = survey->segments.items;
    size_t count = survey->segments.count;
    bool may, found = false;
    enum err err = may_have_markers(survey->access, cut, &may);
    *offset = segments[0].stable_end;
    for (size_t i = count; !err && may && !found && i-- > 0;) {
        if (segments[i].max_timestamp >= cut->cut_ms)
            err = find_late_commit(survey->access, &segments[i], cut->cut_ms, &found);
        int64_t before = i + 1 < count ? segments[i + 1].stable_end : segments[i].base;
        *offset = found && before < *offset ? before : *offset;
    }
    return err;
}

enum err tier_plan_cut(struct tier_access *access, struct tier_cut *cut)
{
    struct survey survey = {.access = access};
    int64_t stable_end = INT64_MAX;
    enum err err = find_segments(&survey);
    const struct remote_segment *segments = survey.segments.items;
    size_t count = survey.segments.count, in_tail = 0;
    if (!err && count)
        err = find_stable_end(&survey, cut, &stable_end);
    while (in_tail < count && segments[in_tail].end > stable_end)
        in_tail++;

    cut->kept = begin_at(access->state, count ? &segments[count - 1] : NULL);
    cut->tail = in_tail ? begin_at(access->state, &segments[in_tail - 1]) : (struct tier_state){0};
    cut->unreachable = 0;
    for (size_t i = 0; i < survey.bases.count; i++)
        cut->unreachable +=
            survey.bases.items[i] >= access->state.start && survey.bases.items[i] < cut->kept.first_base;
    if (in_tail && in_tail < count)
        cut->kept.head = segments[in_tail];
    else if (in_tail)
        cut->kept = (struct tier_state){.version = cut->kept.version, .start = cut->kept.start};
    map_free(&survey.generations);
    map_free(&survey.objects);
    vec_free(&survey.bases);
    vec_free(&survey.segments);
    return err;
}

/* ---- the tail ---- */

static enum err append(struct tier_tail *tail, struct plog *log, const struct buf *batches)
{
    enum err err = plog_append(log, batches->data, batches->size, 0);
    producers_replicated(&log->producers, log->end_offset);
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

static enum err copy_batches(struct tier_tail *tail, struct plog *log, const struct buf *bytes)
{
    struct record_batch batch;
    struct txn_marker marker;
    struct buf out = {0};
    enum err err = OK;
    for (size_t at = 0; !err && at < bytes->size; at += (size_t)batch.size) {
        if (batch_view(bytes->data + at, bytes->size - at, &batch)) {
            err = ERR_CORRUPT;
        } else if (is_late_commit(&batch, tail->cut_ms, &marker)) {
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
        err = plog_restart(log, (int64_t)get_be64(out.data));
        tail->local_fault = err != OK;
    }
    err = err ? err : append(tail, log, &out);
    buf_free(&out);
    return err;
}

static enum err abort_open(struct tier_tail *tail, struct plog *log)
{
    struct buf out = {0};
    for (size_t i = 0; i < log->producers.open.count; i++) {
        const struct producer *producer =
            producers_find(&log->producers, log->producers.open.items[i].producer_id);
        size_t start = out.size;
        int32_t coordinator_epoch = producer->coordinator_epoch > 0 ? producer->coordinator_epoch : 0;
        txn_marker_write(producer->id, producer->epoch, (struct txn_marker){false, coordinator_epoch},
                         tail->cut_ms, &out);
        batch_stamp(out.data + start, log->end_offset + (int64_t)i, tail->leader_epoch);
        tail->aborted++;
    }
    enum err err = out.size ? append(tail, log, &out) : OK;
    buf_free(&out);
    return err;
}

enum err tier_copy_tail(struct tier_access *access, struct tier_tail *tail, struct plog *log)
{
    const struct tier_state *state = &access->state;
    const struct tier_index *index;
    struct remote_segment segment = {.end = state->first_base};
    struct buf bytes = {0};
    verify(log->end_offset == 0);
    enum err err = tail->kept.head.sequence ? resume_log(access, tail, log) : OK;
    while (!err && segment.end < state->head.end) {
        err = tier_find_offset(&access->walk, segment.end, &segment);
        if (!err)
            err = access->walk.get(&access->walk, &segment, &index);
        for (size_t i = 0; !err && i < index->chunks.count; i += CHUNKS_AT_ONCE) {
            err = get_chunks(access, index, i, &bytes);
            err = err ? err : copy_batches(tail, log, &bytes);
        }
    }
    buf_free(&bytes);
    err = err ? err : abort_open(tail, log);
    verify(err || log->producers.open.count == 0);
    return err;
}
