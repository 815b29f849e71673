/* store_holds.c - see store_holds.h. */
#include "broker/base/metadata/store_holds.h"

#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/remote_deletions.h"
#include "broker/base/metadata/tables.h"
#include "common/minmax.h"

#include <stdio.h>

struct head {
    int64_t unused[2], end;
    int32_t leader_epoch;
};

static const struct fields HEAD = FIELDS(head, FIELDS_LENIENT, FIELD(head, unused[0]), FIELD(head, unused[1]),
                                         FIELD(head, end), FIELD(head, leader_epoch));
static const struct fields STATE = FIELDS(held_state, FIELDS_LENIENT, FIELD(held_state, until_ms),
                                          FIELD(held_state, numbers[0]), FIELD(held_state, numbers[1]));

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
    struct str rest = str_of(text);
    struct head head;
    if (!text || !fields_take(&HEAD, &rest, &head))
        return hold;

    hold.states[0] = (struct held_state){.until_ms = INT64_MAX, .partition.end = head.end};
    hold.leader_epoch = head.leader_epoch;
    rest = str_after(rest, (int32_t)strspn(rest.data, " "));
    rest = str_after(rest, (int32_t)strcspn(rest.data, " "));

    while (rest.size > 0 && hold.count < HELD_STATES_MAX)
        fields_take(&STATE, &rest, &hold.states[hold.count++]);
    hold.count += hold.count == 0;
    return hold;
}

void store_hold_print(const struct store_hold *hold, struct buf *out)
{
    verify(hold->count > 0);
    const struct head head = {{1, 1}, hold->states[hold->count - 1].partition.end, hold->leader_epoch};

    fields_print(&HEAD, &head, 1, out);
    buf_put_str(out, STR(" until "));
    fields_print(&STATE, hold->states, hold->count, out);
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
            oldest_ms = min_of(oldest_ms, store_hold_parse(text).states[0].topic.moved_ms);
    return oldest_ms == INT64_MAX ? 0 : oldest_ms;
}
