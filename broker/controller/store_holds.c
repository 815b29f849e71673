/* store_holds.c - see store_holds.h. */
#include "broker/controller/store_holds.h"

#include "broker/controller/places.h"
#include "broker/metadata/deleted_topics.h"
#include "broker/metadata/drill.h"
#include "broker/metadata/levels.h"
#include "broker/metadata/mirrors.h"
#include "broker/metadata/store_holds.h"
#include "broker/metadata/tiers.h"
#include "common/bugs.h"

#include <stdio.h>

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static void set_record(struct controller *controller, const char *name, const char *key, struct str value)
{
    controller_set_config(controller, RESOURCE_STORE_HOLDS, str_of(name), str_of(key), value);
}

/* ---- which topics are unconfirmed ---- */

bool holds_watch_topics(const struct image *image)
{
    return image_config_set(image, RESOURCE_STORE_HOLDS, STR(OWNERSHIPS_NAME)) != NULL;
}

static bool is_unconfirmed(const struct controller *controller, int64_t owned_offset)
{
    return image_is_unconfirmed(controller->image, owned_offset, controller->sole_offset);
}

/* Retention pauses while a topic is deleted or mirrored. */
static int64_t retention_of(const struct controller *controller, const struct topic *topic)
{
    struct str name = str_of(topic->name);
    struct mirrored_topic mirrored = image_mirrored_topic(controller->image, name);
    int64_t ms = topic_setting_int(&controller->settings, name, "retention.ms");

    bool is_paused = image_is_deleted(controller->image, topic->id) || mirrored_is_read_only(&mirrored);
    bool expires = ms >= 0 && topic_setting_has(&controller->settings, name, "cleanup.policy", "delete");
    return expires && !is_paused ? ms : INT64_MAX;
}

static bool uses_store(const struct image *image, const struct topic *topic)
{
    return image_checks_nodes(image) && !image_is_drill(image) &&
           (image_is_tiered(image, str_of(topic->name)) ||
            image_config_set(image, RESOURCE_BACKUP, str_of(topic->name)));
}

static struct ownership next_ownership(const struct controller *controller, const struct topic *topic,
                                       struct ownership old)
{
    int64_t ms = retention_of(controller, topic);
    if (!old.offset)
        return (struct ownership){controller->image->next_offset, ms};

    bool may_fall = !is_unconfirmed(controller, old.offset) || has_bug(BUG_COPY_SHORTENS_RETENTION);
    return (struct ownership){old.offset, may_fall ? ms : larger(ms, old.retention_ms)};
}

static void set_ownership(struct controller *controller, const struct topic *topic, struct ownership next)
{
    char key[UUID_TEXT], text[2 * NUMBER_TEXT];
    bool is_first = !holds_watch_topics(controller->image);

    (void)snprintf(text, sizeof text, "%lld %lld", (long long)next.offset, (long long)next.retention_ms);
    set_record(controller, OWNERSHIPS_NAME, uuid_print(topic->id, key), str_of(text));
    if (is_first)
        places_review(controller);
}

void holds_review_topic(struct controller *controller, const struct topic *topic)
{
    if (!topic || !uses_store(controller->image, topic))
        return;

    struct ownership old = image_ownership(controller->image, topic->id);
    struct ownership next = next_ownership(controller, topic, old);
    if (next.offset != old.offset || next.retention_ms != old.retention_ms)
        set_ownership(controller, topic, next);
}

void holds_review(struct controller *controller)
{
    const struct topic *topic;
    for (size_t at = 0;
         !controller_is_full(controller) && map_next(&controller->image->topics, &at, (void *)&topic);)
        holds_review_topic(controller, topic);

    holds_release(controller);
}

void holds_forget_topic(struct controller *controller, struct uuid topic_id)
{
    char key[UUID_TEXT];
    if (image_ownership(controller->image, topic_id).offset)
        set_record(controller, OWNERSHIPS_NAME, uuid_print(topic_id, key), STR_NULL);
}

/* ---- holds ---- */

static void set_hold(struct controller *controller, struct uuid topic_id, int32_t index,
                     struct store_hold hold)
{
    char key[HOLD_KEY_TEXT];
    struct buf text = {0};
    verify(is_unconfirmed(controller, hold.owned_offset));

