/*
 * verify_compare.h - whether two runs of batches have the same records at the same offsets.
 *
 * Batches must be equal byte for byte, with their leader epochs. The exception is a compacted topic, which
 * each cluster cleans by itself: there the records that both have must be equal, and the others are counted.
 *
 * PURE, and it trusts neither side.
 */
#ifndef BROKER_MIRROR_VERIFY_COMPARE_H
#define BROKER_MIRROR_VERIFY_COMPARE_H

#include "common/buf.h"
#include "common/str.h"

struct comparison {
    /* Each begins at or before the first batch with an offset from `from` on. The last may be cut short. */
    struct bytes ours, theirs;
    bool ours_ends;       /* This side has no batch below `to` after these. */
    bool theirs_is_empty; /* The source has sent nothing. Only offsets without records here are passed. */
    int64_t from, to;
    bool compacted;
    struct buf *keys; /* Gets the entries of verify_keys.h, from the first record that one side lacks on;
                         NULL: none. */
    bool lists_keys;  /* An earlier chunk had such a record. */

    /* The result: */
    int64_t next;    /* All below it was compared. With a difference it is the offset of that. */
    int64_t records; /* That are equal. Transaction markers count. */
    int64_t only_ours, only_theirs;
    const char *difference; /* NULL: none. */
};

/* It ends where the batches of one side do, or when it has decompressed much. */
void compare_batches(struct comparison *comparison);

#endif
