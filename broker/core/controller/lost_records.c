/* lost_records.c - see lost_records.h. */
#include "broker/core/controller/lost_records.h"

#include "broker/base/metadata/levels.h"
#include "broker/core/controller/policy.h"

#define SET_NAME "unverified"
#define VALUE_LOST "lost"

static const struct config_set *set_of(const struct image *image)
{
    return image_config_set(image, RESOURCE_DIRECTORIES, STR(SET_NAME));
}

void lost_records_add(struct controller *controller, const struct meta_partition *partition)
{
    const struct topic *topic = image_topic_by_id(controller->image, partition->topic_id);
    if (!image_checks_nodes(controller->image))
        return;

    policies_call(controller, on_data_loss, str_of(topic->name));

    char key[UUID_TEXT];
    uuid_print(partition->topic_id, key);
    controller_update_config(controller, RESOURCE_DIRECTORIES, STR(SET_NAME), str_of(key), STR(VALUE_LOST));
}

bool lost_records_next(const struct image *image, size_t *at, const struct topic **topic)
{
    const struct config_set *set = set_of(image);
    struct str key;
    const char *value;
    struct uuid id;

    while (set && map_next_key(&set->values, at, &key, &value)) {
        *topic = uuid_parse(key, &id) ? image_topic_by_id(image, id) : NULL;
        if (*topic && strcmp(value, VALUE_LOST) == 0)
            return true;
    }
    return false;
}

bool lost_records_confirm(struct controller *controller)
{
    const struct topic *topic;
    bool was_reported = lost_records_next(controller->image, &(size_t){0}, &topic);

    controller_remove_configs(controller, RESOURCE_DIRECTORIES, STR(SET_NAME), "");
    return was_reported;
}
