/*
 * binding.h - which column each field of a schema goes to, and how the columns evolve for it.
 *
 * A field takes a column of its struct that can hold its values (column_types.h) and is not taken. It looks
 * first for its identity, then for its name as a column's latest, then for its name or an alias as any
 * source. A field that finds none gets a new column.
 *
 * The newest schema, by the `schema_id` of its shape, gives a column its name. If a field has had several
 * types, the column of the newest has the plain name, and each other one says so in `moved_to`.
 *
 * One record type never changes what another one's values mean: a shared column is not renamed or converted,
 * and keeps its name. So a field that one of them renames gets a new column. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_BINDING_H
#define BROKER_TABLE_FORMAT_BINDING_H

#include "broker/services/table/format/columns.h"

struct binding {
    const struct shape *shape;
    const struct column *column;
    struct binding *children;       /* One for each child of the shape. */
    const struct binding **by_name; /* The members of a struct, sorted. */
};

enum binding_result {
    BINDING_FITS,
    BINDING_EVOLVED,   /* The columns have changed, and have a new schema id. */
    BINDING_CONVERTED, /* The same, and the table's files have to be converted. */
    BINDING_TOO_WIDE,  /* There would be more than COLUMNS_MAX. The columns can only be freed. */
};

struct binding_request {
    const struct shape *shape;
    bool is_key;
    bool is_typed; /* The table may leave the mode TABLE_APPENDS. */
};

/*
 * A struct is bound to the root. Any other shape is bound to the column "value". The binding lives in
 * `arena`, and points into the shape and the columns.
 */
enum binding_result binding_make(struct columns *columns, const struct binding_request *request,
                                 struct arena *arena, const struct binding **binding);

/* NULL: the struct has no such member. The key and the name are a visitor's. */
const struct binding *binding_member(const struct binding *parent, int32_t key, struct str name);

#endif
