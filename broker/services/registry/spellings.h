/*
 * spellings.h - the other ways in which a key of _schemas has been written.
 *
 * WHY. Compaction compares bytes, and the registry compares meanings. Redpanda puts `seq` and `node` into its
 * keys, and other writers order the members differently. If one spelling of a deleted key has no tombstone,
 * its value comes back once compaction has removed the tombstones of the others.
 *
 * A key is "stale" while it is deleted and has such a spelling. The leader writes the missing tombstones
 * before its next change. A key that was only ever written as entry_put_key() writes it takes no memory.
 * PURE.
 */
#ifndef BROKER_REGISTRY_SPELLINGS_H
#define BROKER_REGISTRY_SPELLINGS_H

#include "common/list.h"
#include "common/map.h"

struct spellings {
    struct map keys;   /* A key as Cairn writes it -> struct spelled_key. */
    struct map texts;  /* A spelling -> struct spelling. */
    struct list stale; /* Of struct spelled_key. */
    int64_t bytes;
};

struct spelling_change {
    struct str key;  /* As Cairn writes it. */
    struct str text; /* As the record has it. Null: the key was deleted by a record with another key. */
    bool was_present, is_present;
};

void spellings_init(struct spellings *spellings);
void spellings_free(struct spellings *spellings);
void spellings_apply(struct spellings *spellings, const struct spelling_change *change);

/* It returns false to end the visits, and then so do the two functions below. */
typedef bool spelling_visit(void *context, struct str text);

/* Visits what needs a tombstone so that `key`, which is present, stays deleted. */
bool spellings_each(const struct spellings *spellings, struct str key, spelling_visit *visit, void *context);
bool spellings_each_stale(const struct spellings *spellings, spelling_visit *visit, void *context);

#endif
