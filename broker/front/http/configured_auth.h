/*
 * configured_auth.h - which listeners of the cluster are configured to authenticate their clients.
 *
 * WHY. A listener that has failed to open must protect the HTTP API as if it were open. So this reads the
 * node's file, the dynamic configs of all registered brokers, and their advertised listeners. Another
 * broker's file is not known. Where this node's file has a listener of the same name, the two are taken to
 * agree.
 *
 * PURE.
 */
#ifndef BROKER_HTTP_CONFIGURED_AUTH_H
#define BROKER_HTTP_CONFIGURED_AUTH_H

#include "broker/core/cluster/view.h"

struct configured_auth {
    bool in_cluster;      /* A listener of some node authenticates its clients. */
    bool is_uncertain;    /* Only another broker's file could tell whether one of its listeners does. */
    bool for_clients;     /* One of this node does, other than the inter-broker and controller listeners. */
    bool between_brokers; /* This node's inter-broker listener does. */
};

struct configured_auth configured_auth_read(const struct cluster_view *view);

/* Is this value of ssl.client.auth other than none? It may be NULL. */
bool configured_is_client_auth(const char *value);
/* Does any config, static or dynamic, ask the clients of an HTTPS listener for certificates? */
bool configured_https_client_auth(const struct cluster_view *view, const char *listener);

/* Stands for a listener's name in a session, on every node. */
uint32_t configured_listener_id(struct str name);
/* Does another registered broker have this listener, while this node is not configured with it? */
bool configured_only_elsewhere(const struct cluster_view *view, uint32_t listener_id);

#endif
