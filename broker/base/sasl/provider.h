/*
 * provider.h - SASL mechanisms that depend on another system: OAUTHBEARER and GSSAPI.
 *
 * WHY. A step of PLAIN or SCRAM is a computation. A step of these may need a key server, a keytab or a KDC,
 * so its result comes by a callback, and the connection waits for it while the loop goes on.
 *
 * A provider is one mechanism, set up for one listener or for one login. An exchange is one authentication:
 *
 *     begin --step--> CONTINUE --step--> ... --step--> DONE, FAILED or UNAVAILABLE
 *
 * THREAD: providers are opened and closed on the control loop. A server's exchanges run there too. A client's
 * run on any loop, several at once.
 */
#ifndef BROKER_SASL_PROVIDER_H
#define BROKER_SASL_PROVIDER_H

#include "common/buf.h"
#include "common/env.h"
#include "common/user_groups.h"

struct jaas;
struct logger;
struct timers;

enum sasl_outcome {
    SASL_CONTINUE,
    SASL_DONE,
    SASL_FAILED,
    /* A server cannot check the credential yet. Clients give up after a failure, so they must not get one. */
    SASL_UNAVAILABLE,
};

/* The result of a step. Its texts are borrowed for the callback. */
struct sasl_step {
    enum sasl_outcome outcome;
    /*
     * For the other side. A server's token with SASL_FAILED is an error challenge (RFC 7628, 3.2.2): the
     * client gets it first, and `message` after its next token. A client's token with SASL_DONE is its last:
     * it is sent, and the response only decides whether the login succeeded.
     */
    struct str token;
    struct str user;    /* Server: the principal's name; with SASL_FAILED the claimed one, if known. */
    int64_t expires_ms; /* Server, SASL_DONE: when the credential expires, since 1970; 0: never. */
    struct str message; /* Server, SASL_FAILED: the error message for the client. */
    struct str reason;  /* SASL_FAILED, SASL_UNAVAILABLE: why, for the log. It holds no secret. */

    struct user_groups groups; /* Server, SASL_DONE: those of the user. */
    bool has_bad_groups;       /* Server, SASL_FAILED: the credential is valid but for its groups. */
};

struct sasl_exchange {
    /*
     * Takes the other side's token; a client's first step gets an empty one. Calls on_step() once, before it
     * returns or later on the same loop. on_step() may call close(). A step follows only CONTINUE.
     */
    void (*step)(struct sasl_exchange *exchange, struct str token);
    void (*close)(struct sasl_exchange *exchange); /* At any time. on_step() is not called after it. */

    /* Set by the caller of begin(). */
    void (*on_step)(void *owner, const struct sasl_step *step);
    void *owner;
};

struct sasl_provider {
    /* `env` is the caller's loop. `host` is the name by which a client reached the server; NULL in a server.
     */
    struct sasl_exchange *(*begin)(struct sasl_provider *provider, struct env *env, const char *host);
    /* Its exchanges are closed by then, but their jobs may still be running. */
    void (*close)(struct sasl_provider *provider);
    /* Of an OAUTHBEARER server. Appends what is wrong, if anything. false: it makes the node unready. */
    bool (*check_health)(const struct sasl_provider *provider, struct buf *problem);
    /* Of a server: does it have a key to check logins with? It may read a keytab. */
    bool (*has_keys)(const struct sasl_provider *provider);
    const char *user;  /* Of a client: as whom it logs in, for messages. */
    bool reads_groups; /* Of a server: its logins can have groups. */
};

/* What a provider is opened with. It may keep `env`, `timers` and `logger`; it copies the rest. */
struct sasl_provider_args {
    struct env *env;
    struct timers *timers;
    struct logger *logger;   /* NULL in a command. */
    const char *listener;    /* For messages. NULL in a command. */
    const struct jaas *jaas; /* NULL: there is no JAAS config. */
    /*
     * The value of a config such as "sasl.oauthbearer.expected.issuer" for this listener and mechanism, with
     * prefixes and the default applied. NULL: it is not set, or empty.
     */
    const char *(*setting)(const struct sasl_provider_args *args, const char *name);
    const void *context; /* For setting(). */
};

/* On an error `why` names the config that is wrong and says what to do. */
typedef enum err sasl_provider_open(const struct sasl_provider_args *args, struct sasl_provider **provider,
                                    struct buf *why);

#endif
