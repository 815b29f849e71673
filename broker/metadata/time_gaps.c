/* time_gaps.c - see time_gaps.h. */
#include "broker/metadata/time_gaps.h"

#include "common/config.h"

/* An election can delay a record. */
enum { GAP_MS_MIN = CLOCKS_RECORD_INTERVAL_MS + 30 * 1000 };

static int64_t capped(int64_t length_ms)
{
    return length_ms < TIME_GAPS_MS_MAX ? length_ms : TIME_GAPS_MS_MAX;
}

struct time_gaps image_time_gaps(const struct image *image)
{
    struct time_gaps gaps = {
        .recorded_ms = image_recorded_ms(image),
        .ran_ms = clock_record_ms(image_config(image, RESOURCE_CLOCKS, STR(""), CLOCKS_KEY_RAN))};
    const char *list = image_config(image, RESOURCE_CLOCKS, STR(""), CLOCKS_KEY_GAPS);
    struct str end, length;

    while (list && gaps.count < TIME_GAPS_MAX && list_next(&list, &end) && list_next(&list, &length))
        gaps.items[gaps.count++] =
            (struct time_gap){clock_record_ms(end.data), capped(clock_record_ms(length.data))};
    return gaps;
}

void time_gaps_print(const struct time_gaps *gaps, struct buf *out)
{
    for (size_t i = 0; i < gaps->count; i++)
        buf_printf(out, "%s%lld,%lld", i ? "," : "", (long long)gaps->items[i].end_ms,
                   (long long)gaps->items[i].length_ms);
}

static int64_t unrecorded_ms(const struct time_gaps *gaps, int64_t wall_ms)
{
    return gaps->recorded_ms && wall_ms - gaps->recorded_ms > GAP_MS_MIN ? wall_ms - gaps->recorded_ms : 0;
}

int64_t time_gaps_ran_ms(const struct time_gaps *gaps, int64_t wall_ms)
{
    int64_t since_ms = wall_ms - gaps->recorded_ms;
    bool has_run = gaps->recorded_ms && since_ms > 0 && since_ms <= GAP_MS_MIN;
    return gaps->ran_ms + (has_run ? since_ms : 0);
}

static void append(struct time_gaps *gaps, struct time_gap gap)
{
    struct time_gap *oldest = &gaps->items[TIME_GAPS_MAX - 1];
    if (gaps->count < TIME_GAPS_MAX)
        gaps->items[gaps->count++] = gap;
    else
        oldest->length_ms = capped(oldest->length_ms + gap.length_ms);
}

void time_gaps_record(struct time_gaps *gaps, int64_t wall_ms)
{
    struct time_gaps next = {.recorded_ms = wall_ms, .ran_ms = time_gaps_ran_ms(gaps, wall_ms)};
    int64_t length_ms = unrecorded_ms(gaps, wall_ms);
    if (length_ms && length_ms <= TIME_GAPS_MS_MAX + GAP_MS_MIN)
        append(&next, (struct time_gap){wall_ms, capped(length_ms)});

    /* A step back undoes as much of a gap as it puts in the future. */
    for (size_t i = 0; i < gaps->count; i++) {
        struct time_gap gap = gaps->items[i];
        if (gap.end_ms > wall_ms)
            gap = (struct time_gap){wall_ms, gap.length_ms - (gap.end_ms - wall_ms)};
        if (gap.length_ms > 0)
            append(&next, gap);
    }
    *gaps = next;
}

int64_t time_gaps_delay_ms(const struct time_gaps *gaps, int64_t wall_ms, int64_t retention_ms)
{
    int64_t delay_ms = unrecorded_ms(gaps, wall_ms);

    for (size_t i = 0; i < gaps->count && wall_ms - delay_ms - gaps->items[i].end_ms < retention_ms; i++)
        delay_ms += gaps->items[i].length_ms;
    return capped(delay_ms);
}
