/*
 * config_values.c - the spellings of a value that Kafka accepts, reduced to one; see config.h.
 *
 * SPEC: ConfigDef.parseType(), ConfigDef.parseValue(), Csv.parseCsvMap(), QuorumConfig.
 */
#include "common/config.h"

#include <ctype.h>
#include <stdlib.h>

#define ASSIGNOR_PACKAGE "org.apache.kafka.coordinator.group.assignor."
#define STICKY_TASK_ASSIGNOR "org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor"

/* Java's String.trim(). */
static struct str trim(struct str text)
{
    text = str_trim(text);
    return text.size > 0 ? text : STR("");
}

/* ---- lists ---- */

/* Earlier releases ignored this config, so a file with a Java class in it has to start. */
static struct str task_assignor(struct str item, struct buf *note)
{
    if (str_is(item, "sticky"))
        return item;

    if (!str_is(item, STICKY_TASK_ASSIGNOR) && !note->size)
        buf_printf(note, "Cairn cannot load the Java class %.*s; streams groups use the sticky assignor",
                   STR_ARG(item));
    return STR("sticky");
}

static struct str item_spelling(const struct option *option, struct str item, struct buf *note)
{
    if (strcmp(option->name, "group.streams.assignors") == 0)
        return task_assignor(item, note);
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
        struct str spelling = item_spelling(option, item, note);
        key = item_key(option, spelling);
        kept = map_put_str(&items, key, mem_copy_str(spelling));
        changed |= kept || spelling.data != item.data;
        if (kept && !str_is(spelling, kept) && !note->size)
            buf_printf(note, "a node ID is listed twice; its last address is used");
        mem_free(kept);
    }
    if (!changed)
        buf_put_str(out, str_of(text));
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

/* ---- single values ---- */

static bool is_one_of(const struct option *option, const char *names)
{
    for (struct str name; list_next(&names, &name);)
        if (str_is(name, option->name))
            return true;
    return false;
}

/* Kafka accepts lower values for these than Cairn does, and the lowest here has nearly the same effect. */
static bool may_be_raised(const struct option *option)
{
    return is_one_of(option,
                     "controller.quorum.election.backoff.max.ms, default.replication.factor,"
                     "group.initial.rebalance.delay.ms, group.min.session.timeout.ms, log.retention.ms,"
                     "metadata.max.retention.bytes, offset.metadata.max.bytes, quota.window.num,"
                     "replica.fetch.min.bytes, replica.fetch.wait.max.ms");
}

/* Kafka starts with any value for these, and their default gives up no protection. */
static bool falls_back_to_default(const struct option *option, const char *text)
{
    struct buf why = {0};
    bool invalid = *text &&
                   is_one_of(option, "allow.everyone.if.no.acl.found, leader.imbalance.per.broker.percentage,"
                                     "log.cleaner.io.buffer.load.factor, log.format, log.level") &&
                   !option_check(option, str_of(text), &why);
    buf_free(&why);
    return invalid;
}

/* KAFKA_LOG_LEVEL is often set for other programs, with the names of log4j. */
static const char *level_spelling(const char *level)
{
    static const char *const aliases[][2] = {
        {"trace", "debug"}, {"all", "debug"}, {"warning", "warn"}, {"fatal", "error"}, {"off", "error"}};
    for (size_t i = 0; i < countof(aliases); i++)
        if (strcmp(level, aliases[i][0]) == 0)
            return aliases[i][1];
    return level;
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
        buf_put_str(out, value);
        return;
    }
    char *copy = mem_copy_str(value);
    if (option->type == OPTION_BOOLEAN ||
        is_one_of(option, "group.consumer.migration.policy, log.format, log.level"))
        for (char *at = copy; *at; at++)
            *at = (char)tolower((unsigned char)*at);
    const char *text = is_one_of(option, "log.level") ? level_spelling(copy) : copy;
    if (option->items == ITEMS_IP_LIMITS) {
        put_limits(text, out);
    } else if (option->type == OPTION_LIST) {
        put_list(option, text, out, note);
    } else if (may_be_raised(option) && is_too_low(option, text)) {
        buf_put_decimal(out, option->min);
        buf_printf(note, "the lowest supported value, %lld, is used", (long long)option->min);
    } else if (falls_back_to_default(option, text)) {
        buf_put_str(out, str_of(option->value));
        buf_printf(note, "the value is not valid, so the default, %s, is used", option->value);
    } else {
        buf_put_str(out, str_of(text));
    }
    mem_free(copy);
}
