/*
 * stalls.h - notices a data loop that does not finish its iteration, as on a disk that hangs.
 *
 * The rest of the node goes on without such a loop, so no other node would notice. After
 * broker.session.timeout.ms the broker therefore stops its heartbeats, until the loop runs again.
 */
#ifndef BROKER_LIFECYCLE_STALLS_H
#define BROKER_LIFECYCLE_STALLS_H

#include "broker/base/loop/loops.h"
#include "broker/core/cluster/runtime.h"

struct stalls {
    struct runtime *runtime;
    struct loops *loops;
    struct timer timer;
    int64_t warn_ms; /* No further warning is logged before this time. */
};

void stalls_start(struct stalls *stalls); /* When a data loop starts. */

#endif
