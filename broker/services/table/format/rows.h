/*
 * rows.h - collects the rows of one data file, column by column.
 *
 * A record gives one row. A field that does not fit its column is null there, and a value that cannot be
 * decoded leaves nothing in its columns. Either way _error has the reason, and the whole value is in _raw, or
 * in _value if it is JSON without the wire format. So is one with fields that its schema lacks. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_ROWS_H
#define BROKER_TABLE_FORMAT_ROWS_H

#include "broker/services/table/format/binding.h"
#include "broker/services/table/format/parquet.h"
#include "protocol/record_iter.h"

enum { ROW_SIZE_MAX = 32 * 1024 * 1024 }; /* Of a decoded value in its columns, counting nulls. */

struct rows;

/* How a key or a value is decoded. With neither `binding` nor `error`, it has no schema. */
struct row_part {
    const struct binding *binding;
    const struct doc *json; /* If it is NULL, these two are decoded: */
    const struct schema *schema;
    struct str payload;
    bool is_event; /* The binding is that of envelope_row_shape(). */
    struct str error;
};

struct row {
    int32_t partition;
    const struct record *record;
    int32_t schema_id; /* -1: the record has none, or a GUID. */
    struct row_part key, value;
    struct str
        text; /* The value, or what stands for it in _value. It is null for a value in the wire format. */
    bool needs_key;
    bool is_delete; /* It is an event without a schema, and without a row. */
};

struct rows *rows_new(const struct columns *columns); /* They must not change until rows_free(). */
void rows_free(struct rows *rows);                    /* It may be NULL. */

/* false: it is an event that deletes its key's row, and has added none. */
bool rows_add(struct rows *rows, const struct row *row);

/* Decoded pages of an earlier file, one for each leaf of its columns, which have the same rows. */
struct stored_rows {
    const struct columns *columns;
    const struct parquet_leaf *leaves;
    int64_t count;
    const uint8_t *is_deleted; /* A byte for each row. */
};

/* Adds those that are not deleted. false: they do not fit this file's columns, and it can only be freed. */
NODISCARD bool rows_add_stored(struct rows *rows, const struct stored_rows *stored);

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
