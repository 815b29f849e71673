/*
 * rest_body.c - parses the JSON body of a call, and starts its handler; see rest.h.
 *
 * The largest body takes the control loop some tenths of a second, and that loop also runs the quorum. So
 * large bodies are handled one at a time, and each is followed by a pause as long as it took.
 */
#include "broker/front/http/admin.h"
#include "broker/front/http/rest.h"
#include "common/json_limit.h"

#include <jansson.h>

enum { SMALL_BODY = 16 * 1024 };

static void parse(struct rest_call *call, struct str text)
{
    json_error_t error;
    if (json_limit_is_exceeded(text)) {
        rest_fail(call, 413, "MESSAGE_TOO_LARGE", "the body has more than %d JSON values; send less at once",
                  JSON_VALUES_MAX);
        return;
    }
    call->body = json_loadb(text.data, (size_t)text.size, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
    if (!call->body)
        rest_fail(call, 400, "INVALID_REQUEST", "the body is not a JSON object: error at line %d, column %d",
                  error.line, error.column);
    else if (!json_is_object(call->body))
        rest_fail(call, 400, "INVALID_REQUEST", "the body must be a JSON object");
}

void rest_drop_body(struct rest_call *call)
{
    json_decref(call->body);
    call->body = NULL;
}

static void handle(struct rest_call *call)
{
    if (!str_empty(call->body_text))
        parse(call, call->body_text);
    if (!call->ended)
        call->handler(call);
    if (call->ended) /* Or the rejected bodies of one iteration would add up. */
        rest_drop_body(call);
}

void rest_start(struct rest_call *call)
{
    struct env *env = call->admin->runtime->env;
    struct rest *rest = call->rest;
    int64_t begin_ms = env_now(env);
    if (call->body_text.size <= SMALL_BODY) {
        handle(call);
    } else if (begin_ms < rest->pause_end_ms) {
        rest_then_after(call, rest->pause_end_ms - begin_ms, rest_start);
    } else {
        handle(call);
        int64_t end_ms = env_now(env);
        rest->pause_end_ms = end_ms + (end_ms - begin_ms) + 1;
    }
}
