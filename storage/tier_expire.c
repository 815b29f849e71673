/*
 * tier_expire.c - retention of remote segments, and deleting objects; see tier.h.
 *
 * WHAT MAY BE DELETED. A state is committed only on top of the last one, by the current leader. So an object
 * that is not in the list never will be if it begins below the head's end, or is of an earlier leader epoch.
 * One of a later epoch is never touched: this leader may be out of date.
 */
#include "storage/tier.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/bugs.h"
#include "common/config.h"

/* ---- retention ---- */

bool tier_is_expired(const struct tier_state *state, const struct remote_segment *oldest,
                     const struct tier_retention *retention)
{
    int64_t age_ms = oldest->max_timestamp >= 0 ? oldest->max_timestamp : oldest->uploaded_ms;
    int64_t bytes = oldest->bytes_before + oldest->size - state->first_bytes_before;
    return oldest->end <= state->start || age_ms < retention->before_ms || bytes <= retention->excess_bytes;
}

static void drop_segment(struct tier_state *next, const struct remote_segment *segment)
{
    next->first_sequence = segment->sequence + 1;
    next->first_base = segment->end;
    next->first_bytes_before = segment->bytes_before + segment->size;
    next->start = segment->end > next->start ? segment->end : next->start;
}

enum err tier_plan_retention(struct tier_access *access, struct tier_retention *retention)
{
    const struct tier_state *state = &access->state;
    const struct tier_index *index;
    page_list pages = {0};
    retention->next = *state;
    retention->oldest = (struct remote_segment){0};
    enum err err = tier_list_pages(&access->walk, &pages);
    for (size_t p = 0; !err && p < pages.count && !retention->oldest.sequence; p++) {
        err = access->walk.get(&access->walk, &pages.items[p].last, &index);
        for (size_t i = 0; !err && i < index->segments.count && !retention->oldest.sequence; i++) {
            const struct remote_segment *segment = &index->segments.items[i];
            if (segment->sequence < state->first_sequence)
                continue;
            if (tier_is_expired(state, segment, retention))
                drop_segment(&retention->next, segment);
            else
                retention->oldest = *segment;
        }
    }
    vec_free(&pages);
    retention->next.version += retention->next.first_sequence != state->first_sequence;
    return err;
}

/* ---- sweeps ---- */

struct sweeping {
    struct tier_access *access;
    struct tier_sweep *sweep;
    size_t prefix_size;
    VEC(char *) keys;
    enum err err;
};

static bool condemn(struct sweeping *sweeping, const char *key)
{
    vec_push(&sweeping->keys, mem_copy_text(key, strlen(key)));
    sweeping->sweep->more = sweeping->keys.count == STORE_REMOVE_MAX;
    return !sweeping->sweep->more;
}

static enum err remove_listed(struct sweeping *sweeping, const char *prefix, const char *after,
                              bool (*each)(void *context, const struct store_object *object))
{
    struct tier_access *access = sweeping->access;
    struct store *store = access->store;
    sweeping->sweep->more = false;
    sweeping->prefix_size = strlen(prefix);
    enum err err = store->ops->list(store, prefix, after, each, sweeping, &access->why);
    err = err ? err : sweeping->err;
    if (!err && sweeping->keys.count)
        err = store->ops->remove(store, (const char *const *)sweeping->keys.items, sweeping->keys.count,
                                 &access->why);
    sweeping->sweep->removed += err ? 0 : (int64_t)sweeping->keys.count;
    for (size_t i = 0; i < sweeping->keys.count; i++)
        mem_free(sweeping->keys.items[i]);
    vec_free(&sweeping->keys);
    return err;
}

static bool is_garbage(struct sweeping *sweeping, const struct remote_segment *object)
{
    const struct tier_sweep *sweep = sweeping->sweep;
    const struct tier_state *state = &sweeping->access->state;
    struct remote_segment listed;
    if (sweep->is_own && object->leader_epoch > sweep->leader_epoch && !has_bug(BUG_SWEEP_UNFENCED))
        return false;
    if (object->base >= state->head.end)
        return !sweep->is_own || object->leader_epoch != sweep->leader_epoch;
    if (object->base < state->first_base)
        return true;
    sweeping->err = tier_find_offset(&sweeping->access->walk, object->base, &listed);
    return !sweeping->err && listed.id != object->id;
}

static bool look_at_object(void *context, const struct store_object *object)
{
    struct sweeping *sweeping = context;
    struct remote_segment segment;
    if (!tier_key_parse(object->key, &segment))
        return true;
    if (segment.base >= sweeping->sweep->to)
        return false;
    return is_garbage(sweeping, &segment) ? condemn(sweeping, object->key) : !sweeping->err;
}

enum err tier_sweep(struct tier_access *access, struct tier_sweep *sweep)
{
    char prefix[STORE_KEY_MAX], after[STORE_KEY_MAX + NUMBER_TEXT];
    tier_prefix(&access->place, sweep->generation, prefix);
    snprintf(after, sizeof after, "%s%020lld", prefix, (long long)sweep->from);
    return remove_listed(&(struct sweeping){.access = access, .sweep = sweep}, prefix, after, look_at_object);
}

static bool look_at_topic_object(void *context, const struct store_object *object)
{
    struct sweeping *sweeping = context;
    struct remote_segment segment;
    if (!tier_key_parse(object->key, &segment) ||
        strtol(object->key + sweeping->prefix_size, NULL, 10) >= sweeping->sweep->partition_count ||
        (sweeping->sweep->is_own && segment.leader_epoch >= sweeping->sweep->leader_epoch))
        return true;
    return condemn(sweeping, object->key);
}

enum err tier_sweep_topic(struct tier_access *access, struct tier_sweep *sweep)
{
    char prefix[STORE_KEY_MAX];
    verify(access->place.index < 0);
    tier_prefix(&access->place, sweep->generation, prefix);
    return remove_listed(&(struct sweeping){.access = access, .sweep = sweep}, prefix, "",
                         look_at_topic_object);
}
