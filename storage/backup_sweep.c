/* backup_sweep.c - see backup_sweep.h. */
#include "storage/backup_sweep.h"

#include "common/arena.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum { GARBAGE_MAX = 64 * STORE_REMOVE_MAX }; /* The rest waits for the next sweep. */

struct expected {
    struct remote_segment segment;
    bool has_log;
    bool has_index;
};

struct sweeping {
    struct tier_access *access;
    struct backup_sweep *sweep;
    struct arena arena;
    struct map expected; /* Segment id -> struct expected */
    bool is_own;         /* The generation that is being listed. */
    VEC(const char *) garbage;
};

static enum err expect_list(struct sweeping *self, const struct tier_state *list)
{
    struct tier_access *access = self->access;
    page_list pages = {0};
    remote_segment_list segments = {0};

    access->state = *list;
    enum err err = tier_list_pages(&access->walk, &pages);
    for (size_t page = 0; !err && page < pages.count; page++) {
        err = tier_list_segments(&access->walk, &pages, page, &segments);
        for (size_t i = 0; !err && i < segments.count; i++) {
            struct expected *expected = arena_zalloc(&self->arena, sizeof *expected);
            expected->segment = segments.items[i];
            map_put_int(&self->expected, (int64_t)expected->segment.id, expected);
        }
    }

    vec_free(&segments);
    vec_free(&pages);
    return err;
}

static bool look_at_object(void *context, const struct store_object *object)
{
    struct sweeping *self = context;
    const struct backup_sweep *sweep = self->sweep;
    struct remote_segment name;
    if (!tier_key_parse(object->key, &name))
        return true;

    struct expected *expected = map_get_int(&self->expected, (int64_t)name.id);
    if (expected && text_ends_with(object->key, ".log"))
        expected->has_log = object->size >= expected->segment.size;
    else if (expected)
        expected->has_index = object->size > expected->segment.index_size;

    bool is_kept = self->is_own &&
                   (name.leader_epoch > sweep->leader_epoch || name.leader_epoch < sweep->state.kept_epoch);
    bool may_go = sweep->removes || (self->is_own && name.base < sweep->removes_below);
    if (!expected && !is_kept && may_go && self->garbage.count < GARBAGE_MAX)
        vec_push(&self->garbage, arena_str(&self->arena, str_of(object->key)).data);
    return true;
}

static enum err list_generations(struct sweeping *self)
{
    struct tier_access *access = self->access;
    char prefix[STORE_KEY_MAX];
    enum err err = OK;
    for (int i = 0; !err && i < self->sweep->generation_count; i++) {
        self->is_own = i == 0;
        tier_prefix(&access->place, self->sweep->generations[i], prefix);
        err = access->store->ops->list(access->store, prefix, "", look_at_object, self, &access->why);
    }
    return err;
}

static enum err check_expected(struct sweeping *self)
{
    const struct expected *expected;
    char key[STORE_KEY_MAX];
    for (size_t at = 0; map_next(&self->expected, &at, &expected);) {
        if (expected->has_log && expected->has_index)
            continue;

        tier_key(&self->access->place, &expected->segment, expected->has_log ? ".index" : ".log", key);
        buf_printf(&self->access->why, "%s lacks %s, or has only a part of it", self->access->store->url,
                   key);
        return ERR_MISSING;
    }
    return OK;
}

static enum err remove_garbage(struct sweeping *self)
{
    struct store *store = self->access->store;
    enum err err = OK;
    for (size_t at = 0; !err && at < self->garbage.count; at += STORE_REMOVE_MAX) {
        size_t left = self->garbage.count - at;
        size_t count = min_of(left, STORE_REMOVE_MAX);
        err = store->ops->remove(store, self->garbage.items + at, count, &self->access->why);
        self->sweep->removed += err ? 0 : (int64_t)count;
    }
    return err;
}

enum err backup_sweep(struct tier_access *access, struct backup_sweep *sweep)
{
    const struct backup_state *state = &sweep->state;
    const struct tier_state *const lists[] = {&state->base.segments, &state->next.segments, &state->log};
    struct sweeping self = {.access = access, .sweep = sweep};
    enum err err = OK;

    for (size_t i = 0; !err && i < countof(lists); i++)
        if (!has_bug(BUG_LISTED_SWEPT) || lists[i] != &state->next.segments)
            err = expect_list(&self, lists[i]);
    if (!err)
        err = list_generations(&self);
    if (!err)
        err = check_expected(&self);
    if (!err)
        err = remove_garbage(&self);

    vec_free(&self.garbage);
    map_free(&self.expected);
    arena_free(&self.arena);
    return err;
}
