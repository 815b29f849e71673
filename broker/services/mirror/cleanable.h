/*
 * cleanable.h - how much of a mirrored partition the log cleaner may compact.
 *
 * WHY. The topic's configs here are stale while the mirror is paused or the source is unreachable, and
 * somebody may have changed them here. Compacting by them could remove records that the source keeps. So each
 * broker asks the source every topic.config.sync.ms. If its configs keep no more than those here, the cleaner
 * may do what was due at the time of the request: see partition_mirror.cleanable.
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_MIRROR_CLEANABLE_H
#define BROKER_MIRROR_CLEANABLE_H

#include "broker/services/mirror/mirrors.h"

void cleanable_configure(struct mirror *mirror, const struct config_set *set); /* It begins, unless it has. */
void cleanable_close(struct mirror *mirror); /* Before its access is freed. */

#endif
