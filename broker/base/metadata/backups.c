/* backups.c - see backups.h. */
#include "broker/base/metadata/backups.h"

#include "broker/base/metadata/fields.h"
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
    return fields_count(cluster_value(image, BACKUP_KEY_SINCE));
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

/* ---- a partition's state ---- */

/* These are followed by the three lists of segments, each after a ';'. */
static const struct fields STATE =
    FIELDS(backup_state, FIELDS_COUNTS, FIELD(backup_state, version), FIELD(backup_state, start),
           FIELD(backup_state, start_ms), FIELD(backup_state, restarted_ms), FIELD(backup_state, kept_epoch),
           FIELD(backup_state, base.end), FIELD(backup_state, base.clean_offset),
           FIELD(backup_state, base.taken_ms), FIELD(backup_state, base.stored_ms),
           FIELD(backup_state, next.end), FIELD(backup_state, next.clean_offset),
           FIELD(backup_state, next.taken_ms), FIELD(backup_state, next.stored_ms));

void backup_state_print(const struct backup_state *state, struct buf *out)
{
    const struct tier_state *const lists[] = {&state->base.segments, &state->next.segments, &state->log};

    fields_print(&STATE, state, 1, out);
    for (size_t i = 0; i < countof(lists); i++) {
        buf_put_u8(out, ';');
        tier_state_print(lists[i], out);
    }
}

bool backup_state_parse(struct str text, struct backup_state *state)
{
    struct tier_state *const lists[] = {&state->base.segments, &state->next.segments, &state->log};
    *state = (struct backup_state){0};

    bool is_good = fields_take(&STATE, &text, state);
    str_take_prefix(&text, " ");
    for (size_t i = 0; is_good && i < countof(lists); i++)
        is_good = str_take_prefix(&text, ";") && fields_take(&tier_state_fields, &text, lists[i]);
    return is_good && text.size == 0 && backup_state_is_valid(state);
}

/* ---- the restore point ---- */

static const struct fields POINT =
    FIELDS(restore_point, FIELDS_COUNTS, FIELD(restore_point, examined_ms), FIELD(restore_point, cut_ms),
           FIELD(restore_point, covered_ms), FIELD(restore_point, bytes), FIELD(restore_point, uncovered),
           FIELD(restore_point, limit), FIELD(restore_point, index), FIELD(restore_point, topic_id));

struct restore_point image_restore_point(const struct image *image)
{
    struct restore_point point;
    const char *text = cluster_value(image, BACKUP_KEY_POINT);
    return text && restore_point_parse(str_of(text), &point) ? point : (struct restore_point){0};
}

void restore_point_print(const struct restore_point *point, struct buf *out)
{
    fields_print(&POINT, point, 1, out);
}

bool restore_point_parse(struct str text, struct restore_point *point)
{
    return fields_parse(&POINT, text, point) && point->limit < CUT_LIMITS;
}
