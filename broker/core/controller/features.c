/*
 * features.c - levels on which all nodes agree, and how they change (KIP-584).
 *
 * A level says how the cluster writes and behaves, so it may only rise when every node can do that. It falls
 * only when that is asked for, and the level of the metadata only as long as no record would become
 * unreadable. What a level does stands where it is read: image_feature() finds the places.
 */
#include "broker/base/metadata/balancing.h"
#include "broker/base/metadata/delete_protection.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/resources.h"
#include "broker/base/metadata/share_waits.h"
#include "broker/core/controller/policy.h"
#include "broker/core/controller/roster.h"

#include <stdio.h>

const struct feature_range features[] = {
    {"metadata.version", 7, 33, 33},
    {"kraft.version", 0, 1, 1},
    {"eligible.leader.replicas.version", 0, 1, 1},
    {"group.version", 0, 1, 1},
    {"transaction.version", 0, 2, 2},
    {"share.version", 0, 2, 2},
    {"streams.version", 0, 1, 1},
    {CAIRN_FEATURE, 0, CAIRN_JOURNAL, 0}, /* Raised by a first use, or by node_checks_review(). */
};
const size_t feature_count = countof(features);
_Static_assert(countof(features) <= FEATURES_MAX, "room for a level of each");

enum { UPGRADE = 1, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE };

/* Levels of metadata.version that brought records of a new form. Nothing can fall below one of them. */
static const int8_t metadata_steps[] = {
    8, 11, 13, 14, 15, 17, 23, 30, METADATA_SUBNET_ACLS, METADATA_UNREGISTER_CONTROLLER};

const struct feature_range *feature_range(struct str name)
{
    for (size_t i = 0; i < feature_count; i++)
        if (str_is(name, features[i].name))
            return &features[i];
    return NULL;
}

/* ---- controllers that are no brokers ---- */

/* A setting of each, "MIN-MAX", for each feature that it has named. */
static const char *registered_range(const struct image *image, int32_t id, const char *feature)
{
    char name[16];
    return image_config(image, RESOURCE_CONTROLLER, (struct str){name, snprintf(name, sizeof name, "%d", id)},
                        feature);
}

static bool is_registered_as(const struct image *image, int32_t id, const char *feature, int16_t min,
                             int16_t max, char text[static 16])
{
    const char *known = registered_range(image, id, feature);
    snprintf(text, 16, "%d-%d", min, max);
    return known && strcmp(known, text) == 0;
}

bool features_are_registered(const struct image *image, int32_t id)
{
    char text[16];
    for (size_t i = 0; i < feature_count; i++)
        if (!is_registered_as(image, id, features[i].name, features[i].min, features[i].max, text))
            return false;
    return true;
}

/* Features that are not known here cannot be raised here. A later version asks again until it sees all of its
 * own. */
int16_t controller_register_voter(struct controller *controller,
                                  const struct controller_registration_request *request)
{
    char name[16], text[16];
    if (request->controller_id < 0 || request->features.count > BROKER_FEATURES_MAX)
        return KE_INVALID_REQUEST;
    int16_t error = roster_enter(controller, request);
    if (error)
        return error;
    controller_note_signer(controller, request->controller_id, request->incarnation_id);
    snprintf(name, sizeof name, "%d", request->controller_id);
    for (size_t f = 0; f < feature_count; f++) {
        struct controller_registration_request_feature said = {0};
        for (int32_t i = 0; i < request->features.count; i++)
            if (str_is(request->features.items[i].name, features[f].name))
                said = request->features.items[i];
        if (!is_registered_as(controller->image, request->controller_id, features[f].name,
                              said.min_supported_version, said.max_supported_version, text))
            controller_set_config(controller, RESOURCE_CONTROLLER, str_of(name), str_of(features[f].name),
                                  str_of(text));
    }
    return KE_NONE;
}

/* ---- changes ---- */

typedef struct update_features_request_feature_update update;

static const char *why_unsupported(const struct feature_range *range, int32_t level, const char *who,
                                   int32_t id, struct arena *arena)
{
    int32_t min = range ? range->min : 0, max = range ? range->max : 0;
    if (level >= min && level <= max)
        return NULL;
    return max == 0 ? arena_printf(arena, "%s %d does not support this feature.", who, id).data
                    : arena_printf(arena, "%s %d only supports versions %d-%d", who, id, min, max).data;
}

