/*
 * table.h - what a command reports: aligned columns for people, JSON for programs (-o json).
 *
 * struct table table = table_of(args, "topic partition leader");
 * table_text(&table, "orders"); table_int(&table, 0); table_int(&table, 1);
 * table_print(&table);
 *
 * The JSON is an array with one object a row, whose keys are the names of the columns.
 */
#ifndef BROKER_CLI_TABLE_H
#define BROKER_CLI_TABLE_H

#include "broker/tools/cli/args.h"
#include "common/size_text.h"
#include "common/vec.h"

struct table_cell {
    char *text;
    bool quoted; /* In JSON. */
};

struct table {
    const char *columns; /* Separated by spaces. */
    int column_count;
    bool json;
    bool tall; /* Set it for rows with long texts: each field has a line of its own. Not in JSON. */
    VEC(struct table_cell) cells;
};

struct table table_of(const struct args *args, const char *columns);
void table_text(struct table *table, struct str text); /* Null becomes "-" or null. */
void table_int(struct table *table, int64_t value);
void table_int_if(struct table *table, bool is_known, int64_t value); /* Otherwise it is null. */
void table_bool(struct table *table, bool value);
void table_real(struct table *table, double value); /* Rounded, but not in JSON; what is no number is null. */
void table_json(struct table *table, struct str json); /* It is JSON already. */
void table_size(struct table *table, int64_t bytes);   /* "1.5 GiB"; in JSON the number. */
void table_time(struct table *table, int64_t ms); /* Local time; in JSON since 1970. Below 0 it is null. */
void table_ids(struct table *table, const int32_t *ids, int32_t count); /* "1,2,3" or [1,2,3] */
/* Removes the last columns from all rows. `columns` names those that stay. */
void table_narrow(struct table *table, const char *columns);
void table_print(struct table *table); /* And frees it. */
/* The same for what a command has done, of which people need no more than the exit status. */
void table_print_if_json(struct table *table);

#endif
