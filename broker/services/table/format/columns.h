/*
 * columns.h - a table's schema, as a tree of columns.
 *
 * The root is a struct whose first members are the columns of enum record_column. A list has one child, and a
 * map has a key and a value. Every column but the root and the keys of maps is optional.
 *
 * A column's SOURCES are the field names and the Protobuf identities that have been written to it. The first
 * is the field's latest name. Its OWNER is the first record type that has had the field. It is SHARED once
 * another type has had it too. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_COLUMNS_H
#define BROKER_TABLE_FORMAT_COLUMNS_H

#include "broker/base/schema/shape.h"
#include "messages.h"

enum {
    COLUMNS_MAX = 1000, /* Also counting nested ones. */
    COLUMN_DEPTH_MAX = SHAPE_DEPTH_MAX + 2,
    COLUMN_SOURCES_MAX = 16,
};

enum record_column {
    COLUMN_PARTITION,
    COLUMN_OFFSET,
    COLUMN_TIMESTAMP,
    COLUMN_KEY,
    COLUMN_HEADERS,
    COLUMN_SCHEMA_ID,
    COLUMN_VALUE,
    COLUMN_RAW,
    COLUMN_ERROR,
    RECORD_COLUMNS,
};

/* What a long counts. Release 1.2.0 has not noted that. These numbers are stored. */
enum column_unit { UNIT_UNKNOWN, UNIT_NONE, UNIT_TIME_OF_DAY };

struct column {
    int32_t id;
    struct str name;
    enum shape_kind kind;
    int32_t precision, scale;
    struct str sources[COLUMN_SOURCES_MAX];
    int32_t source_count;
    int32_t named_by; /* The highest id of a schema that has this field, or 0. */
    struct str owner;
    bool is_shared;
    bool is_of_key;   /* It is at the top level, and holds a field of the key. */
    bool is_integer;  /* A decimal of up to 18 digits is stored as one. Release 1.2.0 stores bytes. */
    bool is_required; /* Only the columns of a delete file are. */
    enum column_unit unit;
    int32_t moved_to; /* The id of a sibling that has its field's name, but lacks these values; or 0. */
    struct column *parent, *first_child, *next;

    /* columns_lay_out() sets the rest. */
    int32_t index;                /* In the order of struct table_state. */
    int32_t first_leaf, leaf_end; /* The leaves at or below it. */
    uint8_t definition;           /* Parquet's definition level of a value that is not null. */
    uint8_t repetition;           /* How many lists and maps are around it. */
};

struct columns {
    struct arena arena;
    struct column *root;
    const struct column *of_record[RECORD_COLUMNS];
    int32_t count, last_id, schema_id;
    const struct column **leaves;
    int32_t leaf_count;
};

static inline bool column_is_leaf(const struct column *column)
{
    return column->kind < SHAPE_STRUCT;
}

static inline bool column_is_map_key(const struct column *column)
{
    return column->parent && column->parent->kind == SHAPE_MAP && column->parent->first_child == column;
}

static inline bool column_is_optional(const struct column *column)
{
    return !column->is_required && !column_is_map_key(column);
}

struct columns *columns_new(void);                             /* With only the record's columns. */
struct columns *columns_read(const struct table_state *state); /* NULL: they are malformed. */
struct columns *columns_clone(const struct columns *columns);
void columns_free(struct columns *columns); /* It may be NULL. */

/* Sets the state's columns, schema_id and last_column_id. Nothing of it points into `columns`. */
void columns_write(const struct columns *columns, struct arena *arena, struct table_state *state);

/* Appends a child with a new id. Call columns_lay_out() after the last change. */
struct column *columns_add(struct columns *columns, struct column *parent, struct str name,
                           enum shape_kind kind);
void columns_lay_out(struct columns *columns);

bool columns_have_integer_decimals(const struct columns *columns);

void column_put_path(const struct column *column, struct buf *out); /* For people: lines.element.price */
/* The first column of a value's field, or NULL. */
const struct column *columns_first_field(const struct columns *columns);
/* Sets `moved_to` of _value, for a table whose earlier rows have no fields. The columns have one by now. */
void columns_note_rows_without_fields(struct columns *columns);
/* A sentence for each column with `moved_to`, each ending with a NUL byte. */
void columns_put_notes(const struct columns *columns, struct buf *out);

void columns_put_json(const struct columns *columns, struct buf *out); /* As Iceberg's schema. */
void column_put_type(const struct column *column, struct buf *out);    /* For people: list<string>. */

#endif
