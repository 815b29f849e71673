/*
 * file_reader.h - decodes a table's data file, for the unit tests and the fuzz targets.
 *
 * It finds the pages by the file's index, and leaves Parquet's footer to the tests with real readers.
 */
#ifndef TESTS_UNIT_TABLE_FILE_READER_H
#define TESTS_UNIT_TABLE_FILE_READER_H

#include "broker/services/table/format/columns.h"

/*
 * Aborts unless each column has exactly the entry's rows, the columns agree on the structs, lists and maps
 * around them, each string is UTF-8, and the entry's bounds are those of the values.
 */
void file_reader_check(const struct table_state_file *entry, const struct buf *bytes);

/*
 * Appends the leaf with this field id. A space stands between two rows, and a comma between the values of a
 * row. A missing value is a dash, and then its definition level unless that is 0. A file without the column
 * gives a dash for each row.
 */
void file_reader_print(const struct table_state_file *entry, const struct buf *bytes, int32_t id,
                       struct buf *out);

#endif
