/*
 * tier_upload.c - a part of a local segment becomes a remote one; see tier.h.
 *
 * Every batch is checked first: its CRC, and its offset and epoch, which no CRC covers. The store then checks
 * that it gets the very bytes that were checked.
 */
#include "storage/tier.h"

#include "common/crc32c.h"

enum { CRC_APPEND_BYTES_MIN = 32 * 1024 }; /* Below this, reading is faster than crc32c_append(). */

static bool continues_list(const struct tier_state *state, const struct tier_upload *upload)
{
    return tier_segment_count(state) > 0 && state->head.end == upload->base;
}

/* `last_epoch` is that of the batch before. A promoted log forgets the source's producers: plog_promotion.c.
 */
static void note_producer(const struct tier_upload *upload, const struct record_batch *batch,
                          int32_t *last_epoch, struct producers *producers)
{
    struct ended_txn ended;
    bool is_promoted = upload->promoted_epoch && batch->leader_epoch >= upload->promoted_epoch &&
                       *last_epoch < upload->promoted_epoch;

    /* If the earlier epoch is not known, an open transaction may be one of this cluster. */
    if (is_promoted && *last_epoch >= 0)
        producers_clear(producers);
    else if (is_promoted)
        producers_expire(producers, INT64_MAX, INT64_MAX);

    *last_epoch = batch->leader_epoch;
    producers_note(producers, batch, 0, &ended);
}

/* ---- the producers at its start ---- */

/* A log's first segment has no snapshot, and one that cannot be read only costs duplicate detection. */
static enum err replay_segment(struct tier_upload *upload, struct producers *producers)
{
    struct buf bytes = {0};
    struct batch_scan scan;
    struct record_batch batch;
    int32_t last_epoch = epochs_at(&upload->epochs, upload->slice.base - 1);
    if (!plog_read_file(upload->disk, upload->snapshot_path, &bytes) &&
        producers_load(producers, bytes.data, bytes.size))
        producers_clear(producers);
    buf_free(&bytes);
    enum err err;
    scan_init(&scan, upload->slice.file, 0, upload->slice.pos, false);
    while (!(err = scan_next(&scan, &batch)))
        note_producer(upload, &batch, &last_epoch, producers);
    scan_free(&scan);
    upload->local_fault = err == ERR_IO || err_may_pass(err);
    return upload->local_fault ? err : OK; /* Those batches are deleted, so damage there does not matter. */
}

static enum err load_producers(struct tier_access *access, struct tier_upload *upload,
                               struct producers *producers)
{
    const struct tier_index *head;
    enum err err = OK;
    if (!upload->producers.size && !continues_list(&access->state, upload))
        return replay_segment(upload, producers);
    if (!upload->producers.size && !(err = access->walk.get(&access->walk, &access->state.head, &head)))
        err = tier_get_producers(access, head, &upload->producers);
    if (tier_is_loss(err) && access->walk.get_list) {
        access->why.size = 0;
        return replay_segment(upload, producers);
    }
    return err ? err : producers_load(producers, upload->producers.data, upload->producers.size);
}

/* ---- the batches ---- */

struct survey {
    struct tier_upload *upload;
    struct producers producers;
    struct remote_segment *segment;
};

/* The scan has checked the batch's own CRC, so a large one is not read again. */
static uint32_t add_batch_crc(uint32_t crc, const struct record_batch *batch)
{
    if (batch->size < CRC_APPEND_BYTES_MIN)
        return crc32c(crc, batch->data, (size_t)batch->size);

    crc = crc32c(crc, batch->data, BATCH_ATTRIBUTES_AT);
    return crc32c_append(crc, batch->crc, (size_t)batch->size - BATCH_ATTRIBUTES_AT);
}

