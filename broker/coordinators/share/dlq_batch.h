/*
 * dlq_batch.h - the batch that a share partition writes to its group's dead-letter topic (KIP-1191).
 *
 * Each offset becomes one record with Kafka's __dlq.errors.* headers. If the group copies records, it also
 * has the key and value of the original, but not its headers or timestamp. It has neither key nor value if
 * the original is deleted or exceeds a limit.
 *
 * PURE. THREAD: any.
 */
#ifndef BROKER_SHARE_DLQ_BATCH_H
#define BROKER_SHARE_DLQ_BATCH_H

#include "broker/coordinators/share/share.h"
#include "protocol/record_iter.h"

struct dlq_spec {
    struct str group, topic; /* The source topic, */
    int32_t partition;       /* and its partition. */
    int64_t timestamp;
    const struct share_run *runs; /* At least one, in ascending order. */
    size_t run_count;
    int64_t copy_from;    /* Offsets below it are not looked up in `source`. INT64_MAX: none is. */
    struct bytes source;  /* Log bytes, read at the first offset. The last batch may be incomplete. */
    int32_t batch_bytes;  /* Only a batch of one record exceeds this size. */
    int32_t record_bytes; /* The size limit of a batch of one copied record. */
    size_t unpacked_max;  /* Of one source batch. */
};

struct dlq_batch {
    struct buf bytes; /* To be freed. */
    int32_t count;    /* 0: `source` is corrupt, or does not reach the first offset. */
    int32_t uncopied; /* Records whose originals exceed a limit. */
    int64_t last;     /* The batch has every offset of the runs up to this one. */
};

void dlq_batch_build(const struct dlq_spec *spec, struct dlq_batch *out);

#endif
