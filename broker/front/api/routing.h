/*
 * routing.h - which event loop handles a request; its connection moves there (net/migration.h).
 *
 * ApiVersions, Metadata, PLAIN and SCRAM are answered where the connection is, unless they need state of the
 * control loop. A connection that seldom produces or fetches returns to the control loop afterwards.
 * coordinator_routes.h has the requests of groups and transactions. All others but Produce and Fetch are for
 * the control loop.
 *
 * Produce and Fetch work on any loop, and cost least on the one that owns their partitions. No connection
 * moves to a stalled loop. Otherwise, in this order:
 *
 *   1. A request quota counts all requests, so its clients stay on the control loop. A byte rate quota is
 *      counted on one data loop, chosen by whom it is for.
 *   2. A fetch session stays on the loop that opened it. It is evicted if rule 3 would move its client.
 *   3. A client goes to the owner of its partitions, unless that loop has far more clients than the others.
 * If its first and last partition have different owners, it goes to the loop with the fewest. It follows its
 *      partitions to another loop when many requests in a row were for that one, and twice as many each time,
 *      so that a producer that writes to all partitions stays where it is.
 */
#ifndef BROKER_API_ROUTING_H
#define BROKER_API_ROUTING_H

#include "broker/front/api/common/api_common.h"

/* On a data loop, before the request is decoded: must it go to the control loop? If not, this plans the
 * return of its connection. */
bool route_needs_control(const struct request *request, bool is_keep_alive);
/* For a decoded and authorized Produce or Fetch, on a node with data loops. */
int route_data_request(struct api_common *common, struct request *request);

#endif
