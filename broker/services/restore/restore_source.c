/* restore_source.c - the clusters in the store, and their checkpoints; see plan.h. */
#include "broker/services/checkpoint/encryption.h"
#include "broker/services/restore/past.h"

#include <stdio.h>
#include <stdlib.h>

enum { GENERATION_DIGITS = 16, HEX = 16 };

/* ---- one generation ---- */

void restore_source_free(struct restore_source *source)
{
    past_free(source->past);
    source->past = NULL;
    checkpoint_set_free(&source->set);
    buf_free(&source->key_problem);
    findings_free(&source->findings);
    source->findings = (struct findings){0};
}

/* A broker that has left the cluster does not replace its checkpoints. */
static void note_clear_text(struct restore_source *source, const char *prefix)
{
    for (size_t i = 0; i < source->set.checkpoints.count; i++) {
        const struct loaded_checkpoint *loaded = &source->set.checkpoints.items[i];
        if (loaded->name.kind == CHECKPOINT_METADATA && !loaded->is_encrypted)
            findings_differ(&source->findings, "the newest metadata checkpoint in %s%d/ is not encrypted",
                            prefix, loaded->name.broker_id);
    }
}

bool restore_source_refuse_key(struct restore *restore, const struct restore_source *source)
{
    findings_refuse(restore->findings, "cannot read generation %016llx of %s: %.*s",
                    (unsigned long long)source->generation, restore->store->url,
                    BUF_ARG(source->key_problem));
    return false;
}

bool restore_source_load(struct restore *restore, struct restore_source *source)
{
    char prefix[STORE_KEY_MAX];
    struct buf why = {0};
    restore_source_free(source);
    checkpoint_prefix(source->cluster, source->generation, prefix);

    enum err err = checkpoint_set_decrypt(&source->set, restore->store, prefix, restore->config, &why);
    if (source->set.lacks_key) {
        source->key_problem = why;
        return true;
    }

    if (encryption_key_of(restore->config))
        note_clear_text(source, prefix);
    for (size_t i = 0; i < source->set.damaged.count; i++)
        findings_differ(&source->findings,
                        RESTORE_MISSING "checkpoint %s is damaged, so earlier ones are used",
                        source->set.damaged.items[i]);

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
    if (source->set.metadata)
        inherited = image_tier_generations(source->set.metadata->image);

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
    const char *given =
        restore->owner.cluster_id ? restore->owner.cluster_id : config_given(restore->config, "cluster.id");
    const char *from = restore->options.from;
    char digits[GENERATION_DIGITS + 1];
    snprintf(digits, sizeof digits, "%016llx", (unsigned long long)generation);
    return (!given || is_spelled(given, cluster_id)) && (!from || strcmp(from, digits) == 0);
}

static struct cut cut_of(const struct restore *restore, const struct restore_source *source)
{
    const struct tier_checkpoint *metadata = source->set.metadata;
    return (struct cut){
        .set = &source->set, .settings = {restore->config, metadata->image, -1}, .stamp = metadata->stamp};
}

/* With the last uploads of a shutdown, which are in no metadata. */
static int64_t remote_bytes(const struct restore *restore, const struct restore_source *source)
{
    const struct image *image = source->set.metadata->image;
    struct cut cut = cut_of(restore, source);
    const struct topic *topic;
    int64_t bytes = 0;

    cut_choose_time(&cut);
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count && bytes < INT64_MAX / 2; i++) {
            struct tier_state state = image_tier_state(image, str_of(topic->name), i);
            struct backup_state backup = image_backup_state(image, str_of(topic->name), i);
            const struct cut_partition *known = cut_partition_of(&cut, topic->id, i);
            bytes += tier_size(&state) + backup_size(&backup);
            bytes += known && known->tail ? tier_size(&known->tail->segments) : 0;
        }

    cut_free(&cut);
    return bytes;
}

/* When it was restored from `earlier`, directly or not; -1: it was not. */
static int64_t restored_ms(const struct restore_source *source, const struct restore_source *earlier)
{
    const struct image *image = source->set.metadata->image;
    const char *ms = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_RESTORED);
    struct tier_generations generations = image_tier_generations(image);
    for (int i = 1; ms && i < generations.count; i++)
        if (generations.ids[i] == earlier->generation)
            return strtoll(ms, NULL, 10);
    return -1;
}

