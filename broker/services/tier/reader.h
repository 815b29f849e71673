/*
 * reader.h - finds a partition's remote segments and their indexes in the cache; see cache.h.
 *
 * ERRORS. ERR_SCARCE while an index is not there yet, and any other if its download has failed.
 * OWNER: the stack of one read, on the partition's loop.
 */
#ifndef BROKER_TIER_READER_H
#define BROKER_TIER_READER_H

#include "broker/services/tier/cache.h"

struct reader {
    struct tier_walk walk;
    struct tier_cache *cache;
    struct partition *partition;
    bool downloads;                     /* Otherwise it only uses what is there. */
    bool is_distant;                    /* See struct download_want. */
    const struct pending_read *pending; /* What it downloads for; NULL: it reads ahead. */
    struct tier_index *index;           /* The index that it has used last. */
};

/* ---- fetch.c ---- */

/* Is this the index of the partition's segment with that offset? */
bool reader_is_index_of(const struct reader *reader, const struct cached *item, int64_t offset);
NODISCARD enum err reader_find_segment(struct reader *reader, int64_t offset, struct remote_segment *segment);

/* ---- ahead.c ---- */

/*
 * Reads ahead from `offset`, where a chunk of reader->index ends. Without reader->downloads it only keeps
 * what was read ahead in the cache.
 */
void ahead_read(struct reader *reader, int64_t offset);

#endif
