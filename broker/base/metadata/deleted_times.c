/* deleted_times.c - see deleted_times.h. */
#include "broker/base/metadata/deleted_times.h"

#include "broker/base/metadata/clock_record.h"
#include "common/config.h"
#include "common/minmax.h"

static bool next_time(const char **list, struct deleted_time *time)
{
    struct str end;
    struct str start;
    if (!list_next(list, &end) || !list_next(list, &start))
        return false;

    *time =
        (struct deleted_time){.start_ms = clock_record_ms(start.data), .end_ms = clock_record_ms(end.data)};
    return true;
}

const char *deleted_times_of(const struct image *image, struct str topic)
{
    const char *list = image_config(image, RESOURCE_DELETED_TOPIC, topic, DELETED_KEY_TIMES);
    return list ? list : "";
}

void deleted_times_print(const struct image *image, struct str topic, struct deleted_time newest,
                         struct buf *out)
{
    const char *list = deleted_times_of(image, topic);
    struct deleted_time times[DELETED_TIMES_MAX] = {newest};
    size_t count = 1;

    for (struct deleted_time time; next_time(&list, &time);)
        if (count < DELETED_TIMES_MAX)
            times[count++] = time;
        else
            times[count - 1].start_ms = time.start_ms;

    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%s%lld,%lld", i ? "," : "", (long long)times[i].end_ms,
                   (long long)times[i].start_ms);
}

int64_t deleted_times_delay_ms(const struct image *image, struct str topic, int64_t wall_ms,
                               int64_t retention_ms)
{
    const char *list = deleted_times_of(image, topic);
    int64_t delay_ms = 0;

    for (struct deleted_time time;
         next_time(&list, &time) && wall_ms - delay_ms - time.end_ms < retention_ms;)
        delay_ms = min_i64(delay_ms + max_i64(time.end_ms - time.start_ms, 0), wall_ms);
    return delay_ms;
}
