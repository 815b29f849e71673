/*
 * rest_reassignments.c - lists, starts and cancels reassignments; see openapi/topics.json.
 *
 * AlterPartitionReassignments cannot validate only. So a plan is checked against this node's metadata first,
 * as a whole, and a dry run ends there.
 */
#include "broker/base/metadata/cordons.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/http/routes/rest_topics.h"
#include "messages.h"

#include <jansson.h>

struct move {
    struct str topic;
    int32_t partition;
    struct id_list current, target; /* An empty target cancels. */
};

struct plan {
    struct move *moves;
    int32_t count;
    bool dry_run;
    const struct rest_answer *answer;
};

static void reply_list(struct rest_call *call)
{
    const struct list_partition_reassignments_response *response = rest_require(call, call->state);
    struct json_out *out = &call->out;
    if (!response || rest_fails_with(call, response->error_code, response->error_message))
        return;
    json_out_object(out, NULL);
    json_out_array(out, "reassignments");
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct list_partition_reassignments_response_partition *found =
                &response->topics.items[t].partitions.items[p];
            json_out_object(out, NULL);
            json_out_str(out, "topic", response->topics.items[t].name);
            json_out_int(out, "partition", found->partition_index);
            json_out_ints(out, "replicas", found->replicas.items, found->replicas.count);
            json_out_ints(out, "adding", found->adding_replicas.items, found->adding_replicas.count);
            json_out_ints(out, "removing", found->removing_replicas.items, found->removing_replicas.count);
            json_out_end(out);
        }
    json_out_end(out);
    json_out_end(out);
    rest_reply(call, 200);
}

static void list_reassignments(struct rest_call *call)
{
    struct list_partition_reassignments_request request = {.timeout_ms = REST_CHANGE_MS, .topics.count = -1};
    call->state = rest_ask(call, REST_ANY_BROKER, API_LIST_PARTITION_REASSIGNMENTS, 0, &request);
    rest_then(call, reply_list);
}

/* ---- carrying out a plan ---- */

static void put_difference(struct json_out *out, const char *key, struct id_list ids,
                           const struct id_list *without)
{
    for (int32_t i = 0; i < without->count; i++)
        ids_remove(&ids, without->ids[i]);
    json_out_ints(out, key, ids.ids, ids.count);
}

static void put_warnings(struct rest_call *call, const struct move *move)
{
    const struct cluster_view *view = call->admin->view;
    int32_t factor = move->target.count;
    int32_t min_isr = min_isr_for(min_isr_config(&view->settings, move->topic), factor);

    json_out_array(&call->out, "warnings");
    if (factor < move->current.count && factor < min_isr)
        json_out_str(&call->out, NULL,
                     arena_printf(&call->arena,
                                  "Topic %.*s has min.insync.replicas=%d, which a replication factor of %d "
                                  "cannot meet. Lower that config first.",
                                  STR_ARG(move->topic), min_isr, factor));
    else if (factor < move->current.count && factor == 1)
        json_out_text(&call->out, NULL, "With one replica, the loss of a disk loses records.");

    for (int32_t i = 0; i < factor; i++)
        if (!image_broker_alive(view->image, move->target.ids[i]))
            json_out_str(&call->out, NULL,
                         arena_printf(&call->arena,
                                      "Broker %d is down. The reassignment may not finish until it is back.",
                                      move->target.ids[i]));
    json_out_end(&call->out);
}

static void put_move(struct rest_call *call, const struct move *move)
{
    struct json_out *out = &call->out;
    json_out_str(out, "topic", move->topic);
    json_out_int(out, "partition", move->partition);
    if (move->target.count == 0)
        return;
    json_out_ints(out, "current", move->current.ids, move->current.count);
    json_out_ints(out, "replicas", move->target.ids, move->target.count);
    put_difference(out, "adding", move->target, &move->current);
    put_difference(out, "removing", move->current, &move->target);
    put_warnings(call, move);
}

