/*
 * proof.h - reading a slice of a log through before somebody gets it.
 *
 * WHY. Slices go from the file to the socket unseen, and scrubbing (scrub.h) comes by once a week. A reader
 * cannot be relied on to notice what has rotted since: librdkafka leaves checksums alone unless it is told
 * otherwise, and none covers a batch's offset and epoch. A proof finds how much of a slice is good. It notes
 * nothing in the log: to say where the damage begins is left to scrubbing.
 *
 * THREADS. proof_begin() on the log's; all else on any, and the log may change or go meanwhile.
 */
#ifndef STORAGE_PROOF_H
#define STORAGE_PROOF_H

#include "storage/plog.h"

struct proof {
    struct file *file;
    int64_t start, offset; /* Where the log begins, and what the reader wants. */
    int64_t behind;        /* Positions: of a batch some way in front of the slice, */
    int64_t first, end;    /* of the slice, */
    int64_t good;          /* behind what has passed so far, */
    int64_t size;          /* and of the segment's end. */
    int64_t next, limit;   /* Offsets behind what has passed, and behind the segment. */
    struct epochs epochs;
    bool ends_at_empty_marker, trusted; /* As in the slice. Such a marker lowers `end`. */
    enum err err;                       /* Why nothing passes behind `good`: ERR_CORRUPT, or ERR_IO. */
};

/* `slice` is not empty, and has just been read from `offset` on. The proof takes a reference of its own. */
void proof_begin(struct proof *proof, const struct plog *log, int64_t offset, const struct plog_slice *slice);
/*
 * Goes on for a batch, and as long as *bytes lasts, from which it takes what it has cost. true: there is
 * more. A last batch that is cut short passes, as nobody can use it.
 */
bool proof_work(struct proof *proof, int64_t *bytes);
/*
 * One batch of that, for a caller that reads it too. `scan` reads whole batches from `good` to `end`.
 * batch->size is 0 for a last one that is cut short.
 */
NODISCARD enum err proof_next(struct proof *proof, struct batch_scan *scan, struct record_batch *batch);
/* Is all that it reads little, and in memory? Only for a disk that may_wait: others do not tell. */
bool proof_is_light(const struct proof *proof);
/* The first step alone, which needs a few headers: does the first batch fit between its neighbours? */
NODISCARD enum err proof_check_place(const struct proof *proof);
void proof_free(struct proof *proof);

#endif
