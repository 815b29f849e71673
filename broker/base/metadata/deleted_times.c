/* deleted_times.c - see deleted_times.h. */
#include "broker/base/metadata/deleted_times.h"

#include "broker/base/metadata/fields.h"
#include "common/minmax.h"

static const struct fields TIME =
    FIELDS(deleted_time, FIELDS_TIMES, FIELD(deleted_time, end_ms), FIELD(deleted_time, start_ms));

const char *deleted_times_of(const struct image *image, struct str topic)
{
    const char *list = image_config(image, RESOURCE_DELETED_TOPIC, topic, DELETED_KEY_TIMES);
    return list ? list : "";
}

void deleted_times_print(const struct image *image, struct str topic, struct deleted_time newest,
                         struct buf *out)
{
    struct str list = str_of(deleted_times_of(image, topic));
    struct deleted_time times[DELETED_TIMES_MAX] = {newest};
    size_t count = 1;

    for (struct deleted_time time; fields_take(&TIME, &list, &time);)
        if (count < DELETED_TIMES_MAX)
            times[count++] = time;
        else
            times[count - 1].start_ms = time.start_ms;

    fields_print(&TIME, times, count, out);
}

int64_t deleted_times_delay_ms(const struct image *image, struct str topic, int64_t wall_ms,
                               int64_t retention_ms)
{
    struct str list = str_of(deleted_times_of(image, topic));
    int64_t delay_ms = 0;

    for (struct deleted_time time;
         fields_take(&TIME, &list, &time) && wall_ms - delay_ms - time.end_ms < retention_ms;)
        delay_ms = min_of(delay_ms + max_of(time.end_ms - time.start_ms, 0), wall_ms);
    return delay_ms;
}
