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
#include "common/minmax.h"

/* ---- retention ---- */

int64_t tier_age_ms(const struct remote_segment *segment)
{
    return segment->max_timestamp >= 0 ? segment->max_timestamp : segment->uploaded_ms;
}

static bool is_excess(const struct tier_state *state, const struct remote_segment *oldest,
                      const struct tier_retention *retention)
{
    return oldest->bytes_before + oldest->size - state->first_bytes_before <= retention->excess_bytes;
}

bool tier_is_expired(const struct tier_state *state, const struct remote_segment *oldest,
                     const struct tier_retention *retention)
{
    int64_t age_ms = tier_age_ms(oldest);
    bool is_old = age_ms < retention->before_ms || time_span_has(retention->expired_ahead, age_ms);
    return oldest->end <= state->start || is_old || is_excess(state, oldest, retention);
}

unsigned tier_readers_of(const struct tier_state *state, const struct remote_segment *oldest,
                         const struct tier_retention *retention)
{
    struct expired_segment segment = {oldest->end, tier_age_ms(oldest), is_excess(state, oldest, retention)};
    return oldest->end <= state->start ? 0 : retention_holds_on(&retention->holds, segment).readers;
}

static void drop_segment(struct tier_state *next, const struct remote_segment *segment)
{
    next->first_sequence = segment->sequence + 1;
    next->first_base = segment->end;
    next->first_bytes_before = segment->bytes_before + segment->size;
    next->start = max_of(segment->end, next->start);
}

static int64_t newest_age_ms(const page_list *pages, int64_t first_sequence)
{
    int64_t newest_ms = -1;
    for (size_t i = pages->count; i-- > 0 && pages->items[i].last.sequence >= first_sequence;) {
        const struct remote_page *page = &pages->items[i];
        newest_ms = max_of(page->max_timestamp, newest_ms);
        newest_ms = max_of(tier_age_ms(&page->last), newest_ms);
    }
    return newest_ms;
}

static enum err expire_page(struct tier_access *access, const page_list *pages, size_t number,
                            struct tier_retention *retention)
{
    remote_segment_list segments = {0};
    if (pages->items[number].last.end <= access->state.start) {
        drop_segment(&retention->next, &pages->items[number].last);
        return OK;
    }

    enum err err = tier_list_segments(&access->walk, pages, number, &segments);
    for (size_t i = 0; !err && i < segments.count && !retention->oldest.sequence; i++)
        if (tier_is_expired(&access->state, &segments.items[i], retention) &&
            !tier_readers_of(&access->state, &segments.items[i], retention))
            drop_segment(&retention->next, &segments.items[i]);
        else
            retention->oldest = segments.items[i];
    vec_free(&segments);
    return err;
}

enum err tier_plan_retention(struct tier_access *access, struct tier_retention *retention)
{
    const struct tier_state *state = &access->state;
    page_list pages = {0};
    enum err err = OK;
    retention->next = *state;
    retention->oldest = (struct remote_segment){0};

    if (tier_segment_count(state) > 0 && state->head.end <= state->start)
        drop_segment(&retention->next, &state->head);
    else
        err = tier_list_pages(&access->walk, &pages);
    for (size_t i = 0; !err && i < pages.count && !retention->oldest.sequence; i++)
        err = expire_page(access, &pages, i, retention);

    retention->newest_ms = newest_age_ms(&pages, retention->next.first_sequence);
    retention->next.version += retention->next.first_sequence != state->first_sequence;
    vec_free(&pages);
    return err;
}

/* ---- sweeps ---- */

struct sweeping {
    struct tier_access *access;
    struct tier_sweep *sweep;
    size_t prefix_size;
    VEC(char *) keys;
    bool passes_lost;
    int64_t unknown_end; /* An index that lists segments below this offset is lost, so their objects stay. */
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
    vec_free_with_items(&sweeping->keys);
    return err;
}

static bool is_garbage(struct sweeping *sweeping, const struct remote_segment *object)
{
    const struct tier_sweep *sweep = sweeping->sweep;
    const struct tier_state *state = &sweeping->access->state;
    struct remote_segment listed;
    if (sweep->is_own && object->leader_epoch > sweep->leader_epoch && !has_bug(BUG_SWEEP_UNFENCED))
        return false;
    if (sweep->is_own && object->leader_epoch < sweep->first_epoch)
        return false;
    bool may_be_held = sweep->held_epoch > 0 && object->base >= sweep->held_base;
    if (may_be_held && (!sweep->is_own || object->leader_epoch < sweep->held_epoch))
        return false;
    if (object->base >= state->head.end)
        return !sweep->is_own || object->leader_epoch != sweep->leader_epoch;
    if (object->base < state->first_base)
        return true;
    if (object->base < sweeping->unknown_end)
        return false;

    enum err err = tier_find_offset(&sweeping->access->walk, object->base, &listed);
    if (tier_is_loss(err) && sweeping->passes_lost)
        sweeping->unknown_end = listed.end;
    else
        sweeping->err = err;
    return !err && listed.id != object->id;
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

    /* A substitute for a lost index does not prove that an object is an orphan. */
    const struct tier_walk walk = access->walk;
    struct sweeping sweeping = {.access = access, .sweep = sweep, .passes_lost = walk.get_list != NULL};
    access->walk.get_list = NULL;
    enum err err = remove_listed(&sweeping, prefix, after, look_at_object);
    access->walk = walk;
    return err;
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
