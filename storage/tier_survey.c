/* tier_survey.c - see tier_survey.h. */
#include "storage/tier_survey.h"

#include "common/arena.h"

enum { INDEX_OBJECT_BYTES_MAX = 1 << 29, NEWER_TRIES = 4 };

struct listed { /* The objects of one segment. A size of 0 means that there is none. */
    struct remote_segment name;
    int64_t log_size, index_size;
};

struct surveying {
    struct tier_access *access;
    struct tier_survey *survey;
    struct arena arena;
    uint64_t generation;         /* That is being listed. */
    struct map generations;      /* That have been listed. */
    struct map by_id;            /* Segment id -> struct listed */
    VEC(struct listed *) listed; /* By base offset within each generation. */
};

/* ---- the listing ---- */

static bool note_object(void *context, const struct store_object *object)
{
    struct surveying *self = context;
    struct remote_segment name = {.generation = self->generation};
    if (!tier_key_parse(object->key, &name))
        return true;

    struct listed *listed = map_get_int(&self->by_id, (int64_t)name.id);
    if (!listed) {
        listed = arena_zalloc(&self->arena, sizeof *listed);
        listed->name = name;
        map_put_int(&self->by_id, (int64_t)name.id, listed);
        vec_push(&self->listed, listed);
    }
    *(text_ends_with(object->key, ".log") ? &listed->log_size : &listed->index_size) = object->size;
    return true;
}

static enum err list_generation(struct surveying *self, uint64_t generation)
{
    struct tier_access *access = self->access;
    char prefix[STORE_KEY_MAX];
    if (map_put_int(&self->generations, (int64_t)generation, self))
        return OK;

    self->generation = generation;
    tier_prefix(&access->place, generation, prefix);
    return access->store->ops->list(access->store, prefix, "", note_object, self, &access->why);
}

static enum err unless_lost(struct surveying *self, enum err err)
{
    if (!tier_is_loss(err))
        return err;
    self->access->why.size = 0;
    return OK;
}

/* The segment as its own index describes it, or all zero if that is lost. */
static enum err describe(struct surveying *self, const struct listed *listed, bool has_checksum,
                         struct remote_segment *segment)
{
    struct tier_access *access = self->access;
    struct tier_index *index = NULL;
    char key[STORE_KEY_MAX];
    *segment = (struct remote_segment){0};
    if (listed->index_size <= 0 || listed->index_size > INDEX_OBJECT_BYTES_MAX)
        return OK;

    struct iovec part = {mem_alloc((size_t)listed->index_size), (size_t)listed->index_size};
    tier_key(&access->place, &listed->name, ".index", key);
    enum err err = access->store->ops->get(access->store, key, 0, &part, 1, &access->why);
    if (!err)
        err = tier_index_decode_object(part.iov_base, part.iov_len, &index);
    if (!err && has_checksum && !tier_index_matches_id(index))
        err = ERR_CORRUPT;
    if (!err && tier_index_segment(index)->id == listed->name.id &&
        tier_index_segment(index)->base == listed->name.base)
        *segment = *tier_index_segment(index);

    tier_index_unref(index);
    mem_free(part.iov_base);
    return unless_lost(self, err);
}

/* ---- after the checkpoint ---- */

static enum err try_as_head(struct surveying *self, const struct listed *listed)
{
    struct tier_state *state = &self->access->state;
    struct remote_segment head = state->head, newer, reached = {0};
    enum err err = describe(self, listed, self->survey->has_checksums, &newer);
    if (err || newer.sequence <= head.sequence || newer.bytes_before < head.bytes_before + head.size)
        return err;

    state->head = newer;
    err = tier_find_offset(&self->access->walk, head.base, &reached);
    if (err || reached.id != head.id)
        state->head = head;
    return unless_lost(self, err);
}

static enum err find_newer(struct surveying *self)
{
    const struct tier_state *state = &self->access->state;
    int tries = tier_segment_count(state) && state->head.base >= state->first_base ? NEWER_TRIES : 0;
    enum err err = list_generation(self, self->survey->generations[0]);

    for (size_t i = self->listed.count;
         !err && i-- > 0 && self->listed.items[i]->name.base >= state->head.end;) {
        const struct listed *listed = self->listed.items[i];
        if (tries-- > 0)
            err = try_as_head(self, listed);
        self->survey->unreachable +=
            listed->name.base >= state->head.end && listed->index_size && listed->log_size;
    }
    return err;
}

