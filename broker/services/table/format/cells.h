/*
 * cells.h - one value of a column, in Parquet's PLAIN encoding. A boolean takes a byte here.
 *
 * A value that would break a reader's query is refused, such as a year above 9999. Times are microseconds,
 * and finer digits are dropped. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_CELLS_H
#define BROKER_TABLE_FORMAT_CELLS_H

#include "broker/base/schema/visitor.h"
#include "broker/services/table/format/columns.h"

/* Appends a value that is not null. Returns NULL, or else why it does not fit, as the end of a sentence. */
const char *cell_put(const struct column *column, const struct schema_value *value, struct buf *out);

int32_t cell_decimal_size(int32_t precision); /* Of its two's complement, in bytes. */

static inline void cell_put_bits(struct buf *out, uint64_t bits, size_t size)
{
    _Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "Parquet's numbers are little-endian");
    buf_reserve(out, sizeof bits);
    memcpy(out->data + out->size, &bits, sizeof bits);
    out->size += size;
}

/* For a string that is written in place: its length is set once the text has been appended. */
static inline size_t cell_begin_text(struct buf *out)
{
    cell_put_bits(out, 0, sizeof(uint32_t));
    return out->size;
}

static inline void cell_end_text(struct buf *out, size_t start)
{
    uint32_t size = (uint32_t)(out->size - start);
    memcpy(out->data + start - sizeof size, &size, sizeof size);
}

#endif