/* Has its backup ever had all partitions, or all up to a shutdown? */
static bool has_caught_up(const struct restore *restore, const struct restore_source *source)
{
    struct cut cut = cut_of(restore, source);
    if (image_restore_point(source->set.metadata->image).cut_ms)
        return true;

    cut_choose_time(&cut);
    bool is_whole = cut_restore_point(&cut).cut_ms > 0;
    cut_free(&cut);
    return is_whole;
}

/* A restored cluster uploads the topics of a backup again. Until then it has less than its original. */
static bool has_whole_backup(const struct restore *restore, const struct restore_source *source,
                             const struct restore_source *original)
{
    if (image_backup_since_ms(source->set.metadata->image))
        return has_caught_up(restore, source);
    return !original->set.metadata || !image_backup_since_ms(original->set.metadata->image);
}

static bool has_address(const struct meta_broker *broker, const struct endpoint *address)
{
    for (int32_t i = 0; broker && i < broker->endpoint_count; i++)
        if (address->port && broker->endpoints[i].port == address->port &&
            str_eq(broker->endpoints[i].host, address->host))
            return true;
    return false;
}

/*
 * A restore on other addresses may have been a test, unless its operator has given the original up, or is
 * restoring those very nodes.
 */
static bool has_taken_place(const struct restore *restore, const struct restore_source *source,
                            const struct restore_source *original)
{
    const struct image *image = source->set.metadata->image;
    const char *deletes =
        image_config(image, RESOURCE_BROKER, STR(""), "remote.log.storage.delete.restored.enable");
    const struct image_broker *broker;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        for (int32_t i = 0; i < broker->info.endpoint_count; i++)
            if (has_address(image_broker(original->set.metadata->image, broker->info.id),
                            &broker->info.endpoints[i]))
                return true;
    return str_is_any_case(str_of(deletes), "true") || source->generation == restore->last_generation;
}

/* Only the original has a time before the restore, however often another time was tried since. */
static bool is_copy_after_time(const struct restore *restore, const struct restore_source *source,
                               const struct restore_source *original)
{
    return restore->options.time.is_set && restored_ms(source, original) > restore->options.time.at_ms;
}

/* A restored cluster replaces an original that had stopped. An original replaces a copy that it outlived. */
static bool replaces(const struct restore *restore, const struct restore_source *source,
                     const struct restore_source *other)
{
    if (is_copy_after_time(restore, source, other) || is_copy_after_time(restore, other, source))
        return is_copy_after_time(restore, other, source);

    return (restored_ms(source, other) >= other->set.newest_ms && has_whole_backup(restore, source, other) &&
            has_taken_place(restore, source, other)) ||
           (restored_ms(other, source) >= 0 && source->set.newest_ms > other->set.newest_ms &&
            source->set.newest_ms - other->set.newest_ms > source->set.metadata->stamp.interval_ms);
}

/* A generation that no key opens may be the right one, unless another has replaced it. */
static bool check_key(struct restore *restore, const source_list *sources,
                      const struct restore_source *source)
{
    if (!source->set.lacks_key)
        return true;

    for (const struct restore_source *other = sources->items; other < sources->items + sources->count;
         other++)
        if (other->set.metadata && restored_ms(other, source) >= source->set.newest_ms &&
            has_whole_backup(restore, other, source))
            return true;

    restore_source_refuse_key(restore, source);
    if (sources->count > 1 && !restore->options.from)
        findings_refuse(restore->findings, "to restore another generation, name it with --from");
    return false;
}

static const char *describe_unread(const struct restore_source *source)
{
    return source->set.lacks_key ? "encrypted with another key" : "no intact metadata checkpoint";
}

static bool knows_directory(const struct image *image, struct uuid directory)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        for (int32_t i = 0; i < broker->info.directory_count; i++)
            if (uuid_eq(broker->info.directories[i], directory))
                return true;
    return false;
}

/* A restored cluster has the id of its source, and other directories. */
static bool may_be_chosen(const struct restore *restore, const struct restore_source *source)
{
    const struct restore_owner *owner = &restore->owner;
    for (size_t i = 0; source->set.metadata && i < owner->directories.count; i++)
        if (knows_directory(source->set.metadata->image, owner->directories.items[i]))
            return true;
    return source->set.metadata && !owner->directories.count;
}

