/* sasl_steps.h - between SaslAuthenticate (sasl.c) and mechanisms whose steps take time (sasl_steps.c). */
#ifndef BROKER_API_SECURITY_SASL_STEPS_H
#define BROKER_API_SECURITY_SASL_STEPS_H

#include "broker/base/net/conn.h"
#include "broker/base/sasl/sasl.h"

/* What a client's token has led to. */
struct sasl_result {
    struct buf token;   /* For the client. */
    const char *fault;  /* The error message for the client. NULL: there is no error. */
    const char *reason; /* For the log. NULL: `fault` is logged. */
    bool is_challenge;  /* The client gets `token` first, and `fault` after its next token. */
};

/* Gives the token to the provider of the connection's mechanism. Ends with sasl_conclude(). */
void sasl_step_begin(struct request *request, struct str token);
void sasl_step_cancel(struct conn *conn); /* The connection is closed. */
/* In sasl.c: answers the request and frees result->token. */
void sasl_conclude(struct request *request, struct sasl_result *result);
/* In sasl.c: closes the connection without a verdict, so that the client tries again. */
void sasl_close_unchecked(struct request *request, const char *reason);

/* ---- empty_passwords.c ---- */

/* The client has proved `credential`. Takes result->token, and ends with sasl_conclude(). */
void empty_passwords_check(struct request *request, const struct scram_credential *credential,
                           struct sasl_result *result);

#endif
