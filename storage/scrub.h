/*
 * scrub.h - finding and mending what has rotted: batches that were written well and cannot be read any more.
 *
 * WHY. Disks lose bits in silence. A reader notices it by the checksum, but what nobody reads for a year can
 * rot on all replicas, one after the other. So now and then all of a log is read, while others still have
 * what this one has lost. What is found goes into log->rotten, and from then on nobody gets it.
 *
 * MENDING. All replicas have the same batches, so the bytes of another one can take the place of the bad
 * ones, in the middle of the file. Only compaction makes differing ones. There a batch counts as the same if
 * its checksum or all that the checksum covers is: never does a record come back that this log has dropped.
 *
 * THREADS. scrub_next(), on the log's thread, takes up what was found and opens the next segment;
 * scrub_work() reads a piece of it, on any thread, by a file of its own. The log can change in between: what
 * was found in a file that is not the log's any more is looked at again.
 */
#ifndef STORAGE_SCRUB_H
#define STORAGE_SCRUB_H

#include "storage/plog.h"

struct scrub {
    int64_t next, limit;  /* The segment to be taken up holds `next`; nothing from `limit` on. */
    struct file *file;    /* Of the one in hand; NULL: there is none. */
    uint32_t cuts, swaps; /* Of the log, when it was taken up. */
    size_t known;         /* Its rotten places then: what was read may have been mended since. */
    struct epochs epochs; /* The log's, since no checksum covers those of the batches. */
    int64_t end;          /* Offset behind the segment. */
    int64_t size;         /* Bytes in it. */
    struct rot at;        /* Where the next batch stands... */
    struct rot before;    /* ...and the one before it, if there is a gap between the two. */
    bool rotten;          /* The one at `at` is. */
    bool replicated;      /* An older file that is gone counts as damaged, as somebody can bring it back. */
    bool fresh;           /* Ask the disk, even for what is in memory. Set after scrub_begin(). */
    int64_t moved;        /* Bytes read by the last scrub_work(). */
    enum err err;
};

/* Reads the segments that have offsets in [from, to). */
void scrub_begin(struct scrub *scrub, const struct plog *log, int64_t from, int64_t to);
/*
 * true: there is work. false: the end, see scrub->err. ERR_IO: the directory must be given up. *found: a
 * batch that was good the last time; NULL: none. It stays valid until the log changes.
 */
bool scrub_next(struct scrub *scrub, struct plog *log, const struct rot **found);
/* Will the first scrub_next() read a segment, to find where in it the log starts? */
bool scrub_seeks_start(const struct scrub *scrub, const struct plog *log);
void scrub_work(struct scrub *scrub);
void scrub_free(struct scrub *scrub);

/*
 * Puts `data`, batches that another replica has from rot->offset on, in the place of what is rotten. The last
 * one may be cut short. When they end before the place does, as at the end of the other's segment, *all is
 * false and the rest of it stands in log->rotten. ERR_RANGE: not one of them is whole. ERR_CORRUPT: they are
 * damaged, too. ERR_INVALID: they are others than were there. ERR_MISSING: the log has changed, and the
 * damage is gone. ERR_IO: the directory must be given up.
 */
NODISCARD enum err plog_mend(struct plog *log, const struct rot *rot, const uint8_t *data, size_t size,
                             bool *all);

/* Somebody has removed the file of a segment that is still open: a copy takes its place. Waits for the disk.
 */
NODISCARD enum err plog_put_back(struct plog *log, struct segment *segment);

#endif
