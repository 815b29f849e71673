/* date.c - see date.h. */
#include "common/date.h"

#include "common/cursor.h"

enum { MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS, DAY_MS = 24 * HOUR_MS, LEAP_DAYS_BEFORE_1970 = 477 };

#define DIGITS "0123456789"

struct fields {
    int64_t year, month, day, hour, minute, second, ms;
    int64_t zone_ms; /* How far the zone is ahead of UTC. */
    bool has_zone;
};

/* Skips the next character if it is one of `characters`, and returns it; otherwise 0. */
static int skip(struct cursor *in, const char *characters)
{
    return cursor_left(in) && *in->at && strchr(characters, *in->at) ? *in->at++ : 0;
}

static int64_t read_digits(struct cursor *in, int count_min, int count_max)
{
    int64_t value = 0;
    int count = 0;
    for (int digit; count < count_max && (digit = skip(in, DIGITS)); count++)
        value = value * 10 + digit - '0';

    in->bad |= count < count_min;
    return value;
}

static int64_t read_field_after(struct cursor *in, const char *separator)
{
    in->bad |= !skip(in, separator);
    return read_digits(in, 1, 2);
}

static void read_time(struct cursor *in, struct fields *fields)
{
    fields->hour = read_field_after(in, "Tt ");
    fields->minute = read_field_after(in, ":");
    if (!skip(in, ":"))
        return;

    fields->second = read_digits(in, 1, 2);
    if (!skip(in, ".,"))
        return;

    fields->ms = read_digits(in, 1, 1) * 100;
    for (int64_t unit = 10, digit; (digit = skip(in, DIGITS)); unit /= 10)
        fields->ms += (digit - '0') * unit;
}

static int64_t read_zone(struct cursor *in, bool space_is_plus)
{
    bool after_space = skip(in, " ");
    if (skip(in, "Zz"))
        return 0;
    if (cursor_left(in) == 3 && memcmp(in->at, "UTC", 3) == 0) {
        in->at += 3;
        return 0;
    }

    int sign = skip(in, "+-");
    int64_t hours = read_digits(in, 2, 2);
    bool has_colon = skip(in, ":");
    int64_t minutes = has_colon || cursor_left(in) ? read_digits(in, 2, 2) : 0;

    bool lost_its_plus = space_is_plus && after_space && has_colon;
    in->bad |= !(sign || lost_its_plus) || hours > 23 || minutes > 59;
    return (sign == '-' ? -1 : 1) * (hours * HOUR_MS + minutes * MINUTE_MS);
}

static bool read_fields(struct str text, bool space_is_plus, struct fields *fields)
{
    struct cursor in = cursor_of(text.data, text.size > 0 ? (size_t)text.size : 0);
    *fields = (struct fields){.year = read_digits(&in, 4, 4)};
    fields->month = read_field_after(&in, "-");
    fields->day = read_field_after(&in, "-");
    fields->has_zone = skip(&in, "Zz");

    if (!fields->has_zone && cursor_left(&in)) {
        read_time(&in, fields);
        fields->has_zone = cursor_left(&in) > 0;
        fields->zone_ms = fields->has_zone ? read_zone(&in, space_is_plus) : 0;
    }
    return !in.bad && cursor_left(&in) == 0;
}

/* Counts the days since 1970. Returns false if the calendar has no such day. */
static bool count_days(const struct fields *fields, int64_t *days)
{
    static const int days_before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    int64_t year = fields->year, month = fields->month, day = fields->day;
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    if (year < 1 || month < 1 || month > 12 || day < 1)
        return false;
    if (day > days_before[month] - days_before[month - 1] + (is_leap && month == 2))
        return false;

    int64_t leap_days = (year - 1) / 4 - (year - 1) / 100 + (year - 1) / 400 - LEAP_DAYS_BEFORE_1970;
    *days = (year - 1970) * 365 + leap_days + days_before[month - 1] + (is_leap && month > 2) + day - 1;
    return true;
}

static enum date_result parse(struct str text, bool space_is_plus, struct date *date)
{
    struct fields fields;
    int64_t days;
    *date = (struct date){0};
    if (!read_fields(text, space_is_plus, &fields))
        return DATE_MALFORMED;
    if (!count_days(&fields, &days))
        return DATE_NO_SUCH_DAY;
    if (fields.hour > 23 || fields.minute > 59 || fields.second > 59)
        return DATE_NO_SUCH_TIME;

    int64_t time_ms = fields.hour * HOUR_MS + fields.minute * MINUTE_MS + fields.second * 1000 + fields.ms;
    *date = (struct date){days * DAY_MS + time_ms - fields.zone_ms, fields.has_zone};
    return DATE_OK;
}

enum date_result date_parse(struct str text, struct date *date)
{
    return parse(text, false, date);
}

enum date_result date_parse_query(struct str text, struct date *date)
{
    return parse(text, true, date);
}

int date_in_zone(int64_t shown_ms, int64_t (*offset_ms_at)(int64_t utc_ms), int64_t *first_ms)
{
    /* No zone is a day away from UTC, or changes its offset twice in two days. */
    int64_t before = offset_ms_at(shown_ms - DAY_MS), after = offset_ms_at(shown_ms + DAY_MS);
    bool fits_before = offset_ms_at(shown_ms - before) == before;
    bool fits_after = after != before && offset_ms_at(shown_ms - after) == after;

    *first_ms = shown_ms - (fits_after && !fits_before ? after : before);
    return fits_before + fits_after;
}
