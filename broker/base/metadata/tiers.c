/* tiers.c - see tiers.h. */
#include "broker/base/metadata/tiers.h"

#include "broker/base/metadata/fields.h"

#include <stdio.h>
#include <stdlib.h>

enum { HEX = 16 };

bool image_is_tiered(const struct image *image, struct str topic)
{
    return str_is_any_case(str_of(image_config(image, RESOURCE_TOPIC, topic, "remote.storage.enable")),
                           "true");
}

struct tier_generations image_tier_generations(const struct image *image)
{
    struct tier_generations all = {0};
    const char *own = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_GENERATION);
    const char *at = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_INHERITED);
    if (!own)
        return all;
    all.ids[all.count++] = strtoull(own, NULL, HEX);
    for (; at && *at && all.count < TIER_GENERATIONS_MAX; at = strchr(at, ',') ? strchr(at, ',') + 1 : NULL)
        all.ids[all.count++] = strtoull(at, NULL, HEX);
    return all;
}

void tier_generations_print(const struct tier_generations *generations, struct buf *out)
{
    for (int i = 0; i < generations->count && i < TIER_GENERATIONS_MAX - 1; i++)
        buf_printf(out, "%s%016llx", i ? "," : "", (unsigned long long)generations->ids[i]);
    buf_put_u8(out, 0);
}

struct str tier_index_key(int32_t index, char key[TIER_INDEX_KEY])
{
    return (struct str){key, snprintf(key, TIER_INDEX_KEY, "%d", index)};
}

struct tier_state image_tier_state(const struct image *image, struct str topic, int32_t index)
{
    char key[TIER_INDEX_KEY];
    struct tier_state state;
    const char *text = image_config(image, RESOURCE_TIER, topic, tier_index_key(index, key).data);
    return text && tier_state_parse(str_of(text), &state) ? state : (struct tier_state){0};
}

const struct fields tier_state_fields = FIELDS(
    tier_state, FIELDS_SIGNED, FIELD(tier_state, version), FIELD(tier_state, start),
    FIELD(tier_state, first_sequence), FIELD(tier_state, first_base), FIELD(tier_state, first_bytes_before),
    FIELD(tier_state, head.sequence), FIELD(tier_state, head.base), FIELD(tier_state, head.end),
    FIELD(tier_state, head.stable_end), FIELD(tier_state, head.size), FIELD(tier_state, head.bytes_before),
    FIELD(tier_state, head.max_timestamp), FIELD(tier_state, head.uploaded_ms),
    FIELD(tier_state, head.generation), FIELD(tier_state, head.id), FIELD(tier_state, head.leader_epoch),
    FIELD(tier_state, head.last_epoch), FIELD(tier_state, head.index_size),
    FIELD(tier_state, head.index_crc));

void tier_state_print(const struct tier_state *state, struct buf *out)
{
    fields_print(&tier_state_fields, state, 1, out);
}

bool tier_state_parse(struct str text, struct tier_state *state)
{
    return fields_parse(&tier_state_fields, text, state) && tier_state_is_valid(state);
}
