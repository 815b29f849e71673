/* restore_source.c - the clusters in the store, and their checkpoints; see restore.h. */
#include "broker/cli/migrate/restore.h"

#include <stdio.h>
#include <stdlib.h>

enum { LOAD_TRIES = 4, GENERATION_DIGITS = 16, HEX = 16 };

/* ---- one generation ---- */

struct listing {
    char prefix[STORE_KEY_MAX];
    VEC(struct checkpoint_name) names;
    VEC(int64_t) sizes;
};

static bool note_checkpoint(void *context, const struct store_object *object)
{
    struct listing *listing = context;
    struct checkpoint_name name;
    if (checkpoint_key_parse(listing->prefix, object->key, &name)) {
        vec_push(&listing->names, name);
        vec_push(&listing->sizes, object->size);
    }
    return true;
}

void restore_source_free(struct restore_source *source)
{
    for (size_t i = 0; i < source->checkpoints.count; i++) {
        checkpoint_free(&source->checkpoints.items[i].content);
        buf_free(&source->checkpoints.items[i].bytes);
    }
    vec_free(&source->checkpoints);
    vec_free(&source->writers);
    findings_free(&source->findings);
    source->findings = (struct findings){0};
    source->metadata = NULL;
    source->newest_ms = 0;
}

static enum err load_one(struct restore *restore, struct restore_source *source,
                         const struct store_object *object, const struct checkpoint_name *name,
                         struct buf *why)
{
    struct loaded_checkpoint loaded = {.name = *name};
    enum err err = checkpoint_get(restore->store, object, &loaded.bytes, why);
    if (!err)
        err = checkpoint_decode(loaded.bytes.data, loaded.bytes.size, &loaded.content);
    if (!err && loaded.content.kind == name->kind) {
        vec_push(&source->checkpoints, loaded);
        return OK;
    }
    checkpoint_free(&loaded.content);
    buf_free(&loaded.bytes);
    if (err == ERR_UNSUPPORTED)
        buf_printf(why, "%s was written by a later version of Cairn; restore with that version", object->key);
    if (err && err != ERR_CORRUPT && err != ERR_RANGE)
        return err;
    why->size = 0;
    findings_differ(&source->findings, RESTORE_MISSING "checkpoint %s is damaged, so earlier ones are used",
                    object->key);
    return OK;
}

static void apply_renewal(struct restore_source *source, const struct tier_checkpoint *renewal)
{
    for (size_t i = 0; i < source->checkpoints.count; i++) {
        struct loaded_checkpoint *loaded = &source->checkpoints.items[i];
        struct checkpoint_stamp *stamp = &loaded->content.stamp;
        if (loaded->name.kind == CHECKPOINT_RENEWAL ||
            renewal->renews[loaded->name.kind] != loaded->name.id ||
            renewal->stamp.confirmed_ms < stamp->confirmed_ms)
            continue;
        stamp->confirmed_ms = renewal->stamp.confirmed_ms;
        stamp->metadata_offset = renewal->stamp.metadata_offset;
    }
}

static bool is_newer(const struct checkpoint_stamp *stamp, const struct checkpoint_stamp *other)
{
    return stamp->metadata_offset != other->metadata_offset ? stamp->metadata_offset > other->metadata_offset
                                                            : stamp->confirmed_ms > other->confirmed_ms;
}

static void find_newest(struct restore_source *source)
{
    /* Metadata and state vouch for schemas as of their own round, so they go before they are renewed. */
    for (size_t i = 0; i < source->checkpoints.count; i++)
        if (source->checkpoints.items[i].name.kind < CHECKPOINT_RENEWAL)
            apply_renewal(source, &source->checkpoints.items[i].content);
    for (size_t i = 0; i < source->checkpoints.count; i++)
        if (source->checkpoints.items[i].name.kind == CHECKPOINT_RENEWAL)
            apply_renewal(source, &source->checkpoints.items[i].content);
    for (size_t i = 0; i < source->checkpoints.count; i++) {
        const struct tier_checkpoint *content = &source->checkpoints.items[i].content;
        if (content->stamp.confirmed_ms > source->newest_ms)
            source->newest_ms = content->stamp.confirmed_ms;
        if (content->image && (!source->metadata || is_newer(&content->stamp, &source->metadata->stamp)))
            source->metadata = content;
    }
}

/* *complete: none was deleted meanwhile, as a cluster that is running does with its oldest. */
static enum err load_listed(struct restore *restore, struct restore_source *source, bool *complete,
                            struct buf *why)
{
    struct listing listing = {0};
    char key[STORE_KEY_MAX];
    checkpoint_prefix(source->cluster, source->generation, listing.prefix);
    enum err err =
        restore->store->ops->list(restore->store, listing.prefix, "", note_checkpoint, &listing, why);
    *complete = true;
    for (size_t i = listing.names.count; !err && i-- > 0;) {
        const struct checkpoint_name *name = &listing.names.items[i];
        if (!source->writers.count || vec_last(&source->writers) != name->broker_id)
            vec_push(&source->writers, name->broker_id);
        checkpoint_key(listing.prefix, name, key);
        err = load_one(restore, source, &(struct store_object){key, listing.sizes.items[i]}, name, why);
        if (err == ERR_MISSING) {
            *complete = false;
            why->size = 0;
            err = OK;
        }
    }
    vec_free(&listing.names);
    vec_free(&listing.sizes);
    return err;
}

