/*
 * rest_body.c - parses the JSON body of a call, and starts its handler; see rest.h.
 *
 * The largest body takes the control loop some tenths of a second, and that loop also runs the quorum. So
 * large bodies are handled one at a time, and each is followed by a pause as long as it took.
 */
#include "broker/base/schema/json_doc.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/rest.h"
#include "common/json_limit.h"

#include <jansson.h>

enum { SMALL_BODY = 16 * 1024 };

static void fail_as_too_large(struct rest_call *call)
{
    rest_fail(call, 413, "MESSAGE_TOO_LARGE", "the body has more than %d JSON values; send less at once",
              JSON_VALUES_MAX);
}

/* `line` is 0 if the body is valid JSON. */
static void fail_as_no_object(struct rest_call *call, int line, int column)
{
    if (line)
        rest_fail(call, 400, "INVALID_REQUEST", "the body is not a JSON object: error at line %d, column %d",
                  line, column);
    else
        rest_fail(call, 400, "INVALID_REQUEST", "the body must be a JSON object");
}

static void parse(struct rest_call *call, struct str text)
{
    json_error_t error;
    if (json_limit_is_exceeded(text)) {
        fail_as_too_large(call);
        return;
    }

    call->body = json_loadb(text.data, (size_t)text.size, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
    if (!json_is_object(call->body))
        fail_as_no_object(call, call->body ? 0 : error.line, error.column);
}

const struct doc *rest_read_doc(struct rest_call *call, struct arena *arena)
{
    struct doc_error error = {0};
    const struct doc *body = doc_read(call->body_text, DOC_UNIQUE_NAMES, arena, &error);
    if (doc_is(body, DOC_OBJECT))
        return body;

    if (error.fault == DOC_TOO_MANY)
        fail_as_too_large(call);
    else
        fail_as_no_object(call, str_empty(call->body_text) ? 0 : error.line, error.column);
    return NULL;
}

void rest_drop_body(struct rest_call *call)
{
    json_decref(call->body);
    call->body = NULL;
}

static void handle(struct rest_call *call)
{
    if (!str_empty(call->body_text) && !call->reads_doc)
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
