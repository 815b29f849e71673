/*
 * backup_objects.c - V8: the store has the objects that the committed states list; see backup.h.
 *
 *   V8  every object that a committed backup state lists is in the store; once the topic is tiered, only
 *       while the state has records that tiered storage lacks
 */
#include "broker/base/metadata/remote_deletions.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/tier/store.h"

#include <stdlib.h>

enum { DELETIONS_PER_RESTORE = 20 };

static const char *const endings[] = {".log", ".index"};

static struct tier_place place_in_store(const struct world *world, struct place place)
{
    struct tier_place in_store = {.topic_id = place.topic_id, .index = place.index};
    tier_place_cluster(&in_store, brokers_image(world)->cluster_id);
    return in_store;
}

static void add_segment(const struct world *world, struct place place, const struct remote_segment *segment,
                        struct map *keys)
{
    struct tier_place in_store = place_in_store(world, place);
    char key[STORE_KEY_MAX];
    for (size_t i = 0; i < countof(endings); i++) {
        tier_key(&in_store, segment, endings[i], key);
        if (!store_peek(world, key))
            world_fail(world, "V8", "%s: its backup lists %s, which is not in the store",
                       truth_name(world, place), key);
        map_put_str(keys, str_of(key), keys);
    }
}

void backup_note_heads(const struct world *world, struct place place, const struct backup_state *state)
{
    const struct tier_state *const lists[] = {&state->base.segments, &state->next.segments, &state->log};
    for (size_t i = 0; i < countof(lists); i++)
        if (tier_segment_count(lists[i]) > 0)
            add_segment(world, place, &lists[i]->head, &world->truth->backup->heads);
}

static void add_list(const struct world *world, struct place place, const struct tier_state *list,
                     struct map *keys)
{
    struct tier_place in_store = place_in_store(world, place);
    struct tier_access access;
    page_list pages = {0};
    remote_segment_list segments = {0};
    tier_access_init(&access, store_direct(world), &in_store, list);

    enum err err = tier_list_pages(&access.walk, &pages);
    for (size_t page = 0; !err && page < pages.count; page++) {
        err = tier_list_segments(&access.walk, &pages, page, &segments);
        for (size_t i = 0; !err && i < segments.count; i++)
            add_segment(world, place, &segments.items[i], keys);
    }
    if (err)
        world_fail(world, "V8", "%s: a list of its backup cannot be read: %.*s", truth_name(world, place),
                   WHY_ARG(access.why));

    vec_free(&segments);
    vec_free(&pages);
    tier_access_free(&access);
}

/*
 * A topic that has become tiered keeps its backup's states until their objects have been deleted. Such a
 * state counts only while it has records that tiered storage lacks.
 */
/* Once a topic is tiered, V8 holds only while its backup has records that tiered storage lacks. */
static struct backup_state state_in_force(const struct image *image, const struct topic *topic, int32_t index)
{
    struct backup_state state = image_backup_state(image, str_of(topic->name), index);
    if (!state.version || !image_is_tiered(image, str_of(topic->name)))
        return state;

    struct tier_state tiered = image_tier_state(image, str_of(topic->name), index);
    int64_t end = backup_end(&state);
    bool has_more = end > tiered.head.end && end > tiered.start && end > state.start;
    if (has_more && image_wants_backup(image, str_of(topic->name)))
        return state;

    excuses_note("V8: a topic that had become tiered no longer needed its former backup");
    return (struct backup_state){0};
}

/* Adds the keys that the committed states list. With `near`, only those of that key's partition. */
static void add_listed_keys(const struct world *world, const char *near, struct map *keys)
{
    const struct image *image = brokers_image(world);
    uint64_t generation = image_tier_generations(image).ids[0];
    const struct topic *topic;
    char prefix[STORE_KEY_MAX];

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct place place = {topic->id, i};
            struct tier_place in_store = place_in_store(world, place);
            tier_prefix(&in_store, generation, prefix);
            if (near && strncmp(near, prefix, strlen(prefix)) != 0)
                continue;

            struct backup_state state = state_in_force(image, topic, i);
            add_list(world, place, &state.base.segments, keys);
            add_list(world, place, &state.next.segments, keys);
            add_list(world, place, &state.log, keys);
        }
}

