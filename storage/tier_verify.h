/*
 * tier_verify.h - downloads all of one remote segment and checks it, for `cairn backup verify`.
 *
 * It holds the segment's index and TIER_CHUNKS_AT_ONCE chunks in memory at a time.
 *
 * THREAD: blocks on the store, so it runs in a command. Threads share nothing but the store.
 */
#ifndef STORAGE_TIER_VERIFY_H
#define STORAGE_TIER_VERIFY_H

#include "storage/tier.h"

enum segment_object { SEGMENT_INDEX, SEGMENT_LOG, SEGMENT_OBJECTS };

struct object_verdict {
    enum err
        err;   /* One of tier_is_loss(): the object is missing or damaged. Any other: it was not examined. */
    char *why; /* Set with an error. The caller frees it. */
};

struct tier_verification {
    struct store *store;
    const struct tier_place *place;
    const struct remote_segment *segment;
    int64_t *bytes_read; /* Atomic. The batches that it downloads are added as it goes. */
};

/*
 * Checks the checksums of the index, the producer snapshot and each chunk, each batch's CRC, and that the
 * offsets ascend. If the index is lost, the batches are checked without it.
 */
void tier_verify_segment(const struct tier_verification *what,
                         struct object_verdict verdicts[SEGMENT_OBJECTS]);

#endif