static const char *why_not_at_voter(const struct controller *controller, int32_t id, const char *feature,
                                    int32_t level, struct arena *arena)
{
    const char *text = registered_range(controller->image, id, feature);
    struct feature_range range = {0};
    if (id == controller->settings.node_id || image_broker(controller->image, id))
        return NULL;
    if (text && sscanf(text, "%5hd-%5hd", &range.min, &range.max) == 2)
        return why_unsupported(&range, level, "Controller", id, arena);
    return level <= image_feature(controller->image, feature)
               ? NULL
               : arena_printf(arena, "controller %d has not registered, and may not support this feature.",
                              id)
                     .data;
}

/* One old node is enough to hold the others back. */
static const char *why_not_everywhere(const struct controller *controller, struct voter_ids voters,
                                      struct str name, int32_t level, struct arena *arena)
{
    const char *why =
        why_unsupported(feature_range(name), level, "Local controller", controller->settings.node_id, arena);
    struct image_broker *broker;
    for (size_t at = 0; !why && map_next(&controller->image->brokers, &at, &broker);) {
        struct feature_range range = {0};
        for (int32_t i = 0; i < broker->info.feature_count; i++)
            if (str_eq(broker->info.features[i].name, name))
                range = (struct feature_range){NULL, (int16_t)broker->info.features[i].min,
                                               (int16_t)broker->info.features[i].max, 0};
        why = why_unsupported(&range, level, "Broker", broker->info.id, arena);
    }
    for (size_t i = 0; !why && feature_range(name) && i < voters.count; i++)
        why = why_not_at_voter(controller, voters.items[i], feature_range(name)->name, level, arena);
    return why;
}

static struct str refuse_metadata(int32_t now, int32_t level, int8_t how, struct arena *arena)
{
    const char *why = NULL;
    for (size_t i = 0; i < countof(metadata_steps); i++)
        if (metadata_steps[i] > level && metadata_steps[i] <= now)
            why = how == UNSAFE_DOWNGRADE ? "Unsafe metadata downgrade is not supported in this version."
                                          : "Refusing to perform the requested downgrade because it might "
                                            "delete metadata information.";
    return why ? arena_printf(arena, "Unsupported metadata.version downgrade from %d to %d. %s", now, level,
                              why)
               : STR_NULL;
}

/* The level of the metadata after all of the updates. */
static int32_t metadata_then(const struct controller *controller,
                             const struct update_features_request *request)
{
    int32_t level = image_feature(controller->image, "metadata.version");
    for (int32_t i = 0; i < request->feature_updates.count; i++)
        if (str_is(request->feature_updates.items[i].feature, "metadata.version"))
            level = request->feature_updates.items[i].max_version_level;
    return level;
}

static int32_t level_in_use(const struct image *image)
{
    bool has_safeguards = image_feature(image, CAIRN_FEATURE) >= CAIRN_SAFEGUARDS;
    int32_t queues_level = image_level_of_queues(image);
    if (queues_level > 0)
        return queues_level;
    if (image_has_balancer_marks(image))
        return CAIRN_BALANCER;
    int32_t level = image_level_of_resources(image);
    return level > 0 && level < CAIRN_SAFEGUARDS && has_safeguards ? CAIRN_SAFEGUARDS : level;
}

static bool is_below_use(const struct controller *controller, int32_t level)
{
    policies_each(row, controller, level_in_use)
        if (level < (*row)->level_in_use(controller->image))
            return true;
    return level < level_in_use(controller->image);
}

