/*
 * bounds.h - the lowest and the highest value of a file's numbers and times, by which readers skip files.
 *
 * The first BOUNDS_MAX such columns outside of lists and maps have bounds. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_BOUNDS_H
#define BROKER_TABLE_FORMAT_BOUNDS_H

#include "broker/services/table/format/columns.h"

enum { BOUNDS_MAX = 16 };

bool column_can_have_bounds(const struct column *column);

struct table_state_bound bound_empty(const struct column *column);
/* `values` are as cells.h writes them. */
void bound_add_values(struct table_state_bound *bound, const struct buf *values, int64_t null_count);
void bound_add(struct table_state_bound *bound, const struct table_state_bound *other);

/* false: all values are null, or one is NaN, which readers order differently. */
bool bound_is_known(const struct table_state_bound *bound);
/* Appends `lower` or `upper` as Avro bytes, in Iceberg's single-value serialization. */
void bound_put(const struct table_state_bound *bound, bool is_upper, struct buf *out);

#endif
