/*
 * recopy.h - a replica that may have missed tombstones reads the source again, and removes what that lacks.
 *
 * WHY. Emptying the log and copying it again would leave a failover with next to nothing meanwhile. So the
 * log stays in use, and the log cleaner replaces its segments one by one. Each replica does so by itself.
 *
 *     WAIT      The partition has a NOTE_STALE, and this log is not committed up to its end yet.
 *       v
 *     READ      Metadata, ListOffsets, Fetch: at which offsets does the source have no record?
 *       v
 *     CATCH_UP  The records that have superseded those are committed here.
 *       v
 *     REMOVE    The log cleaner runs, and the directory is synced. If the list was full, back to READ.
 *       v
 *     REPORT    The controller removes the note when all replicas have reported.
 *
 * A truncation, another log or another note leads back to WAIT.
 *
 * LIMITS. Four partitions of a mirror at a time, each with about a million ranges of offsets.
 * THREAD: the control loop.
 */
#ifndef BROKER_MIRROR_RECOPY_H
#define BROKER_MIRROR_RECOPY_H

#include "broker/services/mirror/mirrors.h"

void recopy_begin(struct mirror *mirror, const struct partition *partition); /* Unless it has begun. */
void recopies_close(struct mirror *mirror);                                  /* Before its access is freed. */
void recopies_check(const struct mirror *mirror);

#endif
