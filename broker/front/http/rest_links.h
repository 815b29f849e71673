/*
 * rest_links.h - connections to brokers on which this node acts as a client of its HTTP API.
 *
 * A link logs in as the node at the broker's inter-broker listener and sends ActAs. From then on the broker
 * takes the connection for that of the principal, at the client's address. No request leaves before ActAs has
 * succeeded, also after a reconnect (peer.act_as).
 *
 * One call uses a link at a time, so a search holds up nobody else, and closing the link cancels it. A link
 * without requests in flight is kept for the next call of the same principal, groups and address.
 *
 * A link that a quota throttles is kept too, so that the quota holds. After REST_TIMEOUT_MS it is replaced,
 * as a Kafka client would reconnect.
 *
 * OWNER: struct rest.
 */
#ifndef BROKER_HTTP_REST_LINKS_H
#define BROKER_HTTP_REST_LINKS_H

#include "broker/core/cluster/peers.h"

enum { REST_LINKS_IDLE_MAX = 64, REST_LINK_IDLE_MS = 30000 };

struct rest_link {
    struct list link; /* First: in links->idle, or nowhere. */
    struct peer peer;
    int32_t broker;
    struct act_as *act_as;
    int64_t idle_since_ms;
    int64_t throttled_ms, throttle_end_ms; /* The broker reads nothing from it between these. */
};

struct rest_links {
    struct peers *peers;
    struct list idle; /* The oldest first. */
    int idle_count;
    struct timer expiry;
};

void rest_links_init(struct rest_links *links, struct peers *peers);
void rest_links_free(struct rest_links *links);
struct rest_link *rest_link_take(struct rest_links *links, int32_t broker, struct str user, struct str host,
                                 struct user_groups groups);
/* Not from a callback of its peer. Requests in flight fail with ERR_CLOSED. */
void rest_link_return(struct rest_links *links, struct rest_link *link);

#endif
