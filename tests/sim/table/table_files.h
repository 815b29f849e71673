/*
 * table_files.h - reads as much of Avro and Parquet as the checkers need, without the product's code.
 *
 * Like any reader it finds a file's columns by the footer, and knows them by their field ids.
 */
#ifndef TESTS_SIM_TABLE_FILES_H
#define TESTS_SIM_TABLE_FILES_H

#include "common/arena.h"
#include "common/buf.h"
#include "common/vec.h"

/* ---- table_manifests.c ---- */

struct listed_file {
    const char *key;
    bool has_deletes;
    int64_t sequence, rows; /* Both are 0 for a manifest. */
};

typedef VEC(struct listed_file) listed_files;

const char *table_key_of_url(struct str url, struct arena *arena); /* NULL: it is not in the store. */

/* These append the entries, apart from those of removed files. false: the file is malformed. */
bool table_read_manifest_list(const struct buf *avro, struct arena *arena, listed_files *manifests);
bool table_read_manifest(const struct buf *avro, struct arena *arena, listed_files *files);

/* ---- table_parquet.c ---- */

/* These are Parquet's numbers. */
enum { STORED_INT32 = 1, STORED_INT64 = 2, STORED_BYTES = 6, STORED_FIXED = 7 };
enum { MEANS_TEXT = 0, MEANS_DECIMAL = 5, MEANS_MICROS = 10, MEANS_NOTHING = -1 };

struct stored_column { /* A primitive one at the top level. */
    int32_t id;
    struct str name;
    int32_t type, meaning, fixed_size, precision, scale;
    bool is_optional;
    int64_t pos, size;
    const struct str *cells; /* One for each row, once they are read. */
};

struct stored_file {
    const struct buf *bytes;
    struct arena arena;
    int64_t rows;
    VEC(struct stored_column) columns;
};

bool stored_file_open(struct stored_file *file, const struct buf *parquet); /* false: it is malformed. */
void stored_file_close(struct stored_file *file);

/* Both return NULL if the file has no such column. */
struct stored_column *stored_column_by_id(const struct stored_file *file, int32_t id);
struct stored_column *stored_column_by_name(const struct stored_file *file, const char *name);

/* Fills in the cells. false: the column is NULL or malformed. */
bool stored_column_read(struct stored_file *file, struct stored_column *column);
int64_t stored_number(const struct stored_column *column, int64_t row); /* A decimal's is unscaled. */

#endif
