/*
 * flush_marker.h - the empty file `.flushed` in a replica's directory: it has confirmed only flushed records.
 *
 * WHY. After a crash the controller does not count on a replica, and waits for one that has not crashed. If
 * all machines have lost power, that one may never return. A log with this file lacks nothing, so it can
 * lead instead (controller/recovery.c). The topic's config cannot show that, since it may have changed.
 *
 *   absent --flushing is configured, and the replica is in sync--> changing --all is flushed--> present
 *   present --flushing is not configured--> changing --the removal is durable--> absent
 *
 * INVARIANT. Unless the file is absent, the replica confirms only what it has flushed.
 *
 * THREAD: the partition's owner. Its flush job creates and removes the file.
 */
#ifndef BROKER_REPLICA_FLUSH_MARKER_H
#define BROKER_REPLICA_FLUSH_MARKER_H

#include "common/env.h"

struct partition;

enum flush_marker_state { FLUSH_MARKER_ABSENT, FLUSH_MARKER_CHANGING, FLUSH_MARKER_PRESENT };

struct flush_marker {
    _Atomic enum flush_marker_state state;
    bool is_wanted; /* The configs ask for a flush before each confirmation. */
};

struct flush_marker_change {
    char *dir; /* NULL: nothing is to change. */
    bool creates;
    enum err err;
};

bool flush_marker_exists(struct disk *disk, const char *dir);
bool flush_marker_is_due(const struct partition *partition); /* A flush of the whole log would change it. */
bool flush_marker_holds(const struct partition *partition);  /* For the control loop. */

/* A new log has nothing to flush, so it gets the file at once. The sync of its directory covers that. */
void flush_marker_add_to_new(struct partition *partition);
NODISCARD enum err flush_marker_remove(struct disk *disk,
                                       const char *dir); /* Of a log that is being opened. */

/* The steps of a flush of the whole log. The partition is NULL if it has another log by then, or is gone. */
struct flush_marker_change flush_marker_begin(struct partition *partition);
void flush_marker_work(struct disk *disk, struct flush_marker_change *change);
void flush_marker_end(struct partition *partition, struct flush_marker_change *change);

#endif
