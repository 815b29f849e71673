/* balancing.h - runs the balancer of the active controller: its timer, and its plans in the background. */
#ifndef BROKER_QUORUM_BALANCING_H
#define BROKER_QUORUM_BALANCING_H

#include "messages.h"

struct quorum;

void balancing_start(struct quorum *quorum); /* With the controller. */
void balancing_stop(struct quorum *quorum);
/* A request may have given it work. It notices a config with the next heartbeat. */
void balancing_wake(struct quorum *quorum);

/* These need an active controller. The caller appends what is decided. */
int32_t balancing_on_heartbeat(struct quorum *quorum, const struct broker_heartbeat_request *request);
void balancing_alter(struct quorum *quorum, const struct alter_balancer_request *request, struct arena *arena,
                     struct alter_balancer_response *response);
/* It starts no collection of sizes, so metrics can use it. */
void balancing_describe(struct quorum *quorum, int32_t moves_max, struct arena *arena,
                        struct describe_balancer_response *response);

#endif
