/*
 * digest.h - what a segment was when its indexes were written: OFFSET.digest.
 *
 * WHY. Kafka's indexes have no checksum, and one that is cut short or has a wrong digit leads a search by
 * time to a wrong offset. Nor does a segment tell that its last batches are lost: Kafka's compaction leaves
 * just such gaps.
 *
 * int16 version 0, uint32 CRC-32C of what follows, int64 the segment's base, then the three numbers below.
 *
 * It counts only as long as the indexes fit it, so it need not be synced, and Kafka may have had the
 * directory: one that is out of date costs a scan. Without one a large segment's indexes are believed.
 */
#ifndef STORAGE_DIGEST_H
#define STORAGE_DIGEST_H

#include "common/buf.h"

#include <stdbool.h>

struct digest {
    int64_t next, max_timestamp; /* As in struct segment. */
    uint32_t indexes_crc;        /* See digest_sum(). */
};

uint32_t digest_sum(const struct buf *index, const struct buf *times); /* Of .index and .timeindex. */
void digest_put(const struct digest *digest, int64_t base, struct buf *out);
/* false: it is damaged, or of another segment. */
bool digest_read(const struct buf *bytes, int64_t base, struct digest *digest);

#endif
