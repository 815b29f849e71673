/* rest_brokers.c - GET /v1/overview, /v1/brokers and /v1/brokers/{id}; see rest_cluster.h. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/front/health/replica_health.h"
#include "broker/front/health/samples.h"
#include "broker/front/http/routes/rest_cluster.h"

#include <math.h>

struct broker_answers {
    struct rest_answers nodes, dirs; /* In the same order. */
    bool is_authorized;              /* To describe the cluster. */
};

/* ---- the overview ---- */

struct partition_health {
    int64_t under_replicated, under_min_isr, offline;
};

static struct partition_health partition_health(const struct cluster_view *view)
{
    struct partition_health health = {0};
    const struct topic *topic;
    for (size_t at = 0; image_next_visible(view->image, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *partition = &topic->partitions[i];
            bool lacks_replica = partition->isr.count < partition->replicas.count;
            health.offline += partition->leader < 0;
            health.under_replicated += is_under_replicated(partition);
            health.under_min_isr += partition->leader >= 0 && lacks_replica &&
                                    partition->isr.count < min_isr_needed(&view->settings, topic, partition);
        }
    return health;
}

static void reply_overview(struct rest_call *call)
{
    const struct broker_answers *answers = call->state;
    const struct admin *admin = call->admin;
    const struct image *image = admin->view->image;
    const struct image_broker *broker;
    struct json_out *out = &call->out;
    struct partition_health health = partition_health(admin->view);
    int32_t controller = raft_known_leader(&admin->quorum->raft);
    size_t up = 0;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        up += !broker->info.fenced;
    json_out_object(out, NULL);
    json_out_text(out, "clusterId", image->cluster_id);
    json_out_int(out, "nowMs", env_wall(admin->runtime->env));
    json_out_text(out, "health",
                  controller < 0 || health.offline || health.under_min_isr ? "unavailable"
                  : up < image->brokers.count || health.under_replicated   ? "degraded"
                                                                           : "healthy");
    json_out_count(out, "controller", controller);
    json_out_int(out, "controllerEpoch", admin->quorum->raft.durable.epoch);
    json_out_int(out, "brokers", (int64_t)image->brokers.count);
    json_out_int(out, "brokersUp", (int64_t)up);
    json_out_int(out, "topics", image_visible_topic_count(image));
    json_out_int(out, "partitions", image_visible_partition_count(image));
    json_out_int(out, "underReplicated", health.under_replicated);
    json_out_int(out, "underMinIsr", health.under_min_isr);
    json_out_int(out, "offline", health.offline);
    json_out_int(out, "intervalMs", SAMPLE_MS);
    rest_put_history(call, answers->nodes);
    rest_put_unreachable(call, answers->nodes);
    json_out_end(out);
    rest_reply(call, 200);
}

void rest_get_overview(struct rest_call *call)
{
    struct broker_answers *answers = call->state = arena_zalloc(&call->arena, sizeof *answers);
    if (!rest_authorize_cluster(call))
        return;
    answers->nodes =
        rest_ask_all(call, API_DESCRIBE_NODE, 0, &(struct describe_node_request){.include_history = true});
    rest_then(call, reply_overview);
}

/* ---- brokers ---- */

struct replica_counts {
    int64_t leaders, replicas, out_of_sync;
};

/* Fills `counts`: broker id -> struct replica_counts. */
static void count_replicas(struct rest_call *call, struct map *counts)
{
    const struct image *image = call->admin->view->image;
    const struct image_broker *broker;
    const struct topic *topic;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        map_put_int(counts, broker->info.id, arena_zalloc(&call->arena, sizeof(struct replica_counts)));
    for (size_t at = 0; image_next_visible(image, &at, &topic);)
        for (const struct meta_partition *partition = topic->partitions;
             partition < topic->partitions + topic->partition_count; partition++)
            for (int32_t r = 0; r < partition->replicas.count; r++) {
                int32_t id = partition->replicas.ids[r];
                struct replica_counts *its = map_get_int(counts, id);
                if (!its)
                    continue;
                its->replicas++;
                its->leaders += partition->leader == id;
                its->out_of_sync += is_out_of_sync(partition, id);
            }
}

/* `counts` is NULL for a principal that may not describe the cluster. */
static void put_registration(struct rest_call *call, const struct meta_broker *broker,
                             const struct replica_counts *counts)
{
    static const char *const protocols[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    struct json_out *out = &call->out;
    json_out_int(out, "id", broker->id);
    json_out_str(out, "rack", broker->rack);
    json_out_text(out, "state", broker->fenced ? "fenced" : broker->in_shutdown ? "shutting-down" : "up");
    if (counts) {
        json_out_bool(out, "activeController", raft_known_leader(&call->admin->quorum->raft) == broker->id);
        json_out_bool(out, "removing", broker->removing);
        json_out_bool(out, "inMaintenance", broker->in_maintenance);
    } else {
        json_out_text(out, "activeController", NULL);
        json_out_text(out, "removing", NULL);
        json_out_text(out, "inMaintenance", NULL);
    }
    json_out_array(out, "listeners");
    for (int32_t i = 0; counts && i < broker->endpoint_count; i++) {
        const struct endpoint *endpoint = &broker->endpoints[i];
        json_out_object(out, NULL);
        json_out_str(out, "name", endpoint->listener);
        json_out_str(out, "host", endpoint->host);
        json_out_int(out, "port", endpoint->port);
        json_out_text(out, "securityProtocol",
                      (size_t)endpoint->security < countof(protocols) ? protocols[endpoint->security]
                                                                      : "UNKNOWN");
        json_out_end(out);
    }
    json_out_end(out);
    json_out_count(out, "leaders", counts ? counts->leaders : -1);
    json_out_count(out, "replicas", counts ? counts->replicas : -1);
    json_out_count(out, "outOfSync", counts ? counts->out_of_sync : -1);
}

static void put_usage(struct rest_call *call, const struct describe_node_response *node)
{
    struct json_out *out = &call->out;
    json_out_bool(out, "responding", node != NULL);
    json_out_str(out, "version", node ? node->version : STR_NULL);
    if (!node)
        node = wire_new(&call->arena, describe_node_response); /* Its figures are -1. */
    json_out_str(out, "consoleUrl", node->console_url);
    json_out_count(out, "startedMs", node->started_ms);
    json_out_count(out, "uptimeMs",
                   node->started_ms >= 0 && node->now_ms >= 0 ? node->now_ms - node->started_ms : -1);
    json_out_count(out, "memoryBytes", node->memory_bytes);
    json_out_count(out, "cpuMs", node->cpu_ms);
    json_out_count(out, "connections", node->connections);
    json_out_count(out, "recordsIn", node->records_in);
    json_out_count(out, "bytesIn", node->bytes_in);
    json_out_count(out, "bytesOut", node->bytes_out);
    json_out_count(out, "replicaBytesIn", node->replica_bytes_in);
    json_out_count(out, "replicaBytesOut", node->replica_bytes_out);
    const struct describe_node_response_sample *last =
        node->samples.count > 0 ? &node->samples.items[node->samples.count - 1] : NULL;
    json_out_real(out, "recordsInPerSec", last ? sample_rate(last, last->records_in) : (double)NAN);
    json_out_real(out, "bytesInPerSec", last ? sample_rate(last, last->bytes_in) : (double)NAN);
    json_out_real(out, "bytesOutPerSec", last ? sample_rate(last, last->bytes_out) : (double)NAN);
    struct describe_node_response_request produce = {.p50_us = -1, .p99_us = -1};
    for (int32_t i = 0; i < node->requests.count; i++)
        if (str_is(node->requests.items[i].name, wire_apis[API_PRODUCE].name))
            produce = node->requests.items[i];
    rest_put_thousands(call, "produceP50Ms", produce.p50_us);
    rest_put_thousands(call, "produceP99Ms", produce.p99_us);
}

static void put_log_dirs(struct json_out *out, const struct describe_log_dirs_response *response)
{
    json_out_array(out, "logDirs");
    for (int32_t i = 0; response && i < response->results.count; i++) {
        const struct describe_log_dirs_response_result *dir = &response->results.items[i];
        json_out_object(out, NULL);
        json_out_str(out, "path", dir->log_dir);
        json_out_text(out, "error", dir->error_code ? kafka_error_name(dir->error_code) : NULL);
        json_out_count(out, "totalBytes", dir->total_bytes);
        json_out_count(out, "usableBytes", dir->usable_bytes);
        json_out_bool(out, "cordoned", dir->is_cordoned);
        json_out_end(out);
    }
    json_out_end(out);
}

static void reply_brokers(struct rest_call *call)
{
    const struct broker_answers *answers = call->state;
    struct map counts = {0};
    if (answers->is_authorized)
        count_replicas(call, &counts);
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "brokers");
    for (size_t i = 0; i < answers->nodes.count; i++) {
        const struct rest_answer *answer = answers->nodes.items[i];
        const struct meta_broker *broker = image_broker(call->admin->view->image, answer->broker);
        if (!broker)
            continue;
        json_out_object(&call->out, NULL);
        put_registration(call, broker, map_get_int(&counts, broker->id));
        put_usage(call, answers->is_authorized ? described_node(answer) : NULL);
        put_log_dirs(&call->out, answers->is_authorized ? answers->dirs.items[i]->response : NULL);
        json_out_end(&call->out);
    }
    json_out_end(&call->out);
    json_out_end(&call->out);
    map_free(&counts);
    rest_reply(call, 200);
}

static const struct describe_node_request USAGE = {.include_usage = true, .include_history = true};
static const struct describe_log_dirs_request NO_TOPICS;

/* As in DescribeCluster, everybody may see which brokers there are. */
void rest_get_brokers(struct rest_call *call)
{
    struct broker_answers *answers = call->state = arena_zalloc(&call->arena, sizeof *answers);
    answers->is_authorized = rest_may(call, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME, true);
    if (!answers->is_authorized) {
        answers->nodes = rest_list_brokers(call);
        reply_brokers(call);
        return;
    }
    answers->nodes = rest_ask_all(call, API_DESCRIBE_NODE, 0, &USAGE);
    answers->dirs = rest_ask_all(call, API_DESCRIBE_LOG_DIRS, 5, &NO_TOPICS);
    rest_then(call, reply_brokers);
}

static void put_requests(struct rest_call *call, const struct describe_node_response *node)
{
    json_out_array(&call->out, "requests");
    for (int32_t i = 0; node && i < node->requests.count; i++) {
        const struct describe_node_response_request *request = &node->requests.items[i];
        json_out_object(&call->out, NULL);
        json_out_str(&call->out, "name", request->name);
        json_out_int(&call->out, "count", request->count);
        rest_put_thousands(call, "p50Ms", request->p50_us);
        rest_put_thousands(call, "p99Ms", request->p99_us);
        json_out_end(&call->out);
    }
    json_out_end(&call->out);
}

struct one_broker {
    struct rest_answer *node, *dirs;
};

static void reply_broker(struct rest_call *call)
{
    struct one_broker *answers = call->state;
    const struct meta_broker *broker = image_broker(call->admin->view->image, answers->node->broker);
    struct map counts = {0};
    if (!broker) {
        rest_fail(call, 404, "BROKER_ID_NOT_REGISTERED", "there is no broker %d", answers->node->broker);
        return;
    }
    count_replicas(call, &counts);
    json_out_object(&call->out, NULL);
    put_registration(call, broker, map_get_int(&counts, broker->id));
    put_usage(call, described_node(answers->node));
    put_log_dirs(&call->out, answers->dirs->response);
    put_requests(call, described_node(answers->node));
    rest_put_history(call, (struct rest_answers){&answers->node, 1});
    json_out_end(&call->out);
    map_free(&counts);
    rest_reply(call, 200);
}

void rest_get_broker(struct rest_call *call)
{
    struct one_broker *answers = call->state = arena_alloc(&call->arena, sizeof *answers);
    int32_t id = rest_broker_param(call);
    if (call->ended || !rest_authorize_cluster(call))
        return;
    call->timeout_ms = REST_BRIEF_TIMEOUT_MS;
    answers->node = rest_ask(call, id, API_DESCRIBE_NODE, 0, &USAGE);
    answers->dirs = rest_ask(call, id, API_DESCRIBE_LOG_DIRS, 5, &NO_TOPICS);
    rest_then(call, reply_broker);
}
