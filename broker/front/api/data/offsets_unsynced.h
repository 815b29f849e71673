/*
 * offsets_unsynced.h - ListOffsets waits for the sync of what a partition's only replica has appended.
 *
 * WHY. With one replica, Kafka shows a record as soon as it has acknowledged it, also with acks=1. Here the
 * high watermark waits for the disk, so a client that produces and then reads up to the end would miss its
 * own records.
 *
 * LIMITS. A request waits only for the records that were there when it came, and for a second at most.
 * THREAD: the control loop.
 */
#ifndef BROKER_API_DATA_OFFSETS_UNSYNCED_H
#define BROKER_API_DATA_OFFSETS_UNSYNCED_H

#include "broker/front/api/data/fetch_api.h"

/* Calls `answer` at once, or after that wait. Meanwhile it uses request->context, which is NULL again then.
 */
void offsets_await_syncs(struct request *request, void (*answer)(struct request *request));

#endif
