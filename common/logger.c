/* logger.c - see logger.h. */
#include "common/logger.h"

#include "common/printable.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>
#include <time.h>

/* A logger that limits each text gets the larger size, in which all fields of a line fit. */
enum { FIELDS_SIZE_MAX = 1024, LIMITED_FIELDS_SIZE_MAX = 2048 };

static const char *const level_names[] = {"error", "warn", "info", "debug"};

const char *const log_parts[] = {"acl",         "api",     "broker", "compaction", "config", "controller",
                                 "coordinator", "group",   "mirror", "net",        "raft",   "registry",
                                 "replica",     "storage", "tier",   "txn"};
const size_t log_part_count = countof(log_parts);
_Static_assert(countof(log_parts) <= LOG_PARTS_MAX, "room for a level of each");

void log_part_set(struct logger *logger, size_t part, const enum log_level *level)
{
    logger->parts[part] = level ? (uint8_t)(*level + 1) : 0;
    logger->any_part = false;
    for (size_t i = 0; i < log_part_count; i++)
        logger->any_part |= logger->parts[i] > 0;
}

enum log_level log_level_of(const struct logger *logger, const char *subsystem)
{
    for (size_t i = 0; logger->any_part && i < log_part_count; i++)
        if (logger->parts[i] && strcmp(log_parts[i], subsystem) == 0)
            return (enum log_level)(logger->parts[i] - 1);
    return logger->level;
}

const char *log_level_name(enum log_level level)
{
    return level_names[level];
}

bool log_level_parse(const char *text, enum log_level *level)
{
    for (size_t i = 0; i < countof(level_names); i++)
        if (strcasecmp(text, level_names[i]) == 0) {
            *level = (enum log_level)i;
            return true;
        }
    return false;
}

static void put_time(struct buf *out, int64_t wall_ms)
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm utc;
    gmtime_r(&seconds, &utc);
    buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", utc.tm_year + 1900, utc.tm_mon + 1, utc.tm_mday,
               utc.tm_hour, utc.tm_min, utc.tm_sec, (int)(wall_ms % 1000));
}

/* Control characters would let a client forge lines, and quotes fields. What is no UTF-8 is no JSON. */
static void put_value(struct buf *out, struct str text, bool quoted)
{
    for (int32_t i = 0; i < text.size; i++)
        quoted |= text.data[i] == ' ' || text.data[i] == '"' || text.data[i] == '=';
    if (quoted)
        buf_put_u8(out, '"');
    while (text.size > 0) {
        int32_t size = printable_size(text);
        if (quoted && (*text.data == '"' || *text.data == '\\'))
            buf_put_u8(out, '\\');
        buf_put(out, size ? text.data : "?", size ? (size_t)size : 1);
        text = (struct str){text.data + (size ? size : 1), text.size - (size ? size : 1)};
    }
    if (quoted)
        buf_put_u8(out, '"');
}

struct field {
    struct str name, value;
    bool quoted;
};

static void put_field(struct buf *out, const struct field *field, bool json)
{
    buf_printf(out, json ? ",\"%.*s\":" : " %.*s=", STR_ARG(field->name));
    put_value(out, field->value, json || field->quoted);
}

/* Steps through a format; a value is still a piece of it. All from where a name is missing is one without. */
static bool field_next(const char **at, struct field *field)
{
    const char *name = *at + strspn(*at, " "), *equals = name + strcspn(name, "=% ");
    bool named = *equals == '=', quoted = named && equals[1] == '"';
    const char *value = named ? equals + 1 + quoted : name;
    const char *end = value + strcspn(value, quoted ? "\"" : named ? " " : "");
    *field =
        (struct field){{name, named ? (int32_t)(equals - name) : 0}, {value, (int32_t)(end - value)}, quoted};
    *at = end + (quoted && *end);
    return *name != '\0';
}

/* How many bytes the format makes up to `end`. */
static int32_t size_until(const char *format, const char *end, va_list args)
{
    char part[FIELDS_SIZE_MAX];
    va_list copy;
    text_join(part, sizeof part, (struct str){format, (int32_t)(end - format)}, "");
    va_copy(copy, args);
    int size = vsnprintf(NULL, 0, part, copy);
    va_end(copy);
    return size;
}

