/*
 * fetch.c - a consumer's read below the local start, from what the cache has; see cache.h.
 *
 * It never waits: what is missing is sent for, and the read is tried again when a download has ended. A
 * failed download is KAFKA_STORAGE_ERROR, which clients retry. A reader that comes to the end of a chunk has
 * the next ones read ahead.
 */
#include "broker/services/tier/reader.h"

#include "common/bugs.h"
#include "protocol/kafka_error.h"

static enum err get_part(struct reader *reader, const struct remote_segment *segment, int64_t part,
                         const struct tier_index **index)
{
    struct cached *item = cache_find(reader->cache, segment->id, part);
    if (!item && reader->downloads)
        cache_download(reader->cache, &(struct download_want){.partition = reader->partition,
                                                              .segment = segment,
                                                              .first = part,
                                                              .pending = reader->pending,
                                                              .is_distant = reader->is_distant});
    if (!item || item->state == CACHED_LOADING)
        return ERR_SCARCE;
    if (item->state == CACHED_FAILED)
        return tier_is_loss(item->err) ? item->err : ERR_IO;

    item->serial = reader->partition->tier->work->base.serial;
    *index = reader->index = item->index;
    return OK;
}

static enum err get_index(struct tier_walk *walk, const struct remote_segment *segment,
                          const struct tier_index **index)
{
    return get_part(container_of(walk, struct reader, walk), segment, INDEX_PART, index);
}

static enum err get_list(struct tier_walk *walk, const struct remote_segment *segment,
                         const struct tier_index **index)
{
    struct reader *reader = container_of(walk, struct reader, walk);
    enum err err =
        cache_find(reader->cache, segment->id, LIST_PART) ? ERR_MISSING : get_index(walk, segment, index);
    return tier_is_loss(err) ? get_part(reader, segment, LIST_PART, index) : err;
}

static struct reader reader_of(struct tiers *tiers, struct partition *partition)
{
    return (struct reader){.walk = {&partition->tier->state, get_index, get_list},
                           .cache = cache_of(tiers, partition),
                           .partition = partition};
}

static bool has_offset(const struct remote_segment *segment, int64_t offset)
{
    return offset >= segment->base && offset < segment->end;
}

bool reader_is_index_of(const struct reader *reader, const struct cached *item, int64_t offset)
{
    return item->index && item->serial == reader->partition->tier->work->base.serial &&
           has_offset(tier_index_segment(item->index), offset);
}

/* The way from the head changes with each upload, so a slow consumer might never find all of it cached. */
enum err reader_find_segment(struct reader *reader, int64_t offset, struct remote_segment *segment)
{
    bool downloads = reader->downloads;
    reader->downloads = false;
    enum err err = tier_find_offset(&reader->walk, offset, segment);
    reader->downloads = downloads;
    if (!err)
        return OK;

    list_each(&reader->cache->items, link) {
        const struct cached *item = container_of(link, struct cached, link);
        if (reader_is_index_of(reader, item, offset)) {
            *segment = *tier_index_segment(item->index);
            return OK;
        }
    }
    return downloads ? tier_find_offset(&reader->walk, offset, segment) : err;
}

/* Sets reader->index to that of the segment with this offset. `last` is the segment that was found before. */
static enum err find_index(struct reader *reader, int64_t offset, struct remote_segment *last)
{
    struct remote_segment segment = *last;
    const struct tier_index *index;
    enum err err = has_offset(last, offset) ? OK : reader_find_segment(reader, offset, &segment);
    if (err)
        return err;

    *last = segment;
    return get_index(&reader->walk, &segment, &index);
}

static void put_aborted(const struct tier_index *index, int64_t from, int64_t to, aborted_list *found)
{
    for (size_t i = 0; i < index->aborted.count; i++)
        if (index->aborted.items[i].last_offset >= from && index->aborted.items[i].first_offset < to)
            vec_push(found, index->aborted.items[i]);
}

