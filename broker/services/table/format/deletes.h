/*
 * deletes.h - Iceberg's position delete files: the rows of one data file that no longer count.
 *
 * WHY. PyIceberg and Polars refuse equality deletes, and deletion vectors need format version 3. All five
 * readers would take a file that names several data files. But each names only one, so that it goes when that
 * one is rewritten, and a table's count of deleted rows stays exact. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_DELETES_H
#define BROKER_TABLE_FORMAT_DELETES_H

#include "broker/services/table/format/state.h"

typedef VEC(int32_t) row_list;

/* `rows` ascend. It writes the file to `out`, which is empty, and fills in `deletes`, whose key is set. */
void deletes_put(struct str data_url, const row_list *rows, struct table_state_delete *deletes,
                 struct buf *out);

/* Appends the rows in the chunk of the column `pos`. false: it is damaged, or not that of `deletes`. */
NODISCARD bool deletes_read(struct bytes chunk, const struct table_state_delete *deletes, int64_t file_rows,
                            row_list *rows);

#endif
