/*
 * plog_empty.h - batches that compaction has left without records.
 *
 * WHY. Replicas need them: they keep a producer's sequence numbers, the start of a leader epoch and the end
 * of a segment (clean_filter.h). Some consumers fail on them, so broker/core/replica/read_empty.c skips them.
 *
 * An empty marker is a control batch without its record. Kafka's cleaner writes them, and so did Cairn's.
 *
 * THREAD: the log's.
 */
#ifndef STORAGE_PLOG_EMPTY_H
#define STORAGE_PLOG_EMPTY_H

#include "storage/plog.h"

enum { EMPTY_BATCHES_PER_STEP = 512 };

/*
 * `slice` has just been read from `offset`, locally or from a remote segment. Returns the offset after the
 * empty batches that its file has there, EMPTY_BATCHES_PER_STEP at most. It stops at a damaged batch, and at
 * the last one below `limit`, which takes a consumer to the end. If the slice begins with that one and it is
 * a marker, the slice is replaced by an empty data batch in memory.
 */
int64_t plog_skip_empty(const struct plog *log, int64_t offset, int64_t limit, struct plog_slice *slice);

/* No record is in [from, to). The log remembers the latest few such runs until it is truncated. */
void plog_note_empty_run(struct plog *log, int64_t from, int64_t to);
/* The end of the remembered run that has `offset`, or else `offset`. */
int64_t plog_empty_run_end(const struct plog *log, int64_t offset);

/* Is there reason to expect an empty marker in the segment with this base offset? It reads nothing. */
bool plog_may_have_empty_marker(const struct plog *log, int64_t base);
/* For a slice in memory: sets `begins_empty`, and ends it before any empty marker but its first batch. */
void slice_find_empty(struct plog_slice *slice);

static inline bool slice_is_in_memory(const struct plog_slice *slice)
{
    return slice->file && slice->file->ops->bytes;
}

#endif
