/*
 * when.h - places in a log as people write them.
 *
 *   earliest, latest      the ends
 *   1234                  an offset
 *   -100                  the last hundred records of each partition
 *   -15m                  the last 15 minutes (s, m, h, d)
 *   @1767225600000        milliseconds since 1970
 *   2026-01-31            and the other forms of common/date.h; without a zone in local time
 */
#ifndef BROKER_CLIENT_WHEN_H
#define BROKER_CLIENT_WHEN_H

#include <stdbool.h>
#include <stdint.h>

enum when_kind { WHEN_EARLIEST, WHEN_LATEST, WHEN_OFFSET, WHEN_LAST, WHEN_TIME };

struct when {
    enum when_kind kind;
    int64_t value; /* An offset, a count, or milliseconds since 1970. */
};

/* Ends the process when `text`, the value of `option`, is none of these. */
struct when when_parse(const char *option, const char *text, int64_t now_ms);

struct moment {
    bool is_relative; /* `ms` counts from the present, and may be negative. */
    int64_t ms;
};

/* The same for a time, which may also be in the future: "+10m". */
struct moment moment_parse(const char *option, const char *text);

static inline int64_t moment_at(struct moment moment, int64_t now_ms)
{
    return moment.is_relative ? now_ms + moment.ms : moment.ms;
}

/* The same for "15m" (s, m, h, d), in milliseconds. */
int64_t span_parse(const char *option, const char *text);

enum { WHEN_TEXT = 32 };
/* "2026-01-31T12:30", in local time. */
const char *when_print(int64_t wall_ms, char text[WHEN_TEXT]);

#endif
