/* providers.h - finds a mechanism's configs, and opens its provider (provider.h) from them. */
#ifndef BROKER_SASL_PROVIDERS_H
#define BROKER_SASL_PROVIDERS_H

#include "broker/base/sasl/provider.h"
#include "broker/base/sasl/sasl.h"
#include "common/config.h"

/* One mechanism on one listener, or of a command. */
struct sasl_setup {
    struct env *env;
    struct timers *timers;
    struct logger *logger;       /* NULL in a command. */
    const struct config *config; /* Borrowed for the call. */
    const char *listener;        /* NULL in a command. */
    enum sasl_mechanism mechanism;
};

const char *sasl_login_module(enum sasl_mechanism mechanism); /* The class that its JAAS config names. */
/* Does Kafka read this config as listener.name.NAME.MECHANISM.CONFIG? */
bool sasl_config_is_per_mechanism(enum sasl_mechanism mechanism, const char *name);
/* The mechanism's value, or else the listener's, the node's or the default. NULL: not set, or empty. */
const char *sasl_config(const struct sasl_setup *setup, const char *name);

/*
 * For mechanisms with sasl_has_provider(). On an error `why` names the config that is wrong.
 * ERR_MISSING from OAUTHBEARER: it is set up, but lacks an expected issuer or audience.
 */
NODISCARD enum err sasl_server_open(const struct sasl_setup *setup, struct sasl_provider **provider,
                                    struct buf *why);
NODISCARD enum err sasl_client_open(const struct sasl_setup *setup, struct sasl_provider **provider,
                                    struct buf *why);

#endif
