/*
 * late_loops.h - requests whose handlers pause data loops wait here while one of those is late.
 *
 * Later requests on the same connection wait too. After some seconds a request that describes partitions is
 * handled without those of the late loop; any other ends with its connection, and its client tries again.
 */
#ifndef BROKER_API_LATE_LOOPS_H
#define BROKER_API_LATE_LOOPS_H

#include "broker/front/api/common/api_common.h"

/* For a decoded request. true: it waits, and resume() gets it later. */
bool request_awaits_pause(struct request *request, void (*resume)(struct request *request));

#endif
