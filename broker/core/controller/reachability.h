/*
 * reachability.h - records whether other brokers reach a broker; see metadata/reach.h.
 *
 * The fault may be with the broker that checks. So one success is enough, and a broker that was reached
 * counts as unreachable only after a session without any success.
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_REACHABILITY_H
#define BROKER_CONTROLLER_REACHABILITY_H

#include "broker/core/controller/controller.h"

/* Of a heartbeat that was accepted. It takes at most REACH_CHECKS_MAX results. */
void reachability_on_heartbeat(struct controller *controller, const struct broker_heartbeat_request *request,
                               int64_t now_ms);

#endif
