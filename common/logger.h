/*
 * logger.h - what a node tells its operator: one event a line, as key=value pairs or as JSON.
 */
#ifndef COMMON_LOGGER_H
#define COMMON_LOGGER_H

#include "common/buf.h"
#include "common/env.h"
#include "common/rate.h"

#include <stdarg.h>

enum log_level { LOG_ERROR, LOG_WARN, LOG_INFO, LOG_DEBUG };
enum { LOG_PARTS_MAX = 16 };

/* The subsystems that may have a level of their own. */
extern const char *const log_parts[];
extern const size_t log_part_count;

/* Clients come and go as they like, and each time there may be a line about it: they shall not fill the disk.
 * So there is an end to lines of LOG_INFO. What has to be known, and what somebody looks for, has none. */
struct log_budget {
    struct rate rate;
    int64_t left_out;
};

struct logger {
    struct env *env;           /* NULL: silence. */
    struct log_budget *budget; /* NULL: without an end. */
    int32_t node_id;
    enum log_level level;
    /* A "%.*s" that ends a value is cut at this size, and the field `truncated` counts those. 0: none is. */
    uint8_t text_size_max;
    bool json;
    bool any_part;                /* Some part has a level of its own: */
    uint8_t parts[LOG_PARTS_MAX]; /* One more than it; 0: that of the whole. */
};

/*
 * log_event(logger, LOG_INFO, "raft", "became leader", "epoch=%d voters=%d", epoch, voters);
 * Each field is name=value, and its name stands in `fields` itself, which may be "". A value may be anybody's
 * text: it is quoted and escaped where it has to be, and always if it is written so: reason=\"%s\".
 */
void log_event(const struct logger *logger, enum log_level level, const char *subsystem, const char *message,
               const char *fields, ...) PRINTF(5, 6);

struct log_head {
    enum log_level level;
    const char *subsystem, *message;
};

/* These append the same line to `out`, without a newline and whatever the logger's level is. */
void log_format(struct buf *out, const struct logger *logger, const struct log_head *head, const char *fields,
                ...) PRINTF(4, 5);
void log_vformat(struct buf *out, const struct logger *logger, const struct log_head *head,
                 const char *fields, va_list args);

/* Adds a field to the line at the end of `out`. */
void log_add_field(struct buf *out, const struct logger *logger, const char *name, struct str value);

/* Number in log_parts[]. `level` NULL: it goes by the whole again. */
void log_part_set(struct logger *logger, size_t part, const enum log_level *level);
enum log_level log_level_of(const struct logger *logger, const char *subsystem);
bool log_level_parse(const char *text, enum log_level *level);
const char *log_level_name(enum log_level level);

#endif
