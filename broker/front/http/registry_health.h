/*
 * registry_health.h - findings of `doctor` about a _schemas that could lose schemas.
 *
 * Where no broker serves it, _schemas is an ordinary topic and has no findings. THREAD: the control loop.
 */
#ifndef BROKER_HTTP_REGISTRY_HEALTH_H
#define BROKER_HTTP_REGISTRY_HEALTH_H

#include "broker/front/http/node_health.h"

/* All brokers give the same texts, so each is printed once. */
void registry_health_describe(const struct admin *admin, struct arena *arena,
                              struct describe_node_response *response);

#endif
