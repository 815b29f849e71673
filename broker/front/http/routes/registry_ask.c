/* registry_ask.c - see registry_ask.h. */
#include "broker/front/http/routes/registry_ask.h"

#include "broker/base/metadata/levels.h"
#include "broker/front/http/admin.h"
#include "messages.h"

#include <jansson.h>

enum { STATUS_NOT_ENABLED = 501 };

/* The registry's own error codes, and the names that this API gives them. */
static const struct {
    int registry_code, status;
    const char *code;
} errors[] = {
    {40401, 404, "SUBJECT_NOT_FOUND"},       {40402, 404, "VERSION_NOT_FOUND"},
    {40403, 404, "SCHEMA_NOT_FOUND"},        {40404, 404, "SUBJECT_NOT_FOUND"},
    {40405, 409, "NOT_SOFT_DELETED"},        {40406, 404, "VERSION_NOT_FOUND"},
    {40407, 409, "NOT_SOFT_DELETED"},        {40901, 409, "INCOMPATIBLE_SCHEMA"},
    {409, 409, "INCOMPATIBLE_SCHEMA"},       {42201, 400, "INVALID_SCHEMA"},
    {42205, 409, "OPERATION_NOT_PERMITTED"}, {42206, 409, "REFERENCE_EXISTS"},
    {42209, 413, "MESSAGE_TOO_LARGE"},
};

const struct rest_answer *registry_ask(struct rest_call *call, const char *method, struct str target,
                                       struct str body)
{
    if (target.size > INT16_MAX)
        rest_fail(call, 400, "INVALID_REQUEST", "the subject is too long");

    /* The registry gives up first, because it can say what it was waiting for. */
    const struct schema_registry_request request = {
        .method = str_of(method),
        .target = target,
        .body = {(const uint8_t *)body.data, body.size},
        .timeout_ms = (int32_t)(call->timeout_ms * 2 / 3),
    };
    return rest_ask(call, rest_choose_broker(call->admin, CAIRN_SCHEMAS), API_SCHEMA_REGISTRY, 0, &request);
}

enum registry_reply registry_reply_of(const struct rest_answer *answer)
{
    const struct schema_registry_response *response = answer->response;
    if (!response || response->error_code)
        return REGISTRY_REPLY_MISSING;

    if (response->status == STATUS_NOT_ENABLED)
        return REGISTRY_REPLY_ABSENT;
    if (response->status / 100 == 2)
        return REGISTRY_REPLY_OK;
    return response->status / 100 == 4 ? REGISTRY_REPLY_REJECTED : REGISTRY_REPLY_FAILED;
}

static json_t *parse_body(const struct schema_registry_response *response)
{
    if (response->body.size <= 0)
        return NULL;
    return json_loadb((const char *)response->body.data, (size_t)response->body.size,
                      JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
}

static void fail_by_status(struct rest_call *call, int status, const char *message)
{
    if (status == 401 || status == 403)
        rest_fail(call, 403, "SUBJECT_AUTHORIZATION_FAILED", "%s", message);
    else if (status == 404)
        rest_fail(call, 404, "RESOURCE_NOT_FOUND", "%s", message);
    else if (status == 413)
        rest_fail(call, 413, "MESSAGE_TOO_LARGE", "%s", message);
    else if (status == 429)
        rest_fail(call, 429, "THROTTLING_QUOTA_EXCEEDED", "%s", message);
    else if (status / 100 == 4)
        rest_fail(call, 400, "INVALID_REQUEST", "%s", message);
    else
        rest_fail(call, 503, "SCHEMA_REGISTRY_NOT_AVAILABLE", "%s", message);
}

void registry_fail(struct rest_call *call, const struct rest_answer *answer)
{
    enum registry_reply reply = registry_reply_of(answer);
    verify(reply != REGISTRY_REPLY_OK);
    if (reply == REGISTRY_REPLY_ABSENT) {
        rest_fail(call, 409, "NO_SCHEMA_REGISTRY",
                  "broker %d has no schema registry; set schema.registry.listeners on the brokers",
                  answer->broker);
        return;
    }

    const struct schema_registry_response *response = rest_require(call, answer);
    if (!response || rest_fails_with(call, response->error_code, STR_NULL))
        return;

    json_t *body = parse_body(response);
    const char *message = json_string_value(json_object_get(body, "message"));
    json_int_t registry_code = json_integer_value(json_object_get(body, "error_code"));
    if (!message)
        message = "the schema registry gave no reason";

    for (size_t i = 0; i < countof(errors); i++)
        if (errors[i].registry_code == registry_code)
            rest_fail(call, errors[i].status, errors[i].code, "%s", message);
    fail_by_status(call, response->status, message);
    json_decref(body);
}

json_t *registry_require(struct rest_call *call, const struct rest_answer *answer)
{
    if (call->ended)
        return NULL;
    if (registry_reply_of(answer) != REGISTRY_REPLY_OK) {
        registry_fail(call, answer);
        return NULL;
    }

    json_t *body = parse_body(answer->response);
    if (!body)
        rest_fail(call, 503, "UNKNOWN_SERVER_ERROR", "the schema registry's response is not JSON");
    return body;
}
