/*
 * record_filter.h - which records a search wants. Brokers and commands share it, so their results are equal.
 *
 * Bytes are compared as they are, but `contains` also finds characters that JSON has written as \u escapes.
 * A record must pass every part that is not null. PURE.
 */
#ifndef PROTOCOL_RECORD_FILTER_H
#define PROTOCOL_RECORD_FILTER_H

#include "protocol/record_iter.h"

struct record_filter {
    struct bytes contains; /* Within the key, the value, or one header's name or value. Empty: any record. */
    struct bytes key;      /* The whole key. */
    struct bytes header_name, header_value; /* One header has both. The value counts only with a name. */
};

#define RECORD_FILTER_ALL ((struct record_filter){{NULL, -1}, {NULL, -1}, {NULL, -1}, {NULL, -1}})

bool record_filter_passes(const struct record_filter *filter, const struct record *record);
/* false: none of these encoded records passes. It is quicker than decoding them. */
bool record_filter_may_pass(const struct record_filter *filter, const uint8_t *records, size_t size);

#endif
