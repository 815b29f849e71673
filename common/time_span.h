/* time_span.h - the times between two others. */
#ifndef COMMON_TIME_SPAN_H
#define COMMON_TIME_SPAN_H

#include <stdbool.h>
#include <stdint.h>

struct time_span {
    int64_t after_ms, before_ms; /* Neither is part of it, so a zeroed span is empty. */
};

static inline bool time_span_has(struct time_span span, int64_t ms)
{
    return ms > span.after_ms && ms < span.before_ms;
}

#endif
