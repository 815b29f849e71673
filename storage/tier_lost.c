/*
 * tier_lost.c - going on when an index object is missing or damaged; see tier.h.
 *
 * WHY. Each index names the segments before it, so the loss of one would hide all of those. A listing finds
 * the nearest earlier index instead.
 *
 * Nothing that a listing has found is written to the store or the metadata, and no sweep goes by it: the list
 * keeps naming the lost index. So an object that comes back is used as if it had never been away.
 */
#include "storage/tier.h"

#include <stdio.h>

#include "common/config.h"

enum { READS = 3, OBJECT_BYTES_MAX = 64 << 20 };

struct candidates {
    const struct remote_segment *lost;
    bool lists_lost;             /* The listing has the index that counts as lost. */
    remote_segment_list objects; /* Each has the parts of its key, and the size of its index object. */
};

static bool note_candidate(void *context, const struct store_object *object)
{
    struct candidates *candidates = context;
    const struct remote_segment *lost = candidates->lost;
    struct remote_segment named = {.generation = lost->generation, .size = object->size};
    if (!tier_key_parse(object->key, &named) || !text_ends_with(object->key, ".index"))
        return true;

    candidates->lists_lost |= named.id == lost->id;
    if (named.base < lost->base && named.size > 0 && named.size <= OBJECT_BYTES_MAX)
        vec_push(&candidates->objects, named);
    return named.base <= lost->base;
}

static enum err read_candidate(struct tier_access *access, const struct remote_segment *named,
                               struct tier_index **index)
{
    char key[STORE_KEY_MAX];
    struct iovec part = {mem_alloc((size_t)named->size), (size_t)named->size};
    tier_key(&access->place, named, ".index", key);

    access->why.size = 0;
    enum err err = access->store->ops->get(access->store, key, 0, &part, 1, &access->why);
    if (!err)
        err = tier_index_decode_object(part.iov_base, part.iov_len, index);
    mem_free(part.iov_base);
    return err;
}

/* A failed upload may have left an object with another end than the segment that was committed. */
static bool fits_before(const struct remote_segment *segment, const struct remote_segment *lost)
{
    int64_t bytes = segment->bytes_before + segment->size;
    if (segment->sequence + 1 == lost->sequence)
        return segment->end == lost->base && bytes == lost->bytes_before;
    return segment->sequence < lost->sequence && segment->end < lost->base && bytes < lost->bytes_before;
}

static struct remote_segment predecessor(const struct tier_index *index)
{
    if (index->segments.count > 1)
        return index->segments.items[index->segments.count - 2];
    return index->pages.count ? vec_last(&index->pages).last : (struct remote_segment){0};
}

/* The id of an older release's segment has no checksum. Its index only serves to verify the one before. */
static enum err choose(struct tier_access *access, const struct candidates *candidates,
                       struct tier_index **found)
{
    struct remote_segment expected = {0};
    for (size_t i = candidates->objects.count; i-- > 0 && !*found;) {
        const struct remote_segment *named = &candidates->objects.items[i];
        struct tier_index *index;
        enum err err = read_candidate(access, named, &index);
        if (tier_is_loss(err))
            continue;
        if (err)
            return err;

        const struct remote_segment *own = tier_index_segment(index);
        bool is_intact =
            tier_index_matches_id(index) || (own->id == expected.id && own->index_crc == expected.index_crc);
        if (is_intact && own->id == named->id && fits_before(own, candidates->lost))
            *found = tier_index_ref(index);
        expected = predecessor(index);
        tier_index_unref(index);
    }
    access->why.size = 0;
    return OK;
}

static enum err search_listing(struct tier_access *access, struct candidates *candidates,
                               struct tier_index **found)
{
    char prefix[STORE_KEY_MAX], after[STORE_KEY_MAX + NUMBER_TEXT];
    tier_prefix(&access->place, candidates->lost->generation, prefix);
    snprintf(after, sizeof after, "%s%020lld", prefix, (long long)access->state.first_base);

    *found = NULL;
    enum err err =
        access->store->ops->list(access->store, prefix, after, note_candidate, candidates, &access->why);
    if (!err)
        err = choose(access, candidates, found);
    vec_free(&candidates->objects);
    return tier_is_loss(err) ? ERR_IO : err;
}

static enum err make_substitute(struct tier_access *access, const struct remote_segment *lost, enum err loss)
{
    struct candidates candidates = {.lost = lost};
    struct tier_index *before;
    access->why.size = 0;
    enum err err = search_listing(access, &candidates, &before);
    if (!err && loss == ERR_MISSING && candidates.lists_lost) {
        buf_printf(&access->why, "%s lists the index at offset %lld, but does not return it",
                   access->store->url, (long long)lost->base);
        err = ERR_IO;
    }

    if (!err) {
        tier_index_unref(access->substitute);
        access->substitute = tier_index_new();
        access->substitute->is_substitute = true;
        vec_push(&access->substitute->segments, *lost);
        if (before)
            vec_push(&access->substitute->pages, tier_index_page(before));
    }
    tier_index_unref(before);
    return err;
}

enum err tier_get_list(struct tier_walk *walk, const struct remote_segment *segment,
                       const struct tier_index **index)
{
    struct tier_access *access = container_of(walk, struct tier_access, walk);
    *index = access->substitute;
    if (*index && tier_index_segment(*index)->id == segment->id)
        return OK;

    enum err err = ERR_MISSING;
    for (int i = 0; i < READS && tier_is_loss(err); i++) {
        access->why.size = 0;
        err = walk->get(walk, segment, index);
    }
    if (!tier_is_loss(err))
        return err;

    err = make_substitute(access, segment, err);
    *index = access->substitute;
    return err;
}

enum err tier_check_segment(struct tier_access *access, const struct remote_segment *segment, int64_t chunk)
{
    const struct tier_index *index;
    struct buf bytes = {0};
    enum err err = access->walk.get(&access->walk, segment, &index);
    if (!err)
        err = tier_get_producers(access, index, &bytes);

    if (!err && chunk >= 0 && (size_t)chunk < index->chunks.count) {
        size_t size = (size_t)index->chunks.items[chunk].size;
        buf_reserve(&bytes, size);
        err = tier_get_chunks(access, index, (size_t)chunk, &(struct iovec){bytes.data, size}, 1);
    }
    buf_free(&bytes);
    return err;
}
