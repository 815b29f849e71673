/* rest_cluster.c - see rest_cluster.h. */
#include "broker/front/http/routes/rest_cluster.h"

#include "broker/front/http/routes/rest_routes.h"

#include <math.h>
#include <stdlib.h>

const struct rest_route rest_cluster_routes[] = {
    {"GET", "/v1/overview", rest_get_overview},
    {"GET", "/v1/brokers", rest_get_brokers},
    {"GET", "/v1/brokers/{id}", rest_get_broker},
    {"GET", "/v1/quorum", rest_get_quorum},
    {"GET", "/v1/racks", rest_get_racks},
    {"GET", "/v1/mirrors", rest_get_mirrors},
    {"GET", "/v1/tiered-storage", rest_get_tiered_storage},
    {"GET", "/v1/doctor", rest_get_doctor},
    {"GET", "/v1/events", rest_get_events},
    {"GET", "/v1/failovers", rest_get_failovers},
    {"GET", "/v1/backup", rest_get_backup},
    {0},
};

static int by_broker(const void *a, const void *b)
{
    return compare_ints((*(struct rest_answer *const *)a)->broker, (*(struct rest_answer *const *)b)->broker);
}

struct rest_answers rest_list_brokers(struct rest_call *call)
{
    const struct map *brokers = &call->admin->view->image->brokers;
    struct rest_answers answers = {arena_alloc(&call->arena, (brokers->count + 1) * sizeof *answers.items),
                                   0};
    const struct image_broker *broker;
    for (size_t at = 0; map_next(brokers, &at, &broker); answers.count++) {
        answers.items[answers.count] = arena_alloc(&call->arena, sizeof(struct rest_answer));
        *answers.items[answers.count] = (struct rest_answer){broker->info.id, ERR_MISSING, NULL};
    }
    qsort(answers.items, answers.count, sizeof *answers.items, by_broker);
    return answers;
}

struct rest_answers rest_ask_all(struct rest_call *call, int16_t key, int16_t version, const void *request)
{
    struct rest_answers answers = rest_list_brokers(call);
    call->timeout_ms = REST_BRIEF_TIMEOUT_MS;
    for (size_t i = 0; i < answers.count; i++)
        answers.items[i] = rest_ask(call, answers.items[i]->broker, key, version, request);
    return answers;
}

void rest_put_unreachable(struct rest_call *call, struct rest_answers answers)
{
    json_out_array(&call->out, "unreachable");
    for (size_t i = 0; i < answers.count; i++)
        if (answers.items[i]->err && answers.items[i]->err != ERR_MISSING)
            json_out_int(&call->out, NULL, answers.items[i]->broker);
    json_out_end(&call->out);
}

bool rest_authorize_cluster(struct rest_call *call)
{
    return rest_authorize(call, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

int32_t rest_broker_param(struct rest_call *call)
{
    int64_t id = -1;
    if (rest_parse_int(call->params[0], &id) && id >= 0 && id <= INT32_MAX)
        return (int32_t)id;

    rest_fail(call, 400, "INVALID_REQUEST", "a broker id is a whole number from 0 to %d", INT32_MAX);
    return -1;
}

bool rest_may_describe_topic(const struct rest_call *call, struct str topic)
{
    return rest_may(call, ACL_DESCRIBE, ACL_TOPIC, topic, true);
}

void rest_put_thousands(struct rest_call *call, const char *key, int64_t value)
{
    json_out_real(&call->out, key, value < 0 ? (double)NAN : (double)value / 1000);
}

const struct describe_node_response *described_node(const struct rest_answer *answer)
{
    const struct describe_node_response *response = answer->response;
    return response && !response->error_code ? response : NULL;
}
