/* claims.c - see claims.h. */
#include "broker/services/remote/claims.h"

#include "broker/services/checkpoint/checkpoint_writer.h"
#include "common/marks.h"

#include <stdio.h>

#define RELEASED ".released"

enum { LISTED_MAX = 1024 };

struct listing {
    struct claims_visit *visit;
    struct arena arena;
    VEC(const char *) outdated;
};

void claims_key(const struct claims_visit *visit, uint64_t generation, const struct tier_claim *claim,
                char key[STORE_KEY_MAX])
{
    char text[CLAIM_TEXT];
    snprintf(key, STORE_KEY_MAX, "%s/%016llx/claims/%s", visit->place.cluster, (unsigned long long)generation,
             claim ? claim_print(claim, text) : "");
}

static bool parse_key(const char *key, struct tier_claim *claim)
{
    const char *slash = strrchr(key, '/');
    return slash && strlen(slash + 1) >= CLAIM_DIGITS &&
           claim_parse((struct str){slash + 1, CLAIM_DIGITS}, claim);
}

static void write_claim(struct claims_visit *visit)
{
    char key[STORE_KEY_MAX];
    struct buf text = {0};
    claims_key(visit, visit->generations.ids[0], &visit->write, key);
    size_t size = strlen(key);
    snprintf(key + size, sizeof key - size, ".%016llx%s", (unsigned long long)visit->nonce,
             visit->releases ? RELEASED : "");

    buf_printf(&text, "%s\n", key);
    visit->base.err = checkpoint_put(visit->base.store, key, &text, &visit->base.why);
    mark_if(visit->base.err, "backup", "a write of a claim to the remote store fails");
    buf_free(&text);
}

/* The claim before the written one stays, for listings that are under way. */
static bool note_own(void *context, const struct store_object *object)
{
    struct listing *listing = context;
    struct claims_visit *visit = listing->visit;
    struct tier_claim claim;
    if (!parse_key(object->key, &claim))
        return true;

    if (visit->listed.count == LISTED_MAX)
        vec_remove(&visit->listed, 0);
    vec_push(&visit->listed, claim);
    if (text_ends_with(object->key, RELEASED))
        visit->released = claim;
    if (claim.number < visit->write.number - 1 && listing->outdated.count < STORE_REMOVE_MAX)
        vec_push(&listing->outdated, arena_str(&listing->arena, str_of(object->key)).data);
    return true;
}

static void list_own(struct claims_visit *visit)
{
    struct store *store = visit->base.store;
    struct listing listing = {.visit = visit};
    struct buf ignored = {0};
    char prefix[STORE_KEY_MAX];
    claims_key(visit, visit->generations.ids[0], NULL, prefix);
    store_visit_list(&visit->base, prefix, "", note_own, &listing);

    /* Outdated claims do no harm, and the probe reports a store that rejects deletions. */
    if (!visit->base.err && listing.outdated.count)
        store->ops->remove(store, listing.outdated.items, listing.outdated.count, &ignored);

    buf_free(&ignored);
    vec_free(&listing.outdated);
    arena_free(&listing.arena);
}

static bool note_inherited(void *context, const struct store_object *object)
{
    struct claims_visit *visit = context;
    struct tier_claim claim;
    if (!parse_key(object->key, &claim))
        return true;

    visit->inherited_sum += claim.id;
    if (claim.period_ms > visit->inherited_period_ms)
        visit->inherited_period_ms = claim.period_ms;
    return true;
}

static bool note_first(void *context, const struct store_object *object)
{
    snprintf(context, STORE_KEY_MAX, "%s", object->key);
    return false;
}

/* The inherited objects may be in use by their own generation, and by any other that has inherited them. */
static void list_others(struct claims_visit *visit)
{
    char cluster[STORE_KEY_MAX], own[STORE_KEY_MAX], after[STORE_KEY_MAX] = "";
    size_t size = text_join(cluster, sizeof cluster, str_of(visit->place.cluster), "/");
    claims_key(visit, visit->generations.ids[0], NULL, own);

    for (;;) {
        char key[STORE_KEY_MAX] = "", prefix[STORE_KEY_MAX];
        store_visit_list(&visit->base, cluster, after, note_first, key);
        if (visit->base.err || !*key)
            return;

        /* '0' follows '/', so the next listing skips the rest of this directory. */
        struct str name = {key, (int32_t)(size + strcspn(key + size, "/"))};
        text_join(after, sizeof after, name, key[name.size] ? "0" : "");
        text_join(prefix, sizeof prefix, name, "/claims/");
        if (key[name.size] && strcmp(prefix, own) != 0)
            store_visit_list(&visit->base, prefix, "", note_inherited, visit);
    }
}

static bool note_any(void *context, const struct store_object *object)
{
    (void)object;
    *(bool *)context = true;
    return false;
}

