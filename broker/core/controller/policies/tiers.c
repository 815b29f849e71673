/* tiers.c - see tiers.h. */
#include "broker/core/controller/policies/tiers.h"

#include <stdio.h>

#include "broker/base/metadata/copy_lag.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/remote_deletions.h"
#include "broker/base/metadata/tier_claim.h"
#include "broker/core/controller/policies/backups.h"
#include "broker/core/controller/policies/places.h"
#include "broker/core/controller/policies/store_holds.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum { UNLIMITED = -1, AS_TOTAL = -2 };

/* ---- a topic's configs ---- */

static bool is_tiered(const struct controller *controller, struct str topic)
{
    return topic_setting_bool(&controller->settings, topic, "remote.storage.enable");
}

static struct str value_of(const struct controller *controller, const struct next_topic *next,
                           const char *key, char number[NUMBER_TEXT])
{
    struct str own = next_topic_config(next, key);
    return own.size >= 0 ? own : str_of(topic_setting(&controller->settings, STR(""), key, number));
}

static bool is_true(const struct next_topic *next, const char *key)
{
    return str_is_any_case(next_topic_config(next, key), "true");
}

static long long number_of(const struct controller *controller, const struct next_topic *next,
                           const char *key)
{
    char number[NUMBER_TEXT];
    return config_number(value_of(controller, next, key, number));
}

static bool is_compacted(const struct controller *controller, const struct next_topic *next)
{
    char number[NUMBER_TEXT];
    struct str policy = value_of(controller, next, "cleanup.policy", number), compact = STR("compact");
    for (int32_t at = 0; at + compact.size <= policy.size; at++)
        if (str_eq((struct str){policy.data + at, compact.size}, compact))
            return true;
    return false;
}

static void check_retention(const struct controller *controller, const struct next_topic *next,
                            const char *local_key, struct buf *why)
{
    const char *total_key = local_key + strlen("local.");
    long long local = number_of(controller, next, local_key);
    long long total = number_of(controller, next, total_key);
    if (why->size || local == AS_TOTAL)
        return;
    if (local < AS_TOTAL)
        buf_printf(why, "Invalid value %lld for configuration %s: Value must be at least -2", local,
                   local_key);
    else if (total > UNLIMITED && local == UNLIMITED)
        buf_printf(why,
                   "Invalid value -1 for configuration %s: Value must not be -1 as %s value is set as %lld.",
                   local_key, total_key, total);
    else if (total > UNLIMITED && local > total)
        buf_printf(
            why,
            "Invalid value %lld for configuration %s: Value must not be more than %s property value: %lld",
            local, local_key, total_key, total);
    else if (is_true(next, "remote.log.copy.disable") && local != total)
        buf_printf(why,
                   "When `remote.log.copy.disable` is set to true, the `%s` and `%s` must be set to the "
                   "identical value because there will be no more logs copied to the remote storage.",
                   local_key, total_key);
}

static void check_lag(const struct controller *controller, const struct next_topic *next,
                      const struct copy_lag_keys *keys, struct buf *why)
{
    struct copy_lag_values values = {.lag = number_of(controller, next, keys->lag),
                                     .local = number_of(controller, next, keys->local),
                                     .total = number_of(controller, next, keys->total)};
    if (!why->size)
        copy_lag_check(keys, &values, why);
}

/* Kafka's rules for remote.storage.enable and its kin (KIP-405, KIP-950). */
static int16_t check_configs(const struct controller *controller, const struct next_topic *next,
                             struct buf *why)
{
    bool was = is_tiered(controller, next->name);
    if (!is_true(next, "remote.storage.enable")) {
        if (was && !is_true(next, "remote.log.delete.on.disable"))
            buf_printf(why,
                       "It is invalid to disable remote storage without deleting remote data. If you want to "
                       "keep the remote data and turn to read only, please set "
                       "`remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable "
                       "remote storage and delete all remote data, please set "
                       "`remote.storage.enable=false,remote.log.delete.on.disable=true`.");
    } else if (!was && !config_bool(controller->settings.config, "remote.log.storage.system.enable")) {
        buf_printf(why,
                   "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with "
                   "remote log storage. Set remote.log.storage.system.enable=true on all nodes.");
    } else if (topic_is_internal(next->name)) {
        buf_printf(why, "Remote log storage is not supported for internal topics.");
    } else if (is_compacted(controller, next)) {
        buf_printf(why, "Remote log storage only supports topics with cleanup.policy=delete or "
                        "cleanup.policy being an empty list.");
    } else if (controller_supports_level(controller, CAIRN_TIERS, why)) {
        check_retention(controller, next, "local.retention.bytes", why);
        check_retention(controller, next, "local.retention.ms", why);
        for (size_t i = 0; i < countof(copy_lag_topic_keys); i++)
            check_lag(controller, next, &copy_lag_topic_keys[i], why);
    }
    return why->size ? KE_INVALID_CONFIG : KE_NONE;
}

