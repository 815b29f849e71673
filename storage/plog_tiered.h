/* plog_tiered.h - the rules of retention that only a tiered log has. They are in plog_cut.c. */
#ifndef STORAGE_PLOG_TIERED_H
#define STORAGE_PLOG_TIERED_H

#include "storage/plog.h"

/*
 * If the first segment has a timestamp in the future, local retention counts from the last change of each
 * file (KAFKA-20609). Yields the end of the segments up to `limit` that have expired so; -1: none has.
 */
int64_t plog_future_end(struct plog *log, int64_t wall_ms, int64_t limit);

struct plog_expiry {
    int64_t retention_ms, retention_bytes; /* Of both tiers; -1: none. */
    int64_t wall_ms;
    int64_t limit;           /* No segment that ends after this offset counts. */
    bool remote_has_expired; /* No record before the local log has to stay. */
};

/* The end of the local segments that have expired along with all records before them; -1: none has. */
int64_t plog_total_expired_end(struct plog *log, const struct plog_expiry *expiry);

#endif
