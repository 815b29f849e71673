/*
 * start_marker.h - the empty file `OFFSET.start`, whose name is a log start offset within a segment.
 *
 * WHY. The checkpoint of the log start offsets stays behind when an operator moves a partition's directory,
 * and the deleted records of its first segment would return. The marker moves with them, and cannot be taken
 * for that of another topic. It counts only if the checkpoint has no entry, since Kafka and earlier releases
 * do not keep it up to date. A rename needs no free space, and retention of whole segments leaves it alone.
 *
 * INVARIANTS. A log has at most one marker, which is never above its log start offset.
 */
#ifndef STORAGE_START_MARKER_H
#define STORAGE_START_MARKER_H

#include <stdint.h>

struct plog;

int64_t start_marker_parse(const char *name); /* It returns 0 for any other name. */

/* For each file of a log that is being opened. Of several markers, the highest one counts. */
void start_marker_take(struct plog *log, const char *name);

/* After the log start offset has changed. The file follows on a background thread, without a sync. */
void start_marker_save(struct plog *log);

#endif
