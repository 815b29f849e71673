/*
 * waiting_records.h - the leader's part of a share group's lag.
 *
 * A group's coordinator asks each leader for the end offset with ListOffsets. For a group with a back-off or
 * a delay it names the group in a tagged field, and the response also says how many records wait.
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_API_COMMON_WAITING_RECORDS_H
#define BROKER_API_COMMON_WAITING_RECORDS_H

#include "broker/front/api/common/api_common.h"
#include "messages.h"

/* It fills the partitions without an error, if the sender may describe the group. */
void waiting_records_describe(const struct request *request, struct list_offsets_response *response);

#endif
