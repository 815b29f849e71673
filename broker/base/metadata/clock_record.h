/* clock_record.h - the keys of RESOURCE_CLOCKS; see safety/clocks.c. */
#ifndef BROKER_METADATA_CLOCK_RECORD_H
#define BROKER_METADATA_CLOCK_RECORD_H

#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/image.h"

#define CLOCKS_KEY_RECORDED "agreed.ms" /* The time with which clocks are compared after a restart. */
#define CLOCKS_KEY_GAPS "gaps.ms"       /* The end and the length of each of time_gaps.h, by commas. */

enum { CLOCKS_RECORD_INTERVAL_MS = 5 * 60 * 1000 };

/* 0: there is none. */
static inline int64_t image_recorded_ms(const struct image *image)
{
    return fields_time(image_config(image, RESOURCE_CLOCKS, STR(""), CLOCKS_KEY_RECORDED));
}

#endif