bool restore_source_load(struct restore *restore, struct restore_source *source)
{
    struct buf why = {0};
    enum err err = OK;
    bool complete = false;
    for (int i = 0; !err && !complete && i < LOAD_TRIES; i++) {
        restore_source_free(source);
        err = load_listed(restore, source, &complete, &why);
    }
    find_newest(source);
    bool good = !err || restore_store_failed(restore, err, &why);
    buf_free(&why);
    return good;
}

/* ---- all generations ---- */

static bool take_first(void *context, const struct store_object *object)
{
    snprintf(context, STORE_KEY_MAX, "%s", object->key);
    return false;
}

/* One request for each: '0' sorts just after '/', so the next listing begins after the whole directory. */
static enum err list_generations(struct store *store, source_list *sources, struct buf *why)
{
    char key[STORE_KEY_MAX], after[STORE_KEY_MAX] = "", *end;
    for (;;) {
        key[0] = '\0';
        enum err err = store->ops->list(store, "", after, take_first, key, why);
        if (err || strcmp(key, after) <= 0)
            return err;
        char *first = strchr(key, '/'), *second = first ? strchr(first + 1, '/') : NULL;
        uint64_t generation = second ? strtoull(first + 1, &end, HEX) : 0;
        if (second && end == second && second - first == GENERATION_DIGITS + 1 &&
            first - key < TIER_CLUSTER_MAX) {
            struct restore_source *source = vec_add(sources);
            memcpy(source->cluster, key, (size_t)(first - key));
            source->generation = generation;
        }
        if (second)
            memcpy(second, "0", sizeof "0");
        memcpy(after, key, sizeof after);
    }
}

bool restore_source_list(struct restore *restore, source_list *sources)
{
    struct buf why = {0};
    enum err err = list_generations(restore->store, sources, &why);
    bool good = !err || restore_store_failed(restore, err, &why);

    buf_free(&why);
    return good;
}

bool restore_source_continues(const struct restore_source *source, uint64_t generation)
{
    struct tier_generations inherited = {0};
    if (source->metadata)
        inherited = image_tier_generations(source->metadata->image);

    for (int i = 0; i < inherited.count; i++)
        if (inherited.ids[i] == generation)
            return true;
    return source->generation == generation;
}

static bool is_spelled(const char *cluster_id, const char *spelling)
{
    struct tier_place a, b;
    tier_place_cluster(&a, cluster_id);
    tier_place_cluster(&b, spelling);
    return strcmp(a.cluster, b.cluster) == 0;
}

bool restore_source_is_wanted(const struct restore *restore, const char *cluster_id, uint64_t generation)
{
    const char *given = config_given(&restore->node.config, "cluster.id");
    const char *from = arg_text(restore->node.args, "--from", NULL);
    char digits[GENERATION_DIGITS + 1];
    snprintf(digits, sizeof digits, "%016llx", (unsigned long long)generation);
    return (!given || is_spelled(given, cluster_id)) && (!from || strcmp(from, digits) == 0);
}

static int64_t remote_bytes(const struct image *image)
{
    const struct topic *topic;
    int64_t bytes = 0;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count && bytes < INT64_MAX / 2; i++) {
            struct tier_state state = image_tier_state(image, str_of(topic->name), i);
            bytes += tier_size(&state);
        }
    return bytes;
}

/* When it was restored from `earlier`, directly or not; -1: it was not. */
static int64_t restored_ms(const struct restore_source *source, const struct restore_source *earlier)
{
    const struct image *image = source->metadata->image;
    const char *ms = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_RESTORED);
    struct tier_generations generations = image_tier_generations(image);
    for (int i = 1; ms && i < generations.count; i++)
        if (generations.ids[i] == earlier->generation)
            return strtoll(ms, NULL, 10);
    return -1;
}

/* A restored cluster replaces an original that had stopped. An original replaces a copy that it outlived. */
static bool replaces(const struct restore_source *source, const struct restore_source *other)
{
    return restored_ms(source, other) >= other->newest_ms ||
           (restored_ms(other, source) >= 0 && source->newest_ms > other->newest_ms &&
            source->newest_ms - other->newest_ms > source->metadata->stamp.interval_ms);
}