/* ---- the list ---- */

/* A failed upload may end elsewhere, and the source of a restore may have gone on with other records. */
static bool precedes(const struct surveying *self, const struct remote_segment *segment,
                     const struct remote_segment *lost)
{
    bool end_fits = self->survey->passes_gaps ? segment->end <= lost->base : segment->end == lost->base;

    if (!segment->sequence || segment->sequence >= lost->sequence)
        return false;
    if (segment->sequence + 1 == lost->sequence)
        return end_fits && segment->bytes_before + segment->size == lost->bytes_before;
    return segment->generation == lost->generation && segment->end < lost->base;
}

/* *found is all zero if there is none. */
static enum err find_before(struct surveying *self, struct remote_segment lost, struct remote_segment *found)
{
    enum err err = OK;
    for (int g = -1; !err && g < self->survey->generation_count; g++) {
        uint64_t generation = g < 0 ? lost.generation : self->survey->generations[g];
        err = list_generation(self, generation);

        for (size_t i = self->listed.count; !err && i-- > 0;) {
            const struct remote_segment *name = &self->listed.items[i]->name;
            if (name->generation != generation || name->base >= lost.base ||
                name->base < self->access->state.first_base)
                continue;
            err = describe(self, self->listed.items[i], false, found);
            if (!err && precedes(self, found, &lost))
                return OK;
        }
    }
    *found = (struct remote_segment){0};
    return err;
}

static bool is_in_list(const struct tier_state *state, const struct remote_segment *segment)
{
    return segment->sequence && segment->sequence >= state->first_sequence && segment->end > state->start;
}

static enum err add_segment(struct surveying *self, const struct remote_segment *segment)
{
    enum err err = list_generation(self, segment->generation);
    const struct listed *listed = map_get_int(&self->by_id, (int64_t)segment->id);
    vec_push(&self->survey->segments,
             ((struct surveyed_segment){*segment, listed && listed->log_size >= segment->size,
                                        listed && listed->index_size > segment->index_size, false}));
    return err;
}

/* Adds the page that ends with *next, newest first, and moves *next to the end of the page before. */
static enum err add_page(struct surveying *self, struct remote_segment *next)
{
    struct tier_walk *walk = &self->access->walk;
    const struct tier_index *index;
    enum err err = add_segment(self, next);
    if (err)
        return err;

    err = walk->get(walk, next, &index);
    if (err && !unless_lost(self, err)) {
        vec_last(&self->survey->segments).has_index = false;
        return find_before(self, *next, next);
    }
    if (err)
        return err;

    for (size_t i = index->segments.count - 1;
         !err && i-- > 0 && is_in_list(walk->state, &index->segments.items[i]);)
        err = add_segment(self, &index->segments.items[i]);
    *next = index->pages.count ? vec_last(&index->pages).last : (struct remote_segment){0};
    return !err && next->end > index->segments.items[0].base ? ERR_CORRUPT : err;
}

/* Adds what the indexes no longer name. The last segment that was added is the oldest that they do. */
static enum err add_removed(struct surveying *self)
{
    struct tier_survey *survey = self->survey;
    const struct tier_state *state = &self->access->state;
    enum err err = OK;

    while (!err && survey->segments.count && vec_last(&survey->segments).segment.base > state->start) {
        size_t number = survey->segments.count;
        struct remote_segment next;

        err = find_before(self, vec_last(&survey->segments).segment, &next);
        while (!err && is_in_list(state, &next))
            err = add_page(self, &next);
        if (survey->segments.count == number)
            break;
        survey->segments.items[number].ends_list = true;
    }
    return err;
}

enum err tier_survey(struct tier_access *access, struct tier_survey *survey)
{
    struct surveying self = {.access = access, .survey = survey};
    enum err err = survey->generation_count && !survey->passes_removed ? find_newer(&self) : OK;
    for (struct remote_segment next = access->state.head; !err && is_in_list(&access->state, &next);)
        err = add_page(&self, &next);
    if (!err && survey->passes_removed)
        err = add_removed(&self);

    struct surveyed_segment *items = survey->segments.items;
    for (size_t low = 0, high = survey->segments.count; low + 1 < high; low++, high--) {
        struct surveyed_segment swapped = items[low];
        items[low] = items[high - 1];
        items[high - 1] = swapped;
    }

    map_free(&self.generations);
    map_free(&self.by_id);
    vec_free(&self.listed);
    arena_free(&self.arena);
    return err;
}
