/* table_mode.h - how records become the rows of an Iceberg table. The metadata and the table's state keep it.
 */
#ifndef COMMON_TABLE_MODE_H
#define COMMON_TABLE_MODE_H

#include "common/str.h"

/* These numbers are stored and sent. All but the first need cairn.version 9, as release 1.2.0 misreads them.
 */
enum table_mode {
    TABLE_APPENDS,
    TABLE_APPENDS_TYPED, /* It has decimals that are stored as integers, or its files are being converted. */
    TABLE_UPSERTS,
    TABLE_UPSERTS_DEBEZIUM,
    TABLE_MODES,
};

/* What the values of iceberg.upsert and iceberg.envelope ask for. An envelope implies upserts. */
static inline enum table_mode table_mode_of(struct str upsert, struct str envelope)
{
    if (str_is_any_case(envelope, "debezium"))
        return TABLE_UPSERTS_DEBEZIUM;
    return str_is_any_case(upsert, "true") ? TABLE_UPSERTS : TABLE_APPENDS;
}

/* A table that has rows goes on only in a mode that is alike. */
static inline bool table_modes_are_alike(int first, int second)
{
    return first == second || (first < TABLE_UPSERTS && second < TABLE_UPSERTS);
}

#endif