void backup_check_removal(const struct world *world, const char *key, int machine)
{
    struct backup_truth *truth = world->truth->backup;
    struct map listed = {0};
    if (!truth || strstr(key, "/checkpoints/"))
        return;

    add_listed_keys(world, key, &listed);
    if (map_get_str(&listed, str_of(key)))
        world_fail(world, "V8", "n%d deletes %s, which the committed state of a backup lists", machine, key);
    map_free(&listed);

    /* A restore is most likely to lack an object just after a deletion. */
    if (prng_below(&truth->prng, DELETIONS_PER_RESTORE) == 0)
        timer_set(&truth->world->events, &truth->restore, world->now_us + 1);
}

struct keeping {
    struct map *keys;
    int64_t kept_epoch;
};

static bool keep_if_early(void *context, const struct store_object *object)
{
    struct keeping *keeping = context;
    struct remote_segment name;
    if (tier_key_parse(object->key, &name) && name.leader_epoch < keeping->kept_epoch)
        map_put_str(keeping->keys, str_of(object->key), keeping->keys);
    return true;
}

/* The objects with records that the partition has lost stay for the operator. */
static void add_lost_records(const struct world *world, struct place place, struct map *keys)
{
    const struct image *image = brokers_image(world);
    const struct topic *topic = image_topic_by_id(image, place.topic_id);
    struct store *store = store_direct(world);
    char prefix[STORE_KEY_MAX];
    if (!topic)
        return;

    struct keeping keeping = {keys, image_backup_state(image, str_of(topic->name), place.index).kept_epoch};
    struct tier_place in_store = place_in_store(world, place);
    if (!keeping.kept_epoch)
        return;
    excuses_note("P15: a backup may keep the objects of lost records");

    tier_prefix(&in_store, image_tier_generations(image).ids[0], prefix);
    enum err err = store->ops->list(store, prefix, "", keep_if_early, &keeping, &(struct buf){0});
    verify(!err);
}

/* Records are lost only by an unclean election, or by the source of a mirror. */
struct former_objects {
    int32_t below_epoch;
    struct map *keys;
};

static bool add_former_object(void *context, const struct store_object *object)
{
    const struct former_objects *former = context;
    struct remote_segment segment;
    if (tier_key_parse(object->key, &segment) && segment.leader_epoch < former->below_epoch)
        map_put_str(former->keys, str_of(object->key), former->keys);
    return true;
}

/* A former backup is deleted as a whole, once tiered storage has passed it. Without uploads it stays. */
static void add_former_backup(const struct world *world, const struct topic *topic, struct map *keys)
{
    const struct image *image = brokers_image(world);
    const char *disabled =
        image_config(image, RESOURCE_TOPIC, str_of(topic->name), "remote.log.copy.disable");
    if (!disabled || strcmp(disabled, "true") != 0 || !image_needs_former_backup(image, topic))
        return;

    struct former_objects former = {(int32_t)strtol(image_deletion_of(image, topic->id), NULL, 10), keys};
    struct tier_place in_store = place_in_store(world, (struct place){topic->id, -1});
    struct store *store = store_direct(world);
    struct buf why = {0};
    char prefix[STORE_KEY_MAX];

    excuses_note("P15: a tiered topic with remote.log.copy.disable kept its former backup");
    tier_prefix(&in_store, image_tier_generations(image).ids[0], prefix);
    if (store->ops->list(store, prefix, "", add_former_object, &former, &why))
        world_fail(world, "P15", "%s cannot be listed: %.*s", prefix, BUF_ARG(why));
    buf_free(&why);
}

void backup_add_kept_keys(const struct world *world, struct map *keys)
{
    const struct history *history;
    const struct topic *topic;
    if (!world->truth->backup)
        return;

    add_listed_keys(world, NULL, keys);
    for (size_t at = 0; map_next(&brokers_image(world)->topics, &at, &topic);)
        add_former_backup(world, topic, keys);
    if (world->truth->unclean)
        add_lost_records(world, world->truth->unclean->place, keys);
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (history->mirrored)
            add_lost_records(world, history->place, keys);
}

/* Unlike the object of a failed upload, one that was listed cannot arrive after its leader's sweep. */
bool backup_has_deleted_replaced(const struct world *world, struct buf *why)
{
    struct map kept = {0};
    struct str key;
    const void *value;
    char text[STORE_KEY_MAX];
    backup_add_kept_keys(world, &kept);

    for (size_t at = 0; !why->size && map_next_key(&world->truth->backup->heads, &at, &key, &value);) {
        text_join(text, sizeof text, key, "");
        if (store_peek(world, text) && !map_get_str(&kept, key))
            buf_printf(why, "no backup lists %s any more, and it is not deleted", text);
    }

    map_free(&kept);
    return !why->size;
}
