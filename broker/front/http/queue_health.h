/*
 * queue_health.h - metrics and findings of `doctor` about records that wait in share groups.
 *
 * Each broker reports the share-partitions that it leads. THREAD: the control loop.
 */
#ifndef BROKER_HTTP_QUEUE_HEALTH_H
#define BROKER_HTTP_QUEUE_HEALTH_H

#include "broker/front/http/node_health.h"

void queue_health_describe(const struct admin *admin, struct arena *arena,
                           struct describe_node_response *response);
void queue_health_put_metrics(const struct admin *admin, struct buf *out);

#endif
