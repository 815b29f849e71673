/* config_lists.c - see config_lists.h. */
#include "broker/core/controller/config_lists.h"

#include "common/mem.h"

bool config_list_has_gap(const struct option *option, struct str value)
{
    bool is_item_empty = true;
    if (option->type != OPTION_LIST || option->items != ITEMS_ANY || str_trim(value).size <= 0)
        return false;

    for (int32_t i = 0; i < value.size; i++) {
        if (value.data[i] == ',' && is_item_empty)
            return true;
        if ((uint8_t)value.data[i] > ' ')
            is_item_empty = value.data[i] == ',';
    }
    return is_item_empty;
}

static bool has_duplicate(struct str value)
{
    char *text = mem_copy_str(str_empty(value) ? STR("") : value);
    struct map seen = {0};
    struct str item;
    bool repeats = false;

    for (const char *at = text; !repeats && list_next(&at, &item);)
        repeats = map_put_str(&seen, item, text) != NULL;

    map_free(&seen);
    mem_free(text);
    return repeats;
}

bool config_list_check(const struct option *option, struct str value, struct buf *why)
{
    if (config_list_has_gap(option, value)) {
        buf_printf(why, "%s must not contain an empty item.", option->name);
        return false;
    }

    /* In other lists Kafka ignores an item that comes again. */
    if (strcmp(option->name, "streams.rack.aware.assignment.tags") == 0 && has_duplicate(value)) {
        buf_printf(why, "%s must not contain duplicate tag keys.", option->name);
        return false;
    }
    return true;
}
