/* gssapi_parts.h - what the server and the client of gssapi.h share. */
#ifndef BROKER_SASL_GSSAPI_PARTS_H
#define BROKER_SASL_GSSAPI_PARTS_H

#include "broker/base/sasl/gssapi.h"
#include "common/kerberos.h"

enum {
    GSSAPI_TOKEN_SIZE_MAX = 96 * 1024, /* Active Directory's tickets have at most 64 KiB. */
    GSSAPI_JOBS_MAX = 1024,            /* Of one provider, running or queued. */
    GSSAPI_LAYER_NONE = 1,             /* A bit of the first byte of the negotiation (RFC 4752, 3.3). */
    GSSAPI_NEGOTIATION_SIZE = 4,
};

/* "No security layer", and a maximum message size of 0: both the offer and the choice. */
#define GSSAPI_NO_LAYER STR("\1\0\0\0")

enum gssapi_state { GSSAPI_ESTABLISHING, GSSAPI_CONFIRMING, GSSAPI_NEGOTIATING, GSSAPI_ENDED };

/* The first member of a server's and of a client's provider. It outlives close() while a job uses it. */
struct gssapi_provider {
    struct sasl_provider base;
    const struct kerberos_ops *kerberos;
    struct kerberos_identity *identity;
    int refs, job_count;                               /* Atomic. */
    void (*destroy)(struct gssapi_provider *provider); /* Frees the rest, on any loop. */
};

struct gssapi_exchange {
    struct sasl_exchange base;
    struct gssapi_provider *provider;
    struct env *env;
    enum gssapi_state state;
    char *host;
    struct kerberos_context *context;
    struct kerberos_round round;
    struct buf why;

    struct job job;
    bool busy;   /* The job owns the four fields above it. */
    bool closed; /* Atomic. */
    enum err err;
    void (*on_round)(struct gssapi_exchange *exchange);
};

/* ---- gssapi_options.c ---- */

/* Reads the options of Krb5LoginModule and opens the identity. The provider then has one reference. */
NODISCARD enum err gssapi_provider_init(struct gssapi_provider *provider,
                                        const struct sasl_provider_args *args, bool server, struct buf *why);
const char *gssapi_service_name(const struct sasl_provider_args *args); /* NULL: it is not set. */

/* ---- gssapi_exchange.c ---- */

void gssapi_provider_ref(struct gssapi_provider *provider);
void gssapi_provider_unref(struct gssapi_provider *provider);
const void *gssapi_kdc_lane(void); /* For jobs that may wait for a KDC. They delay no other job. */

struct gssapi_exchange *gssapi_exchange_new(struct gssapi_provider *provider, struct env *env,
                                            void (*on_round)(struct gssapi_exchange *exchange));
/* Runs a round in a job, and calls on_round() if it succeeds. */
void gssapi_establish(struct gssapi_exchange *exchange, struct str token);
/* Checks the other side's offer or choice. false: `exchange->why` says what is wrong. */
bool gssapi_read_negotiation(struct gssapi_exchange *exchange, struct str token);

/* These call on_step(), which may free the exchange. */
void gssapi_send_negotiation(struct gssapi_exchange *exchange, enum sasl_outcome outcome);
void gssapi_report(struct gssapi_exchange *exchange, const struct sasl_step *step);
void gssapi_fail(struct gssapi_exchange *exchange); /* For the reason in `exchange->why`. */

#endif
