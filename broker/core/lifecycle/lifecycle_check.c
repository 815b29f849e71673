/* lifecycle_check.c - the invariants of struct registration. */
#include "broker/core/lifecycle/lifecycle.h"
#include "broker/core/replica/replicas.h"

void lifecycle_check(const struct registration *registration)
{
    const struct runtime *runtime = registration->runtime;
    const struct internal_growth *growth = &registration->internal_growth;
    int64_t epoch = registration->replicas->broker_epoch;
    verify(implies(runtime->state == NODE_STOPPED, registration->parting));
    verify(implies(growth->timer.fire != NULL, timer_is_set(&growth->timer) != growth->is_calling));
    if (!runtime->roles.broker) {
        verify(epoch < 0);
        verify(!registration->registering && !registration->reporting);
        return;
    }
    verify(implies(runtime->state == NODE_STARTING, epoch < 0));
    verify(implies(runtime->state == NODE_FENCED || runtime->state == NODE_RUNNING, epoch >= 0));
    /* Heartbeats never stall: a request is in flight, or the timer will send the next one. */
    if (runtime->state != NODE_STOPPED)
        verify(registration->registering || registration->reporting ||
               timer_is_set(&registration->heartbeat));
}
