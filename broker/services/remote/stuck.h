/*
 * stuck.h - why a partition makes no progress with the remote store, whether it is tiered or backed up.
 *
 * THREAD: the control loop. It pauses no other.
 */
#ifndef BROKER_REMOTE_STUCK_H
#define BROKER_REMOTE_STUCK_H

#include "protocol/tier_stuck.h"

struct arena;
struct describe_log_dirs_response;
struct partition;
struct remote_store;

/* NULL: it is not stuck, or it does not use the store. */
const char *remote_why_stuck(const struct partition *partition, enum tier_stuck what);
void remote_describe_stuck(const struct remote_store *remote, struct arena *arena,
                           struct describe_log_dirs_response *response);

#endif