static void reply_plan(struct rest_call *call)
{
    const struct plan *plan = call->state;
    const struct alter_partition_reassignments_response *response =
        plan->dry_run ? NULL : rest_require(call, plan->answer);
    if (call->ended || (response && (rest_fails_with(call, response->error_code, response->error_message) ||
                                     !rest_has_results(call, response->responses.count, plan->count))))
        return;
    json_out_object(&call->out, NULL);
    if (plan->moves[0].target.count > 0)
        json_out_bool(&call->out, "dryRun", plan->dry_run);
    json_out_array(&call->out, "partitions");
    for (int32_t i = 0; i < plan->count; i++) {
        const struct alter_partition_reassignments_response_partition *result =
            response && response->responses.items[i].partitions.count > 0
                ? response->responses.items[i].partitions.items
                : &(struct alter_partition_reassignments_response_partition){0};
        json_out_object(&call->out, NULL);
        put_move(call, &plan->moves[i]);
        rest_put_result(call, result->error_code, result->error_message);
        json_out_end(&call->out);
    }
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

/* Each move is a topic of the request, so that the results are in the order of the plan. */
static void carry_out(struct rest_call *call, struct plan *plan)
{
    struct alter_partition_reassignments_request request = {.timeout_ms = REST_CHANGE_MS,
                                                            .allow_replication_factor_change = true};
    wire_array(&call->arena, &request.topics, alter_partition_reassignments_request_topic, plan->count);
    for (int32_t i = 0; i < plan->count; i++) {
        struct move *move = &plan->moves[i];
        struct alter_partition_reassignments_request_topic *topic = &request.topics.items[i];
        topic->name = move->topic;
        wire_array(&call->arena, &topic->partitions, alter_partition_reassignments_request_partition, 1);
        *topic->partitions.items = (struct alter_partition_reassignments_request_partition){
            move->partition, {move->target.ids, move->target.count ? move->target.count : -1}};
    }
    if (!plan->dry_run)
        plan->answer = rest_ask(call, REST_ANY_BROKER, API_ALTER_PARTITION_REASSIGNMENTS, 0, &request);
    call->state = plan;
    rest_then(call, reply_plan);
}

static struct plan *new_plan(struct rest_call *call, size_t most)
{
    struct plan *plan = arena_zalloc(&call->arena, sizeof *plan);
    plan->moves = arena_zalloc(&call->arena, most * sizeof *plan->moves);
    return plan;
}

/* ---- starting ---- */

static void read_target(struct rest_call *call, const json_t *item, struct id_list *target)
{
    const json_t *replicas = rest_member(call, item, "replicas", true)
                                 ? rest_member_array(call, item, "replicas", REPLICAS_MAX)
                                 : NULL;
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        int32_t id = (int32_t)rest_value_int(call, json_array_get(replicas, i), "a replica",
                                             (struct rest_range){0, INT32_MAX, 0});
        if (ids_has(target, id))
            rest_fail(call, 400, "INVALID_REPLICA_ASSIGNMENT", "broker %d is listed twice for a partition",
                      id);
        else if (!image_broker(call->admin->view->image, id))
            rest_fail(call, 400, "INVALID_REPLICA_ASSIGNMENT", "broker %d is not registered", id);
        ids_add(target, id);
    }
}

static void check_cordons(struct rest_call *call, const struct move *move)
{
    for (int32_t i = 0; i < move->target.count && !call->ended; i++) {
        int32_t id = move->target.ids[i];
        const char *why = cordon_refusal(call->admin->view->image, id, &call->arena);
        if (why && !ids_has(&move->current, id))
            rest_fail(call, 400, "INVALID_REPLICA_ASSIGNMENT", "%s", why);
    }
}

static void read_move(struct rest_call *call, json_t *item, struct map *seen, struct move *move)
{
    rest_allow_members(call, item, "topic,partition,replicas");
    move->topic = rest_member_str(call, item, "topic", true);
    move->partition = (int32_t)rest_value_int(call, rest_member(call, item, "partition", true), "partition",
                                              (struct rest_range){0, INT32_MAX, 0});
    read_target(call, item, &move->target);
    const struct topic *topic = call->ended ? NULL : rest_existing_topic(call, move->topic);
    const struct meta_partition *partition = topic_partition(topic, move->partition);
    if (!partition)
        rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "topic %.*s has no partition %d",
                  STR_ARG(move->topic), move->partition);
    else if (topic_partition_again(seen, topic, move->partition))
        rest_fail(call, 400, "INVALID_REQUEST", "partition %d of topic %.*s is listed twice", move->partition,
                  STR_ARG(move->topic));
    else
        move->current = partition->replicas;
    check_cordons(call, move);
}

static void start_reassignments(struct rest_call *call)
{
    struct map seen = {0};
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "partitions,dryRun");
    rest_member(call, call->body, "partitions", true);
    const json_t *items = rest_member_array(call, call->body, "partitions", REST_PARTITIONS_MAX);
    bool dry_run = rest_member_bool(call, call->body, "dryRun", false);
    if (call->ended || !rest_authorize(call, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;
    struct plan *plan = new_plan(call, json_array_size(items));
    plan->dry_run = dry_run;
    for (size_t i = 0; i < json_array_size(items) && !call->ended; i++)
        read_move(call, json_array_get(items, i), &seen, &plan->moves[plan->count++]);
    map_free(&seen);
    if (!call->ended)
        carry_out(call, plan);
}

/* ---- cancelling ---- */

static void cancel_reassignments(struct rest_call *call)
{
    struct str name = rest_query(call, "topic");
    int64_t only = rest_query_int(call, "partition", (struct rest_range){0, INT32_MAX, -1});
    rest_allow_parameters(call, "topic,partition");
    if (str_empty(name))
        rest_fail(call, 400, "INVALID_REQUEST", "the parameter topic is required");
    if (call->ended || !rest_authorize(call, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;
    const struct topic *topic = rest_existing_topic(call, name);
    if (!topic)
        return;
    struct plan *plan = new_plan(call, (size_t)topic->partition_count);
    for (int32_t i = 0; i < topic->partition_count; i++)
        if ((only < 0 || only == i) &&
            topic->partitions[i].adding.count + topic->partitions[i].removing.count > 0)
            plan->moves[plan->count++] = (struct move){.topic = name, .partition = i};
    if (plan->count == 0)
        rest_fail(call, 404, "NO_REASSIGNMENT_IN_PROGRESS",
                  "no such partition of topic %.*s is being reassigned", STR_ARG(name));
    else
        carry_out(call, plan);
}

const struct rest_route rest_reassignment_routes[] = {
    {"GET", "/v1/reassignments", list_reassignments},
    {"POST", "/v1/reassignments", start_reassignments},
    {"DELETE", "/v1/reassignments", cancel_reassignments},
    {0},
};
