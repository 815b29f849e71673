/* rest_topics_change.c - the routes that create, delete and change a topic; see openapi/topics.json. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/rest_deleted_topics.h"
#include "broker/front/http/routes/rest_topics.h"
#include "broker/front/operations/topics.h"
#include "messages.h"

#include <jansson.h>

/* ---- creating and deleting ---- */

static void reply_created(struct rest_call *call)
{
    const struct create_topics_response *response = rest_require(call, call->state);
    if (!response || !rest_has_results(call, response->topics.count, 1))
        return;
    const struct create_topics_response_topic *topic = response->topics.items;
    if (rest_fails_with(call, topic->error_code, topic->error_message))
        return;
    json_out_object(&call->out, NULL);
    json_out_str(&call->out, "name", topic->name);
    json_out_count(&call->out, "partitions", topic->num_partitions);
    json_out_count(&call->out, "replicationFactor", topic->replication_factor);
    json_out_end(&call->out);
    rest_reply(call, 201);
}

static void read_configs(struct rest_call *call, struct create_topics_request_topic *topic)
{
    json_t *configs = rest_member(call, call->body, "configs", false);
    if (configs && (!json_is_object(configs) || json_object_size(configs) > REST_CONFIGS_MAX))
        rest_fail(call, 400, "INVALID_REQUEST", "configs must be an object with at most %d strings",
                  REST_CONFIGS_MAX);
    if (call->ended)
        return;
    wire_array(&call->arena, &topic->configs, create_topics_request_config,
               (int32_t)json_object_size(configs));
    struct create_topics_request_config *config = topic->configs.items;
    for (void *at = json_object_iter(configs); at; at = json_object_iter_next(configs, at), config++) {
        config->name = rest_key(call, at);
        config->value = rest_value_str(call, json_object_iter_value(at), "a config's value");
    }
}

void rest_create_topic(struct rest_call *call)
{
    const json_t *body = call->body;
    struct create_topics_request_topic topic = {0};
    struct create_topics_request request = {.topics = {&topic, 1}, .timeout_ms = REST_CHANGE_MS};
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "name,partitions,replicationFactor,configs,dryRun");
    topic.name = rest_member_str(call, body, "name", true);
    topic.num_partitions =
        (int32_t)rest_member_int(call, body, "partitions", (struct rest_range){1, INT32_MAX, -1});
    topic.replication_factor =
        (int16_t)rest_member_int(call, body, "replicationFactor", (struct rest_range){1, INT16_MAX, -1});
    request.validate_only = rest_member_bool(call, body, "dryRun", false);
    read_configs(call, &topic);
    call->state = rest_ask(call, REST_ANY_BROKER, API_CREATE_TOPICS, 7, &request);
    rest_then(call, reply_created);
}

static void refuse_other_id(struct rest_call *call)
{
    rest_fail(
        call, 404, "UNKNOWN_TOPIC_ID",
        "nothing was deleted: topic %.*s does not have this id; it may have been deleted, or created again",
        STR_ARG(call->params[0]));
}

static void reply_deleted(struct rest_call *call)
{
    const struct delete_topics_response *response = rest_require(call, call->state);
    if (!response || !rest_has_results(call, response->responses.count, 1))
        return;

    const struct delete_topics_response_response *result = response->responses.items;
    if (result->error_code == KE_UNKNOWN_TOPIC_ID)
        refuse_other_id(call);
    else if (!rest_fails_with(call, result->error_code, result->error_message))
        rest_reply(call, 204);
}

/* This node checks that the id belongs to the name, and the controller that its topic still exists. */
static void delete_by_id(struct rest_call *call, struct str text)
{
    struct delete_topics_request_topic wanted = {.name = STR_NULL,
                                                 .topic_id = rest_read_topic_id(call, text)};
    struct delete_topics_request request = {.topics = {&wanted, 1}, .timeout_ms = REST_CHANGE_MS};
    if (call->ended)
        return;

    const struct topic *topic = image_topic(call->admin->view->image, call->params[0]);
    if (!topic || !uuid_eq(topic->id, wanted.topic_id)) {
        refuse_other_id(call);
        return;
    }

    call->state = rest_ask(call, REST_ANY_BROKER, API_DELETE_TOPICS, 6, &request);
    rest_then(call, reply_deleted);
}

