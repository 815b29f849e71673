/* rest_groups_describe.c - the requests to group coordinators; see rest_groups.h. */
#include "broker/front/http/routes/rest_groups.h"

#include <stdlib.h>

enum { RETRY_MS = 100, RETRIES_MAX = 50 };

static void forget_groups(struct group_query *query)
{
    for (size_t i = 0; i < query->list.count; i++)
        described_group_free(&query->list.items[i]);
    vec_free(&query->list);
    vec_free(&query->unreachable);
    vec_free(&query->requests);
}

void group_query_free(struct rest_call *call)
{
    forget_groups(call->state);
}

/* ---- requests ---- */

static bool is_unreachable(const struct group_query *query, int32_t broker)
{
    for (size_t i = 0; i < query->unreachable.count; i++)
        if (query->unreachable.items[i] == broker)
            return true;
    return false;
}

static void note_unreachable(struct group_query *query, int32_t broker)
{
    if (!is_unreachable(query, broker))
        vec_push(&query->unreachable, broker);
}

struct rest_answer *group_query_ask(struct rest_call *call, int32_t broker, int16_t key, int16_t version,
                                    const void *request)
{
    return broker < 0 || is_unreachable(call->state, broker) ? NULL
                                                             : rest_ask(call, broker, key, version, request);
}

void *group_query_take(struct rest_call *call, const struct rest_answer *answer)
{
    if (!answer || answer->err == ERR_MISSING)
        return NULL;
    if (answer->err == ERR_LIMIT)
        return rest_require(call, answer);
    if (answer->err)
        note_unreachable(call->state, answer->broker);
    return answer->response;
}

static void ask(struct rest_call *call, int32_t broker, struct groups_request request)
{
    struct group_query *query = call->state;
    struct rest_answer *answer = group_query_ask(call, broker, request.key, request.version, request.body);
    vec_push(&query->requests, ((struct group_request){.answer = answer, .key = request.key}));
}

static int has_id(const void *id, const void *group)
{
    return str_cmp(*(const struct str *)id, ((const struct described_group *)group)->id);
}

static struct described_group *find_group(void *call, struct str id)
{
    const struct group_query *query = ((struct rest_call *)call)->state;
    return sort_find(&id, query->list.items, query->list.count, sizeof *query->list.items, has_id);
}

static int32_t shown_partitions(void *context, struct str name)
{
    const struct rest_call *call = context;
    const struct topic *topic = image_topic(call->admin->view->image, name);
    return topic && rest_may_describe_topic(call, name) ? topic->partition_count : 0;
}

/* Returns the error of a group in it, unless that group may be of another type. */
static int16_t take_response(struct rest_call *call, int16_t key, const void *response)
{
    struct groups_reader reader = {
        .arena = &call->arena, .find = find_group, .shown_partitions = shown_partitions, .context = call};
    int16_t error = groups_take(&reader, key, response).error;
    if (group_may_have_other_type(error))
        return KE_NONE;
    return error;
}

/* ---- many groups ---- */

static int by_id(const void *a, const void *b)
{
    return str_cmp(((const struct described_group *)a)->id, ((const struct described_group *)b)->id);
}

static void add_listed(struct rest_call *call, int32_t broker,
                       const struct list_groups_response_group *listed)
{
    struct group_query *query = call->state;
    struct described_group group = group_from_listing(listed, broker);
    if (rest_may(call, ACL_DESCRIBE, ACL_GROUP, group.id, true))
        vec_push(&query->list, group);
}

static void on_listed(struct rest_call *call)
{
    struct group_query *query = call->state;
    size_t kept = 0;
    for (size_t r = 0; r < query->requests.count; r++) {
        const struct rest_answer *answer = query->requests.items[r].answer;
        const struct list_groups_response *response = group_query_take(call, answer);
        for (int32_t i = 0; response && i < response->groups.count; i++)
            add_listed(call, answer->broker, &response->groups.items[i]);
        if (response && response->error_code) /* It is loading some of its groups. */
            note_unreachable(query, answer->broker);
    }
    if (query->list.count)
        qsort(query->list.items, query->list.count, sizeof *query->list.items, by_id);
    for (size_t i = 0; i < query->list.count; i++) /* Two brokers list a group that is moving. */
        if (!kept || by_id(&query->list.items[kept - 1], &query->list.items[i]))
            query->list.items[kept++] = query->list.items[i];
    query->list.count = kept;
    rest_then(call, query->next);
}

void group_query_list(struct rest_call *call, rest_step *next)
{
    struct group_query *query = call->state;
    struct rest_answers brokers = rest_list_brokers(call);
    call->timeout_ms = REST_BRIEF_TIMEOUT_MS;
    query->next = next;
    query->requests.count = 0;
    for (size_t i = 0; i < brokers.count; i++)
        ask(call, brokers.items[i]->broker,
            (struct groups_request){API_LIST_GROUPS, 5, wire_new(&call->arena, list_groups_request)});
    rest_then(call, on_listed);
}

static void on_described(struct rest_call *call)
{
    struct group_query *query = call->state;
    for (size_t i = 0; i < query->requests.count; i++) {
        const void *response = group_query_take(call, query->requests.items[i].answer);
        if (response)
            take_response(call, query->requests.items[i].key, response);
    }
    for (size_t i = 0; i < query->list.count; i++)
        group_sort_partitions(&query->list.items[i]);
    rest_then(call, query->next);
}

