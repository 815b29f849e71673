/* store_holds.c - see store_holds.h. */
#include "broker/base/metadata/store_holds.h"

#include "broker/base/metadata/remote_deletions.h"
#include "broker/base/metadata/tables.h"
#include "common/minmax.h"

#include <stdio.h>
#include <stdlib.h>

const char *store_hold_key(struct uuid id, int32_t index, char key[HOLD_KEY_TEXT])
{
    size_t size = strlen(uuid_print(id, key));
    if (index != HOLD_OF_WHOLE)
        (void)snprintf(key + size, HOLD_KEY_TEXT - size, " %d", index);
    return key;
}

struct store_hold store_hold_parse(const char *text)
{
    struct store_hold hold = {0};
    char *rest = NULL;
    if (!text)
        return hold;

    (void)strtoll(text, &rest, 10);
    (void)strtoll(rest, &rest, 10);
    hold.states[0] = (struct held_state){.until_ms = INT64_MAX, .partition.end = strtoll(rest, &rest, 10)};
    hold.leader_epoch = (int32_t)strtol(rest, &rest, 10);
    rest += strspn(rest, " ");
    rest += strcspn(rest, " ");

    for (; *rest && hold.count < HELD_STATES_MAX; hold.count++) {
        struct held_state *state = &hold.states[hold.count];
        state->until_ms = strtoll(rest, &rest, 10);
        state->numbers[0] = strtoll(rest, &rest, 10);
        state->numbers[1] = strtoll(rest, &rest, 10);
    }
    hold.count += hold.count == 0;
    return hold;
}

void store_hold_print(const struct store_hold *hold, struct buf *out)
{
    verify(hold->count > 0);
    buf_printf(out, "1 1 %lld %d until", (long long)hold->states[hold->count - 1].partition.end,
               hold->leader_epoch);

    for (const struct held_state *state = hold->states; state < hold->states + hold->count; state++)
        buf_printf(out, " %lld %lld %lld", (long long)state->until_ms, (long long)state->numbers[0],
                   (long long)state->numbers[1]);
}

const struct config_set *image_store_holds(const struct image *image)
{
    return image_config_set(image, RESOURCE_STORE_HOLDS, STR(HOLDS_NAME));
}

struct store_hold image_store_hold(const struct image *image, struct uuid id, int32_t index)
{
    char key[HOLD_KEY_TEXT];
    const struct config_set *holds = image_store_holds(image);
    return store_hold_parse(holds ? map_get_str(&holds->values, str_of(store_hold_key(id, index, key)))
                                  : NULL);
}

bool image_holds_deletion(const struct image *image, struct uuid topic_id)
{
    struct store_hold hold = image_store_hold(image, topic_id, HOLD_OF_WHOLE);
    return hold.count > 0 && image_deleted_epoch(image, topic_id) > hold.states[0].topic.deleted_epoch;
}

int64_t image_oldest_move_ms(const struct image *image)
{
    const struct config_set *holds = image_store_holds(image);
    int64_t oldest_ms = INT64_MAX;
    struct table_record table;
    const char *text;
    struct uuid id;
    struct str key;

    for (size_t at = 0; holds && map_next_key(&holds->values, &at, &key, (void *)&text);)
        if (uuid_parse(key, &id) && !image_table(image, id, &table))
            oldest_ms = min_i64(oldest_ms, store_hold_parse(text).states[0].topic.moved_ms);
    return oldest_ms == INT64_MAX ? 0 : oldest_ms;
}
