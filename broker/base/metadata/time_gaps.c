/* time_gaps.c - see time_gaps.h. */
#include "broker/base/metadata/time_gaps.h"

#include "broker/base/metadata/fields.h"
#include "common/minmax.h"

/* An election can delay a record. */
enum { GAP_MS_MIN = CLOCKS_RECORD_INTERVAL_MS + 30 * 1000 };

static const struct fields GAP =
    FIELDS(time_gap, FIELDS_TIMES, FIELD(time_gap, end_ms), FIELD(time_gap, length_ms));

struct time_gaps image_time_gaps(const struct image *image)
{
    struct time_gaps gaps = {.recorded_ms = image_recorded_ms(image)};
    struct str list = str_of(image_config(image, RESOURCE_CLOCKS, STR(""), CLOCKS_KEY_GAPS));

    for (struct time_gap gap; gaps.count < TIME_GAPS_MAX && fields_take(&GAP, &list, &gap);)
        gaps.items[gaps.count++] = gap;
    return gaps;
}

void time_gaps_print(const struct time_gaps *gaps, struct buf *out)
{
    fields_print(&GAP, gaps->items, gaps->count, out);
}

struct open_gaps {
    size_t count;
    struct time_gap items[TIME_GAPS_MAX + 1];
    int64_t total_ms;
    size_t nearest; /* The index of the gap that closes first. */
    int64_t nearest_wait_ms;
};

/* The gaps come from the newest to the oldest. */
static void add_if_open(struct open_gaps *open, struct time_gap gap, int64_t wall_ms)
{
    int64_t ran_since_ms = wall_ms - gap.end_ms - open->total_ms;
    int64_t wait_ms = gap.length_ms - ran_since_ms;
    if (gap.length_ms <= 0 || wait_ms <= 0)
        return;

    if (!open->count || wait_ms <= open->nearest_wait_ms) {
        open->nearest = open->count;
        open->nearest_wait_ms = wait_ms;
    }
    verify(open->count < countof(open->items));
    open->items[open->count++] = gap;
    open->total_ms += gap.length_ms;
}

/* A step back undoes as much of a gap as it puts in the future. */
static struct time_gap part_between(struct time_gap gap, int64_t from_ms, int64_t until_ms)
{
    int64_t start_ms = gap.end_ms - gap.length_ms;
    start_ms = max_of(start_ms, from_ms);

    int64_t end_ms = min_of(gap.end_ms, until_ms);
    return (struct time_gap){end_ms, end_ms - start_ms};
}

void time_gaps_record(struct time_gaps *gaps, int64_t wall_ms)
{
    struct open_gaps open = {0};
    struct time_gap latest = {wall_ms, wall_ms - gaps->recorded_ms};
    if (gaps->recorded_ms && latest.length_ms > GAP_MS_MIN)
        add_if_open(&open, part_between(latest, gaps->confirmed_ms, wall_ms), wall_ms);
    for (size_t i = 0; i < gaps->count; i++)
        add_if_open(&open, part_between(gaps->items[i], gaps->confirmed_ms, wall_ms), wall_ms);

    gaps->recorded_ms = wall_ms;
    gaps->count = 0;
    for (size_t i = 0; i < open.count; i++)
        if (open.count <= TIME_GAPS_MAX || i != open.nearest)
            gaps->items[gaps->count++] = open.items[i];
    verify(gaps->count <= TIME_GAPS_MAX);
}

int64_t time_gaps_delay_ms(const struct time_gaps *gaps, int64_t wall_ms, int64_t retention_ms)
{
    struct time_gaps open = *gaps;
    int64_t delay_ms = 0;

    time_gaps_record(&open, wall_ms);
    for (size_t i = 0; i < open.count && wall_ms - delay_ms - open.items[i].end_ms < retention_ms; i++)
        delay_ms += open.items[i].length_ms;
    return delay_ms;
}
