/*
 * fetch.c - a consumer's read below the local start, from what the cache has; see cache.h.
 *
 * It never waits: what is missing is sent for, and the read is tried again when a download has ended. A
 * failed download is KAFKA_STORAGE_ERROR, which clients retry. A reader that comes to the end of a chunk has
 * the next ones read ahead.
 */
#include "broker/tier/cache.h"

#include "common/bugs.h"
#include "protocol/kafka_error.h"

/* The errors of a step here: ERR_SCARCE while it is not there yet, and any other if the download has failed.
 */
struct reader {
    struct tier_walk walk;
    struct tier_cache *cache;
    struct partition *partition;
    bool ahead;
    struct tier_index *index; /* That was got last. */
};

static enum err get_index(struct tier_walk *walk, const struct remote_segment *segment,
                          const struct tier_index **index)
{
    struct reader *reader = container_of(walk, struct reader, walk);
    const struct cached *item = cache_find(reader->cache, segment->id, INDEX_PART);
    if (!item)
        cache_download(reader->cache, &(struct download_want){.partition = reader->partition,
                                                              .segment = segment,
                                                              .ahead = reader->ahead});
    if (!item || item->state != CACHED_READY)
        return item && item->state == CACHED_FAILED ? ERR_IO : ERR_SCARCE;
    *index = reader->index = item->index;
    return OK;
}

static struct reader reader_of(struct tiers *tiers, struct partition *partition)
{
    return (struct reader){
        {&partition->tier->state, get_index, NULL}, cache_of(tiers, partition), partition, false, NULL};
}

/* Sets reader->index to that of the segment with this offset. */
static enum err find_index(struct reader *reader, int64_t offset)
{
    struct tiered *tier = reader->partition->tier;
    struct remote_segment segment = tier->last_read;
    const struct tier_index *index;
    enum err err = OK;
    /* The way from the head changes with each upload. */
    if (offset < segment.base || offset >= segment.end)
        err = tier_find_offset(&reader->walk, offset, &segment);
    if (!err && !reader->ahead)
        tier->last_read = segment;
    return err ? err : get_index(&reader->walk, &segment, &index);
}

static void read_ahead(struct reader *reader, int64_t offset)
{
    int64_t left = cache_ahead_bytes(reader->cache), end = reader->partition->log->start_offset;
    reader->ahead = true;
    for (int steps = 0; steps < 2 * TIER_THREADS_MAX && left > 0 && offset < end; steps++) {
        if (offset >= tier_index_segment(reader->index)->end && find_index(reader, offset))
            return;
        struct tier_index *index = reader->index;
        const struct remote_segment *segment = tier_index_segment(index);
        size_t first = tier_index_chunk_at(index, offset), count = 0;
        bool is_there = cache_find(reader->cache, segment->id, (int64_t)first) != NULL;
        do {
            offset = index->chunks.items[first + count].end;
            left -= index->chunks.items[first + count].size;
        } while (++count < (is_there ? 1 : DOWNLOAD_CHUNKS) && offset < segment->end && offset < end);
        if (!is_there && !cache_download(reader->cache, &(struct download_want){reader->partition, segment,
                                                                                index, first, count, true}))
            return;
    }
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
    chunk->finished = at == size || next >= partition->log->start_offset;
    slice->file = slice->size ? file_ref(chunk->file) : NULL;
    slice->goes_on = slice->size > 0;
    return next;
}

static enum err read_chunk(struct reader *reader, const struct read_want *want, struct read_result *result)
{
    struct tier_index *index = reader->index;
    const struct remote_segment *segment = tier_index_segment(index);
    size_t number = tier_index_chunk_at(index, want->offset);
    struct cached *chunk = cache_find(reader->cache, segment->id, (int64_t)number);
    if (!chunk)
        cache_download(reader->cache,
                       &(struct download_want){reader->partition, segment, index, number, 1, false});
    if (!chunk || chunk->state != CACHED_READY)
        return chunk && chunk->state == CACHED_FAILED ? ERR_IO : ERR_SCARCE;
    int64_t next = cut_slice(reader->partition, chunk, want, &result->slice);
    if (want->committed_only && !want->bare && !has_bug(BUG_REMOTE_ABORTED_SHOWN))
        put_aborted(index, want->offset, next, &result->aborted);
    if (chunk->finished)
        read_ahead(reader, next);
    return OK;
}

void cache_read(void *owner, struct partition *partition, const struct read_want *want,
                struct read_result *result)
{
    struct tiers *tiers = owner;
    struct reader reader = reader_of(tiers, partition);
    enum err err = tiers->store ? find_index(&reader, want->offset) : ERR_UNSUPPORTED;
    if (!err)
        err = read_chunk(&reader, want, result);
    result->cold = err == ERR_SCARCE;
    if (result->cold)
        cache_wait(reader.cache, partition);
    else if (err)
        result->error = KE_KAFKA_STORAGE_ERROR;
}

enum err cache_aborted(void *owner, struct partition *partition, int64_t from, int64_t to,
                       aborted_list *found)
{
    struct reader reader = reader_of(owner, partition);
    if (find_index(&reader, from) || to > tier_index_segment(reader.index)->end)
        return ERR_SCARCE;
    put_aborted(reader.index, from, to, found);
    return OK;
}
