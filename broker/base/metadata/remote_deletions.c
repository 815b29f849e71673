/* remote_deletions.c - see remote_deletions.h. */
#include "broker/base/metadata/remote_deletions.h"

#include "broker/base/metadata/fields.h"

const char *image_deletion_of(const struct image *image, struct uuid topic_id)
{
    char id[UUID_TEXT];
    return image_config(image, RESOURCE_TIER_DELETED, STR(""), uuid_print(topic_id, id));
}

int32_t image_deleted_epoch(const struct image *image, struct uuid topic_id)
{
    return (int32_t)fields_number(image_deletion_of(image, topic_id));
}

struct backup_state image_former_backup(const struct image *image, const struct topic *topic, int32_t index)
{
    struct str name = str_of(topic->name);
    if (!image_is_tiered(image, name) || !image_wants_backup(image, name) ||
        !image_deletion_of(image, topic->id))
        return (struct backup_state){0};

    struct backup_state former = image_backup_state(image, name, index);
    struct tier_state state = image_tier_state(image, name, index);
    int64_t end = backup_end(&former);
    bool has_more = end > state.head.end && end > state.start && end > former.start;
    return has_more ? former : (struct backup_state){0};
}

bool image_needs_former_backup(const struct image *image, const struct topic *topic)
{
    for (int32_t i = 0; topic && i < topic->partition_count; i++)
        if (image_former_backup(image, topic, i).version)
            return true;
    return false;
}

bool image_keeps_lost_records(const struct image *image, const struct topic *topic, int32_t index)
{
    struct str name = str_of(topic->name);
    return !topic_is_internal(name) && image_is_backed_up(image, name) &&
           image_backup_state(image, name, index).kept_epoch > 0;
}