/* ACLs come first, so that an attempt without the right is audited as any other. */
static bool refuses_internal(struct rest_call *call, const char *what)
{
    struct str topic = call->params[0];
    const char *objection = topic_deletion_objection(topic);
    if (!objection)
        return false;

    if (rest_may(call, ACL_DELETE, ACL_CLUSTER, ACL_CLUSTER_NAME, true) ||
        rest_authorize(call, ACL_DELETE, ACL_TOPIC, topic))
        rest_fails_with(
            call, KE_INVALID_TOPIC_EXCEPTION,
            arena_printf(&call->arena, "cannot delete %s %.*s: %s", what, STR_ARG(topic), objection));
    return true;
}

void rest_delete_topic(struct rest_call *call)
{
    struct delete_topics_request request = {.topic_names = {call->params, 1}, .timeout_ms = REST_CHANGE_MS};
    rest_allow_parameters(call, "permanent,id");
    bool is_permanent = rest_query_bool(call, "permanent", false);
    struct str id = rest_query(call, "id");
    if (refuses_internal(call, "topic"))
        return;

    if (is_permanent) {
        rest_delete_permanently(call);
        return;
    }
    if (id.size >= 0) {
        delete_by_id(call, id);
        return;
    }

    call->state = rest_ask(call, REST_ANY_BROKER, API_DELETE_TOPICS, 5, &request);
    rest_then(call, reply_deleted);
}

/* ---- more partitions ---- */

static void reply_partitions(struct rest_call *call)
{
    const struct create_partitions_response *response = rest_require(call, call->state);
    if (!response || !rest_has_results(call, response->results.count, 1) ||
        rest_fails_with(call, response->results.items->error_code, response->results.items->error_message))
        return;
    json_out_object(&call->out, NULL);
    json_out_str(&call->out, "name", call->params[0]);
    json_out_int(&call->out, "partitions", json_integer_value(json_object_get(call->body, "count")));
    json_out_end(&call->out);
    rest_reply(call, 200);
}

void rest_add_partitions(struct rest_call *call)
{
    struct create_partitions_request_topic topic = {.name = call->params[0], .assignments.count = -1};
    struct create_partitions_request request = {.topics = {&topic, 1}, .timeout_ms = REST_CHANGE_MS};
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "count,dryRun");
    topic.count = (int32_t)rest_value_int(call, rest_member(call, call->body, "count", true), "count",
                                          (struct rest_range){1, INT32_MAX, 1});
    request.validate_only = rest_member_bool(call, call->body, "dryRun", false);
    call->state = rest_ask(call, REST_ANY_BROKER, API_CREATE_PARTITIONS, 3, &request);
    rest_then(call, reply_partitions);
}

/* ---- what is done to some of a topic's partitions ---- */

/* For each partition: does the body name it? All if it names none. NULL: the call has ended. */
static bool *read_partitions(struct rest_call *call, const struct topic *topic)
{
    const json_t *list = rest_member_array(call, call->body, "partitions", REST_PARTITIONS_MAX);
    bool *named = arena_alloc(&call->arena, (size_t)topic->partition_count);
    memset(named, !list, (size_t)topic->partition_count);
    for (size_t i = 0; i < json_array_size(list) && !call->ended; i++) {
        int64_t index = rest_value_int(call, json_array_get(list, i), "a partition",
                                       (struct rest_range){0, INT32_MAX, 0});
        if (index < topic->partition_count)
            named[index] = true;
        else
            rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "topic %s has no partition %lld", topic->name,
                      (long long)index);
    }
    return call->ended ? NULL : named;
}

