/*
 * controller_watch.h - whether a request is slow, or waits for a controller that is not there.
 *
 * WHY. A broker holds a request for the controller until one takes it, so both look the same from outside.
 * While such a request is unanswered, the broker is sent DescribeQuorum on a second connection. A broker that
 * knows no leader answers that itself (api/common/envelope.c). Only that answer counts: a timeout means that
 * the controller is busy, or that the broker is of a release that does not answer.
 *
 * WAITING    --the broker knows no leader-->  LEADERLESS (the other brokers are probed too)
 * LEADERLESS --any other outcome of a probe-->  WAITING
 * LEADERLESS --for NO_CONTROLLER_MS-->  the request is given up
 */
#ifndef BROKER_CLIENT_CONTROLLER_WATCH_H
#define BROKER_CLIENT_CONTROLLER_WATCH_H

#include "broker/tools/client/client.h"

/* With default timeouts an election takes 2 s, and up to 2 s more for each split vote. */
enum { NO_CONTROLLER_MS = 7000 };

/* What to do about it; follows the text that says who knows no controller. */
#define NO_CONTROLLER_ADVICE                                                                              \
    "the metadata quorum has no leader. Start controllers until more than half of the voters are up and " \
    "can reach each other, then try again"

bool quorum_is_leaderless(const struct describe_quorum_response *response);

/* For a request that is about to be sent to `asked`. Probes run in client_turn(). */
struct controller_watch *controller_watch_new(struct client *client, const struct peer *asked);
void controller_watch_free(struct controller_watch *watch);

/* The broker has known no leader for NO_CONTROLLER_MS. */
bool controller_watch_expired(const struct controller_watch *watch);
/* One of client->peers through which the controller has answered; NULL: none. */
struct peer *controller_watch_other_route(const struct controller_watch *watch);

#endif