static void look_for_objects(struct claims_visit *visit)
{
    char prefix[STORE_KEY_MAX];
    store_visit_list(&visit->base, visit->newest_key, "", note_any, &visit->has_newest);
    visit->has_objects = visit->has_newest;

    for (int i = 0; !visit->has_objects && i < visit->generations.count; i++) {
        snprintf(prefix, sizeof prefix, "%s/%016llx/", visit->place.cluster,
                 (unsigned long long)visit->generations.ids[i]);
        store_visit_list(&visit->base, prefix, "", note_any, &visit->has_objects);
    }
}

static enum err read_checkpoint(struct claims_visit *visit, int32_t broker_id)
{
    struct checkpoint_writer writer = {.store = visit->base.store, .broker_id = broker_id};
    struct tier_checkpoint state = {0};
    checkpoint_prefix(visit->place.cluster, visit->generations.ids[0], writer.prefix);
    enum err err = checkpoint_writer_open(&writer);
    if (err && writer.why.size)
        buf_put(&visit->base.why, writer.why.data, writer.why.size);

    bool is_intact = !err && !checkpoint_decode(writer.last_state.data, writer.last_state.size, &state);
    for (size_t i = 0; is_intact && i < state.partitions.count; i++)
        vec_push(&visit->partitions, state.partitions.items[i]);
    if (is_intact && state.stamp.metadata_offset > visit->stamp.metadata_offset)
        visit->stamp = state.stamp;
    visit->rounds += (uint64_t)writer.sequence;

    checkpoint_free(&state);
    checkpoint_writer_free(&writer);
    return err;
}

/* The cluster itself deletes a topic's objects at once. A copy that has deleted the topic could not. */
static void look_for_deleted(struct claims_visit *visit, const struct checkpoint_partition *entry)
{
    struct tier_place place = visit->place;
    char id[UUID_TEXT], key[STORE_KEY_MAX];
    if (entry->state.head.generation != visit->generations.ids[0] ||
        !map_get_str(&visit->deleted, str_of(uuid_print(entry->topic_id, id))))
        return;

    place.topic_id = entry->topic_id;
    place.index = entry->index;
    tier_key(&place, &entry->state.head, ".", key);
    store_visit_list(&visit->base, key, "", note_any, &visit->needs_deleted);
}

void claims_visit_compare(struct claims_visit *visit, const struct image *image)
{
    const struct config_set *set = image_config_set(image, RESOURCE_TIER_DELETED, STR(""));
    const struct image_broker *broker;
    const char *text;
    struct str id;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        vec_push(&visit->brokers, broker->info.id);

    /* A topic that is tiered again has segments of its own. */
    for (size_t at = 0; set && map_next_key(&set->values, &at, &id, &text);) {
        struct uuid topic_id;
        const struct topic *topic = uuid_parse(id, &topic_id) ? image_topic_by_id(image, topic_id) : NULL;
        if (!topic || !image_config_set(image, RESOURCE_TIER, str_of(topic->name)))
            map_put_str(&visit->deleted, id, visit);
    }
}

/* Restarts raise a copy's metadata offset, but not the end of its remote segments. */
bool claims_visit_is_ahead(const struct claims_visit *visit, const struct image *image)
{
    char id[UUID_TEXT];
    for (size_t i = 0; i < visit->partitions.count; i++) {
        const struct checkpoint_partition *entry = &visit->partitions.items[i];
        const struct topic *topic = image_topic_by_id(image, entry->topic_id);
        if (!topic || image_config(image, RESOURCE_TIER_DELETED, STR(""), uuid_print(topic->id, id)))
            continue;

        if (image_is_tiered(image, str_of(topic->name)) &&
            entry->state.head.end > image_tier_state(image, str_of(topic->name), entry->index).head.end)
            return true;
    }
    return visit->needs_deleted || visit->stamp.metadata_offset > image->next_offset;
}

void claims_visit(struct job *job)
{
    struct claims_visit *visit = container_of(job, struct claims_visit, base.job);
    visit->released = CLAIM_NONE;
    if (visit->write.number >= 0)
        write_claim(visit);
    list_own(visit);
    if (*visit->newest_key)
        look_for_objects(visit);
    for (size_t i = 0; !visit->base.err && i < visit->brokers.count; i++)
        visit->base.err = read_checkpoint(visit, visit->brokers.items[i]);
    for (size_t i = 0; !visit->needs_deleted && i < visit->partitions.count; i++)
        look_for_deleted(visit, &visit->partitions.items[i]);

    if (visit->watches_inherited && visit->generations.count > 1)
        list_others(visit);
}

void claims_visit_free(struct claims_visit *visit)
{
    map_free(&visit->deleted);
    vec_free(&visit->brokers);
    vec_free(&visit->partitions);
    vec_free(&visit->listed);
    buf_free(&visit->base.why);
}
