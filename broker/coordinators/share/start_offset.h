/*
 * start_offset.h - where a share-partition begins that its group has never read (share.auto.offset.reset).
 *
 * Only the control loop searches the remote store. For that a data loop sends it a message.
 */
#ifndef BROKER_SHARE_START_OFFSET_H
#define BROKER_SHARE_START_OFFSET_H

#include "broker/coordinators/share/leader.h"

/* KE_OFFSET_NOT_AVAILABLE: ask again later. */
typedef void start_found(struct share_leader *leader, int16_t error, int64_t offset);

/* `done` may be called before this returns. */
void start_offset_find(struct share_leader *leader, int64_t timestamp, start_found *done);
void start_offset_cancel(struct share_leader *leader); /* `done` is not called any more. */

#endif
