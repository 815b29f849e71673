/*
 * coverage.h - up to what time a partition is uploaded.
 *
 * A leader samples its log end offset. Once the remote segments reach a sample, and no transaction is open in
 * them before it, the store has every transaction that was decided before the sample's time. A sample counts
 * only if the broker turns out to be still the leader after it: see checkpoints.h.
 *
 * PURE.
 */
#ifndef BROKER_REMOTE_COVERAGE_H
#define BROKER_REMOTE_COVERAGE_H

#include "common/vec.h"

#include <stdint.h>

struct end_sample {
    int64_t wall_ms, end_offset;
};

struct coverage {                   /* Of one partition. */
    VEC(struct end_sample) samples; /* Of the present leader epoch, oldest first. */
    int64_t covered_ms;             /* See struct checkpoint_partition. It outlasts the leadership. */
    int64_t upload_offset; /* The metadata has had a remote segment since this end offset; 0: not known. */
};

struct coverage_proof {
    int64_t stable_end; /* The store lacks no record, and no marker of one, before this offset. */
    int64_t asked_ms;   /* The broker has all metadata from before then, and the samples are of its epoch. */
};

void coverage_sample(struct coverage *coverage, struct end_sample sample);
void coverage_advance(struct coverage *coverage, struct coverage_proof proof);
void coverage_check(const struct coverage *coverage);

#endif
