/* store_holds.c - see store_holds.h. */
#include "broker/metadata/store_holds.h"

#include "broker/metadata/levels.h"
#include "broker/metadata/tiers.h"

#include <stdio.h>
#include <stdlib.h>

const char *store_hold_key(struct uuid topic_id, int32_t index, char key[HOLD_KEY_TEXT])
{
    size_t size = strlen(uuid_print(topic_id, key));
    if (index != HOLD_OF_TOPIC)
        (void)snprintf(key + size, HOLD_KEY_TEXT - size, " %d", index);
    return key;
}

struct store_hold store_hold_parse(const char *text)
{
    struct store_hold hold = {.topic = STR("")};
    char *end = NULL;
    if (!text)
        return hold;

    hold.owned_offset = strtoll(text, &end, 10);
    hold.made_offset = strtoll(end, &end, 10);
    hold.end = strtoll(end, &end, 10);
    hold.leader_epoch = (int32_t)strtol(end, &end, 10);
    hold.topic = str_of(end + strspn(end, " "));
    return hold;
}

void store_hold_print(const struct store_hold *hold, struct buf *out)
{
    buf_printf(out, "%lld %lld %lld %d %.*s", (long long)hold->owned_offset, (long long)hold->made_offset,
               (long long)hold->end, hold->leader_epoch, STR_ARG(hold->topic));
}

const struct config_set *image_store_holds(const struct image *image)
{
    return image_config_set(image, RESOURCE_STORE_HOLDS, STR(HOLDS_NAME));
}

struct store_hold image_store_hold(const struct image *image, struct uuid topic_id, int32_t index)
{
    char key[HOLD_KEY_TEXT];
    const struct config_set *holds = image_store_holds(image);
    return store_hold_parse(holds ? map_get_str(&holds->values, str_of(store_hold_key(topic_id, index, key)))
                                  : NULL);
}

bool image_holds_deletion(const struct image *image, struct uuid topic_id)
{
    return image_store_hold(image, topic_id, HOLD_OF_TOPIC).made_offset > 0;
}

bool image_holds_all_objects(const struct image *image)
{
    return !image_checks_nodes(image) && image_tier_generations(image).count > 0 &&
           brokers_support_level(image, CAIRN_NODE_CHECKS);
}

/* ---- what they are decided by ---- */

static void read_pair(const struct image *image, const char *name, const char *key, int64_t *first,
                      int64_t *second)
{
    char *end = NULL;
    const char *text = image_config(image, RESOURCE_STORE_HOLDS, str_of(name), key);
    if (!text)
        return;

    *first = strtoll(text, &end, 10);
    *second = strtoll(end, NULL, 10);
}

struct place_record image_place(const struct image *image, int32_t broker_id)
{
    char key[NUMBER_TEXT];
    struct place_record record = {0};

    (void)snprintf(key, sizeof key, "%d", broker_id);
    read_pair(image, PLACES_NAME, key, &record.place, &record.sole_offset);
    return record;
}

struct ownership image_ownership(const struct image *image, struct uuid topic_id)
{
    char key[UUID_TEXT];
    struct ownership ownership = {0};

    read_pair(image, OWNERSHIPS_NAME, uuid_print(topic_id, key), &ownership.offset, &ownership.retention_ms);
    return ownership;
}

int64_t image_confirmed_offset(const struct image *image)
{
    const char *text = image_config(image, RESOURCE_STORE_HOLDS, STR(CONFIRMED_NAME), CONFIRMED_NAME);
    return text ? strtoll(text, NULL, 10) : 0;
}

bool image_is_unconfirmed(const struct image *image, int64_t owned_offset, int64_t sole_offset)
{
    return owned_offset > 0 && owned_offset < sole_offset && image_confirmed_offset(image) < sole_offset;
}

bool image_holds_orphans(const struct image *image, struct uuid topic_id, int32_t broker_id)
{
    struct place_record record = image_place(image, broker_id);
    return image_is_unconfirmed(image, image_ownership(image, topic_id).offset,
                                record.place ? record.sole_offset : INT64_MAX);
}
