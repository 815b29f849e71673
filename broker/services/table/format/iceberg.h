/*
 * iceberg.h - the files of Iceberg's format version 2, made from a table's state.
 *
 * A table is not partitioned or sorted. Its metadata has only the current schema, which can read the files of
 * all snapshots that it lists. PURE. SPEC: iceberg.apache.org/spec.
 */
#ifndef BROKER_TABLE_FORMAT_ICEBERG_H
#define BROKER_TABLE_FORMAT_ICEBERG_H

#include "broker/services/table/format/columns.h"
#include "broker/services/table/format/state.h"

/* These are Iceberg's numbers. The first is also the number in the key of a commit's newest manifest. */
enum manifest_content { CONTENT_DATA, CONTENT_DELETES, MANIFEST_CONTENTS };
enum entry_status { ENTRY_EXISTING, ENTRY_ADDED, ENTRY_DELETED, ENTRY_STATUSES };

enum { DELETE_PATH_ID = 2147483546, DELETE_POS_ID = 2147483545 }; /* The columns of a delete file. */

struct manifest_summary {
    int64_t size, min_sequence;
    int64_t files[ENTRY_STATUSES], rows[ENTRY_STATUSES];
};

static inline bool manifest_is_empty(const struct manifest_summary *summary)
{
    return summary->files[ENTRY_EXISTING] + summary->files[ENTRY_ADDED] + summary->files[ENTRY_DELETED] == 0;
}

/* A manifest of the state's `files`, or of their delete files. Those of the state's own commit count as
 * added. */
struct manifest_summary iceberg_put_manifest(const struct table_state *state, const struct columns *columns,
                                             enum manifest_content content, const struct removals *removals,
                                             struct buf *out);

/* The list of the state's full manifests, and of those of its newest ones that are not empty. */
void iceberg_put_manifest_list(const struct table_state *state,
                               const struct manifest_summary newest[MANIFEST_CONTENTS], struct buf *out);

void iceberg_put_metadata(const struct table_state *state, const struct columns *columns,
                          struct uuid table_id, struct buf *out);

/* Appends the URL of an object as a JSON string. */
void iceberg_put_url(const struct table_state *state, struct object_name name, struct buf *out);

#endif