    log_event(controller->logger, LOG_WARN, "tier",
              "objects stay in the remote store, as this cluster may be a copy of another one's disks. If no "
              "other cluster needs them, run `cairn cluster confirm-store`",
              "topic=%.*s partition=%d", STR_ARG(hold.topic), index);
    hold.made_offset = controller->image->next_offset;
    store_hold_print(&hold, &text);
    set_record(controller, HOLDS_NAME, store_hold_key(topic_id, index, key),
               (struct str){(const char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

static void add_hold(struct controller *controller, const struct topic *topic, int32_t index, int64_t end)
{
    const struct store_hold hold = {.owned_offset = image_ownership(controller->image, topic->id).offset,
                                    .end = end,
                                    .leader_epoch =
                                        index == HOLD_OF_TOPIC ? 0 : topic->partitions[index].leader_epoch,
                                    .topic = topic_public_name(controller->image, topic)};
    set_hold(controller, topic->id, index, hold);
}

void holds_on_tier_change(struct controller *controller, const struct tier_change *change)
{
    const struct tier_state *before = change->before, *after = change->after;
    struct ownership ownership = image_ownership(controller->image, change->topic->id);
    bool gives_up = tier_segment_count(before) > 0 &&
                    larger(after->start, after->first_base) > larger(before->start, before->first_base);
    if (!gives_up || change->expired_ms >= ownership.retention_ms ||
        !is_unconfirmed(controller, ownership.offset))
        return;

    /* A hold from before the last move lacks what was uploaded in between. */
    struct store_hold old = image_store_hold(controller->image, change->topic->id, change->index);
    if (old.made_offset < controller->sole_offset)
        add_hold(controller, change->topic, change->index, before->head.end);
}

void holds_on_deletion(struct controller *controller, const struct topic *topic)
{
    if (is_unconfirmed(controller, image_ownership(controller->image, topic->id).offset) &&
        !image_holds_deletion(controller->image, topic->id))
        add_hold(controller, topic, HOLD_OF_TOPIC, 0);
}

void holds_release(struct controller *controller)
{
    const struct config_set *holds = image_store_holds(controller->image);
    int64_t confirmed = image_confirmed_offset(controller->image);
    VEC(const char *) keys = {0};
    struct arena arena = {0};
    const char *text;
    struct str key;

    for (size_t at = 0; holds && map_next_key(&holds->values, &at, &key, (void *)&text);) {
        struct store_hold hold = store_hold_parse(text);
        if (hold.made_offset < confirmed || !is_unconfirmed(controller, hold.owned_offset))
            vec_push(&keys, arena_str(&arena, key).data);
    }

    for (size_t i = 0; i < keys.count && !controller_is_full(controller); i++)
        set_record(controller, HOLDS_NAME, keys.items[i], STR_NULL);
    vec_free(&keys);
    arena_free(&arena);
}

bool holds_need_confirmation(const struct controller *controller)
{
    const struct topic *topic;
    if (image_store_holds(controller->image))
        return true;

    for (size_t at = 0; map_next(&controller->image->topics, &at, (void *)&topic);)
        if (is_unconfirmed(controller, image_ownership(controller->image, topic->id).offset))
            return true;
    return false;
}

bool holds_confirm(struct controller *controller)
{
    char text[NUMBER_TEXT];
    if (!holds_need_confirmation(controller))
        return false;

    (void)snprintf(text, sizeof text, "%lld", (long long)controller->image->next_offset);
    set_record(controller, CONFIRMED_NAME, CONFIRMED_NAME, str_of(text));
    holds_review(controller);
    return true;
}

/* ---- the upgrade ---- */

enum { BEFORE_ALL = 1 }; /* An owned offset below each broker's registration. */

static void hold_segments(struct controller *controller, const struct topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct tier_state state = image_tier_state(controller->image, str_of(topic->name), i);
        if (state.head.sequence && (state.first_sequence > 1 || state.start > state.first_base))
            add_hold(controller, topic, i, state.head.end);
    }
}

static void hold_deletions(struct controller *controller)
{
    const struct config_set *deletions = image_config_set(controller->image, RESOURCE_TIER_DELETED, STR(""));
    struct uuid topic_id;
    const char *text;
    struct str id;

    for (size_t at = 0; deletions && map_next_key(&deletions->values, &at, &id, (void *)&text);) {
        if (!uuid_parse(id, &topic_id))
            continue;

        const struct topic *topic = image_topic_by_id(controller->image, topic_id);
        const struct store_hold hold = {.owned_offset = BEFORE_ALL,
                                        .topic = topic ? topic_public_name(controller->image, topic) : id};
        set_hold(controller, topic_id, HOLD_OF_TOPIC, hold);
    }
}

void holds_on_downgrade(struct controller *controller)
{
    if (image_tier_generations(controller->image).count)
        log_event(
            controller->logger, LOG_WARN, "tier",
            "brokers of this release delete nothing in the remote store at this level. Roll them back, or "
            "raise the level again",
            "feature=%s level=%d", CAIRN_FEATURE, image_feature(controller->image, CAIRN_FEATURE));
}

/* All of it is in the batch of the level, even if that is full: a topic left out would count as confirmed. */
void holds_on_upgrade(struct controller *controller)
{
    const struct topic *topic;
    if (image_is_drill(controller->image))
        return;

    hold_deletions(controller);
    for (size_t at = 0; map_next(&controller->image->topics, &at, (void *)&topic);)
        if (uses_store(controller->image, topic)) {
            set_ownership(controller, topic, (struct ownership){BEFORE_ALL, INT64_MAX});
            hold_segments(controller, topic);
        }
}
