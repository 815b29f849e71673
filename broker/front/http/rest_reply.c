/* rest_reply.c - the responses of the HTTP API, and its authorization; see rest.h. */
#include "broker/front/http/rest.h"

#include "broker/base/net/conn.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/catalog_errors.h"

#include <stdarg.h>
#include <stdio.h>

#define JSON "application/json"
#define EVENTS "text/event-stream"

static struct buf take_document(struct rest_call *call)
{
    struct buf text = call->out.text;
    call->out = (struct json_out){0};
    return text;
}

void rest_send_event(struct rest_call *call, const char *name)
{
    struct buf data = take_document(call), event = {0};
    if (!call->ended) {
        buf_printf(&event, "event: %s\ndata: ", name);
        buf_put(&event, data.data, data.size);
        buf_printf(&event, "\n\n");
        call->streams = true;
        call->client->stream(call->client, EVENTS, &event);
    }
    buf_free(&data);
}

size_t rest_unsent(const struct rest_call *call)
{
    return call->ended ? 0 : call->client->unsent(call->client);
}

int64_t rest_now(const struct rest_call *call)
{
    return env_now(call->admin->runtime->env);
}

void rest_reply(struct rest_call *call, int status)
{
    if (call->ended)
        return;
    verify(call->out.depth == 0);
    struct rest_client *client = rest_end(call);
    if (call->streams) {
        client->end(client);
        return;
    }
    struct buf body = take_document(call);
    if (body.size)
        buf_put_u8(&body, '\n');
    client->reply(client, status, JSON, &body);
}

void rest_put_error(struct buf *out, const char *code, struct str message)
{
    struct json_out error = {.text = *out};
    json_out_object(&error, NULL);
    json_out_object(&error, "error");
    json_out_text(&error, "code", code);
    json_out_str(&error, "message", message);
    json_out_end(&error);
    json_out_end(&error);
    *out = error.text;
}

void rest_fail(struct rest_call *call, int status, const char *code, const char *format, ...)
{
    char message[1024];
    va_list args;
    if (call->ended)
        return;
    va_start(args, format);
    (void)vsnprintf(message, sizeof message, format, args);
    va_end(args);
    struct buf unfinished = take_document(call);
    buf_free(&unfinished);
    if (call->is_for_catalog)
        catalog_put_error(&call->out.text, status, NULL, str_of(message));
    else
        rest_put_error(&call->out.text, code, str_of(message));
    if (call->streams)
        rest_send_event(call, "error");
    rest_reply(call, status);
}

static int status_of(int16_t error)
{
    switch (error) {
    case KE_TOPIC_AUTHORIZATION_FAILED:
    case KE_GROUP_AUTHORIZATION_FAILED:
    case KE_CLUSTER_AUTHORIZATION_FAILED:
    case KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    case KE_TOPIC_DELETION_DISABLED: return 403;
    case KE_UNKNOWN_TOPIC_OR_PARTITION:
    case KE_UNKNOWN_TOPIC_ID:
    case KE_GROUP_ID_NOT_FOUND:
    case KE_RESOURCE_NOT_FOUND:
    case KE_NO_REASSIGNMENT_IN_PROGRESS: return 404;
    case KE_TOPIC_ALREADY_EXISTS:
    case KE_NON_EMPTY_GROUP:
    case KE_REASSIGNMENT_IN_PROGRESS:
    case KE_REBALANCE_IN_PROGRESS:
    case KE_UNKNOWN_MEMBER_ID:
    case KE_SECURITY_DISABLED: return 409;
    case KE_MESSAGE_TOO_LARGE:
    case KE_RECORD_LIST_TOO_LARGE: return 413;
    case KE_THROTTLING_QUOTA_EXCEEDED: return 429;
    case KE_UNKNOWN_SERVER_ERROR:
    case KE_LEADER_NOT_AVAILABLE:
    case KE_NOT_LEADER_OR_FOLLOWER:
    case KE_BROKER_NOT_AVAILABLE:
    case KE_COORDINATOR_LOAD_IN_PROGRESS:
    case KE_COORDINATOR_NOT_AVAILABLE:
    case KE_NOT_COORDINATOR:
    case KE_NOT_CONTROLLER:
    case KE_NOT_ENOUGH_REPLICAS:
    case KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KE_OFFSET_NOT_AVAILABLE:
    case KE_KAFKA_STORAGE_ERROR: return 503;
    case KE_REQUEST_TIMED_OUT: return 504;
    default: return 400;
    }
}

static const char *denied_resource(int16_t error)
{
    switch (error) {
    case KE_TOPIC_AUTHORIZATION_FAILED: return "the topic";
    case KE_GROUP_AUTHORIZATION_FAILED: return "the group";
    case KE_CLUSTER_AUTHORIZATION_FAILED: return "the cluster";
    case KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED: return "the transactional id";
    default: return NULL;
    }
}

struct str rest_error_message(struct rest_call *call, int16_t error, struct str message)
{
    /* Kafka's messages for denials, such as "Topic authorization failed.", only repeat the code. */
    const char *name = kafka_error_name(error);
    bool is_bare = str_empty(message) || str_is(message, name);
    if (denied_resource(error) && (is_bare || str_contains_any_case(message, STR("authorization failed"))))
        return arena_printf(&call->arena,
                            "User:%.*s is not authorized for this operation on %s; see its ACLs",
                            STR_ARG(call->user), denied_resource(error));

    if (is_bare && error == KE_TOPIC_DELETION_DISABLED)
        return STR("topics cannot be deleted while delete.topic.enable is false");
    return is_bare ? arena_printf(&call->arena, "the broker responded with %s", name) : message;
}

bool rest_fails_with(struct rest_call *call, int16_t error, struct str message)
{
    if (error) {
        message = rest_error_message(call, error, message);
        rest_fail(call, status_of(error), kafka_error_name(error), "%.*s", STR_ARG(message));
    }
    return error != KE_NONE;
}

/* ---- authorization ---- */

bool rest_may(const struct rest_call *call, enum acl_operation operation, enum acl_resource resource,
              struct str name, bool quiet)
{
    const struct cluster_view *view = call->admin->view;
    const struct acl_who who = {&view->acl_rules, &view->image->acls, call->user, call->host, call->groups};
    if (!view->acl_rules.on || acl_may(&who, operation, resource, name))
        return true;
    if (!quiet)
        audit_event(&call->admin->server->audit, AUDIT_DENIAL, "authorization denied", call->user, call->host,
                    "request=http operation=%s resource_type=%s resource=%.*s client=cairn-http",
                    acl_operation_name(operation), acl_resource_name(resource), STR_ARG(audit_text(name)));
    return false;
}

bool rest_authorize(struct rest_call *call, enum acl_operation operation, enum acl_resource resource,
                    struct str name)
{
    if (rest_may(call, operation, resource, name, false))
        return true;
    int16_t error = resource == ACL_TOPIC   ? KE_TOPIC_AUTHORIZATION_FAILED
                    : resource == ACL_GROUP ? KE_GROUP_AUTHORIZATION_FAILED
                                            : KE_CLUSTER_AUTHORIZATION_FAILED;
    rest_fail(call, 403, kafka_error_name(error), "User:%.*s is not authorized for operation %s on %s %.*s",
              STR_ARG(call->user), acl_operation_name(operation), acl_resource_name(resource), STR_ARG(name));
    return false;
}
