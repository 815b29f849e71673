/* record_filter.c - see record_filter.h. */
#define _GNU_SOURCE
#include "protocol/record_filter.h"

static bool has_part(const void *data, int64_t size, struct bytes part)
{
    return part.size <= 0 || (size >= part.size && memmem(data, (size_t)size, part.data, (size_t)part.size));
}

static bool is_equal(const void *data, int32_t size, struct bytes wanted)
{
    return wanted.size < 0 ||
           (size == wanted.size && (size == 0 || memcmp(data, wanted.data, (size_t)size) == 0));
}

bool record_filter_passes(const struct record_filter *filter, const struct record *record)
{
    if (!is_equal(record->key.data, record->key.size, filter->key))
        return false;
    struct record rest = *record; /* Reading headers uses them up. */
    struct record_header header;
    bool has_header = filter->header_name.size < 0;
    bool has_text = has_part(record->key.data, record->key.size, filter->contains) ||
                    has_part(record->value.data, record->value.size, filter->contains);
    while (!(has_header && has_text) && record_next_header(&rest, &header)) {
        has_header = has_header || (is_equal(header.key.data, header.key.size, filter->header_name) &&
                                    is_equal(header.value.data, header.value.size, filter->header_value));
        has_text = has_text || has_part(header.key.data, header.key.size, filter->contains) ||
                   has_part(header.value.data, header.value.size, filter->contains);
    }
    return has_header && has_text;
}

static struct bytes longer(struct bytes a, struct bytes b)
{
    return a.size >= b.size ? a : b;
}

bool record_filter_may_pass(const struct record_filter *filter, const uint8_t *records, size_t size)
{
    struct bytes part = longer(filter->contains, filter->key);
    if (filter->header_name.size >= 0)
        part = longer(part, longer(filter->header_name, filter->header_value));
    return has_part(records, (int64_t)size, part);
}
