/*
 * rows.h - collects the rows of one data file, column by column.
 *
 * Each record gives exactly one row. A value that does not fit its columns leaves nothing in them, and goes
 * to _raw with the reason in _error. One with fields that its schema lacks goes to both. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_ROWS_H
#define BROKER_TABLE_FORMAT_ROWS_H

#include "broker/services/table/format/binding.h"
#include "protocol/record_iter.h"

enum { ROW_SIZE_MAX = 32 * 1024 * 1024 }; /* Of a decoded value in its columns, counting nulls. */

struct rows;

struct row {
    int32_t partition;
    const struct record *record;
    int32_t schema_id; /* -1: the record has none, or a GUID. */

    /* Either these three are set, or `error` is, or the value has no schema. */
    const struct schema *schema;
    const struct binding *binding;
    struct str payload;
    struct str error;
};

struct rows *rows_new(const struct columns *columns); /* They must not change until rows_free(). */
void rows_free(struct rows *rows);                    /* It may be NULL. */

void rows_add(struct rows *rows, const struct row *row);

struct rows_size {
    int64_t count;
    int64_t packed, unpacked; /* Bytes. The open pages count only as unpacked. */
};

struct rows_size rows_size_of(const struct rows *rows);

/*
 * Writes the file to `out`, which is empty, and fills in `file`. Its key is set, and its `newest_ms` is the
 * present time. Afterwards the rows can only be freed.
 */
void rows_finish(struct rows *rows, struct arena *arena, struct table_state_file *file, struct buf *out);

#endif
