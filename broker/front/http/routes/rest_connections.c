/* rest_connections.c - lists and closes the connections of Kafka clients; see openapi/connections.json. */
#include "broker/base/metadata/levels.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/operations/connections.h"

#define FILTERS "id,user,clientId,address,listener,group,topic,broker"

struct connections_call {
    struct connections connections;
    size_t answer_count;
    const struct rest_answer *answers[];
};

/* ---- responses ---- */

static void put_traffic(struct json_out *out, const char *key, const int64_t *counters)
{
    static const char *const names[CONNECTION_COUNTERS] = {"requests", "producedBytes", "producedBatches",
                                                           "fetchedBytes", "throttledMs"};

    json_out_object(out, key);
    for (int i = 0; i < CONNECTION_COUNTERS; i++)
        json_out_int(out, names[i], counters[i]);
    json_out_end(out);
}

static void put_details(struct json_out *out, const connection_row *row)
{
    json_out_str(out, "id", row->id);
    json_out_count(out, "broker", row->broker_id);
    json_out_str(out, "listener", row->listener);
    json_out_count(out, "port", row->port);
    json_out_str(out, "mechanism", row->mechanism);
    json_out_count(out, "openedMs", row->opened_ms);
    json_out_count(out, "loginExpiresMs", row->login_expires_ms);
    if (row->has_acks)
        json_out_int(out, "acks", row->acks);
    else
        json_out_text(out, "acks", NULL);
    json_out_str(out, "rack", row->rack);
    json_out_str(out, "group", row->group_id);
    json_out_str(out, "transactionalId", row->transactional_id);

    json_out_array(out, "topics");
    for (int32_t i = 0; i < row->topics.count; i++) {
        json_out_object(out, NULL);
        json_out_str(out, "name", row->topics.items[i].name);
        json_out_bool(out, "written", row->topics.items[i].is_written);
        json_out_bool(out, "read", row->topics.items[i].is_read);
        json_out_end(out);
    }
    json_out_end(out);

    json_out_text(out, "lastError", row->last_error ? kafka_error_name(row->last_error) : NULL);
    json_out_str(out, "lastErrorApi", row->last_error_api);
    json_out_count(out, "lastErrorMs", row->last_error_ms);
    json_out_count(out, "closedMs", row->closed_ms);
    json_out_str(out, "closeReason", row->close_reason);
}

static void put_rows(struct json_out *out, const struct connection_list *list)
{
    json_out_array(out, "connections");
    for (size_t i = 0; i < list->rows.count; i++) {
        const connection_row *row = list->rows.items[i];
        json_out_object(out, NULL);
        json_out_int(out, "count", row->connection_count);
        json_out_str(out, "user", row->user);
        json_out_str(out, "address", row->address);
        json_out_str(out, "clientId", row->client_id);
        json_out_str(out, "software", row->software);
        json_out_str(out, "softwareVersion", row->software_version);
        json_out_int(out, "idleMs", row->idle_ms);
        put_traffic(out, "total", row->total.items);
        put_traffic(out, "lastMinute", row->last_minute.items);
        put_details(out, row);
        json_out_end(out);
    }
    json_out_end(out);
}

static void reply(struct rest_call *call)
{
    struct connections_call *state = call->state;
    struct connections *result = &state->connections;
    struct json_out *out = &call->out;

    for (size_t i = 0; i < state->answer_count; i++) {
        const struct rest_answer *answer = state->answers[i];
        if (answer->response)
            connections_take(result, answer->broker, answer->response);
        else
            connections_note_absent(result, answer->broker, BROKER_IS_SILENT);
    }
    if (rest_fails_with(call, result->denial, result->denial_message))
        return;

    connections_finish(result);
    json_out_object(out, NULL);
    json_out_int(out, "matched", result->matched);
    json_out_array(out, "problems");
    for (size_t i = 0; i < result->problems.count; i++) {
        json_out_object(out, NULL);
        json_out_int(out, "broker", result->problems.items[i].broker);
        json_out_str(out, "message", result->problems.items[i].message);
        json_out_end(out);
    }
    json_out_end(out);

    if (result->action == CONNECTIONS_LIST)
        put_rows(out, &result->list);
    json_out_end(out);
    rest_reply(call, 200);
}

/* ---- requests ---- */

