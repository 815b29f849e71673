/*
 * config_values.c - the spellings of a value that Kafka accepts, reduced to one; see config.h.
 *
 * SPEC: ConfigDef.parseType(), ConfigDef.parseValue(), Csv.parseCsvMap(), QuorumConfig.
 */
#include "common/config.h"

#include <ctype.h>
#include <stdlib.h>

#define ASSIGNOR_PACKAGE "org.apache.kafka.coordinator.group.assignor."

/* Java's String.trim(). */
static struct str trim(struct str text)
{
    while (text.size > 0 && (uint8_t)text.data[0] <= ' ')
        text = (struct str){text.data + 1, text.size - 1};
    while (text.size > 0 && (uint8_t)text.data[text.size - 1] <= ' ')
        text.size--;
    return text.size > 0 ? text : STR("");
}

static void put(struct buf *out, struct str text)
{
    buf_put(out, text.data, (size_t)text.size);
}

/* ---- lists ---- */

static struct str item_spelling(const struct option *option, struct str item)
{
    if (strcmp(option->name, "group.consumer.assignors") != 0)
        return item;
    return str_is(item, ASSIGNOR_PACKAGE "UniformAssignor") ? STR("uniform")
           : str_is(item, ASSIGNOR_PACKAGE "RangeAssignor") ? STR("range")
                                                            : item;
}

/* Items with the same key replace each other. A voter's key is its id. */
static struct str item_key(const struct option *option, struct str item)
{
    const char *at = memchr(item.data, '@', (size_t)item.size);
    if (!at || strcmp(option->name, "controller.quorum.voters") != 0)
        return item;
    return (struct str){item.data, (int32_t)(at - item.data)};
}

/* A list that needs no change keeps its blanks, since DescribeConfigs shows it. */
static void put_list(const struct option *option, const char *text, struct buf *out, struct buf *note)
{
    struct map items = {0};
    struct str item, key;
    bool changed = false;
    char *kept;
    for (const char *at = text; list_next(&at, &item);) {
        struct str spelling = item_spelling(option, item);
        key = item_key(option, spelling);
        kept = map_put_str(&items, key, mem_copy_str(spelling));
        changed |= kept || spelling.data != item.data;
        if (kept && !str_is(spelling, kept) && !note->size)
            buf_printf(note, "the id %.*s is listed twice, and only its last address counts", STR_ARG(key));
        mem_free(kept);
    }
    if (!changed)
        put(out, str_of(text));
    const char *comma = "";
    for (size_t at = 0; map_next(&items, &at, &kept); comma = ",") {
        if (changed)
            buf_printf(out, "%s%s", comma, kept);
        mem_free(kept);
    }
    map_free(&items);
}

/* "HOST : +5, ..." */
static void put_limits(const char *text, struct buf *out)
{
    const char *comma = "";
    struct str item;
    for (const char *at = text; list_next(&at, &item); comma = ",") {
        int32_t colon = item.size - 1;
        while (colon >= 0 && item.data[colon] != ':')
            colon--;
        struct str host = trim((struct str){item.data, colon});
        struct str limit = trim((struct str){item.data + colon + 1, item.size - colon - 1});
        if (limit.size > 1 && limit.data[0] == '+')
            limit = (struct str){limit.data + 1, limit.size - 1};
        buf_printf(out, "%s%.*s%s%.*s", comma, STR_ARG(host), colon >= 0 ? ":" : "", STR_ARG(limit));
    }
}

/* ---- numbers ---- */

/* Kafka accepts lower values for these than Cairn does, and the lowest here has nearly the same effect. */
static bool may_be_raised(const struct option *option)
{
    static const char *const names[] = {"controller.quorum.election.backoff.max.ms",
                                        "default.replication.factor",
                                        "group.initial.rebalance.delay.ms",
                                        "group.min.session.timeout.ms",
                                        "log.retention.ms",
                                        "metadata.max.retention.bytes",
                                        "offset.metadata.max.bytes",
                                        "quota.window.num",
                                        "replica.fetch.min.bytes",
                                        "replica.fetch.wait.max.ms"};
    for (size_t i = 0; i < countof(names); i++)
        if (strcmp(option->name, names[i]) == 0)
            return true;
    return false;
}

static bool is_too_low(const struct option *option, const char *text)
{
    char *end;
    long long number = strtoll(text, &end, 10);
    return end != text && !*end && number < option->min;
}

void option_normalize(const struct option *option, struct str value, struct buf *out, struct buf *note)
{
    value = trim(value);
    if (!option) {
        put(out, value);
        return;
    }
    char *text = mem_copy_str(value);
    if (option->items == ITEMS_IP_LIMITS) {
        put_limits(text, out);
    } else if (option->type == OPTION_LIST) {
        put_list(option, text, out, note);
    } else if (may_be_raised(option) && is_too_low(option, text)) {
        buf_put_decimal(out, option->min);
        buf_printf(note, "the lowest supported value, %lld, is used", (long long)option->min);
    } else if (strcmp(option->name, "group.consumer.migration.policy") == 0) {
        for (const char *at = text; *at; at++)
            buf_put_u8(out, (uint8_t)tolower((unsigned char)*at));
    } else {
        put(out, value);
    }
    mem_free(text);
}
