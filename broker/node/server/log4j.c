/*
 * log4j.c - how much is told, as the variables of the JVM's images say it: by Log4j's levels, and for
 * Kafka's packages.
 */
#include "broker/node/server/server_parts.h"

#include "common/config.h"

bool log4j_level_parse(struct str text, enum log_level *level)
{
    static const struct {
        const char *theirs;
        enum log_level ours;
    } levels[] = {{"OFF", LOG_ERROR}, {"FATAL", LOG_ERROR}, {"ERROR", LOG_ERROR}, {"WARN", LOG_WARN},
                  {"INFO", LOG_INFO}, {"DEBUG", LOG_DEBUG}, {"TRACE", LOG_DEBUG}, {"ALL", LOG_DEBUG}};
    for (size_t i = 0; i < countof(levels); i++)
        if (str_is_any_case(text, levels[i].theirs)) {
            *level = levels[i].ours;
            return true;
        }
    return false;
}

/* Number in log_parts[], whose own names count too; log_part_count: none. A single class is less than a part.
 */
static size_t find_part(struct str name)
{
    static const struct {
        const char *theirs, *ours;
    } packages[] = {{"kafka.authorizer.logger", "acl"},
                    {"kafka.request.logger", "api"},
                    {"kafka.server", "broker"},
                    {"kafka.log.LogCleaner", "compaction"},
                    {"kafka.controller", "controller"},
                    {"org.apache.kafka.controller", "controller"},
                    {"kafka.coordinator.group", "group"},
                    {"org.apache.kafka.coordinator.group", "group"},
                    {"kafka.network", "net"},
                    {"kafka.raft", "raft"},
                    {"org.apache.kafka.raft", "raft"},
                    {"kafka.cluster", "replica"},
                    {"state.change.logger", "replica"},
                    {"kafka.log", "storage"},
                    {"org.apache.kafka.storage", "storage"},
                    {"kafka.coordinator.transaction", "txn"}};
    for (size_t i = 0; i < countof(packages); i++)
        if (str_is(name, packages[i].theirs))
            name = str_of(packages[i].ours);
    size_t part = 0;
    while (part < log_part_count && !str_is(name, log_parts[part]))
        part++;
    return part;
}

static void set_logger(struct logger *logger, struct str item)
{
    const char *equals = memchr(item.data, '=', (size_t)item.size);
    struct str name = {item.data, equals ? (int32_t)(equals - item.data) : 0};
    size_t part = find_part(name);
    enum log_level level;
    if (!equals || !log4j_level_parse((struct str){equals + 1, item.size - name.size - 1}, &level))
        log_event(logger, LOG_WARN, "config",
                  "ignoring an entry of KAFKA_LOG4J_LOGGERS that is not NAME=LEVEL", "item=\"%.*s\"",
                  STR_ARG(item));
    else if (str_is(name, "root") || str_is(name, "kafka"))
        logger->level = level;
    else if (part < log_part_count)
        log_part_set(logger, part, &level);
    else
        log_event(logger, LOG_INFO, "config", "logger level accepted, but it has no effect in Cairn",
                  "logger=%.*s", STR_ARG(name));
}

void log4j_set_loggers(struct logger *logger, const char *list)
{
    struct str item;
    while (list_next(&list, &item))
        set_logger(logger, item);
}
