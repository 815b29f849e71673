/*
 * namesakes.c - a transaction's markers also reach the topics that have lost their names since it began.
 *
 * __transaction_state knows a partition by its topic's name. Without its marker a transaction would stay open
 * in a deleted topic, and block its consumers after an undelete.
 *
 * A coordinator that has loaded a transaction does not know when it began, and takes all topics that ever had
 * the name. A marker does no harm where its producer has no transaction open.
 */
#include "broker/coordinators/txn/txn.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/coordinator/partition_key.h"
#include "common/marks.h"

#include <stdio.h>
#include <stdlib.h>

enum { DECIMAL = 10 };

static bool has_lost_name(const struct txn *txn, const struct config_set *set, const char *name)
{
    char key[sizeof DELETED_KEY_HAD + TOPIC_NAME_MAX];
    (void)snprintf(key, sizeof key, DELETED_KEY_HAD "%s", name);

    const char *offset = map_get_str(&set->values, str_of(key));
    return offset && strtoll(offset, NULL, DECIMAL) >= txn->metadata_offset;
}

static void add_partition(struct txn *txn, const struct topic *topic, int32_t index)
{
    uint8_t key[PARTITION_KEY_MAX];
    struct reserved_name name = reserved_name_of(str_of(topic->name), topic->id);
    if (index >= topic->partition_count || txn_has_partition(txn, str_of(name.text), index))
        return;

    mark_reached("transactions,undelete", "a transaction's marker goes to a topic that has lost its name");
    struct txn_partition *added = mem_zalloc(sizeof *added);
    added->topic = mem_copy_str(str_of(name.text));
    added->partition = index;
    map_put(&txn->partitions, key, partition_key(str_of(name.text), index, key), added);
}

static void add_topic(struct txn *txn, const struct topic *topic, const struct config_set *set)
{
    VEC(int32_t) indexes = {0};
    const struct txn_partition *partition;

    for (size_t at = 0; map_next(&txn->partitions, &at, (void *)&partition);)
        if (!partition->marking && has_lost_name(txn, set, partition->topic))
            vec_push(&indexes, partition->partition);

    for (size_t i = 0; i < indexes.count; i++)
        add_partition(txn, topic, indexes.items[i]);
    vec_free(&indexes);
}

void txn_add_namesakes(struct txn *txn, const struct image *image)
{
    const struct config_set *set;
    verify(txn_is_ending(txn));
    if (image->renamed_end <= txn->metadata_offset)
        return;

    for (size_t at = 0; map_next(&image->configs, &at, (void *)&set);) {
        const struct topic *topic =
            set->type == RESOURCE_DELETED_TOPIC ? image_any_topic(image, str_of(set->name)) : NULL;
        if (topic)
            add_topic(txn, topic, set);
    }
}