/* Yields the offset after the slice. The local log has the rest, and knows how much of it may be shown. */
static int64_t cut_slice(const struct partition *partition, struct cached *chunk,
                         const struct read_want *want, struct plog_slice *slice)
{
    const uint8_t *data = chunk->file->ops->bytes(chunk->file);
    size_t size = (size_t)chunk->file->ops->size(chunk->file), at = 0;
    struct record_batch batch;
    int64_t next = want->offset;
    for (; at < size && !batch_view(data + at, size - at, &batch); at += (size_t)batch.size) {
        if (batch_next_offset(&batch) <= want->offset)
            continue;
        bool fits =
            (int64_t)slice->size + batch.size <= want->max_bytes || (want->whole_batch && !slice->size);
        if (!fits || (slice->size && batch.base_offset >= partition->log->start_offset))
            break;
        slice->pos = slice->size ? slice->pos : (int64_t)at;
        slice->size += batch.size;
        next = batch_next_offset(&batch);
    }
    slice->file = slice->size ? file_ref(chunk->file) : NULL;
    slice->goes_on = slice->size > 0;
    return next;
}

static void read_chunk(struct reader *reader, struct cached *chunk, const struct read_want *want,
                       struct read_result *result)
{
    int64_t end = reader->index->chunks.items[chunk->key.part].end;
    int64_t next = cut_slice(reader->partition, chunk, want, &result->slice);
    if (result->slice.size && want->committed_only && !want->bare && !has_bug(BUG_REMOTE_ABORTED_SHOWN))
        put_aborted(reader->index, want->offset, next, &result->aborted);

    bool only_measures = want->bare && !want->inspects; /* A share fetch does that first. */
    reader->downloads = next >= end || next >= reader->partition->log->start_offset;
    cache_set_finished(chunk, reader->downloads && !only_measures);
    if (result->slice.size)
        cache_set_demand(reader->cache, chunk, DEMAND_NONE);
    if (reader->downloads) /* Another loop may wait for its memory. */
        cache_tick_within(reader->cache, CACHE_TICK_MS);
    ahead_read(reader, end);
}

/* *chunk is NULL if the index is there, and the chunk's download has not begun. */
static enum err find_chunk(struct reader *reader, int64_t offset, struct cached **chunk)
{
    struct remote_segment *segment = &reader->partition->tier->last_read;
    enum err err = find_index(reader, offset, segment);
    *chunk =
        err ? NULL
            : cache_find(reader->cache, segment->id, (int64_t)tier_index_chunk_at(reader->index, offset));
    return *chunk && (*chunk)->state == CACHED_FAILED ? ERR_IO : err;
}

enum pending_state cache_download_for(struct tiers *tiers, struct partition *partition,
                                      const struct pending_read *pending)
{
    struct reader reader = reader_of(tiers, partition);
    struct cached *chunk;
    reader.downloads = true;
    reader.pending = pending;
    enum err err = find_chunk(&reader, pending->key.offset, &chunk);
    if (err || chunk)
        return err == ERR_SCARCE ? PENDING_INDEX : PENDING_DONE;

    struct download_want want = {.partition = partition,
                                 .segment = tier_index_segment(reader.index),
                                 .index = reader.index,
                                 .first = (int64_t)tier_index_chunk_at(reader.index, pending->key.offset),
                                 .count = 1,
                                 .pending = pending};
    return cache_download(reader.cache, &want) ? PENDING_DONE : PENDING_CHUNK;
}

void cache_read(void *owner, struct partition *partition, const struct read_want *want,
                struct read_result *result)
{
    struct tiers *tiers = owner;
    struct reader reader = reader_of(tiers, partition);
    struct cached *chunk = NULL;
    enum err err = tiers->remote->store ? find_chunk(&reader, want->offset, &chunk) : ERR_UNSUPPORTED;
    if (!err && chunk && chunk->state == CACHED_READY) {
        read_chunk(&reader, chunk, want, result);
        return;
    }
    if (want->max_bytes <= 0 && !want->whole_batch) /* The response is full. */
        return;

    if (!err && chunk)
        cache_set_demand(reader.cache, chunk, DEMAND_NEW);
    else if (!err || err == ERR_SCARCE)
        pending_add(reader.cache, partition, want->offset);
    result->cold = !err || err == ERR_SCARCE;
    if (result->cold)
        cache_wait(reader.cache, partition);
    else
        result->error = KE_KAFKA_STORAGE_ERROR;
}

enum err cache_aborted(void *owner, struct partition *partition, int64_t from, int64_t to,
                       aborted_list *found)
{
    struct reader reader = reader_of(owner, partition);
    if (find_index(&reader, from, &partition->tier->last_read) || to > tier_index_segment(reader.index)->end)
        return ERR_SCARCE;
    put_aborted(reader.index, from, to, found);
    return OK;
}
