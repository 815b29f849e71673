/*
 * deleted_times.h - the times for which a topic was deleted, which do not count towards its records' ages.
 *
 * They are the key "times" of RESOURCE_DELETED_TOPIC under the topic's present name: "END,START,END,START",
 * the newest first. An undelete adds one from CAIRN_JOURNAL on, as an older broker would ignore it. Beyond
 * DELETED_TIMES_MAX, the oldest two become one that includes the time between them. A mirror copies them.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_DELETED_TIMES_H
#define BROKER_METADATA_DELETED_TIMES_H

#include "broker/base/metadata/image.h"

#define DELETED_KEY_TIMES "times"

enum { DELETED_TIMES_MAX = 16, DELETED_TIMES_TEXT_MAX = 2 * 20 * DELETED_TIMES_MAX };

struct deleted_time {
    int64_t start_ms, end_ms;
};

/* The value of the key; "" if there is none. */
const char *deleted_times_of(const struct image *image, struct str topic);

/* The value of the key, with one more time. */
void deleted_times_print(const struct image *image, struct str topic, struct deleted_time newest,
                         struct buf *out);

/* How much longer this retention lasts at `wall_ms`. It is 0 once records from after them all can expire. */
int64_t deleted_times_delay_ms(const struct image *image, struct str topic, int64_t wall_ms,
                               int64_t retention_ms);

#endif