static void reply_elected(struct rest_call *call)
{
    const struct elect_leaders_response *response = rest_require(call, call->state);
    if (!response || rest_fails_with(call, response->error_code, STR_NULL) ||
        !rest_has_results(call, response->replica_election_results.count, 1))
        return;
    const struct elect_leaders_response_replica_election_result *topic =
        response->replica_election_results.items;
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "partitions");
    for (int32_t i = 0; i < topic->partition_result.count; i++) {
        const struct elect_leaders_response_partition_result *result = &topic->partition_result.items[i];
        json_out_object(&call->out, NULL);
        json_out_int(&call->out, "partition", result->partition_id);
        json_out_bool(&call->out, "elected", !result->error_code);
        if (!result->error_code && !str_empty(result->error_message))
            json_out_str(&call->out, "loss", result->error_message);
        rest_put_result(
            call, (int16_t)(result->error_code == KE_ELECTION_NOT_NEEDED ? KE_NONE : result->error_code),
            result->error_message);
        json_out_end(&call->out);
    }
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

void rest_elect_leaders(struct rest_call *call)
{
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "type,partitions");
    struct str type = rest_member_str(call, call->body, "type", false);
    if (type.size >= 0 && !str_is(type, "preferred") && !str_is(type, "unclean"))
        rest_fail(call, 400, "INVALID_REQUEST", "type must be preferred or unclean");
    if (call->ended || !rest_authorize(call, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;
    const struct topic *topic = rest_existing_topic(call, call->params[0]);
    const bool *named = topic ? read_partitions(call, topic) : NULL;
    if (!named)
        return;
    struct elect_leaders_request_topic_partition asked = {.topic = call->params[0]};
    struct elect_leaders_request request = {.election_type = (int8_t)str_is(type, "unclean"),
                                            .topic_partitions = {&asked, 1},
                                            .timeout_ms = REST_CHANGE_MS};
    asked.partitions.items = arena_alloc(&call->arena, (size_t)topic->partition_count * sizeof(int32_t));
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (named[i])
            asked.partitions.items[asked.partitions.count++] = i;
    call->state = rest_ask(call, REST_ANY_BROKER, API_ELECT_LEADERS, 2, &request);
    rest_then(call, reply_elected);
}

enum { RETRY_MS = 100, RETRY_FOR_MS = 1000 }; /* While a partition changes its leader. */

struct deletion {
    struct uuid topic_id;
    int32_t partition_count;
    int64_t offset, retry_until_ms;
    const bool *named;
    struct delete_records_response_partition *results; /* By partition. */
    const struct rest_answer **answers;
    size_t answer_count;
};

static void take_deleted(struct deletion *deletion, const struct delete_records_response *response)
{
    for (int32_t t = 0; response && t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct delete_records_response_partition *result =
                &response->topics.items[t].partitions.items[p];
            if (result->partition_index >= 0 && result->partition_index < deletion->partition_count)
                deletion->results[result->partition_index] = *result;
        }
}

static struct str explain_deletion(int16_t error)
{
    switch (error) {
    case KE_OFFSET_OUT_OF_RANGE: return STR("the offset is beyond the partition's high watermark");
    case KE_POLICY_VIOLATION:
        return STR("the topic's cleanup.policy or its mirror does not allow deleting records");
    case KE_LEADER_NOT_AVAILABLE: return STR("the partition's leader is down or did not respond; try again");
    default: return STR_NULL;
    }
}

static void reply_records_deleted(struct rest_call *call)
{
    const struct deletion *deletion = call->state;
    int16_t first_error = KE_NONE;
    bool any_deleted = false;
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "partitions");
    for (int32_t i = 0; i < deletion->partition_count; i++) {
        const struct delete_records_response_partition *result = &deletion->results[i];
        if (!deletion->named[i])
            continue;
        any_deleted |= !result->error_code;
        if (!first_error)
            first_error = result->error_code;
        json_out_object(&call->out, NULL);
        json_out_int(&call->out, "partition", i);
        json_out_count(&call->out, "startOffset", result->error_code ? -1 : result->low_watermark);
        rest_put_result(call, result->error_code, explain_deletion(result->error_code));
        json_out_end(&call->out);
    }
    json_out_end(&call->out);
    json_out_end(&call->out);
    if (any_deleted || !rest_fails_with(call, first_error, explain_deletion(first_error)))
        rest_reply(call, 200);
}

