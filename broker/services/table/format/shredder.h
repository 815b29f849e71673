/*
 * shredder.h - the visitor that splits a value into its leaf columns, with Parquet's levels.
 *
 * A value that does not fit its column is null there, and `misfits` says why.
 *
 * It writes only the top-level columns that the value has. shredder_end_row() makes the others null. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_SHREDDER_H
#define BROKER_TABLE_FORMAT_SHREDDER_H

#include "broker/base/schema/visitor_json.h"
#include "broker/services/table/format/binding.h"
#include "broker/services/table/format/parquet.h"

struct shredder_mark {
    size_t levels, values;
};

struct shredder_frame { /* An open container. */
    const struct binding *binding;
    uint8_t repetition; /* The level of the first value in it. */
    uint64_t stamp;     /* Of a struct: see `stamps`. */
    int64_t item_count;
    size_t keys_pos; /* Of a map: where its keys begin in their leaf. */
};

enum shredder_mode {
    SHRED_COLUMNS,
    SHRED_AS_JSON,    /* The present value goes to a column of JSON text. */
    SHRED_NOWHERE,    /* It is of a field that the schema lacks, or does not fit its column. */
    SHRED_AS_DECIMAL, /* It is of FORM_WITH_SCALE. */
};

struct shredder {
    struct schema_visitor visitor; /* First. */
    const struct columns *columns;
    struct parquet_leaf *leaves;

    struct shredder_mark *marks;  /* For each leaf, its sizes before the present value. */
    const struct column *spoiled; /* A top-level column that is taken back when its value is complete. */

    uint64_t *stamps; /* For each column, the stamp of the last struct in which it got a value. */
    uint64_t last_stamp, row_stamp;
    size_t row_size;
    bool has_unknown_field;
    struct buf misfits; /* Sentences about the row's first few values that did not fit. */
    int misfit_count;

    struct shredder_frame frames[COLUMN_DEPTH_MAX];
    int depth;
    const struct binding *next; /* Where the next value goes... */
    uint8_t next_repetition;    /* ...and its repetition level. */

    enum shredder_mode mode;
    int inner_depth; /* The containers that are open in the other modes. */
    enum schema_type format;
    struct json_visitor json;
    size_t json_start;
    int64_t decimal_scale; /* -1: it has not come yet. */
    struct buf decimal_bytes;
};

void shredder_init(struct shredder *shredder, const struct columns *columns);
void shredder_free(struct shredder *shredder);

void shredder_begin_row(struct shredder *shredder);
/* The visitor then takes one value of this binding. */
void shredder_expect(struct shredder *shredder, const struct binding *binding, enum schema_type format);
/* After the visit has failed, this removes what it has written. */
void shredder_take_back(struct shredder *shredder, const struct binding *binding);
void shredder_end_row(struct shredder *shredder);

/* Writes a leaf's value, or a null to any column. Returns NULL, or the reason of cell_put(). */
const char *shredder_put(struct shredder *shredder, const struct column *column, uint8_t repetition,
                         const struct schema_value *value);
void shredder_put_empty(struct shredder *shredder, const struct column *column, uint8_t repetition);

/* For a top-level column that the caller writes itself. */
static inline void shredder_claim(struct shredder *shredder, const struct column *column)
{
    shredder->stamps[column->index] = shredder->row_stamp;
}

#endif
