/* rest_groups.c - GET and DELETE /v1/groups/{group}, and the table of the routes; see rest_groups.h. */
#include "broker/front/http/routes/rest_groups.h"

#include "broker/front/http/routes/rest_routes.h"
#include "common/minmax.h"

#include <stdlib.h>

static void fail_not_found(struct rest_call *call)
{
    rest_fail(call, 404, "GROUP_ID_NOT_FOUND", "there is no group %.*s", STR_ARG(call->params[0]));
}

static bool begin(struct rest_call *call, enum acl_operation operation)
{
    call->state = arena_zalloc(&call->arena, sizeof(struct group_query));
    call->on_free = group_query_free;
    return rest_authorize(call, operation, ACL_GROUP, call->params[0]);
}

/* ---- one group ---- */

void rest_put_group_identity(struct json_out *out, const struct described_group *group)
{
    json_out_str(out, "id", group->id);
    json_out_text(out, "type", group_type_names[group->type]);
    json_out_str(out, "protocolType", group->protocol_type);
    json_out_str(out, "state", group->state);
    json_out_int(out, "coordinator", group->coordinator);
}

void rest_put_lag_bounds(struct json_out *out, struct lag_bounds bounds)
{
    json_out_count(out, "lagAtLeast", bounds.least);
    json_out_count(out, "lagAtMost", bounds.most);
    json_out_int(out, "missed", bounds.missed);
}

static int by_member(const void *a, const void *b)
{
    const struct group_assignment *one = a, *other = b;
    return one->member != other->member ? compare_ints(one->member, other->member)
                                        : compare_partition_ids(a, b);
}

/* `age_ms` is the highest known one among the partitions that have a lag; -1: there is none. */
static void put_lag(struct rest_call *call, int64_t lag, int64_t age_ms)
{
    json_out_count(&call->out, "lag", lag);
    rest_put_thousands(call, "lagSeconds", lag == 0 ? 0 : age_ms);
}

static void put_waiting(struct json_out *out, struct waiting_sum waiting)
{
    json_out_count(out, "waiting", waiting.records);
    json_out_count(out, "nextDueMs", waiting.next_due_ms);
}

/* Puts "assignment", "lag" and "lagSeconds". */
static void put_assignment(struct rest_call *call, const struct described_group *group,
                           const struct group_assignment *own, size_t count)
{
    struct json_out *out = &call->out;
    int64_t lag = -1, age_ms = -1;
    bool is_known = true;
    json_out_array(out, "assignment");
    for (size_t i = 0; i < count; i++) {
        const struct described_partition *partition = group_find_partition(group, own[i].id);
        is_known &= partition->committed < 0 || partition->lag >= 0;
        lag = partition->lag < 0 ? lag : sum_capped(max_of(lag, 0), partition->lag);
        age_ms = partition->lag > 0 && partition->age_ms > age_ms ? partition->age_ms : age_ms;
        if (i == 0 || !str_eq(own[i - 1].id.topic, own[i].id.topic)) {
            json_out_object(out, NULL);
            json_out_str(out, "topic", own[i].id.topic);
            json_out_array(out, "partitions");
        }
        json_out_int(out, NULL, own[i].id.index);
        if (i + 1 == count || !str_eq(own[i + 1].id.topic, own[i].id.topic)) {
            json_out_end(out);
            json_out_end(out);
        }
    }
    json_out_end(out);
    put_lag(call, is_known ? lag : -1, age_ms);
}

/* Sorts the assignments by member. */
static void put_members(struct rest_call *call, struct described_group *group)
{
    struct group_assignment *assignments = group->assignments.items;
    struct json_out *out = &call->out;
    if (group->assignments.count)
        qsort(assignments, group->assignments.count, sizeof *assignments, by_member);
    json_out_array(out, "members");
    for (size_t m = 0, end = 0; m < group->members.count; m++) {
        const struct described_member *member = &group->members.items[m];
        size_t first = end;
        while (end < group->assignments.count && (size_t)assignments[end].member == m)
            end++;
        json_out_object(out, NULL);
        json_out_str(out, "id", member->id);
        json_out_str(out, "instanceId", member->instance_id);
        json_out_str(out, "clientId", member->client_id);
        json_out_str(out, "host", member->host);
        put_assignment(call, group, end > first ? &assignments[first] : NULL, end - first);
        json_out_end(out);
    }
    json_out_end(out);
}

