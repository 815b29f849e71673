/*
 * call_limits.h - how many calls of the HTTP API may be in progress, and whose.
 *
 * WHY. A tail does not end by itself, and a search may take a minute. So tails, other calls and logins are
 * counted apart. Of the first two, the last places are kept for clients that have few, and then for super
 * users. A client is a principal, or an address where there are no logins.
 *
 * SPEC: docs/applications/http-api.md.
 */
#ifndef BROKER_HTTP_CALL_LIMITS_H
#define BROKER_HTTP_CALL_LIMITS_H

#include "broker/base/net/http.h"

enum {
    CALLS_PER_CLIENT_MAX = 64, /* Tails and other calls together. */
    TAILS_PER_USER_MAX = 48,   /* The user's other calls go on beside them. */

    /* Each of these holds for the node's tails, and again for its other calls. */
    CALLS_SHARED_MAX = 64, /* From here on, a client gets no more than CALLS_FEW. */
    CALLS_FEW = 4,
    CALLS_ORDINARY_MAX = 120, /* From here on, only super users get any. */
    CALLS_MAX = 128,
};

/* Counts the request until its response is complete. false: a limit is reached, and 429 was sent. */
bool call_limits_admit(struct http_conn *conn, enum http_call kind);

#endif
