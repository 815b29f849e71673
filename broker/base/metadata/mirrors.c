/* mirrors.c - see mirrors.h. */
#include "broker/base/metadata/mirrors.h"

#include <stdio.h>
#include <stdlib.h>

const char *mirror_state_name(enum mirror_state state)
{
    static const char *const names[] = {"MIRRORING", "PAUSED", "STOPPED", "STOPPING", "FAILED"};
    verify((size_t)state < countof(names));
    return names[state];
}

const char *mirror_note_name(enum mirror_note kind)
{
    static const char *const names[NOTE_KINDS] = {"failed",  "gap",     "truncated", "recopied",
                                                  "aborted", "missing", "stale"};
    verify(kind < NOTE_KINDS);
    return names[kind];
}

struct str mirror_note_key(enum mirror_note kind, int32_t index, char key[MIRROR_NOTE_KEY])
{
    return (struct str){key, snprintf(key, MIRROR_NOTE_KEY, "%s.%d", mirror_note_name(kind), index)};
}

static const char *value_of(const struct config_set *set, const char *key)
{
    return map_get_str(&set->values, str_of(key));
}

static int32_t number_of(const struct config_set *set, const char *key)
{
    const char *text = value_of(set, key);
    return text ? (int32_t)strtol(text, NULL, 10) : 0;
}

static struct uuid uuid_of(const struct config_set *set, const char *key)
{
    const char *text = value_of(set, key);
    struct uuid id;
    return text && uuid_parse(str_of(text), &id) ? id : UUID_ZERO;
}

/* ---- mirrors ---- */

const struct config_set *image_mirror(const struct image *image, struct str name)
{
    return name.size <= MIRROR_NAME_MAX ? image_config_set(image, RESOURCE_MIRROR, name) : NULL;
}

const struct config_set *image_next_mirror(const struct image *image, size_t *at)
{
    const struct config_set *set;
    while (image->mirror_count && map_next(&image->configs, at, &set))
        if (set->type == RESOURCE_MIRROR)
            return set;
    return NULL;
}

struct uuid mirror_id(const struct config_set *mirror)
{
    return uuid_of(mirror, MIRROR_KEY_ID);
}

enum mirror_state mirror_state(const struct config_set *mirror)
{
    struct str state = str_of(value_of(mirror, MIRROR_KEY_STATE));
    if (str_is(state, mirror_state_name(MIRROR_MIRRORING)))
        return MIRROR_MIRRORING;
    return str_is(state, mirror_state_name(MIRROR_STOPPED)) ? MIRROR_STOPPED : MIRROR_PAUSED;
}

int32_t mirror_sync_broker(const struct image *image)
{
    const struct image_broker *broker;
    int32_t lowest = -1;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (!broker->info.fenced && !broker->info.in_shutdown && (lowest < 0 || broker->info.id < lowest))
            lowest = broker->info.id;
    return lowest;
}

void mirror_acl_key(const struct acl *acl, struct buf *key)
{
    buf_printf(key, "%d %d %d %d %d:%.*s %d:%.*s %.*s", acl->resource, acl->pattern, acl->operation,
               acl->permission, acl->name.size, STR_ARG(acl->name), acl->principal.size,
               STR_ARG(acl->principal), STR_ARG(acl->host));
}

const char *const mirror_group_configs[MIRROR_GROUP_CONFIGS] = {
    "share.auto.offset.reset",           "share.isolation.level",
    "share.delivery.delay.ms",           "share.partition.max.waiting.records",
    "share.retry.backoff.max.ms",        "share.retry.backoff.ms",
    "share.delivery.count.limit",        "share.member.max.records",
    "share.record.lock.duration.ms",     "errors.deadletterqueue.copy.record.enable",
    "errors.deadletterqueue.topic.name",
};

struct str mirror_group_config_key(struct str group, const char *name, struct arena *arena)
{
    return arena_printf(arena, "@%s %.*s", name, STR_ARG(group));
}

bool mirror_problem_is_promotion(struct str problem)
{
    struct str prefix = STR(MIRROR_PROMOTION_WAITS);

    return problem.size > prefix.size && str_eq((struct str){problem.data, prefix.size}, prefix);
}

/* ---- topics ---- */

struct mirrored_topic image_mirrored_topic(const struct image *image, struct str topic)
{
    const struct config_set *set = image_config_set(image, RESOURCE_MIRROR_TOPIC, topic);
    if (!set)
        return (struct mirrored_topic){0};
    struct str promote = str_of(value_of(set, MIRRORED_KEY_PROMOTE));
    return (struct mirrored_topic){.set = set,
                                   .mirror = value_of(set, MIRRORED_KEY_MIRROR),
                                   .source_id = uuid_of(set, MIRRORED_KEY_SOURCE_ID),
                                   .promoting = promote.size >= 0,
                                   .forced = str_is(promote, "forced"),
                                   .deny_writes = value_of(set, MIRRORED_KEY_DENY) != NULL,
                                   .detached_epoch = number_of(set, MIRRORED_KEY_DETACHED),
                                   .promoted_epoch = number_of(set, MIRRORED_KEY_PROMOTED),
                                   .promoted_partitions = number_of(set, MIRRORED_KEY_PARTITIONS)};
}

const struct topic *image_next_mirrored(const struct image *image, struct str mirror, size_t *at)
{
    const struct config_set *set;
    while (map_next(&image->configs, at, &set)) {
        if (set->type != RESOURCE_MIRROR_TOPIC || !str_is(mirror, value_of(set, MIRRORED_KEY_MIRROR)))
            continue;
        const struct topic *topic = image_topic(image, str_of(set->name));
        if (topic)
            return topic;
    }
    return NULL;
}

enum mirror_phase mirrored_phase(const struct mirrored_topic *topic, const struct meta_partition *partition)
{
    if (!topic->set || (topic->promoted_epoch && (partition->leader_epoch >= topic->promoted_epoch ||
                                                  partition->index >= topic->promoted_partitions)))
        return PHASE_LOCAL;
    return topic->detached_epoch && partition->leader_epoch >= topic->detached_epoch ? PHASE_DETACHED
                                                                                     : PHASE_COPYING;
}

enum mirror_state mirrored_state(const struct image *image, const struct mirrored_topic *topic)
{
    const struct config_set *mirror = topic->mirror ? image_mirror(image, str_of(topic->mirror)) : NULL;
    if (!mirror || topic->promoted_epoch)
        return MIRROR_STOPPED;
    if (topic->promoting)
        return MIRROR_STOPPING;
    return mirror_state(mirror) == MIRROR_PAUSED ? MIRROR_PAUSED : MIRROR_MIRRORING;
}

const char *mirrored_note(const struct mirrored_topic *topic, enum mirror_note kind, int32_t index)
{
    char key[MIRROR_NOTE_KEY];
    return topic->set ? map_get_str(&topic->set->values, mirror_note_key(kind, index, key)) : NULL;
}