/* Returns the highest age. */
static int64_t put_partitions(struct rest_call *call, const struct described_group *group)
{
    struct json_out *out = &call->out;
    int64_t age_ms = -1;
    json_out_array(out, "partitions");
    for (size_t p = 0, a = 0; p < group->partitions.count; p++) {
        const struct described_partition *partition = &group->partitions.items[p];
        age_ms = partition->lag > 0 && partition->age_ms > age_ms ? partition->age_ms : age_ms;
        json_out_object(out, NULL);
        json_out_str(out, "topic", partition->id.topic);
        json_out_int(out, "partition", partition->id.index);
        json_out_count(out, "committedOffset", partition->committed);
        json_out_count(out, "endOffset", partition->end);
        json_out_count(out, "lag", partition->lag);
        rest_put_lag_bounds(out, group_lag_bounds(partition, 1, STR_NULL));
        rest_put_thousands(call, "lagSeconds", partition->age_ms);
        put_waiting(out, group_waiting(group, partition, 1));
        json_out_array(out, "members");
        for (; a < group->assignments.count &&
               compare_partition_ids(&group->assignments.items[a], partition) == 0;
             a++)
            json_out_str(out, NULL, group->members.items[group->assignments.items[a].member].id);
        json_out_end(out);
        json_out_end(out);
    }
    json_out_end(out);
    return age_ms;
}

static void put_rebalances(struct json_out *out, struct str lines)
{
    json_out_array(out, "rebalances");
    for (struct group_rebalance rebalance; group_next_rebalance(&lines, &rebalance);) {
        json_out_object(out, NULL);
        json_out_int(out, "atMs", rebalance.at_ms);
        json_out_str(out, "reason", rebalance.reason);
        json_out_end(out);
    }
    json_out_end(out);
}

static void reply_group(struct rest_call *call)
{
    struct described_group *group = ((struct group_query *)call->state)->list.items;
    struct json_out *out = &call->out;
    json_out_object(out, NULL);
    rest_put_group_identity(out, group);
    json_out_str(out, "assignor", str_empty(group->assignor) ? STR_NULL : group->assignor);
    json_out_count(out, "epoch", group->epoch);
    int64_t age_ms = put_partitions(call, group);
    put_lag(call, group_lag(group, STR_NULL), age_ms);
    rest_put_lag_bounds(out, group_lag_bounds(group->partitions.items, group->partitions.count, STR_NULL));
    put_waiting(out, group_waiting(group, group->partitions.items, group->partitions.count));
    json_out_str(out, "deadLetterFault",
                 str_empty(group->dead_letter_fault) ? STR_NULL : group->dead_letter_fault);
    put_members(call, group);
    put_rebalances(out, group->rebalances);
    json_out_end(out);
    rest_reply(call, 200);
}

static void find_ages(struct rest_call *call)
{
    group_query_find_ages(call, reply_group);
}

static void find_lags(struct rest_call *call)
{
    if (((struct group_query *)call->state)->list.items[0].is_described)
        group_query_find_lags(call, find_ages);
    else
        fail_not_found(call);
}

static void get_group(struct rest_call *call)
{
    if (begin(call, ACL_DESCRIBE))
        group_query_find_one(call, find_lags);
}

/* ---- deletion ---- */

static rest_step find_coordinator;

static void on_deleted(struct rest_call *call)
{
    const struct rest_answer *answer = ((struct group_query *)call->state)->requests.items[0].answer;
    const struct delete_groups_response *response = answer->response;
    int16_t error = KE_UNKNOWN_SERVER_ERROR;
    if (response && response->results.count == 1)
        error = response->results.items[0].error_code;
    if (group_query_retry(call, answer, error, find_coordinator))
        return;
    if (error == KE_GROUP_ID_NOT_FOUND)
        fail_not_found(call);
    else if (!rest_fails_with(call, error,
                              error == KE_NON_EMPTY_GROUP
                                  ? STR("the group has members; stop its consumers first")
                                  : STR_NULL))
        rest_reply(call, 204);
}

static void ask_deletion(struct rest_call *call)
{
    struct group_query *query = call->state;
    struct delete_groups_request request = {.groups_names = {&call->params[0], 1}};
    if (query->list.items[0].coordinator < 0) {
        fail_not_found(call);
        return;
    }
    query->requests.count = 0;
    vec_push(&query->requests,
             ((struct group_request){.answer = rest_ask(call, query->list.items[0].coordinator,
                                                        API_DELETE_GROUPS, 2, &request)}));
    rest_then(call, on_deleted);
}

static void find_coordinator(struct rest_call *call)
{
    group_query_find_coordinator(call, false, ask_deletion);
}

static void delete_group(struct rest_call *call)
{
    rest_allow_parameters(call, "");
    if (!call->ended && begin(call, ACL_DELETE))
        find_coordinator(call);
}

const struct rest_route rest_group_routes[] = {
    {"GET", "/v1/consumer-groups", rest_list_groups},
    {"GET", "/v1/groups/{group}", get_group},
    {"DELETE", "/v1/groups/{group}", delete_group},
    {"POST", "/v1/groups/{group}/reset-offsets", rest_reset_offsets},
    {"POST", "/v1/topics/{topic}/send-back", rest_send_back},
    {0},
};