static void log_unused(const struct controller *controller, const struct next_topic *next)
{
    static const char *const keys[] = {"local.retention.bytes", "local.retention.ms", "remote.copy.lag.bytes",
                                       "remote.copy.lag.ms"};
    for (size_t i = 0; i < countof(keys); i++)
        if (next_topic_config(next, keys[i]).size >= 0 && number_of(controller, next, keys[i]) != AS_TOTAL)
            log_event(controller->logger, LOG_INFO, "config",
                      "config has no effect without remote.storage.enable=true", "setting=%s of=\"%.*s\"",
                      keys[i], STR_ARG(next->name));
}

static void prepare_configs(struct controller *controller, const struct next_topic *next)
{
    if (!is_true(next, "remote.storage.enable")) {
        log_unused(controller, next);
        return;
    }
    controller_raise_level(controller, CAIRN_TIERS);
    controller_ensure_generation(controller);
}

void controller_ensure_generation(struct controller *controller)
{
    char text[NUMBER_TEXT];
    if (image_tier_generations(controller->image).count)
        return;
    snprintf(text, sizeof text, "%016llx", (unsigned long long)prng_next(&controller->prng));
    controller_set_config(controller, RESOURCE_TIER_CLUSTER, STR(""), STR(TIER_KEY_GENERATION), str_of(text));
    places_review(controller);
}

/* ---- deleting ---- */

static void note_deletion(struct controller *controller, struct uuid topic_id, int32_t below_epoch,
                          bool ends_backup)
{
    char id[UUID_TEXT], text[3 * NUMBER_TEXT];
    const char *earlier = image_deletion_of(controller->image, topic_id);
    bool is_of_backup = ends_backup || image_backup_since_ms(controller->image) ||
                        (earlier && strstr(earlier, DELETION_OF_BACKUP));

    holds_on_deletion(controller, topic_id);
    snprintf(text, sizeof text, "%d %lld%s %d", below_epoch,
             (long long)controller->wall_ms + controller->cut_ahead_ms,
             is_of_backup ? DELETION_OF_BACKUP : "",
             image_topic_by_id(controller->image, topic_id)->partition_count);
    controller_set_config(controller, RESOURCE_TIER_DELETED, STR(""), str_of(uuid_print(topic_id, id)),
                          str_of(text));
}

static void before_removal(struct controller *controller, const struct topic *topic)
{
    if (is_tiered(controller, str_of(topic->name)) ||
        image_is_backed_up(controller->image, str_of(topic->name)))
        note_deletion(controller, topic->id, INT32_MAX, false);
}

static void drop_states(struct controller *controller, struct str name, int32_t resource_type)
{
    char key[TIER_INDEX_KEY];
    for (int32_t i = 0; i < image_any_topic(controller->image, name)->partition_count; i++)
        if (image_config(controller->image, resource_type, name, tier_index_key(i, key).data))
            controller_set_config(controller, resource_type, name, str_of(key), STR_NULL);
}