static bool lacks_leader(const struct deletion *deletion, int32_t partition)
{
    int16_t error = deletion->results[partition].error_code;
    return deletion->named[partition] &&
           (error == KE_LEADER_NOT_AVAILABLE || error == KE_NOT_LEADER_OR_FOLLOWER);
}

static rest_step ask_leaders;

static void on_records_deleted(struct rest_call *call)
{
    struct deletion *deletion = call->state;
    bool again = false;
    for (size_t a = 0; a < deletion->answer_count; a++)
        take_deleted(deletion, deletion->answers[a]->response);
    for (int32_t i = 0; i < deletion->partition_count; i++)
        again |= lacks_leader(deletion, i);
    if (again && env_now(call->admin->runtime->env) < deletion->retry_until_ms)
        rest_then_after(call, RETRY_MS, ask_leaders);
    else
        reply_records_deleted(call);
}

static void ask_leaders(struct rest_call *call)
{
    struct deletion *deletion = call->state;
    const struct image *image = call->admin->view->image;
    const struct topic *topic = image_visible_topic(image, deletion->topic_id);
    const struct image_broker *broker;
    struct delete_records_request_topic asked = {.name = call->params[0]};
    struct delete_records_request request = {.topics = {&asked, 1}, .timeout_ms = REST_CHANGE_MS};
    if (!topic) {
        rest_fails_with(call, KE_UNKNOWN_TOPIC_OR_PARTITION, STR("the topic was deleted"));
        return;
    }
    wire_array(&call->arena, &asked.partitions, delete_records_request_partition, deletion->partition_count);
    deletion->answers = arena_alloc(&call->arena, image->brokers.count * sizeof(void *));
    deletion->answer_count = 0;
    for (int32_t i = 0; i < deletion->partition_count; i++)
        if (lacks_leader(deletion, i))
            rest_require_quota(call, topic->partitions[i].leader);
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        asked.partitions.count = 0;
        for (int32_t i = 0; i < deletion->partition_count; i++)
            if (lacks_leader(deletion, i) && topic->partitions[i].leader == broker->info.id)
                asked.partitions.items[asked.partitions.count++] =
                    (struct delete_records_request_partition){i, deletion->offset};
        if (asked.partitions.count > 0)
            deletion->answers[deletion->answer_count++] =
                rest_ask(call, broker->info.id, API_DELETE_RECORDS, 2, &request);
    }
    rest_then(call, on_records_deleted);
}

void rest_delete_records(struct rest_call *call)
{
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "offset,partitions");
    int64_t offset = rest_value_int(call, rest_member(call, call->body, "offset", true), "offset",
                                    (struct rest_range){-1, INT64_MAX, 0});
    if (refuses_internal(call, "records of topic"))
        return;
    const struct topic *topic = rest_topic_for(call, ACL_DELETE, call->params[0]);
    const bool *named = topic ? read_partitions(call, topic) : NULL;
    if (!named)
        return;
    struct deletion *deletion = arena_alloc(&call->arena, sizeof *deletion);
    *deletion = (struct deletion){.topic_id = topic->id,
                                  .partition_count = topic->partition_count,
                                  .offset = offset,
                                  .retry_until_ms = env_now(call->admin->runtime->env) + RETRY_FOR_MS,
                                  .named = named};
    deletion->results = arena_alloc(&call->arena, (size_t)topic->partition_count * sizeof *deletion->results);
    for (int32_t i = 0; i < topic->partition_count; i++)
        deletion->results[i] = (struct delete_records_response_partition){i, -1, KE_LEADER_NOT_AVAILABLE};
    call->state = deletion;
    ask_leaders(call);
}
