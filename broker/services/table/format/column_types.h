/*
 * column_types.h - whether a column can hold the values of a shape, and the type that holds both.
 *
 * Iceberg lets a column widen in place from int to long, from float to double, and to a higher precision.
 * Other changes lose nothing either, but the table's files have to be CONVERTED for them:
 *
 *     int to double      int or long to decimal      decimal to a larger scale      string to binary
 *
 * PURE.
 */
#ifndef BROKER_TABLE_FORMAT_COLUMN_TYPES_H
#define BROKER_TABLE_FORMAT_COLUMN_TYPES_H

#include "broker/services/table/format/columns.h"

/* From the best to the worst. */
enum type_fit {
    FIT_ALIKE,     /* At most the column is widened in place. */
    FIT_NARROWER,  /* The same, but the shape's values are converted as they are written. */
    FIT_CONVERTED, /* The column's files have to be converted. */
    FIT_NONE,
};

struct column *column_items(const struct column *column); /* Of a list, or the values of a map. */

/* The members of structs are not compared. */
enum type_fit column_fit(const struct column *column, const struct shape *shape);

/* Gives a leaf the type that holds the shape's values too. Returns whether that is another type. */
bool column_widen(struct column *column, const struct shape *shape);

#endif
