/* date_test.c - the parser of times, against the C library's calendar. */
#define _GNU_SOURCE
#include "common/check.h"
#include "common/date.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <time.h>

static const int64_t new_year_ms = 1767225600000, hour_ms = 3600000;

Test(date, reads_every_spelling_of_one_instant)
{
    static const char *const texts[] = {"2026-01-01",
                                        "2026-01-01Z",
                                        "2026-1-1T0:0",
                                        "2026-01-01t00:00:00.000z",
                                        "2026-01-01 01:00+01",
                                        "2026-01-01 05:30:00 +0530",
                                        "2025-12-31T20:30-03:30",
                                        "2026-01-01T00:00:00,000999999UTC"};
    for (size_t i = 0; i < countof(texts); i++) {
        struct date date;
        cr_expect(date_parse(str_of(texts[i]), &date) == DATE_OK && date.ms == new_year_ms, "%s", texts[i]);
    }
}

Test(date, refuses_what_it_would_have_to_guess)
{
    static const char *const texts[] = {"",
                                        "26-01-01",
                                        "01/02/2026",
                                        "2026-01",
                                        "2026-01-011",
                                        "2026-01-01T",
                                        "2026-01-01T12",
                                        "2026-01-01+01:00",
                                        "2026-01-01T01:00 PM",
                                        "2026-01-01T01:00CET",
                                        "2026-01-01T01:00+1",
                                        "2026-01-01T01:00+01:",
                                        "2026-01-01T01:00+24:00",
                                        "2026-01-01T01:00+01:60",
                                        "2026-01-01T01:00:00.",
                                        "2026-01-01T01:00Z+01",
                                        "2026-01-01T01:00 01:00"};
    struct date date;
    for (size_t i = 0; i < countof(texts); i++)
        cr_expect_eq(date_parse(str_of(texts[i]), &date), DATE_MALFORMED, "%s", texts[i]);

    cr_expect(date_parse_query(STR("2026-01-01T01:00 01:00"), &date) == DATE_OK && date.ms == new_year_ms);
}

static int below(struct prng *prng, uint64_t limit)
{
    return (int)prng_below(prng, limit);
}

Test(date, accepts_exactly_the_times_that_the_calendar_has)
{
    for (uint64_t seed = 0; seed < 50000; seed++) {
        struct prng prng = {seed};
        struct tm given = {.tm_year = below(&prng, 600)};
        given.tm_mon = below(&prng, 14) - 1;
        given.tm_mday = below(&prng, 33);
        given.tm_hour = below(&prng, 25);
        given.tm_min = below(&prng, 61);
        given.tm_sec = below(&prng, 61);
        int ms = below(&prng, 1000), zone = below(&prng, 1440), sign = below(&prng, 2) * 2 - 1;
        char text[128];
        snprintf(text, sizeof text, "%d-%02d-%02dT%02d:%02d:%02d.%03d%c%02d:%02d", given.tm_year + 1900,
                 given.tm_mon + 1, given.tm_mday, given.tm_hour, given.tm_min, given.tm_sec, ms,
                 sign < 0 ? '-' : '+', zone / 60, zone % 60);

        struct tm normal = given;
        int64_t expected_ms = (timegm(&normal) - 60LL * sign * zone) * 1000 + ms;
        bool exists = normal.tm_mon == given.tm_mon && normal.tm_mday == given.tm_mday &&
                      normal.tm_hour == given.tm_hour && normal.tm_min == given.tm_min;

        struct date date;
        bool accepted = date_parse(str_of(text), &date) == DATE_OK;
        if (accepted != exists || (exists && date.ms != expected_ms))
            cr_assert_fail("%s", text);
    }
}

/* The clocks go from 101:00 to 102:00, and back from 202:00 to 201:00. */
static int64_t offset_ms_at(int64_t utc_ms)
{
    return utc_ms >= 100 * hour_ms && utc_ms < 200 * hour_ms ? 2 * hour_ms : hour_ms;
}

Test(date, finds_skipped_and_repeated_local_times)
{
    for (int64_t shown_ms = 0; shown_ms < 300 * hour_ms; shown_ms += hour_ms / 2) {
        int64_t first_ms, hour = shown_ms / hour_ms;
        int count = date_in_zone(shown_ms, offset_ms_at, &first_ms);
        cr_assert_eq(count, 1 - (hour == 101) + (hour == 201));
        cr_assert(count == 0 || first_ms + offset_ms_at(first_ms) == shown_ms);
        cr_assert(count < 2 || first_ms < 200 * hour_ms);
    }
}
