/*
 * foreign_configs.c - topic config values that other brokers describe and Kafka does not accept.
 *
 * Redpanda describes a limit that is turned off as -1, and some sizes as unsigned 64-bit numbers. No value
 * that stands in for such a one deletes a record earlier than the source does.
 *
 * PURE.
 */
#include "broker/services/mirror/sync.h"

#include <stdlib.h>

/* Is the highest value the one that means "never" or "no limit"? */
static bool is_limit(const struct option *option)
{
    static const char *const names[] = {"delete.retention.ms",
                                        "flush.messages",
                                        "flush.ms",
                                        "max.compaction.lag.ms",
                                        "max.message.bytes",
                                        "message.timestamp.after.max.ms",
                                        "message.timestamp.before.max.ms",
                                        "segment.ms"};

    for (size_t i = 0; i < countof(names); i++)
        if (strcmp(option->name, names[i]) == 0)
            return true;
    return false;
}

static struct str nearest_number(const struct option *option, double number, struct arena *arena)
{
    int64_t max = option->type == OPTION_INT && option->max > INT32_MAX ? INT32_MAX : option->max;

    if (strncmp(option->name, "retention.", 10) == 0)
        return STR("-1");
    if (number >= (double)max || is_limit(option))
        return arena_printf(arena, "%lld", (long long)max);
    return STR_NULL;
}

struct str foreign_config_value(const struct option *option, struct str value, struct arena *arena)
{
    struct buf why = {0};
    bool valid = option_check(option, value, &why);

    buf_free(&why);
    if (valid || value.size <= 0)
        return value;
    if (strcmp(option->name, "cleanup.policy") == 0 && str_is(value, "none"))
        return STR("");
    if (option->type != OPTION_INT && option->type != OPTION_LONG && option->type != OPTION_DOUBLE)
        return value;

    char *end;
    double number = strtod(arena_str(arena, value).data, &end);
    bool out_of_range = number < (double)option->min || number >= (double)option->max ||
                        (option->type == OPTION_INT && number > INT32_MAX);
    return !*end && out_of_range ? nearest_number(option, number, arena) : value;
}
