/* table_positions.c - see table_positions.h. */
#include "broker/base/metadata/table_positions.h"

#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/levels.h"
#include "common/config.h"

#include <stdio.h>

bool image_has_table_positions(const struct image *image)
{
    return image_feature(image, CAIRN_FEATURE) >= CAIRN_JOURNAL;
}

struct table_positions_key table_positions_key(struct uuid table_id, int32_t partition)
{
    struct table_positions_key key;
    char id[UUID_TEXT];

    (void)snprintf(key.text, sizeof key.text, "%s/%d", uuid_print(table_id, id),
                   partition - partition % TABLE_POSITIONS_PER_KEY);
    return key;
}

int64_t image_table_position(const struct image *image, struct uuid table_id, int32_t partition)
{
    const char *list = image_config(image, RESOURCE_TABLE, STR(TABLE_POSITIONS_NAME),
                                    table_positions_key(table_id, partition).text);
    struct str item;

    for (int32_t i = 0; list_next(&list, &item); i++)
        if (i == partition % TABLE_POSITIONS_PER_KEY)
            return fields_number(item.data);
    return 0;
}

int64_t image_table_needs(const struct image *image, const struct topic *topic, int32_t partition)
{
    struct table_record table;
    bool is_written = topic && topic_wants_table(image, str_of(topic->name)) &&
                      image_has_table_positions(image) && image_current_table(image, topic->id, &table);

    return is_written ? image_table_position(image, table.id, partition) : INT64_MAX;
}

int64_t image_table_needs_tombstones(const struct image *image, struct uuid topic_id, int32_t partition)
{
    struct table_record table;
    bool has_keyed_rows = image_current_table(image, topic_id, &table) && table_has_fixed_mode(&table) &&
                          table.commit.mode != TABLE_APPENDS;

    return has_keyed_rows ? image_table_position(image, table.id, partition) : INT64_MAX;
}
