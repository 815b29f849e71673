/* directories.c - see directories.h. */
#include "broker/base/metadata/directories.h"

#include "broker/base/metadata/fields.h"
#include "common/config.h"

#include <stdio.h>

enum { ID_TEXT = 16 };

const struct fields directory_fields =
    FIELDS(known_directory, FIELDS_LENIENT, FIELD(known_directory, id), FIELD(known_directory, stamp));

static const struct config_set *set_of(const struct image *image, int32_t broker_id)
{
    char name[ID_TEXT];
    snprintf(name, sizeof name, "%d", broker_id);
    return image_config_set(image, RESOURCE_DIRECTORIES, str_of(name));
}

static struct known_directory parse(int32_t number, const char *value)
{
    struct known_directory directory = {.number = (uint16_t)number};
    struct str text = str_of(value);
    bool is_valid =
        number > 0 && number <= DIRECTORY_NUMBER_MAX && fields_take(&directory_fields, &text, &directory);
    return is_valid ? directory : (struct known_directory){0};
}

struct known_directory image_directory(const struct image *image, int32_t broker_id, uint16_t number)
{
    char key[ID_TEXT];
    const struct config_set *set = set_of(image, broker_id);
    snprintf(key, sizeof key, "%u", number);
    return parse(number, set ? map_get_str(&set->values, str_of(key)) : NULL);
}

bool image_next_directory(const struct image *image, int32_t broker_id, size_t *at,
                          struct known_directory *directory)
{
    const struct config_set *set = set_of(image, broker_id);
    struct str key;
    const char *value;

    while (set && map_next_key(&set->values, at, &key, &value)) {
        int32_t number = 0;
        *directory = parse(item_number(key, &number) ? number : 0, value);
        if (directory->number)
            return true;
    }
    return false;
}

uint16_t broker_directory_number(const struct meta_broker *broker, struct uuid id)
{
    for (int32_t i = 0; broker && i < broker->directory_count; i++)
        if (uuid_eq(broker->directories[i], id))
            return broker->directory_numbers[i];
    return 0;
}

struct replica_directory replica_directory_of(const struct meta_partition *partition, int32_t broker_id)
{
    for (int32_t i = 0; i < partition->replicas.count; i++)
        if (partition->replicas.ids[i] == broker_id)
            return partition->directories[i];
    return (struct replica_directory){0};
}

void replica_directory_set(struct meta_partition *partition, int32_t broker_id,
                           struct replica_directory directory)
{
    for (int32_t i = 0; i < partition->replicas.count; i++)
        if (partition->replicas.ids[i] == broker_id)
            partition->directories[i] = directory;
}

struct replica_directory directory_widen(struct replica_directory range, uint16_t number)
{
    if (!directory_is_recorded(range) || number < range.first)
        range.first = (uint32_t)number & DIRECTORY_NUMBER_MAX;
    if (number > range.last)
        range.last = (uint32_t)number & DIRECTORY_NUMBER_MAX;
    return range;
}

bool replica_may_join(const struct image *image, const struct meta_partition *partition, int32_t broker_id)
{
    return !ids_has(&partition->blank, broker_id) || !image_checks_nodes(image) ||
           replica_directory_of(partition, broker_id).is_filling;
}
