/*
 * aside_health.h - records that this broker has set aside (replica/aside.h), for `doctor` and the metrics.
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_HTTP_ASIDE_HEALTH_H
#define BROKER_HTTP_ASIDE_HEALTH_H

#include "broker/front/http/node_health.h"

void aside_health_describe(const struct admin *admin, struct arena *arena,
                           struct describe_node_response *response);
void aside_health_put_metrics(const struct admin *admin, struct buf *out);

#endif
