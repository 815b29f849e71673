/*
 * key_index.h - where each key of an upsert table has its row. It lives in the store, beside the data.
 *
 * The index is a tree over the keys' hashes. A NODE has the hashes with one prefix, which is three bits
 * longer at each depth. It keeps them in a few PARTS: objects with sorted entries, which never change. New
 * entries come to the root. A node merges parts of about one size, and when it has more than `part_keys`, it
 * passes all its entries down to its eight children. So an entry counts before those of later depths and
 * earlier parts, each entry is written a few times for each depth, and memory is needed only for one node at
 * each depth.
 *
 * A part is its entries, and then a directory with the first hash and the CRC-32C of each block of them. A
 * lookup reads the directory, and only the blocks that may have its keys.
 *
 * THREAD: these functions block on the store, so a node calls them in a job.
 */
#ifndef BROKER_TABLE_KEY_INDEX_H
#define BROKER_TABLE_KEY_INDEX_H

#include "broker/services/table/commit.h"

enum { UNKNOWN_FILE = -1 };
enum { TOMBSTONE_KEPT_MS = 7 * 86400 * 1000 }; /* From its timestamp on. */

/* The keys are sorted, and have UNKNOWN_FILE. Each that the index has gets its entry. */
NODISCARD enum err key_index_find(struct next_commit *commit, key_list *keys);

/*
 * The entries are sorted, and have each key once. `is_complete`: the table has all earlier records of all
 * partitions, so old entries without a row may go where they hide no others.
 */
NODISCARD enum err key_index_add(struct next_commit *commit, const key_list *entries, bool is_complete);

#endif