/* The longest value that this piece of a format may make. */
static int32_t value_size_max(const struct logger *logger, struct str format)
{
    const struct str text = STR("%.*s");
    int32_t prefix = format.size - text.size;
    bool is_text = prefix >= 0 && str_eq((struct str){format.data + prefix, text.size}, text);
    return logger->text_size_max && is_text ? prefix + logger->text_size_max : INT32_MAX;
}

/* Only the format says where a value begins and ends: the text that it makes may be a client's. */
static void put_fields(struct buf *out, const struct logger *logger, const char *format, va_list args)
{
    char text[LIMITED_FIELDS_SIZE_MAX];
    int32_t room = logger->text_size_max ? LIMITED_FIELDS_SIZE_MAX : FIELDS_SIZE_MAX, truncated = 0;
    va_list copy;
    va_copy(copy, args);
    int32_t size = vsnprintf(text, sizeof text, format, copy);
    va_end(copy);
    size = size < room ? size : room - 1;
    struct field field;
    for (const char *at = format; size > 0 && field_next(&at, &field);) {
        int32_t begin = size_until(format, field.value.data, args);
        int32_t end = size_until(format, field.value.data + field.value.size, args);
        int32_t size_max = value_size_max(logger, field.value);
        truncated += end > size || end - begin > size_max;
        if (begin > size)
            continue;
        if (end - begin > size_max)
            end = begin + size_max;
        field.name = field.name.size ? field.name : STR("detail");
        field.value = (struct str){text + begin, (end < size ? end : size) - begin};
        put_field(out, &field, logger->json);
    }

    if (truncated && logger->text_size_max)
        buf_printf(out, logger->json ? ",\"truncated\":\"%d\"" : " truncated=%d", truncated);
}

void log_vformat(struct buf *out, const struct logger *logger, const struct log_head *head,
                 const char *fields, va_list args)
{
    buf_printf(out, logger->json ? "{\"time\":\"" : "time=");
    put_time(out, env_wall(logger->env));
    buf_printf(out,
               logger->json ? "\",\"level\":\"%s\",\"node\":\"%d\",\"subsystem\":\"%s\""
                            : " level=%s node=%d subsystem=%s",
               level_names[head->level], logger->node_id, head->subsystem);
    put_field(out, &(struct field){STR("msg"), str_of(head->message), true}, logger->json);

    put_fields(out, logger, fields, args);
    if (logger->json)
        buf_put_u8(out, '}');
}

void log_format(struct buf *out, const struct logger *logger, const struct log_head *head, const char *fields,
                ...)
{
    va_list args;
    va_start(args, fields);
    log_vformat(out, logger, head, fields, args);
    va_end(args);
}

void log_add_field(struct buf *out, const struct logger *logger, const char *name, struct str value)
{
    if (logger->json)
        out->size--;
    put_field(out, &(struct field){str_of(name), value, false}, logger->json);
    if (logger->json)
        buf_put_u8(out, '}');
}

static bool has_room(const struct logger *logger)
{
    enum { PER_SECOND = 50, SAVED_S = 100 };
    if (env_current_loop(logger->env) > 0) /* What data loops log has limits of its own. */
        return true;
    struct log_budget *budget = logger->budget;
    int64_t now = env_now(logger->env), left_out = budget->left_out;
    rate_set(&budget->rate, PER_SECOND, SAVED_S, now);
    if (budget->rate.left < 1) {
        budget->left_out++;
        return false;
    }
    rate_take(&budget->rate, 1, now);
    budget->left_out = 0;
    if (left_out)
        log_event(logger, LOG_WARN, "broker", "log rate limit reached; some info lines were dropped",
                  "lines=%lld", (long long)left_out);
    return true;
}

void log_event(const struct logger *logger, enum log_level level, const char *subsystem, const char *message,
               const char *fields, ...)
{
    if (!logger->env || level > log_level_of(logger, subsystem) ||
        (level == LOG_INFO && logger->budget && !has_room(logger)))
        return;
    struct buf out = {0};
    va_list args;
    va_start(args, fields);
    log_vformat(&out, logger, &(struct log_head){level, subsystem, message}, fields, args);
    va_end(args);
    logger->env->ops->log(logger->env, (const char *)out.data, out.size);
    buf_free(&out);
}