static void add_batch(struct survey *survey, const struct record_batch *batch)
{
    struct tier_upload *upload = survey->upload;
    struct tier_index *index = upload->index;
    struct remote_segment *segment = survey->segment;
    upload->has_gaps |= upload->must_be_dense && batch->count < batch_next_offset(batch) - segment->end;
    if (!index->chunks.count || (int64_t)vec_last(&index->chunks).size + batch->size > upload->chunk_bytes)
        vec_push(&index->chunks, ((struct remote_chunk){.max_timestamp = -1, .pos = (int32_t)segment->size}));
    struct remote_chunk *chunk = &vec_last(&index->chunks);
    chunk->end = segment->end = batch_next_offset(batch);
    chunk->size += batch->size;
    chunk->crc = add_batch_crc(chunk->crc, batch);
    if (batch->max_timestamp > chunk->max_timestamp)
        chunk->max_timestamp = batch->max_timestamp;
    if (batch->max_timestamp > segment->max_timestamp)
        segment->max_timestamp = batch->max_timestamp;
    segment->size += batch->size;
    note_producer(upload, batch, &segment->last_epoch, &survey->producers);
}

static bool is_in_place(const struct survey *survey, const struct record_batch *batch)
{
    const struct tier_upload *upload = survey->upload;
    const struct remote_segment *segment = survey->segment;
    int32_t listed = epochs_at(&upload->epochs, batch_last_offset(batch));
    return batch_next_offset(batch) > segment->end && batch_next_offset(batch) <= upload->limit &&
           (segment->size == 0 || batch->base_offset >= segment->end) &&
           (listed < 0 || listed == batch->leader_epoch);
}

/* A gap is believed if what follows it fits: a damaged offset would put the next batch behind this one. */
static bool gap_is_real(const struct survey *survey, const struct batch_scan *scan,
                        const struct record_batch *batch)
{
    uint8_t next[sizeof(int64_t)];
    size_t got;
    if (scan->file->ops->read(scan->file, scan->pos, next, sizeof next, &got) || got < sizeof next)
        return survey->segment->size == 0;
    return (int64_t)get_be64(next) >= batch_next_offset(batch);
}

/* What stands before damage is uploaded; the damage is an error when the next upload begins with it. */
static enum err survey_batches(struct survey *survey)
{
    const struct plog_slice *slice = &survey->upload->slice;
    struct batch_scan scan;
    struct record_batch batch;
    enum err err;
    scan_init(&scan, slice->file, slice->pos, slice->pos + slice->size, true);
    while (!(err = scan_next(&scan, &batch)) && is_in_place(survey, &batch) &&
           (batch.base_offset <= survey->segment->end || gap_is_real(survey, &scan, &batch)))
        add_batch(survey, &batch);
    scan_free(&scan);
    if (err != ERR_IO && survey->segment->size > 0)
        return OK;
    survey->upload->local_fault = true;
    return err == ERR_IO || err_may_pass(err) ? err : ERR_CORRUPT;
}

/* ---- the index ---- */

/* Its page and the earlier ones, without what has left the list. */
static enum err add_list(struct tier_access *access, struct tier_upload *upload)
{
    const struct tier_state *state = &access->state;
    struct tier_index *index = upload->index;
    const struct tier_index *head;
    page_list pages = {0};
    enum err err = tier_walk_list(&access->walk, &state->head, &head);
    if (err)
        return err;
    bool is_new_page = head->seals || head->is_substitute;
    for (size_t i = 0; !is_new_page && i < head->segments.count; i++)
        if (head->segments.items[i].sequence >= state->first_sequence)
            vec_push(&index->segments, head->segments.items[i]);
    index->seals = index->segments.count + 1 >= (size_t)upload->page_segments;
    if (index->seals)
        err = tier_list_pages(&access->walk, &pages);
    else if (is_new_page)
        vec_push(&index->pages, tier_index_page(head));
    else if (head->pages.count && vec_last(&head->pages).last.sequence >= state->first_sequence)
        vec_push(&index->pages, vec_last(&head->pages));
    for (size_t i = 0; !err && i + !is_new_page < pages.count; i++)
        vec_push(&index->pages, pages.items[i]);
    vec_free(&pages);
    return err;
}

