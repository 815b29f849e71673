/*
 * ahead.c - reading ahead of a consumer, across segments; see cache.h.
 *
 * WHY. A segment takes two requests in a row, for its index and for its chunks, and a slowly written
 * partition has hundreds of small segments a day. An index page names many segments, so their downloads can
 * overlap.
 *
 * Each read that finishes a chunk goes through the window after it, and begins what is missing there: chunks
 * whose index is cached, the next index page, and then the indexes of a few more segments. So the downloads
 * multiply while the consumer goes on, and one that stops after a fetch costs few requests. If the window has
 * all of a segment, its first chunks follow its index without another read.
 *
 * LIMITS. The window has half of the cache or half a second of the fetch quota, WINDOW_SEGMENTS segments and
 * WINDOW_STEPS chunks or requests. cache_download() applies the limits that all readers share.
 */
#include "broker/services/tier/reader.h"
#include "common/minmax.h"

enum { WINDOW_SEGMENTS = 48, WINDOW_STEPS = 2 * TIER_THREADS_MAX, INDEXES_PER_READ = 4 };

struct window {
    struct reader *reader;
    int64_t offset, end; /* The offsets that have not been visited yet. */
    int64_t bytes_left;
    int steps_left;
    bool has_gap; /* A chunk before `offset` is neither cached nor being downloaded. */

    struct missing_index {
        struct remote_segment segment;
        bool is_distant, with_chunks; /* See struct download_want. */
    } missing[INDEXES_PER_READ];
    size_t missing_count;
};

/* From this offset on, consumers do not read from the store. */
static int64_t remote_end(const struct partition *partition)
{
    int64_t local_start = partition->log->start_offset, uploaded = partition->tier->state.head.end;
    return min_of(local_start, uploaded);
}

/* With a larger share of the fetch quota, other partitions would wait until it is paid for. */
static int64_t quota_share(const struct tier_cache *cache)
{
    return cache_quota(cache) / 2;
}

/* ---- chunks ---- */

/* Fewer chunks would fit into the window more often, but take more requests. */
static struct download_want want_chunks(const struct tier_cache *cache, struct partition *partition,
                                        struct tier_index *index, size_t first)
{
    const struct remote_chunk *chunks = index->chunks.items + first;
    int64_t bytes = 0;
    size_t count = 0;
    verify(first < index->chunks.count);

    do {
        bytes += chunks[count++].size;
    } while (count < DOWNLOAD_CHUNKS && first + count < index->chunks.count &&
             chunks[count - 1].end < remote_end(partition) && bytes < quota_share(cache));

    return (struct download_want){.partition = partition,
                                  .segment = tier_index_segment(index),
                                  .index = index,
                                  .first = (int64_t)first,
                                  .count = count};
}

/* Yields the number of chunks from `first` on that it has dealt with. */
static size_t visit_chunk(struct window *window, struct tier_index *index, size_t first)
{
    struct reader *reader = window->reader;
    struct cached *chunk = cache_find(reader->cache, tier_index_segment(index)->id, (int64_t)first);
    if (chunk && chunk->file && !window->has_gap) /* After a gap, the missing chunk needs the memory first. */
        cache_set_finished(chunk, false);
    if (chunk)
        return 1;

    if (reader->downloads && index->chunks.items[first].size <= window->bytes_left) {
        struct download_want want = want_chunks(reader->cache, reader->partition, index, first);
        if (cache_download(reader->cache, &want))
            return want.count;
    }

    reader->downloads = false;
    window->has_gap = true;
    return 1;
}

/* Cached chunks that follow the consumer's without a gap are kept even beyond the window's bytes. */
static bool has_more(const struct window *window)
{
    return window->offset < window->end && window->steps_left > 0 &&
           (window->bytes_left > 0 || !window->has_gap);
}

