/*
 * parquet.h - writes Parquet files with one row group: version 1 data pages, PLAIN values, RLE levels, zstd.
 *
 *     "PAR1"  the pages of each leaf column  the index  the footer
 *
 * Pages stand alone, so files with the same columns are merged by joining each column's pages. The INDEX is a
 * struct table_state with the file's columns and chunks, which spares that a Parquet decoder. Readers skip
 * it.
 *
 * PURE. SPEC: parquet.thrift of Apache Parquet 2.10.
 */
#ifndef BROKER_TABLE_FORMAT_PARQUET_H
#define BROKER_TABLE_FORMAT_PARQUET_H

#include "broker/services/table/format/columns.h"
#include "common/cursor.h"

#define PARQUET_MAGIC "PAR1"

enum { PARQUET_MAGIC_SIZE = 4 };
enum { PARQUET_SIZES_MAX = 100 }; /* So many leaves of a file have their size in its manifest. */

struct parquet_level {
    uint8_t repetition, definition;
};

struct parquet_leaf {
    struct buf levels; /* Of the open page: a struct parquet_level for each value, also a null. */
    struct buf values; /* Of the open page, as cells.h writes them. */
    struct buf pages;
    int64_t value_count, unpacked_size; /* Of `pages`. */
};

void parquet_leaf_free(struct parquet_leaf *leaf);

/* Moves the open page to `pages`. */
void parquet_close_page(const struct column *column, struct parquet_leaf *leaf, struct buf *scratch);

/*
 * Reads the next page of a chunk that this writer has made, as the leaf's open page. Returns its rows, or -1
 * if it is damaged.
 */
int64_t parquet_read_page(const struct column *column, struct cursor *chunk, struct parquet_leaf *leaf,
                          struct buf *scratch);

/*
 * `out` has the magic and the chunks that `index` lists. This appends the rest, and sets the sizes and the
 * index of `file`, whose other fields are set.
 */
void parquet_finish(const struct columns *columns, struct table_state *index, struct table_state_file *file,
                    struct arena *arena, struct buf *out);

#endif
