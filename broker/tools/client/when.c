/* when.c - see when.h. */
#define _GNU_SOURCE
#include "broker/tools/client/when.h"

#include "common/date.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* "15m" in milliseconds. */
static bool parse_span(const char *text, int64_t *ms)
{
    static const char units[] = "smhd";
    static const int64_t sizes[] = {1000, 60000, 3600000, 86400000};
    char *end;
    errno = 0;
    long long count = strtoll(text, &end, 10);
    const char *unit = *end ? strchr(units, *end) : NULL;
    if (errno || end == text || !unit || end[1] || count < 0 || count > INT64_MAX / sizes[unit - units])
        return false;
    *ms = count * sizes[unit - units];
    return true;
}

int64_t span_parse(const char *option, const char *text)
{
    int64_t ms;
    if (parse_span(text, &ms))
        return ms;
    fprintf(stderr, "cairn: %s %s: expected a duration such as 90s, 15m, 12h or 7d\n", option, text);
    exit(2);
}

const char *when_print(int64_t wall_ms, char text[WHEN_TEXT])
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm local;
    if (!localtime_r(&seconds, &local) || !strftime(text, WHEN_TEXT, "%Y-%m-%dT%H:%M", &local))
        snprintf(text, WHEN_TEXT, "?");
    return text;
}

static int64_t local_offset_ms_at(int64_t utc_ms)
{
    time_t seconds = (time_t)(utc_ms / 1000);
    struct tm local;
    return localtime_r(&seconds, &local) ? (int64_t)local.tm_gmtoff * 1000 : 0;
}

static _Noreturn void refuse(const char *option, const char *text, const char *why)
{
    fprintf(stderr, "cairn: %s %s: %s\n", option, text, why);
    exit(2);
}

/* Returns false if the text does not have the form of a time. A time that does not exist ends the process. */
static bool parse_date(const char *option, const char *text, int64_t *ms)
{
    struct date date;
    switch (date_parse(str_of(text), &date)) {
    case DATE_MALFORMED: return false;
    case DATE_NO_SUCH_DAY: refuse(option, text, "this day does not exist; expected YEAR-MONTH-DAY");
    case DATE_NO_SUCH_TIME: refuse(option, text, "this time does not exist; expected 00:00:00 to 23:59:59");
    case DATE_OK: break;
    }

    *ms = date.ms;
    int count = date.has_zone ? 1 : date_in_zone(date.ms, local_offset_ms_at, ms);
    if (!strchr(text, ':')) /* A day begins with its first instant, even where the clocks skip midnight. */
        return true;

    if (count == 0)
        refuse(option, text,
               "this local time does not exist, because the clocks skip it for daylight saving time; give "
               "another time, or add a zone such as Z or +01:00");
    if (count == 2)
        fprintf(stderr,
                "cairn: warning: %s %s: this local time occurs twice, because daylight saving time ends; the "
                "first is used. Add a zone such as +01:00 to choose\n",
                option, text);
    return true;
}

static bool parse_number(const char *text, int64_t *value)
{
    char *end;
    errno = 0;
    *value = strtoll(text, &end, 10);
    return !errno && end != text && !*end && *value >= 0 && *text >= '0' && *text <= '9';
}

struct when when_parse(const char *option, const char *text, int64_t now_ms)
{
    struct when when = {WHEN_TIME, 0};
    if (strcmp(text, "earliest") == 0)
        return (struct when){WHEN_EARLIEST, 0};
    if (strcmp(text, "latest") == 0)
        return (struct when){WHEN_LATEST, 0};
    if (parse_number(text, &when.value))
        return (struct when){WHEN_OFFSET, when.value};
    if (*text == '-' && parse_number(text + 1, &when.value))
        return (struct when){WHEN_LAST, when.value};
    if (*text == '@' && parse_number(text + 1, &when.value))
        return when;
    if (*text == '-' && parse_span(text + 1, &when.value)) {
        when.value = now_ms > when.value ? now_ms - when.value : 0;
        return when;
    }
    if (parse_date(option, text, &when.value) && when.value >= 0)
        return when;
    fprintf(
        stderr,
        "cairn: %s %s: expected earliest, latest, an offset, -100 (the last 100 records), -15m (the last 15\n"
        "minutes; s, m, h, d), @MILLISECONDS or a time such as 2026-01-31T12:30 or "
        "2026-01-31T12:30:05+01:00\n",
        option, text);
    exit(2);
}

struct moment moment_parse(const char *option, const char *text)
{
    static const int64_t span_max_ms = 50LL * 365 * 86400000;
    int64_t ms;

    bool has_sign = *text == '+' || *text == '-';
    if (has_sign && text[1] >= '0' && text[1] <= '9' && parse_span(text + 1, &ms) && ms <= span_max_ms)
        return (struct moment){true, *text == '+' ? ms : -ms};
    if (*text == '@' ? parse_number(text + 1, &ms) : !has_sign && parse_date(option, text, &ms) && ms >= 0)
        return (struct moment){false, ms};

    refuse(option, text,
           "expected +10m (in 10 minutes; s, m, h, d; at most 50 years), -10m, @MILLISECONDS or a time such "
           "as 2026-01-31T12:30 or 2026-01-31T12:30:05+01:00");
}
