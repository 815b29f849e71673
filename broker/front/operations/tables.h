/* tables.h - Iceberg tables as all brokers describe them, for the commands and the HTTP API. PURE. */
#ifndef BROKER_OPERATIONS_TABLES_H
#define BROKER_OPERATIONS_TABLES_H

#include "broker/base/metadata/tables.h"
#include "messages.h"

/* Puts in place of each table what `other` reports of it as its writer. */
void tables_merge(struct describe_tables_response *all, const struct describe_tables_response *other);
void tables_sort(struct describe_tables_response *all); /* By name and status. */

/* Why the table is not kept up to date although it should be. Null: nothing is wrong. */
struct str table_problem_of(const struct describe_tables_response_table *table);

/* Whether that problem passes by itself once the brokers are back, as after a restart. */
bool table_is_waiting(const struct describe_tables_response_table *table);

const char *table_mode_name(int mode);

/* Why a deleted key's values may stay for ever. Null: `erasure_ms` has the limit. */
struct str table_erasure_obstacle_of(const struct describe_tables_response_table *table);

struct str table_metadata_url(const struct describe_tables_response_table *table,
                              struct arena *arena); /* Or null. */

enum table_reader { READER_DUCKDB, READER_PYICEBERG, READER_SPARK, TABLE_READERS };

const char *table_reader_name(enum table_reader reader);

struct table_catalog {
    struct str admin_url; /* Null: there is no catalog. */
    bool requires_login;
};

/*
 * The lines that make a reader query the table, or null if it has no commit. It reads through the catalog,
 * or by the path if there is none or it lacks the table. A login has the placeholders USER and PASSWORD.
 */
struct str table_reader_lines(const struct describe_tables_response_table *table, enum table_reader reader,
                              struct table_catalog catalog, struct arena *arena);

#endif
