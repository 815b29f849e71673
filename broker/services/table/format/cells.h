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
#include "common/cursor.h"

/* Appends a value that is not null. Returns NULL, or else why it does not fit, as the end of a sentence. */
const char *cell_put(const struct column *column, const struct schema_value *value, struct buf *out);

/* The same for a value that may be in one of Kafka Connect's forms. */
const char *cell_put_form(const struct column *column, const struct shape *shape,
                          const struct schema_value *value, struct buf *out);

/* Appends a cell of another column, whose type this one holds. */
const char *cell_convert(const struct column *column, const struct column *from, struct str cell,
                         struct buf *out);

int32_t cell_size(const struct column *column);     /* In bytes. 0: each cell begins with its length. */
bool cell_is_integer(const struct column *decimal); /* Otherwise it is a big-endian two's complement. */

/* Takes a whole cell, with its length if it has one. */
static inline struct str cell_take(struct cursor *in, int32_t size)
{
    const char *first = (const char *)in->at;
    uint32_t length = size ? (uint32_t)size : __builtin_bswap32(cursor_u32(in));
    return cursor_take(in, length) ? (struct str){first, (int32_t)((const char *)in->at - first)} : STR("");
}

static inline struct str cell_text(struct str cell)
{
    return (struct str){cell.data + sizeof(uint32_t), cell.size - (int32_t)sizeof(uint32_t)};
}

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
