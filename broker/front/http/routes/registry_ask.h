/*
 * registry_ask.h - a call of the schema registry's REST API, sent by a route as its principal.
 *
 * It travels in a SchemaRegistry request, so the registry applies the ACLs and writes the audit lines.
 */
#ifndef BROKER_HTTP_ROUTES_REGISTRY_ASK_H
#define BROKER_HTTP_ROUTES_REGISTRY_ASK_H

#include "broker/front/http/rest.h"

/* As rest_ask(). `target` is a percent-encoded path with its query. */
const struct rest_answer *registry_ask(struct rest_call *call, const char *method, struct str target,
                                       struct str body);

enum registry_reply {
    REGISTRY_REPLY_OK,
    REGISTRY_REPLY_REJECTED, /* The registry responded with a status of 400 to 499. */
    REGISTRY_REPLY_FAILED,   /* It responded with another status. The call may succeed later. */
    REGISTRY_REPLY_MISSING,  /* The broker did not respond, or responded with an error code. */
    REGISTRY_REPLY_ABSENT,   /* The broker has no registry. */
};

enum registry_reply registry_reply_of(const struct rest_answer *answer);

/* Returns the JSON of a successful response, which the caller frees. NULL: the call has ended. */
struct json_t *registry_require(struct rest_call *call, const struct rest_answer *answer);

/* Ends the call with this API's form of the error. The reply must not be REGISTRY_REPLY_OK. */
void registry_fail(struct rest_call *call, const struct rest_answer *answer);

#endif
