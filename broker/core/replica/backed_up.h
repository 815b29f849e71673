/*
 * backed_up.h - a partition that has a backup in the remote store (common/backup_state.h).
 *
 * A backup does not change what the partition serves. It lets deletions wait for the upload, because a
 * restore may need those records: compaction and DeleteRecords for a bounded time, and retention by
 * retention_wait.h. The work with the store is done above, behind struct tier_hooks.
 *
 * THREAD: the control loop with all loops paused, unless said otherwise.
 */
#ifndef BROKER_REPLICA_BACKED_UP_H
#define BROKER_REPLICA_BACKED_UP_H

#include "broker/core/replica/partition.h"
#include "common/backup_state.h"

/* How long DeleteRecords waits at most. */
enum { FAILING_UPLOAD_WAIT_MS = 5000, SLOW_UPLOAD_WAIT_MS = 60000 };

struct backup_work;

struct backed_up {
    struct backup_state state;    /* Committed. */
    _Atomic int64_t cleanable;    /* Compaction may go up to this offset. Any loop reads it. */
    _Atomic int64_t wanted_start; /* Of a leader's DeleteRecords that waits for the upload; 0: none does. */
    struct backup_work *work;     /* The hooks' own. */
};

/* The partition's state, role or configs have changed, or which topics are backed up. */
void backed_up_refresh(struct partition *partition);
void backed_up_free(struct partition *partition);

/* Whether the log's epochs contradict the backup's last one, as after an unclean election. On its loop. */
bool backed_up_has_other_records(const struct backup_state *state, const struct plog *log);

/* For DeleteRecords, on the partition's loop. true: the log start offset moves after the upload. */
bool backed_up_delays_start(struct partition *partition, int64_t offset);
/* Moves it now, as the upload is committed or has taken too long. Only its own loop has to be paused. */
void backed_up_move_start(struct partition *partition);

/* The smaller of `offset` and what the backup lets compaction reach. Any loop. */
int64_t backed_up_cleanable(const struct partition *partition, int64_t offset);

#endif
