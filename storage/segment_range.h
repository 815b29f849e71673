/*
 * segment_range.h - the empty file `segments-FIRST-LAST-COUNT`, whose name says which segments a log has.
 *
 * WHY. The checkpoints are seconds old after a crash, so they cannot tell a segment that was removed by hand
 * from one that retention has deleted. This file is renamed before the log deletes a segment, and after it
 * has created one. A power failure keeps the order of a directory's changes, so the name never claims a
 * segment that the log does not have. A rename needs no sync and no free space.
 *
 * A log gets the file with its second segment. If it cannot be renamed, it is removed and created again.
 * Kafka and earlier releases ignore it, so it may be outdated after they have used the log.
 */
#ifndef STORAGE_SEGMENT_RANGE_H
#define STORAGE_SEGMENT_RANGE_H

#include "common/env.h"

struct plog;

struct segment_range {
    int64_t first, last; /* The base offsets of the first and the last segment. */
    int64_t count;       /* It is 0 if there is no file, and -1 after a failed change. */
};

struct segment_range segment_range_parse(const char *name); /* Any other name has a count of 0. */

/* For each file of a log that is being opened. Of several ranges, the latest one counts. */
void segment_range_take(struct plog *log, const char *name);
/* Whether segments of the range are not among these base offsets. A crash can leave others outside of it. */
bool segment_range_lacks(struct segment_range range, const int64_t *bases, size_t count);

/* The log's segments with the indexes from `from` up to `to`, exclusive. */
struct segment_range segment_range_of(const struct plog *log, size_t from, size_t to);
void segment_range_save(struct plog *log, struct segment_range range);

/* For a closed log whose missing segments the operator has given up. */
NODISCARD enum err segment_range_remove(struct disk *disk, const char *dir);

#endif
