/*
 * keys.h - the entries of an upsert table's key index: where each key's row is.
 *
 * A key is known by a keyed hash of 128 bits, which stands for it. Keys are compared as bytes, as compaction
 * does. For Debezium's events only what follows the key's schema counts, since that changes with the source's
 * table. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_KEYS_H
#define BROKER_TABLE_FORMAT_KEYS_H

#include "broker/services/table/format/state.h"

enum { NO_FILE = 0 }; /* The key's last record has deleted its row. */

/* It is stored as it is, in little-endian. */
struct key_entry {
    uint64_t hash[2];
    int32_t file_id, row;
    uint64_t origin; /* The record's timestamp and partition. */
};

typedef VEC(struct key_entry) key_list;

struct key_hasher {
    struct uuid secret;
    enum table_mode mode;
};

/* An entry without a row. */
struct key_entry key_entry_of(const struct key_hasher *hasher, struct str key, int32_t partition,
                              int64_t timestamp);

int64_t key_timestamp(const struct key_entry *entry); /* 0: the record has none. */

static inline int key_compare(const struct key_entry *a, const struct key_entry *b)
{
    int part = a->hash[0] == b->hash[0];
    return (a->hash[part] > b->hash[part]) - (a->hash[part] < b->hash[part]);
}

/*
 * Whether a record replaces one of its key that the table has taken earlier. In one partition it always does.
 * Partitions are read in any order, so between two the timestamps decide.
 */
bool key_replaces(const struct key_entry *next, const struct key_entry *last);

void keys_sort(key_list *keys); /* Entries of one key keep their order. */

/* Both are sorted and have each key once. The result has the newer entry of a key that both have. */
key_list keys_merge(const key_list *older, const key_list *newer);

#endif