static struct str text_of(struct rest_call *call, bool in_body, const char *name)
{
    return in_body ? rest_member_str(call, call->body, name, false) : rest_query(call, name);
}

static struct connection_filter *read_filter(struct rest_call *call, bool in_body)
{
    const struct rest_range brokers = {0, INT32_MAX, -1};
    struct connection_filter *filter = wire_new(&call->arena, connection_filter);
    struct str *items = arena_alloc(&call->arena, 2 * sizeof *items);

    filter->user = text_of(call, in_body, "user");
    filter->client_id = text_of(call, in_body, "clientId");
    filter->address = text_of(call, in_body, "address");
    filter->listener = text_of(call, in_body, "listener");
    filter->group_id = text_of(call, in_body, "group");
    filter->broker_id = (int32_t)(in_body ? rest_member_int(call, call->body, "broker", brokers)
                                          : rest_query_int(call, "broker", brokers));

    items[0] = text_of(call, in_body, "id");
    filter->ids.items = &items[0];
    filter->ids.count = items[0].size >= 0;
    items[1] = text_of(call, in_body, "topic");
    filter->topics.items = &items[1];
    filter->topics.count = items[1].size >= 0;
    return filter;
}

static void free_result(struct rest_call *call)
{
    connections_clear(&((struct connections_call *)call->state)->connections);
}

static void ask_brokers(struct rest_call *call, const struct connections *query)
{
    const struct map *brokers = &call->admin->view->image->brokers;
    const struct image_broker *broker = NULL;
    bool closes = query->action != CONNECTIONS_LIST;
    const char *fault = connection_filter_check(query->filter, closes);
    if (fault)
        rest_fail(call, 400, "INVALID_REQUEST", "%s", fault);
    if (call->ended ||
        !rest_authorize(call, closes ? ACL_ALTER : ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;

    struct connections_call *state =
        arena_zalloc(&call->arena, sizeof *state + brokers->count * sizeof(void *));
    struct connections *self = &state->connections;
    *self = *query;
    call->state = state;
    call->on_free = free_result;
    call->timeout_ms = CONNECTION_CALL_MS;
    for (size_t at = 0; closes && map_next(brokers, &at, &broker);)
        rest_require_quota(call, broker->info.id);

    const void *request = connections_request(self);
    for (size_t at = 0; map_next(brokers, &at, &broker);) {
        int32_t id = broker->info.id;
        if (!connections_concern(self, id))
            continue;

        if (broker->info.fenced)
            connections_note_absent(self, id, BROKER_IS_FENCED);
        else if (!broker_supports_level(&broker->info, CAIRN_CONNECTIONS))
            connections_note_absent(self, id, BROKER_IS_OLDER);
        else
            state->answers[state->answer_count++] = rest_ask(call, id, connections_key(self), 0, request);
    }
    rest_then(call, reply);
}

static void list_connections(struct rest_call *call)
{
    const struct rest_range limits = {0, CONNECTION_ROWS_MAX, CONNECTION_ROWS_MAX};
    struct connection_filter *filter = read_filter(call, false);
    struct connections query = {.arena = &call->arena, .filter = filter};

    rest_allow_parameters(call, FILTERS ",recent,closed,nodes,by,limit");
    filter->only_recent = rest_query_bool(call, "recent", false);
    query.with_closed = rest_query_bool(call, "closed", false);
    query.with_nodes = rest_query_bool(call, "nodes", false);
    query.max_rows = (int32_t)rest_query_int(call, "limit", limits);
    if (!connections_grouping_of(rest_query(call, "by"), &query.list.by))
        rest_fail(call, 400, "INVALID_REQUEST", "by must be " CONNECTION_GROUPINGS_TEXT);
    ask_brokers(call, &query);
}

static void close_connections(struct rest_call *call)
{
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, FILTERS ",dryRun");
    bool is_dry_run = rest_member_bool(call, call->body, "dryRun", false);

    ask_brokers(call,
                &(struct connections){.arena = &call->arena,
                                      .action = is_dry_run ? CONNECTIONS_COUNT_CLOSABLE : CONNECTIONS_CLOSE,
                                      .filter = read_filter(call, true)});
}

const struct rest_route rest_connection_routes[] = {
    {"GET", "/v1/connections", list_connections},
    {"POST", "/v1/connections/close", close_connections},
    {0},
};
