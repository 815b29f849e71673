/*
 * coordinator_routes.h - how a request gets to the event loop of its group, transactional id or share state.
 *
 *   - A member's or a producer's request takes its connection there (net/migration.h). Stock clients have a
 *     connection for their group coordinator, which so moves once.
 *   - Another broker's request is passed on by a local call, since its connection carries many ids at a time.
 *     That connection leaves the control loop with its first such request.
 *   - Admin requests and OffsetFetch may name many ids, and are split (split.h).
 *
 * So a handler sees only the coordinators of its own loop, and no request pauses one. No connection moves to
 * a loop that hangs: its request gets a retriable error where it is.
 */
#ifndef BROKER_API_COORDINATOR_ROUTES_H
#define BROKER_API_COORDINATOR_ROUTES_H

#include "broker/front/api/common/api_common.h"

enum { PASSED_ON = -1 };

/* May a data loop decode and route a request with this key? The others go to the control loop first. */
bool coordinator_route_is_direct(int16_t key);
/*
 * For any decoded and authorized request but Produce and Fetch, on a node with data loops. Yields the loop
 * that its connection has to be on, or PASSED_ON if other loops are handling it.
 */
int coordinator_route(struct api_common *common, struct request *request);
int coordinator_route_own_call(struct server *server, int16_t key, const void *body); /* See struct server. */

#endif