static bool is_candidate(const source_list *sources, const struct restore_source *source)
{
    if (!source->metadata)
        return false;
    bool is_empty = remote_bytes(source->metadata->image) == 0;
    for (const struct restore_source *other = sources->items; other < sources->items + sources->count;
         other++) {
        if (other == source || !other->metadata)
            continue;
        if (replaces(other, source))
            return false;
        /* As one that was started on empty directories by mistake. */
        if (is_empty && restored_ms(source, other) < 0 && remote_bytes(other->metadata->image) > 0)
            return false;
    }
    return true;
}

static void refuse_choice(struct restore *restore, const source_list *sources, size_t candidates)
{
    struct findings *findings = &restore->node.findings;
    const char *url = restore->store->url;
    char time[TIME_TEXT];
    if (candidates > 1)
        findings_refuse(findings, "%s has more than one cluster. Choose one with --from GENERATION:", url);
    else if (config_given(&restore->node.config, "cluster.id") ||
             arg_text(restore->node.args, "--from", NULL))
        findings_refuse(findings, "%s has no intact metadata checkpoint that matches cluster.id and --from",
                        url);
    else
        findings_refuse(
            findings,
            "%s has no intact metadata checkpoint. Check remote.log.storage.url; a cluster writes "
            "checkpoints once it has a tiered topic",
            url);
    for (size_t i = 0; i < sources->count; i++) {
        const struct restore_source *source = &sources->items[i];
        if (source->metadata)
            findings_refuse(
                findings, "  --from %016llx: cluster %s, %zu topics, %lld remote bytes, last checkpoint %s",
                (unsigned long long)source->generation, source->cluster,
                source->metadata->image->topics.count, (long long)remote_bytes(source->metadata->image),
                restore_time_print(source->newest_ms, time));
    }
}

static void note_others(const source_list *sources, struct restore_source *chosen)
{
    char time[TIME_TEXT];
    for (const struct restore_source *other = sources->items; other < sources->items + sources->count;
         other++) {
        chosen->other_copies += strcmp(other->cluster, chosen->cluster) == 0 &&
                                !restore_source_continues(chosen, other->generation);
        if (other == chosen || (!other->metadata && !other->writers.count))
            continue;
        findings_differ(&chosen->findings, "the store also has generation %016llx of cluster %s (%s%s)",
                        (unsigned long long)other->generation, other->cluster,
                        other->metadata ? "last checkpoint " : "no intact metadata checkpoint",
                        other->metadata ? restore_time_print(other->newest_ms, time) : "");
    }
}

static bool find_segment(void *context, const struct store_object *object)
{
    bool *found = context;
    *found = text_ends_with(object->key, ".log");
    return !*found;
}

/* Such a generation may be the newer one, and an incomplete copy of the store has lost its checkpoints. */
static bool note_unrestorable(struct restore *restore, const struct restore_source *other,
                              struct restore_source *chosen)
{
    char prefix[STORE_KEY_MAX];
    struct buf why = {0};
    bool has_segment = false;

    if (other->metadata || !restore_source_is_wanted(restore, other->cluster, other->generation))
        return true;
    if (restore_source_continues(chosen, other->generation))
        return true;

    snprintf(prefix, sizeof prefix, "%s/%016llx/", other->cluster, (unsigned long long)other->generation);
    enum err err = restore->store->ops->list(restore->store, prefix, "", find_segment, &has_segment, &why);
    if (has_segment)
        findings_differ(&chosen->findings,
                        RESTORE_MISSING
                        "%s has segments but no intact metadata checkpoint, so its records are "
                        "not restored. If it is the newer generation, put its checkpoints back",
                        prefix);

    bool good = !err || restore_store_failed(restore, err, &why);
    buf_free(&why);
    return good;
}

bool restore_source_choose(struct restore *restore, struct restore_source *source)
{
    source_list sources = {0};
    struct restore_source *chosen = NULL;
    size_t candidates = 0;
    bool good = restore_source_list(restore, &sources);
    for (size_t i = 0; good && i < sources.count; i++)
        if (restore_source_is_wanted(restore, sources.items[i].cluster, sources.items[i].generation))
            good = restore_source_load(restore, &sources.items[i]);
    for (size_t i = 0; good && i < sources.count; i++)
        if (is_candidate(&sources, &sources.items[i])) {
            chosen = &sources.items[i];
            candidates++;
        }
    for (size_t i = 0; good && !candidates && i < sources.count; i++) /* To list what there is. */
        good = sources.items[i].metadata || restore_source_load(restore, &sources.items[i]);
    if (good && candidates != 1)
        refuse_choice(restore, &sources, candidates);
    good &= candidates == 1;
    for (size_t i = 0; good && i < sources.count; i++)
        good = note_unrestorable(restore, &sources.items[i], chosen);
    if (good) {
        note_others(&sources, chosen);
        *source = *chosen;
        *chosen = (struct restore_source){0};
    }
    for (size_t i = 0; i < sources.count; i++)
        restore_source_free(&sources.items[i]);
    vec_free(&sources);
    return good;
}
