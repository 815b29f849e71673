/*
 * oauth_message.h - the client's message of OAUTHBEARER, and the response of a token endpoint.
 *
 *     n,[a=USER],^Aauth=Bearer TOKEN^A[NAME=VALUE^A]...^A
 *
 * PURE. Errors never repeat a token. SPEC: RFC 7628, 3.1; RFC 6749, 5; KIP-342.
 */
#ifndef BROKER_SASL_OAUTH_MESSAGE_H
#define BROKER_SASL_OAUTH_MESSAGE_H

#include "common/buf.h"
#include "common/err.h"

struct oauth_message {           /* Borrows its texts. */
    struct str authorization_id; /* Empty: there is none. */
    struct str token;
};

/* Extensions are checked for their syntax and then ignored, as by Kafka's own validators. */
NODISCARD enum err oauth_message_parse(struct str text, struct oauth_message *message, struct buf *why);
/* `extensions` comes from oauth_message_put_extension(). */
void oauth_message_put(struct buf *out, struct str token, const struct buf *extensions);
/* false: the name or the value is not allowed, and nothing was appended. */
bool oauth_message_put_extension(struct buf *extensions, struct str name, struct str value);
bool oauth_message_is_token(struct str token); /* Can a message carry it? */

/* Appends a value of a form or a query, escaped as by Java's URLEncoder. */
void oauth_form_put_value(struct buf *out, const char *text);

/* Appends the token in the body of a successful response. */
NODISCARD enum err oauth_response_read_token(struct str body, struct buf *token, struct buf *why);
/* Appends the error code and description in the body of another response, if it has them. */
void oauth_response_put_error(struct str body, struct buf *why);

#endif