static void finish_index(struct survey *survey)
{
    struct tier_upload *upload = survey->upload;
    struct tier_index *index = upload->index;
    struct remote_segment *segment = survey->segment;
    const struct producers *producers = &survey->producers;
    for (size_t i = 0; i < upload->aborted.count; i++)
        if (upload->aborted.items[i].first_offset < segment->end)
            vec_push(&index->aborted, upload->aborted.items[i]);
    for (size_t i = 0; i < upload->epochs.list.count && upload->epochs.list.items[i].offset < segment->end;
         i++)
        vec_push(&index->epochs.list, upload->epochs.list.items[i]);
    segment->stable_end = producers->open.count ? producers->open.items[0].first_offset : segment->end;
    producers_expire(&survey->producers, upload->forget_before_ms, INT64_MAX);
    upload->producers.size = 0;
    producers_save(producers, &upload->producers);
    index->producers_size = (int32_t)upload->producers.size;
    index->producers_crc = crc32c(0, upload->producers.data, upload->producers.size);
    vec_push(&index->segments, *segment);
    tier_index_set_id(index);
}

static uint32_t crc_of_chunks(const struct tier_index *index)
{
    uint32_t crc = 0;
    for (size_t i = 0; i < index->chunks.count; i++)
        crc = crc32c_append(crc, index->chunks.items[i].crc, (size_t)index->chunks.items[i].size);
    return crc;
}

static enum err put_objects(struct tier_access *access, struct tier_upload *upload)
{
    uint32_t crc = crc_of_chunks(upload->index);
    const struct remote_segment *segment = tier_index_segment(upload->index);
    struct store *store = access->store;
    char key[STORE_KEY_MAX];
    struct buf bytes = {0};
    tier_key(&access->place, segment, ".log", key);
    enum err err = store->ops->put(
        store, key, &(struct store_body){NULL, upload->slice.file, upload->slice.pos, segment->size, crc},
        &access->why);
    if (err)
        return err;
    tier_index_encode(upload->index, &bytes);
    buf_put(&bytes, upload->producers.data, upload->producers.size);
    tier_key(&access->place, segment, ".index", key);
    err = store->ops->put(store, key,
                          &(struct store_body){.data = bytes.data,
                                               .size = (int64_t)bytes.size,
                                               .crc = crc32c(0, bytes.data, bytes.size)},
                          &access->why);
    buf_free(&bytes);
    return err;
}

enum err tier_upload(struct tier_access *access, struct tier_upload *upload)
{
    const struct tier_state *state = &access->state;
    bool continues = continues_list(state, upload);
    struct remote_segment segment = upload->name;
    struct survey survey = {.upload = upload, .producers.ends_known = true, .segment = &segment};
    verify(upload->base >= state->head.end && upload->base >= state->start);
    segment.sequence = state->head.sequence + 1;
    segment.base = segment.end = upload->base;
    segment.bytes_before = state->head.bytes_before + state->head.size;
    segment.max_timestamp = -1;
    segment.last_epoch = state->head.end == upload->base ? state->head.last_epoch
                                                         : epochs_at(&upload->epochs, upload->base - 1);
    upload->index = tier_index_new();
    enum err err = load_producers(access, upload, &survey.producers);
    if (!err && continues)
        err = add_list(access, upload);
    if (!err)
        err = survey_batches(&survey);
    if (upload->has_gaps)
        err = ERR_INVALID;
    if (!err)
        finish_index(&survey);
    producers_clear(&survey.producers);
    if (!err)
        err = put_objects(access, upload);
    if (err)
        return err;
    upload->next = continues ? *state
                             : (struct tier_state){.start = segment.base,
                                                   .first_sequence = segment.sequence,
                                                   .first_base = segment.base,
                                                   .first_bytes_before = segment.bytes_before};
    upload->next.version = state->version + 1;
    upload->next.head = *tier_index_segment(upload->index);
    return OK;
}

void tier_upload_free(struct tier_upload *upload)
{
    file_unref(upload->slice.file);
    epochs_free(&upload->epochs);
    vec_free(&upload->aborted);
    buf_free(&upload->producers);
    tier_index_unref(upload->index);
}