static void describe_at(struct rest_call *call, int32_t broker, enum group_type type)
{
    const struct group_query *query = call->state;
    struct str ids[GROUPS_AT_ONCE];
    int32_t count = 0;
    for (size_t i = 0; i < query->list.count; i++) {
        if (query->list.items[i].coordinator == broker && query->list.items[i].type == type)
            ids[count++] = query->list.items[i].id;
        if (count == GROUPS_AT_ONCE || (count && i + 1 == query->list.count)) {
            ask(call, broker, groups_describe_request(type, ids, count, &call->arena));
            ask(call, broker, groups_offsets_request(type, ids, count, &call->arena));
            count = 0;
        }
    }
}

void group_query_describe(struct rest_call *call, rest_step *next)
{
    struct group_query *query = call->state;
    struct rest_answers brokers = rest_list_brokers(call);
    call->timeout_ms = REST_REQUIRED_TIMEOUT_MS;
    query->next = next;
    query->requests.count = 0;
    for (size_t i = 0; i < brokers.count; i++)
        for (int type = 0; type < GROUP_TYPES; type++)
            describe_at(call, brokers.items[i]->broker, (enum group_type)type);
    rest_then(call, on_described);
}

/* ---- one group ---- */

bool group_query_retry(struct rest_call *call, const struct rest_answer *answer, int16_t error,
                       rest_step *again)
{
    struct group_query *query = call->state;
    bool is_gone = answer->err == ERR_CLOSED ||
                   !image_broker_alive(call->admin->view->image, answer->broker) ||
                   answer->err == ERR_MISSING;
    bool is_moving = error == KE_NOT_COORDINATOR || error == KE_COORDINATOR_NOT_AVAILABLE ||
                     error == KE_COORDINATOR_LOAD_IN_PROGRESS;
    if (!answer->err && !is_moving)
        return false;
    if ((is_gone || is_moving) && query->retries++ < RETRIES_MAX)
        rest_then_after(call, RETRY_MS, again);
    else if (rest_require(call, answer))
        rest_fails_with(call, error, STR("the group's coordinator is not available; try again"));
    return true;
}

static rest_step ask_coordinator;

static void on_coordinator(struct rest_call *call)
{
    struct group_query *query = call->state;
    const struct rest_answer *answer = query->requests.items[0].answer;
    const struct find_coordinator_response *response = answer->response;
    if (group_query_retry(call, answer, response ? response->error_code : KE_NONE, ask_coordinator) ||
        !response || rest_fails_with(call, response->error_code, response->error_message))
        return;
    query->list.items[0].coordinator = response->node_id;
    rest_then(call, query->next);
}

static void ask_coordinator(struct rest_call *call)
{
    struct group_query *query = call->state;
    call->timeout_ms = REST_TIMEOUT_MS;
    query->requests.count = 0;
    vec_push(&query->requests,
             ((struct group_request){
                 .answer = rest_ask(call, REST_ANY_BROKER, API_FIND_COORDINATOR, 3,
                                    &(struct find_coordinator_request){.key = call->params[0]})}));
    rest_then(call, on_coordinator);
}

/* FindCoordinator creates the offsets topic, which a request that only reads should not cause. */
void group_query_find_coordinator(struct rest_call *call, bool create, rest_step *next)
{
    struct group_query *query = call->state;
    const struct admin *admin = call->admin;
    if (query->list.count == 0)
        vec_push(&query->list, (struct described_group){.id = call->params[0]});
    query->list.items[0].coordinator = -1;
    query->next = next;
    if (create ||
        image_topic(admin->view->image, str_of(admin->coordinators->kinds[COORDINATOR_GROUP]->topic)))
        ask_coordinator(call);
    else
        rest_then(call, next);
}

static rest_step describe_one;

static void find_again(struct rest_call *call)
{
    forget_groups(call->state);
    group_query_find_coordinator(call, false, describe_one);
}

/* false: the call has ended, or begins again. */
static bool take_all(struct rest_call *call)
{
    struct group_query *query = call->state;
    for (size_t i = 0; i < query->requests.count; i++) {
        const struct group_request *request = &query->requests.items[i];
        int16_t error = KE_NONE;
        if (request->answer->response)
            error = take_response(call, request->key, request->answer->response);
        if (group_query_retry(call, request->answer, error, find_again) ||
            rest_fails_with(call, error,
                            error == KE_TOPIC_AUTHORIZATION_FAILED
                                ? STR("the group has members on a topic that the principal may not describe")
                                : STR_NULL))
            return false;
    }
    query->requests.count = 0;
    return true;
}

static void on_offsets_of_one(struct rest_call *call)
{
    struct group_query *query = call->state;
    if (!take_all(call))
        return;
    group_sort_partitions(&query->list.items[0]);
    rest_then(call, query->found);
}

static void on_one_described(struct rest_call *call)
{
    struct group_query *query = call->state;
    struct described_group *group = query->list.items;
    if (!take_all(call))
        return;
    if (!group->is_described && !query->is_asked_again) { /* Its type may have changed meanwhile. */
        query->is_asked_again = true;
        rest_then(call, describe_one);
        return;
    }
    if (group->is_described)
        ask(call, group->coordinator, groups_offsets_request(group->type, &group->id, 1, &call->arena));
    rest_then(call, on_offsets_of_one);
}

/* Each type has a request of its own, to which a group of another type does not exist. */
static void describe_one(struct rest_call *call)
{
    struct group_query *query = call->state;
    struct described_group *group = query->list.items;
    call->timeout_ms = REST_REQUIRED_TIMEOUT_MS;
    query->requests.count = 0;
    for (int type = 0; group->coordinator >= 0 && type < GROUP_TYPES; type++)
        ask(call, group->coordinator,
            groups_describe_request((enum group_type)type, &group->id, 1, &call->arena));
    rest_then(call, on_one_described);
}

void group_query_find_one(struct rest_call *call, rest_step *next)
{
    ((struct group_query *)call->state)->found = next;
    find_again(call);
}