/* Null: it may change. */
static struct str refuse(const struct controller *controller, struct voter_ids voters,
                         const struct update_features_request *request, const update *asked, int8_t how,
                         struct arena *arena)
{
    int32_t level = asked->max_version_level;
    struct str name = asked->feature;
    const struct feature_range *range = feature_range(name);
    int32_t now = range ? image_feature(controller->image, range->name) : 0;
    const char *why = how < UPGRADE || how > UNSAFE_DOWNGRADE
                          ? "The controller does not support the given upgrade type."
                      : level < 0 ? "A feature version cannot be less than 0."
                                  : why_not_everywhere(controller, voters, name, level, arena);
    if (!why && level < now && how == UPGRADE)
        why =
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or "
            "unsafe downgrade.";
    else if (!why && level > now && how != UPGRADE)
        why = "Can't downgrade to a newer version.";
    else if (!why && !range)
        why = arena_printf(arena, "Feature %.*s not found.", STR_ARG(name)).data;
    else if (!why && str_is(name, "metadata.version"))
        return refuse_metadata(now, level, how, arena);
    else if (!why && str_is(name, CAIRN_FEATURE) && is_below_use(controller, level))
        why =
            "The cluster has used mirrors, tiered storage or the schema registry, or the balancer, the "
            "backup, " DELETE_PROTECTION ", " SHARE_BACKOFF " or " SHARE_DELAY " is at work, or "
            "tables or deleted topics are kept, or a topic has iceberg.upsert, which need the present level.";
    else if (!why && str_is(name, "kraft.version") && level < now)
        why = "Can't downgrade the version of this feature.";
    else if (!why && str_is(name, "eligible.leader.replicas.version") && level > 0 &&
             metadata_then(controller, request) < METADATA_ELIGIBLE)
        why = arena_printf(arena, "%s could not be set to %d because it depends on metadata.version level %d",
                           range->name, level, METADATA_ELIGIBLE)
                  .data;
    return why ? arena_printf(arena, "Invalid update version %d for feature %.*s. %s", level, STR_ARG(name),
                              why)
               : STR_NULL;
}

/* All of the updates or none. */
void controller_update_features(struct controller *controller, struct voter_ids voters,
                                const struct update_features_request *request, int16_t version,
                                struct arena *arena, struct update_features_response *response)
{
    int32_t count = request->feature_updates.count;
    if (count > FEATURES_MAX) {
        response->error_code = KE_INVALID_REQUEST;
        response->error_message = STR("The request lists more features than the controller supports.");
        return;
    }
    for (int32_t i = 0; i < count; i++) {
        const update *asked = &request->feature_updates.items[i];
        int8_t how = version > 0 ? asked->upgrade_type : asked->allow_downgrade ? SAFE_DOWNGRADE : UPGRADE;
        struct str why = refuse(controller, voters, request, asked, how, arena);
        if (why.size < 0)
            continue;
        response->error_code = KE_INVALID_UPDATE_VERSION;
        response->error_message = arena_printf(
            arena, "The update failed for all features since the following feature had an error: %.*s",
            STR_ARG(why));
        return;
    }
    wire_array(arena, &response->results, update_features_response_result, count);
    for (int32_t i = 0; i < count; i++) {
        const update *asked = &request->feature_updates.items[i];
        const struct feature_range *range = feature_range(asked->feature);
        response->results.items[i].feature = asked->feature;
        if (request->validate_only ||
            image_feature(controller->image, range->name) == asked->max_version_level)
            continue;
        struct meta_record record = {.type = META_FEATURE};
        record.feature.name = str_of(range->name);
        record.feature.level = asked->max_version_level;
        log_event(controller->logger, LOG_INFO, "controller", "updating a finalized feature level",
                  "feature=%s from=%d to=%d", range->name, image_feature(controller->image, range->name),
                  record.feature.level);
        int32_t former_level = image_feature(controller->image, CAIRN_FEATURE);
        controller_decide(controller, &record);
        if (str_is(asked->feature, CAIRN_FEATURE))
            policies_call(controller, on_level_request, former_level);
        if (str_is(asked->feature, "eligible.leader.replicas.version"))
            controller_review_leaders(controller);
    }
}

bool controller_supports_level(const struct controller *controller, int16_t level, struct buf *why)
{
    struct arena arena = {0};
    struct voter_ids voters = {controller->voters.ids, (size_t)controller->voters.count};
    if (image_feature(controller->image, CAIRN_FEATURE) >= level)
        return true;
    const char *obstacle = why_not_everywhere(controller, voters, STR(CAIRN_FEATURE), level, &arena);
    bool supported = obstacle == NULL;
    if (!supported && why)
        buf_printf(why, "This needs " CAIRN_FEATURE " %d on all nodes; finish the rolling upgrade first. %s",
                   level, obstacle);
    arena_free(&arena);
    return supported;
}

void controller_raise_level(struct controller *controller, int16_t level)
{
    int32_t now = image_feature(controller->image, CAIRN_FEATURE);
    if (now >= level)
        return;
    log_event(controller->logger, LOG_INFO, "controller", "updating a finalized feature level",
              "feature=%s from=%d to=%d", CAIRN_FEATURE, now, level);
    controller_decide(controller,
                      &(struct meta_record){.type = META_FEATURE, .feature = {STR(CAIRN_FEATURE), level}});
}
