/*
 * tier_committed.h - reads the committed records of a partition from the store, as of a time.
 *
 * A TRANSACTION counts, with all its records, if its marker is a commit from that time or earlier. All its
 * markers have one timestamp, so each partition decides alike.
 *
 * OTHER RECORDS have only their producers' timestamps. They count if they were uploaded before the time, and
 * from there up to the partition's first later timestamp. One that is far ahead of its own upload schedules
 * a record, and ends nothing.
 *
 * MEMORY. A second cursor reads ahead to the marker of each transaction. Each cursor holds
 * TIER_CHUNKS_AT_ONCE chunks, and the markers between the two are remembered.
 *
 * THREAD: blocks on the store, so it runs in a command.
 */
#ifndef STORAGE_TIER_COMMITTED_H
#define STORAGE_TIER_COMMITTED_H

#include "protocol/record_iter.h"
#include "storage/tier_cut.h"

struct tier_range {
    tier_runs runs; /* In the order of their offsets. They may overlap, and have the markers after `end`. */
    int64_t start, end;  /* No record outside these offsets counts. */
    int64_t at_ms;       /* INT64_MAX: there is no limit in time. */
    int64_t earlier_end; /* The records below this offset are known to be from before that time. */
    bool has_gaps;       /* The runs leave out segments that lack an object. */
};

struct tier_reader {
    struct store *store;
    struct tier_place place;
    const struct tier_range *range;
    producer_list committing; /* Borrowed. Their transactions count even without a marker. */

    /* Each returns false to end the read. The second gets the size of each download, without reading ahead.
     */
    bool (*on_record)(struct tier_reader *reader, const struct record *record);
    bool (*on_download)(struct tier_reader *reader, int64_t size);

    char suspect[STORE_KEY_MAX]; /* After an error: the object that is missing or damaged, or empty. */
};

/* Any missing or damaged object is an error, which `why` names. Records before it have been delivered. */
NODISCARD enum err tier_read_committed(struct tier_reader *reader, struct buf *why);

/*
 * Finds where a log has to end to hold these records and no others. It reads only the segments that were
 * uploaded since the time, and calls neither function of the reader.
 */
NODISCARD enum err tier_find_end(struct tier_reader *reader, struct tier_end *end, struct buf *why);

#endif
