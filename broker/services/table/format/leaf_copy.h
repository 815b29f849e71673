/*
 * leaf_copy.h - copies the rows of an earlier file that are not deleted, one leaf column at a time.
 *
 * The earlier file's columns are found by their ids. They may lack the leaf, or have a narrower type. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_LEAF_COPY_H
#define BROKER_TABLE_FORMAT_LEAF_COPY_H

#include "broker/services/table/format/rows.h"

/* Enters the column and all below it. */
void leaf_copy_index(const struct column *column, const struct column *by_id[COLUMNS_MAX]);

/* Appends to the open page of `leaf`. false: the stored rows do not fit the column. */
NODISCARD bool leaf_copy(const struct stored_rows *stored, const struct column *const by_id[COLUMNS_MAX],
                         const struct column *column, struct parquet_leaf *leaf);

#endif
