/*
 * tier_batches.h - downloads all batches of a list of remote segments, oldest first.
 *
 * THREAD: blocks on the store, so it runs in a command.
 */
#ifndef STORAGE_TIER_BATCHES_H
#define STORAGE_TIER_BATCHES_H

#include "storage/tier.h"

enum { TIER_CHUNKS_AT_ONCE = 8 };

/* Replaces `bytes` with up to TIER_CHUNKS_AT_ONCE chunks from `first` on. */
NODISCARD enum err tier_get_some_chunks(struct tier_access *access, const struct tier_index *index,
                                        size_t first, struct buf *bytes);

/* Of access->state. `each` gets whole batches, whose chunks have their checksums; its error ends the walk. */
NODISCARD enum err tier_each_chunk(struct tier_access *access,
                                   enum err (*each)(void *context, const struct buf *batches), void *context);
/* The same without the segments that end at `offset` or before. */
NODISCARD enum err tier_each_chunk_from(struct tier_access *access, int64_t offset,
                                        enum err (*each)(void *context, const struct buf *batches),
                                        void *context);

#endif
