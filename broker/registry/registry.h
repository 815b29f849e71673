/*
 * registry.h - a broker's part in the schema registry.
 *
 * Every broker follows the committed records of _schemas and answers reads from its own state. The leader of
 * that partition decides one change at a time, and the others forward changes to it.
 *
 * OWNER: struct node. THREAD: the control loop.
 */
#ifndef BROKER_REGISTRY_REGISTRY_H
#define BROKER_REGISTRY_REGISTRY_H

#include "broker/registry/call.h"

struct registry;
struct registry_task;

struct registry_outcome {
    struct registry_response *response; /* The callback may take its body. */
    const char *change;                 /* See registry_call_change(). */
    struct str subject;
};

/*
 * Runs a call. done() is called once, and within a bounded time. NULL: it has been called already, as for
 * each read that the state can answer at once.
 */
struct registry_task *registry_submit(struct registry *registry, const struct registry_request *request,
                                      void (*done)(void *context, const struct registry_outcome *outcome),
                                      void *context);

/*
 * done() is called when the state has all that was acknowledged before this call, or with false when that
 * cannot be achieved in time. It is never called before this function returns.
 */
struct registry_task *registry_catch_up(struct registry *registry,
                                        void (*done)(void *context, bool is_current), void *context);

/* Neither done() nor the caller's allows() is called afterwards. A change may still take effect. */
void registry_cancel(struct registry_task *task);

/* Valid until the next event. It is empty if there is no _schemas. */
const struct registry_state *registry_state_of(const struct registry *registry);

#endif
