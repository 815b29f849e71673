/* when.c - see when.h. */
#define _GNU_SOURCE
#include "broker/client/when.h"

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

static bool parse_date(const char *text, int64_t *ms)
{
    static const char *const formats[] = {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%dT%H:%M", "%Y-%m-%d"};
    for (int i = 0; i < 3; i++) {
        struct tm time = {.tm_isdst = -1};
        const char *rest = strptime(text, formats[i], &time);
        if (!rest || (*rest && strcmp(rest, "Z") != 0))
            continue;
        time_t seconds = *rest ? timegm(&time) : mktime(&time);
        *ms = (int64_t)seconds * 1000;
        return true;
    }
    return false;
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
    if (parse_date(text, &when.value) && when.value >= 0)
        return when;
    fprintf(
        stderr,
        "cairn: %s %s: expected earliest, latest, an offset, -100 (the last 100 records), -15m (the last 15\n"
        "minutes; s, m, h, d), @MILLISECONDS or a time such as 2026-01-31T12:30\n",
        option, text);
    exit(2);
}
