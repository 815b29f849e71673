/* backups.c - see backups.h. */
#include "broker/base/metadata/backups.h"

#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/tiers.h"

#include <stdio.h>

enum { INTERVALS_DELAYED = 12 };

static const char *cluster_value(const struct image *image, const char *key)
{
    return image_config(image, RESOURCE_BACKUP, STR(""), key);
}

int64_t image_backup_since_ms(const struct image *image)
{
    struct str text = str_of(cluster_value(image, BACKUP_KEY_SINCE));
    int64_t ms;
    return backup_take_count(&text, &ms) ? ms : 0;
}

bool image_has_backup_records(const struct image *image)
{
    const struct config_set *set;
    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        if (set->type == RESOURCE_BACKUP ||
            (set->type == RESOURCE_TOPIC && map_get_str(&set->values, STR(BACKUP_ENABLE))))
            return true;
    return false;
}

bool image_wants_backup(const struct image *image, struct str topic)
{
    if (!cluster_value(image, BACKUP_KEY_SINCE))
        return false;
    if (topic_is_internal(topic))
        return str_is(topic, BACKUP_OFFSETS_TOPIC);

    const char *own = image_config(image, RESOURCE_TOPIC, topic, BACKUP_ENABLE);
    return own ? str_is_any_case(str_of(own), "true") : cluster_value(image, BACKUP_KEY_DEFAULT) != NULL;
}

bool image_is_backed_up(const struct image *image, struct str topic)
{
    return image_wants_backup(image, topic) && !image_is_tiered(image, topic) &&
           !topic_is_registry_managed(image, topic);
}

struct backup_state image_backup_state(const struct image *image, struct str topic, int32_t index)
{
    char key[TIER_INDEX_KEY];
    struct backup_state state;
    const char *text = image_config(image, RESOURCE_BACKUP, topic, tier_index_key(index, key).data);
    return text && backup_state_parse(str_of(text), &state) ? state : (struct backup_state){0};
}

const char *backup_broker_key(int32_t broker_id, char key[BACKUP_BROKER_KEY])
{
    snprintf(key, BACKUP_BROKER_KEY, BACKUP_KEY_BROKER "%d", broker_id);
    return key;
}

int64_t backup_delete_delay_ms(const struct settings *settings)
{
    int64_t ms = broker_setting_int(settings, "remote.backup.delete.delay.ms");
    return ms >= 0 ? ms : INTERVALS_DELAYED * broker_setting_int(settings, "remote.log.upload.interval.ms");
}

/* ---- the restore point ---- */

struct restore_point image_restore_point(const struct image *image)
{
    struct restore_point point;
    const char *text = cluster_value(image, BACKUP_KEY_POINT);
    return text && restore_point_parse(str_of(text), &point) ? point : (struct restore_point){0};
}

void restore_point_print(const struct restore_point *point, struct buf *out)
{
    char id[UUID_TEXT];
    buf_printf(out, "%lld %lld %lld %lld %lld %d %d %s", (long long)point->examined_ms,
               (long long)point->cut_ms, (long long)point->covered_ms, (long long)point->bytes,
               (long long)point->uncovered, (int)point->limit, point->index, uuid_print(point->topic_id, id));
}

bool restore_point_parse(struct str text, struct restore_point *point)
{
    int64_t limit = 0;
    int64_t index = 0;
    *point = (struct restore_point){0};

    bool has_numbers =
        backup_take_count(&text, &point->examined_ms) && backup_take_count(&text, &point->cut_ms) &&
        backup_take_count(&text, &point->covered_ms) && backup_take_count(&text, &point->bytes) &&
        backup_take_count(&text, &point->uncovered) && backup_take_count(&text, &limit) &&
        backup_take_count(&text, &index);
    if (!has_numbers || limit >= CUT_LIMITS || index > INT32_MAX)
        return false;

    point->limit = (enum cut_limit)limit;
    point->index = (int32_t)index;
    return uuid_parse(text, &point->topic_id);
}
