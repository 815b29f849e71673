/*
 * security.h - how each listener authenticates clients, and which certificates it shows.
 *
 * OWNER: the node, on its thread.
 */
#ifndef BROKER_CLUSTER_SECURITY_H
#define BROKER_CLUSTER_SECURITY_H

#include "broker/base/net/certificate.h"
#include "broker/core/cluster/view.h"

/* A listener that does not use the keystore or truststore that it is configured with. */
struct store_failure {
    const char *listener;
    bool rejects_all; /* It trusts no certificate. Otherwise it has its previous stores. */
};

struct listener_auth {
    struct runtime *runtime;
    struct cluster_view *view;
    struct peers *peers;
    struct sasl_door *doors[LISTENERS_MAX]; /* NULL: everybody may come by this listener. */
    struct image *login_image; /* See scram_fallback_read_log(). NULL: `image` has the credentials. */
    struct certificate certificates[LISTENERS_MAX + 2]; /* Those that it shows, also over HTTPS. */
    int certificate_count;
    struct store_failure store_failures[LISTENERS_MAX + REMOTE_KINDS + 2];
    int store_failure_count;
    /* Their keys, and those of others, are the shell's: see server/keys.h. Could it go on with these settings
     * of this broker (name -> text)? Otherwise `why` says why not. NULL: there are no keys. */
    bool (*try_keys)(void *keys, const struct map *own, struct buf *why);
    void *keys;
    bool keys_changed; /* Settings of them have; the shell reads them anew. */
    /* Could wanted->list[index] be opened with these dynamic configs? NULL: the OS layer has not set it. See
     * server/live_listeners.h. */
    bool (*try_listener)(void *live_listeners, const struct map *own, const struct listeners *wanted,
                         int index, struct buf *why);
    void *live_listeners;
    bool listeners_changed; /* The dynamic configs that define them have. */
};

/* ERR_INVALID and others: `why` says which setting of SASL is wrong. */
NODISCARD enum err security_open(struct listener_auth *auth, struct buf *why);
void security_close(struct listener_auth *auth);
/* The SASL mechanisms of one listener. `config` is not kept. `*out` must be closed after an error too. */
NODISCARD enum err security_open_listener(struct listener_auth *auth, const struct config *config,
                                          const char *listener, struct sasl_door **out, struct buf *why);
void security_close_listener(struct sasl_door *door); /* When its connections are freed. NULL is fine. */

void security_check(const struct listener_auth *auth); /* Its invariants; see node_check(). */

#endif