static bool is_candidate(const struct restore *restore, const source_list *sources,
                         const struct restore_source *source)
{
    if (!may_be_chosen(restore, source))
        return false;
    bool is_empty = remote_bytes(restore, source) == 0;
    for (const struct restore_source *other = sources->items; other < sources->items + sources->count;
         other++) {
        if (other == source || !may_be_chosen(restore, other))
            continue;
        if (replaces(restore, other, source))
            return false;
        /* As one that was started on empty directories by mistake. */
        if (is_empty && restored_ms(source, other) < 0 && remote_bytes(restore, other) > 0)
            return false;
    }
    return true;
}

/* What an operator has to know to choose. Without it, the newest or the largest may look best. */
static const char *describe_standing(struct restore *restore, const source_list *sources,
                                     const struct restore_source *source)
{
    const struct restore_source *end = sources->items + sources->count;
    const struct restore_source *lacked = NULL;

    for (const struct restore_source *other = sources->items; other < end; other++) {
        if (other == source || !other->set.metadata)
            continue;
        if (is_copy_after_time(restore, source, other))
            return "; began after the time of --at";
        if (replaces(restore, other, source))
            return arena_printf(&restore->arena, "; replaced by %016llx",
                                (unsigned long long)other->generation)
                .data;
        if (restored_ms(source, other) >= 0 && !has_whole_backup(restore, source, other) &&
            (!lacked || other->set.newest_ms > lacked->set.newest_ms))
            lacked = other;
    }

    struct tier_generations own = image_tier_generations(source->set.metadata->image);
    if (!lacked && own.count > 1)
        return arena_printf(&restore->arena, "; began as a copy of %016llx", (unsigned long long)own.ids[1])
            .data;
    if (!lacked)
        return "";
    return arena_printf(
               &restore->arena,
               "; INCOMPLETE: restored from %016llx, and its own backup had not caught up or was off",
               (unsigned long long)lacked->generation)
        .data;
}

static void refuse_choice(struct restore *restore, const source_list *sources, size_t candidates)
{
    struct findings *findings = restore->findings;
    const char *url = restore->store->url;
    char time[TIME_TEXT];
    if (candidates > 1)
        findings_refuse(findings, "%s has more than one cluster. Choose one with --from GENERATION:", url);
    else if (restore->owner.cluster_id)
        findings_refuse(
            findings,
            "%s has no intact metadata checkpoint with this node of cluster %s. Check remote.log.storage.url "
            "and `cairn backup status`. To check another cluster's backup, name it with --from",
            url, restore->owner.cluster_id);
    else if (config_given(restore->config, "cluster.id") || restore->options.from)
        findings_refuse(findings, "%s has no intact metadata checkpoint that matches cluster.id and --from",
                        url);
    else
        findings_refuse(
            findings,
            "%s has no intact metadata checkpoint. Check remote.log.storage.url; a cluster writes "
            "checkpoints once it has a tiered topic or a backup",
            url);
    for (size_t i = 0; i < sources->count; i++) {
        const struct restore_source *source = &sources->items[i];
        if (source->set.metadata)
            findings_refuse(
                findings, "  --from %016llx: cluster %s, %zu topics, %lld remote bytes, last checkpoint %s%s",
                (unsigned long long)source->generation, source->cluster,
                source->set.metadata->image->topics.count, (long long)remote_bytes(restore, source),
                restore_time_print(source->set.newest_ms, time), describe_standing(restore, sources, source));
    }
}

static void note_others(const source_list *sources, struct restore_source *chosen)
{
    char time[TIME_TEXT];
    for (const struct restore_source *other = sources->items; other < sources->items + sources->count;
         other++) {
        chosen->other_copies += strcmp(other->cluster, chosen->cluster) == 0 &&
                                !restore_source_continues(chosen, other->generation);
        if (other == chosen || (!other->set.metadata && !other->set.writers.count))
            continue;
        findings_differ(&chosen->findings,
                        "the store also has generation %016llx of cluster %s (%s%s); --from chooses it",
                        (unsigned long long)other->generation, other->cluster,
                        other->set.metadata ? "last checkpoint " : describe_unread(other),
                        other->set.metadata ? restore_time_print(other->set.newest_ms, time) : "");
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

    if (other->set.metadata || !restore_source_is_wanted(restore, other->cluster, other->generation))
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
        good = check_key(restore, &sources, &sources.items[i]);
    for (size_t i = 0; good && i < sources.count; i++)
        if (is_candidate(restore, &sources, &sources.items[i])) {
            chosen = &sources.items[i];
            candidates++;
        }
    for (size_t i = 0; good && !candidates && i < sources.count; i++) /* To list what there is. */
        good = sources.items[i].set.metadata || restore_source_load(restore, &sources.items[i]);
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
