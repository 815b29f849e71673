/*
 * login.h - how this process proves who it is, where listeners ask for that (SASL).
 *
 * A peer that has a login begins each connection with it, and does it again before the session ends
 * (KIP-368). Calls wait meanwhile.
 */
#ifndef BROKER_NET_LOGIN_H
#define BROKER_NET_LOGIN_H

#include "broker/base/sasl/sasl.h"
#include "common/err.h"

struct peer;
struct sasl_setup;

struct login {
    enum sasl_mechanism mechanism;
    char *user, *password;
    bool by_token; /* They are the id and the HMAC of a delegation token: tokenauth="true". */
    struct scram_memory memory;
    struct sasl_provider *provider; /* In place of the password, for sasl_has_provider(). */
    bool borrows_provider;
    void *owner;
    /* The other side does not take it. `why` is what it says. May be NULL. */
    void (*on_refused)(struct login *login, const struct peer *peer, struct str why);
};

/* From a line of JAAS; see jaas.h. ERR_INVALID: `why` says what is wrong with it. */
NODISCARD enum err login_new(enum sasl_mechanism mechanism, struct str jaas, struct login **login,
                             struct buf *why);
/* For any mechanism, from its configs. */
NODISCARD enum err login_open(const struct sasl_setup *setup, struct login **login, struct buf *why);
/* For another loop: it uses the provider of `login`, and must be freed before it. */
struct login *login_share(const struct login *login);
void login_free(struct login *login);
/* Ends with peer_greeted() or peer_give_up(). */
void login_begin(struct peer *peer);

#endif