/* All partitions get one new leader epoch, which sets the old objects apart from any that come later. */
void controller_drop_remote(struct controller *controller, struct str name, int32_t resource_type)
{
    const struct topic *topic = image_any_topic(controller->image, name);
    struct uuid id = topic->id;
    int32_t count = topic->partition_count, epoch = 0;
    bool keeps_former = resource_type == RESOURCE_BACKUP && image_is_tiered(controller->image, name) &&
                        image_checks_nodes(controller->image);
    char key[TIER_INDEX_KEY];
    for (int32_t i = 0; i < count; i++)
        epoch = topic->partitions[i].leader_epoch >= epoch ? topic->partitions[i].leader_epoch + 1 : epoch;
    for (int32_t i = 0; i < count; i++) {
        struct meta_partition next = image_topic_by_id(controller->image, id)->partitions[i];
        next.leader_epoch = epoch;
        next.partition_epoch++;
        controller_decide(controller, &(struct meta_record){.type = META_PARTITION, .partition = next});
        if (!keeps_former &&
            image_config(controller->image, resource_type, name, tier_index_key(i, key).data))
            controller_set_config(controller, resource_type, name, str_of(key), STR_NULL);
    }
    note_deletion(controller, id, epoch, resource_type == RESOURCE_BACKUP);
}

/* There is a note if the topic was tiered. */
static void *before_alter(const struct controller *controller, int32_t type, struct str name,
                          struct arena *arena)
{
    return type == RESOURCE_TOPIC && is_tiered(controller, name) ? arena_alloc(arena, 1) : NULL;
}

static void after_alter(struct controller *controller, int32_t type, struct str name, void *note)
{
    if (type != RESOURCE_TOPIC || !note || is_tiered(controller, name))
        return;

    drop_states(controller, name, RESOURCE_BACKUP);
    controller_drop_remote(controller, name, RESOURCE_TIER);
    log_event(controller->logger, LOG_INFO, "tier",
              "disabled tiered storage; the remote segments are deleted", "topic=%.*s", STR_ARG(name));
}

void controller_review_former_backup(struct controller *controller, struct str name)
{
    if (image_is_tiered(controller->image, name) && !image_wants_backup(controller->image, name))
        drop_states(controller, name, RESOURCE_BACKUP);
}

static void forget_deletion(struct controller *controller, struct str id)
{
    struct uuid topic_id;
    const struct topic *topic =
        uuid_parse(id, &topic_id) ? image_topic_by_id(controller->image, topic_id) : NULL;

    if (topic && image_is_tiered(controller->image, str_of(topic->name)))
        drop_states(controller, str_of(topic->name), RESOURCE_BACKUP);
    controller_set_config(controller, RESOURCE_TIER_DELETED, STR(""), id, STR_NULL);
}

/* ---- claims ---- */

static void set_cluster_key(struct controller *controller, const char *key, const char *value)
{
    controller_set_config(controller, RESOURCE_TIER_CLUSTER, STR(""), str_of(key), str_of(value));
}

/* A sweep of inherited objects knows no leader epochs, and would take those that are in use. */
static void forget_disabled_topics(struct controller *controller)
{
    const struct topic *topic;
    char id[UUID_TEXT];
    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        if (image_config(controller->image, RESOURCE_TIER_DELETED, STR(""), uuid_print(topic->id, id)))
            controller_set_config(controller, RESOURCE_TIER_DELETED, STR(""), str_of(id), STR_NULL);
}

static void begin_generation(struct controller *controller)
{
    const struct tier_generations old = image_tier_generations(controller->image);
    char claim_key[CLAIM_TEXT], before[NUMBER_TEXT], next[NUMBER_TEXT];
    struct buf text = {0};

    claim_config_key(controller->image, claim_key);
    tier_generations_print(&old, &text);
    snprintf(before, sizeof before, "%016llx", (unsigned long long)old.ids[0]);
    snprintf(next, sizeof next, "%016llx", (unsigned long long)prng_next(&controller->prng));

    forget_disabled_topics(controller);
    if (!image_config(controller->image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_FIRST))
        set_cluster_key(controller, TIER_KEY_FIRST, before);
    set_cluster_key(controller, TIER_KEY_RESTORED, NULL);
    set_cluster_key(controller, TIER_KEY_GENERATION, next);
    set_cluster_key(controller, TIER_KEY_INHERITED, (const char *)text.data);
    set_cluster_key(controller, claim_key, NULL);
    holds_on_new_generation(controller);
    buf_free(&text);

    log_event(controller->logger, LOG_WARN, "tier",
              "the cluster has lost its claim on the remote store and continues in a new generation; the "
              "objects of "
              "the old one are read, and not deleted",
              "generation=%s old_generation=%s", next, before);
}

