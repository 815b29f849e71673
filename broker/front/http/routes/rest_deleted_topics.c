/*
 * rest_deleted_topics.c - listing, undeleting and permanently deleting topics; see rest_deleted_topics.h.
 *
 * The controller checks all rights, and leaves out of the list what the principal may not describe.
 */
#include "broker/front/http/routes/rest_deleted_topics.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/http/routes/rest_topics.h"
#include "messages.h"

#include <jansson.h>

static void ask(struct rest_call *call, int16_t key, const void *request, rest_step *next)
{
    call->state = rest_ask(call, rest_choose_broker(call->admin, CAIRN_NODE_CHECKS), key, 0, request);
    rest_then(call, next);
}

/* Like rest_fails_with(), with the statuses that fit these requests. */
static bool fails_with(struct rest_call *call, int16_t error, struct str message)
{
    if (error == KE_DUPLICATE_RESOURCE && !str_empty(message))
        rest_fail(call, 409, kafka_error_name(error), "%.*s", STR_ARG(message));
    if (error == KE_UNSUPPORTED_VERSION && !str_empty(message))
        rest_fail(call, 503, kafka_error_name(error), "%.*s", STR_ARG(message));
    return rest_fails_with(call, error, message);
}

static void put_id(struct json_out *out, const char *key, struct uuid id)
{
    char text[UUID_TEXT];
    json_out_text(out, key, uuid_is_zero(id) ? NULL : uuid_print(id, text));
}

/* An empty or zero id is an error: taken as no id, it could mean a topic that is in use. */
struct uuid rest_read_topic_id(struct rest_call *call, struct str text)
{
    struct uuid id = {0};
    if (text.size >= 0 && (!uuid_parse(text, &id) || uuid_is_zero(id)))
        rest_fail(call, 400, "INVALID_REQUEST",
                  "id must be a topic id, as /v1/topics or /v1/deleted-topics shows it");
    return id;
}

/* ---- listing ---- */

static void put_deleted(struct json_out *out, const struct describe_deleted_topics_response_topic *topic)
{
    json_out_object(out, NULL);
    json_out_str(out, "name", topic->name);
    put_id(out, "id", topic->topic_id);
    json_out_int(out, "partitions", topic->partition_count);
    json_out_int(out, "offline", topic->offline_count);
    json_out_int(out, "deletedMs", topic->deleted_ms);
    json_out_int(out, "expiresMs", topic->expires_ms);
    json_out_str(out, "user", str_empty(topic->principal) ? STR_NULL : topic->principal);
    json_out_end(out);
}

static void reply_list(struct rest_call *call)
{
    const struct describe_deleted_topics_response *response = rest_require(call, call->state);
    if (!response || fails_with(call, response->error_code, response->error_message))
        return;

    json_out_object(&call->out, NULL);
    json_out_int(&call->out, "retentionMs", response->retention_ms);
    json_out_str(&call->out, "fullDisk", str_empty(response->full_disk) ? STR_NULL : response->full_disk);
    json_out_array(&call->out, "topics");
    for (int32_t i = 0; i < response->topics.count; i++)
        put_deleted(&call->out, &response->topics.items[i]);
    json_out_end(&call->out);
    json_out_end(&call->out);

    rest_reply(call, 200);
}

static void list_deleted(struct rest_call *call)
{
    ask(call, API_DESCRIBE_DELETED_TOPICS, wire_new(&call->arena, describe_deleted_topics_request),
        reply_list);
}

/* ---- undeleting ---- */

static void reply_undeleted(struct rest_call *call)
{
    const struct alter_deleted_topic_response *response = rest_require(call, call->state);
    if (!response || fails_with(call, response->error_code, response->error_message))
        return;

    json_out_object(&call->out, NULL);
    json_out_str(&call->out, "name", response->name);
    put_id(&call->out, "id", response->topic_id);
    json_out_int(&call->out, "partitions", response->partition_count);
    put_id(&call->out, "replacedId", response->replaced_id);
    json_out_array(&call->out, "warnings");
    for (int32_t i = 0; i < response->warnings.count; i++)
        json_out_str(&call->out, NULL, response->warnings.items[i]);
    json_out_end(&call->out);
    json_out_end(&call->out);

    rest_reply(call, 200);
}

static void read_configs(struct rest_call *call, struct alter_deleted_topic_request *request)
{
    json_t *configs = rest_member(call, call->body, "configs", false);
    if (configs && (!json_is_object(configs) || json_object_size(configs) > REST_CONFIGS_MAX))
        rest_fail(call, 400, "INVALID_REQUEST",
                  "configs must be an object with retention.ms or retention.bytes, as strings");
    if (call->ended)
        return;

    wire_array(&call->arena, &request->configs, alter_deleted_topic_request_config,
               (int32_t)json_object_size(configs));
    struct alter_deleted_topic_request_config *config = request->configs.items;
    for (void *at = json_object_iter(configs); at; at = json_object_iter_next(configs, at), config++) {
        config->name = rest_key(call, at);
        config->value = rest_value_str(call, json_object_iter_value(at), "a config's value");
    }
}

static void undelete(struct rest_call *call)
{
    struct alter_deleted_topic_request request = {.action = DELETED_TOPIC_UNDELETE, .name = call->params[0]};
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "id,newName,replace,configs");

    request.topic_id = rest_read_topic_id(call, rest_member_str(call, call->body, "id", false));
    request.new_name = rest_member_str(call, call->body, "newName", false);
    request.replace = rest_member_bool(call, call->body, "replace", false);
    read_configs(call, &request);

    ask(call, API_ALTER_DELETED_TOPIC, &request, reply_undeleted);
}

/* ---- deleting permanently ---- */

static void reply_deleted(struct rest_call *call)
{
    const struct alter_deleted_topic_response *response = rest_require(call, call->state);
    if (response && !fails_with(call, response->error_code, response->error_message))
        rest_reply(call, 204);
}

void rest_delete_permanently(struct rest_call *call)
{
    struct alter_deleted_topic_request request = {.action = DELETED_TOPIC_DELETE_PERMANENTLY,
                                                  .name = call->params[0],
                                                  .topic_id =
                                                      rest_read_topic_id(call, rest_query(call, "id")),
                                                  .new_name = STR_NULL};

    ask(call, API_ALTER_DELETED_TOPIC, &request, reply_deleted);
}

const struct rest_route rest_deleted_topic_routes[] = {
    {"GET", "/v1/deleted-topics", list_deleted},
    {"POST", "/v1/deleted-topics/{topic}/undelete", undelete},
    {0},
};