static void visit_chunks(struct window *window, struct tier_index *index)
{
    while (window->offset < tier_index_segment(index)->end && has_more(window)) {
        size_t first = tier_index_chunk_at(index, window->offset);
        size_t count = visit_chunk(window, index, first);

        for (size_t i = first; i < first + count; i++) {
            window->offset = index->chunks.items[i].end;
            window->bytes_left -= index->chunks.items[i].size;
        }
        window->steps_left--;
    }
}

void ahead_after_index(struct tier_cache *cache, struct partition *partition, struct tier_index *index)
{
    const struct remote_segment *segment = tier_index_segment(index);
    verify(partition->loop == cache->loop->number);
    verify(!index->is_substitute);

    bool is_remote = partition->log && segment->base < remote_end(partition) &&
                     tier_covers(&partition->tier->state, segment->base);
    if (!is_remote || cache->tiers->runtime->closing || cache_find(cache, segment->id, 0))
        return;

    struct download_want want = want_chunks(cache, partition, index, 0);
    cache_download(cache, &want);
}

/* ---- segments ---- */

/* Replaces *segment with the one after it. */
static enum err find_next(struct reader *reader, struct remote_segment *segment)
{
    struct cached *item = cache_find(reader->cache, segment->id, INDEX_PART);
    const struct cached *next = item ? cache_find(reader->cache, item->next_id, INDEX_PART) : NULL;
    if (next && reader_is_index_of(reader, next, segment->end)) {
        *segment = *tier_index_segment(next->index);
        return OK;
    }

    enum err err = reader_find_segment(reader, segment->end, segment);
    if (!err && item)
        item->next_id = segment->id;
    return err;
}

static void visit_segment(struct window *window, const struct remote_segment *segment)
{
    struct reader *reader = window->reader;
    struct cached *item = cache_find(reader->cache, segment->id, INDEX_PART);
    verify(segment->base <= window->offset);
    verify(window->offset < segment->end);

    if (item && item->index) {
        item->serial = reader->partition->tier->work->base.serial;
        visit_chunks(window, item->index);
        return;
    }

    if (!item && reader->downloads && window->missing_count < INDEXES_PER_READ)
        window->missing[window->missing_count++] =
            (struct missing_index){.segment = *segment,
                                   .is_distant = reader->is_distant,
                                   .with_chunks = segment->size <= window->bytes_left};
    window->has_gap = true;
    window->offset = segment->end;
    window->bytes_left -= segment->size;
    window->steps_left--;
}

static void download_indexes(const struct window *window)
{
    const struct reader *reader = window->reader;
    for (size_t i = 0; i < window->missing_count; i++) {
        const struct missing_index *missing = &window->missing[i];
        if (cache_find(reader->cache, missing->segment.id, INDEX_PART)) /* It was needed for its page. */
            continue;

        struct download_want want = {.partition = reader->partition,
                                     .segment = &missing->segment,
                                     .first = INDEX_PART,
                                     .is_distant = missing->is_distant,
                                     .with_chunks = missing->with_chunks};
        if (!cache_download(reader->cache, &want))
            return;
    }
}

void ahead_read(struct reader *reader, int64_t offset)
{
    struct remote_segment segment = *tier_index_segment(reader->index);
    int64_t memory = reader->cache->tiers->cache_limit / 2, quota = quota_share(reader->cache);
    struct window window = {.reader = reader,
                            .offset = offset,
                            .end = remote_end(reader->partition),
                            .bytes_left = min_of(memory, quota),
                            .steps_left = WINDOW_STEPS};
    verify(!reader->pending);

    visit_chunks(&window, reader->index);
    for (int count = 0; count < WINDOW_SEGMENTS && window.offset == segment.end && has_more(&window);
         count++) {
        reader->is_distant = count > 0;
        if (find_next(reader, &segment))
            break;
        visit_segment(&window, &segment);
    }

    /* These come last, so that they leave a thread for the next index page. */
    download_indexes(&window);
}