static void take_claim(struct controller *controller, const struct update_tier_request *request)
{
    const struct tier_generations generations = image_tier_generations(controller->image);
    struct tier_claim claim = image_tier_claim(controller->image), next;
    char key[CLAIM_TEXT], text[CLAIM_TEXT];
    if (!generations.count || generations.ids[0] != (uint64_t)request->generation ||
        !claim_parse(request->claim, &next) || !claim_follows(&next, &claim))
        return;

    controller_raise_level(controller, CAIRN_SAFEGUARDS);
    if (request->new_generation)
        begin_generation(controller);
    else
        set_cluster_key(controller, claim_config_key(controller->image, key), claim_print(&next, text));
}

/* ---- UpdateTier ---- */

static void take_report(struct controller *controller, int32_t broker_id,
                        const struct update_tier_request_partition *report)
{
    const struct topic *topic = image_topic_by_id(controller->image, report->topic_id);
    const struct meta_partition *partition = topic_partition(topic, report->index);
    if (!partition || !is_tiered(controller, str_of(topic->name)) ||
        ((partition->leader != broker_id || partition->leader_epoch != report->leader_epoch) &&
         !has_bug(BUG_UPLOAD_UNFENCED)))
        return;
    const struct tier_state now = image_tier_state(controller->image, str_of(topic->name), report->index);
    struct tier_state next;
    if (report->state.size < 0 || !tier_state_parse(report->state, &next) ||
        next.version != now.version + 1 || next.head.end < now.head.end)
        next = now;
    next.start = max_of(now.start, next.start);
    next.start = max_of(report->start, next.start);
    if (next.version == now.version && next.start == now.start)
        return;
    char key[TIER_INDEX_KEY];
    struct buf text = {0};
    tier_state_print(&next, &text);
    controller_set_config(controller, RESOURCE_TIER, str_of(topic->name), tier_index_key(report->index, key),
                          (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

void controller_update_tier(struct controller *controller, const struct update_tier_request *request,
                            struct update_tier_response *response)
{
    const struct meta_broker *broker = image_broker(controller->image, request->broker_id);
    if (!broker || broker->epoch != request->broker_epoch) {
        response->error_code = KE_STALE_BROKER_EPOCH;
        return;
    }
    response->takes_claims =
        request->claim.size > 0 && controller_supports_level(controller, CAIRN_SAFEGUARDS, NULL);
    if (response->takes_claims)
        take_claim(controller, request);
    for (int32_t i = 0; i < request->partitions.count && !controller_is_full(controller); i++)
        take_report(controller, request->broker_id, &request->partitions.items[i]);
    for (int32_t i = 0; i < request->swept.count && !controller_is_full(controller); i++) {
        const struct update_tier_request_swept *swept = &request->swept.items[i];
        const struct config_set *set = image_config_set(controller->image, RESOURCE_TIER_DELETED, STR(""));
        const char *deletion = set ? map_get_str(&set->values, swept->topic_id) : NULL;
        if (deletion && str_is(swept->deletion, deletion))
            forget_deletion(controller, swept->topic_id);
    }
    controller_update_backups(controller, request);
    controller_update_encryption(controller, request);
    response->metadata_end_offset = controller->image->next_offset;
}

static int32_t level_in_use(const struct image *image)
{
    bool has_safeguards = image_feature(image, CAIRN_FEATURE) >= CAIRN_SAFEGUARDS;
    bool uses_store = image_tier_generations(image).count > 0;
    if (image_tier_claim(image).number >= 0 || (uses_store && has_safeguards))
        return CAIRN_SAFEGUARDS;
    return uses_store ? CAIRN_TIERS : 0;
}

const struct policy tiers_policy = {.check_configs = check_configs,
                                    .prepare_configs = prepare_configs,
                                    .before_alter = before_alter,
                                    .after_alter = after_alter,
                                    .before_removal = before_removal,
                                    .level_in_use = level_in_use};
