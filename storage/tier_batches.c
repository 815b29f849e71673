/* tier_batches.c - see tier_batches.h. */
#include "storage/tier_batches.h"

#include "common/minmax.h"

enum err tier_get_some_chunks(struct tier_access *access, const struct tier_index *index, size_t first,
                              struct buf *bytes)
{
    struct iovec parts[TIER_CHUNKS_AT_ONCE];
    size_t left = index->chunks.count - first;
    size_t count = min_of(left, TIER_CHUNKS_AT_ONCE);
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

enum err tier_each_chunk_from(struct tier_access *access, int64_t offset,
                              enum err (*each)(void *context, const struct buf *batches), void *context)
{
    const struct tier_state *state = &access->state;
    const struct tier_index *index = NULL;
    struct remote_segment segment = {.end = max_of(offset, state->first_base)};
    struct buf bytes = {0};
    enum err err = OK;

    while (!err && segment.end < state->head.end) {
        err = tier_find_offset(&access->walk, segment.end, &segment);
        if (!err)
            err = access->walk.get(&access->walk, &segment, &index);
        for (size_t i = 0; !err && i < index->chunks.count; i += TIER_CHUNKS_AT_ONCE) {
            err = tier_get_some_chunks(access, index, i, &bytes);
            err = err ? err : each(context, &bytes);
        }
    }

    buf_free(&bytes);
    return err;
}

enum err tier_each_chunk(struct tier_access *access,
                         enum err (*each)(void *context, const struct buf *batches), void *context)
{
    return tier_each_chunk_from(access, 0, each, context);
}
