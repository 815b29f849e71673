/*
 * iceberg.h - the files of Iceberg's format version 2, made from a table's state.
 *
 * A table is not partitioned or sorted, and has no delete files. Its metadata has only the current schema,
 * which can read the files of all snapshots. PURE. SPEC: iceberg.apache.org/spec.
 */
#ifndef BROKER_TABLE_FORMAT_ICEBERG_H
#define BROKER_TABLE_FORMAT_ICEBERG_H

#include "broker/services/table/format/columns.h"
#include "broker/services/table/format/state.h"

/* A manifest of the state's `files`. Those of the state's own commit count as added. */
void iceberg_put_manifest(const struct table_state *state, const struct columns *columns, struct buf *out);

/* The list of the state's full manifests, and of its newest, which has this size and the number 0. */
void iceberg_put_manifest_list(const struct table_state *state, int64_t newest_size, struct buf *out);

void iceberg_put_metadata(const struct table_state *state, const struct columns *columns,
                          struct uuid table_id, struct buf *out);

/* Appends the URL of an object as a JSON string. */
void iceberg_put_url(const struct table_state *state, struct object_name name, struct buf *out);

#endif
