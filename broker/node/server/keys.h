/*
 * keys.h - all keys of TLS that a node has: for its listeners, its console, and where it connects to others.
 *
 * WHY. Certificates end after months, or after days, and no restart should be needed for that. They are read
 * anew when settings of this broker say so (KIP-226), be it the same path once more, and when one of their
 * files has changed, as certbot or Kubernetes do it. New connections get the new ones; those that stand live
 * on.
 *
 * All change together or none: when anything is wrong, the log says what, and the old ones stay in use.
 * At the start each is loaded alone, and the file's truststore never stands in for a dynamic one.
 */
#ifndef BROKER_SERVER_KEYS_H
#define BROKER_SERVER_KEYS_H

#include "broker/front/http/admin.h"
#include "broker/front/http/client_certificates.h"
#include "broker/node/node.h"
#include "broker/shell/shell.h"
#include "broker/shell/tls.h"

struct keys;

/* Reads them before anything else is touched. `config` is borrowed. ERR_INVALID and others: `why` says which
 * setting is wrong and what to do. */
NODISCARD enum err keys_open(struct shell *shell, const struct config *config, struct keys **keys,
                             struct buf *why);
struct tls *keys_of_listener(const struct keys *keys,
                             int number); /* In the node's list. NULL: without TLS. */
struct tls *keys_of_https(const struct keys *keys, enum http_listener listener);
const struct principal_rules *keys_rules_of_listener(const struct keys *keys, int number);
const struct principal_rules *keys_rules_of_https(const struct keys *keys, enum http_listener listener);
/* The TLS of a listener that is opened while the node runs. All zero: it has none. */
struct listener_keys {
    struct tls *tls;
    struct principal_rules *rules;
    struct config *config; /* In the place of the static one when the keystores are reloaded. */
};

/* `own`: the broker's dynamic configs, for the keystores. `prepared` is to be discarded after an error too.
 */
NODISCARD enum err keys_prepare(struct keys *keys, const struct listener *listener,
                                const struct config *config, const struct map *own,
                                struct listener_keys *prepared, struct buf *why);
/* The listener at `index` gets `other`, which gets what that listener had. */
void keys_exchange(struct keys *keys, int index, const char *listener, struct listener_keys *other);
void keys_discard(struct listener_keys *unused); /* When no connection uses them. */

/* From now on they are kept up to date, and the node knows how long they hold. */
void keys_serve(struct keys *keys, struct node *node);
void keys_settle(struct keys *keys); /* At the end of each turn: have settings changed? */

/* ---- http_certificates.c ---- */

struct client_certificates http_certificates_of(struct keys *keys);
/* Before an HTTPS connection is accepted: its handshake asks for a certificate if a login could use one. */
void http_certificates_prepare(const struct keys *keys, struct admin *admin, enum http_listener http);

#endif
