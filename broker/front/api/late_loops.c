/*
 * late_loops.c - requests whose handlers pause data loops wait here while one of those is late.
 *
 * Later requests on the same connection wait too. After some seconds a request that describes partitions is
 * handled without those of the late loop; any other ends with its connection, and its client tries again.
 */
#include "broker/front/api/request_waits.h"

#include "broker/coordinators/coordinator/owners.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/seekers.h"
#include "messages.h"

enum { DESCRIBE_MS = 2000, CHANGE_MS = 30000 };

struct pause_wait { /* In the request's arena. */
    const struct replicas *replicas;
    void (*resume)(struct request *request);
    int late; /* The loop that could not be paused, or ALL_LOOPS. CONTROL_LOOP: there is none. */
};

/* ---- what each request needs ---- */

static void need_loop(struct pause_wait *wait, int number)
{
    if (wait->late == CONTROL_LOOP && !loops_try_pause(wait->replicas->loops, number))
        wait->late = number;
}

static void need_partition(struct pause_wait *wait, struct str topic, int32_t index)
{
    const struct partition *partition = replicas_peek_named(wait->replicas, topic, index);
    if (partition)
        need_loop(wait, partition->loop);
}

static void need_deletions(struct pause_wait *wait, const struct delete_records_request *asked)
{
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++)
            need_partition(wait, asked->topics.items[t].name,
                           asked->topics.items[t].partitions.items[p].partition_index);
}

static void need_epochs(struct pause_wait *wait, const struct offset_for_leader_epoch_request *asked)
{
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++)
            need_partition(wait, asked->topics.items[t].topic,
                           asked->topics.items[t].partitions.items[p].partition);
}

static void need_producers(struct pause_wait *wait, const struct describe_producers_request *asked)
{
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partition_indexes.count; p++)
            need_partition(wait, asked->topics.items[t].name,
                           asked->topics.items[t].partition_indexes.items[p]);
}

/* A broker checks new TLS keys and sets log levels itself, with all loops paused. */
static void need_resource(struct pause_wait *wait, int8_t type)
{
    if (type == RESOURCE_BROKER || type == RESOURCE_BROKER_LOGGER)
        need_loop(wait, ALL_LOOPS);
}

static void need_configs(struct pause_wait *wait, const struct alter_configs_request *asked)
{
    for (int32_t i = 0; i < asked->resources.count; i++)
        need_resource(wait, asked->resources.items[i].resource_type);
}

static void need_changes(struct pause_wait *wait, const struct incremental_alter_configs_request *asked)
{
    for (int32_t i = 0; i < asked->resources.count; i++)
        need_resource(wait, asked->resources.items[i].resource_type);
}

static void need_verified(struct pause_wait *wait, const struct verify_mirror_request *asked)
{
    const struct partition *partition = replicas_peek(wait->replicas, asked->topic_id, asked->partition);
    if (partition)
        need_loop(wait, partition->loop);
}

static void need_mirrored(struct pause_wait *wait)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&wait->replicas->partitions, &at, &partition);)
        if (partition->mirror.copy)
            need_loop(wait, partition->loop);
}

/* The transactions of a loop that hangs are reported as not examined. */
static void need_transactions(struct pause_wait *wait, const struct request *request)
{
    bool needed[DATA_LOOPS_MAX + 1] = {false};
    if (((const struct describe_node_request *)request->body)->include_health)
        coordinator_loops(api_common_of(request)->coordinators, COORDINATOR_TXN, needed);

    for (int number = 1; number <= DATA_LOOPS_MAX; number++)
        if (needed[number] && !loop_hangs(wait->replicas->loops->at[number]))
            need_loop(wait, number);
}

static bool try_pause(struct pause_wait *wait, const struct request *request)
{
    wait->late = CONTROL_LOOP;
    switch (request->key) {
    case API_DELETE_RECORDS: need_deletions(wait, request->body); break;
    case API_OFFSET_FOR_LEADER_EPOCH: need_epochs(wait, request->body); break;
    case API_DESCRIBE_PRODUCERS: need_producers(wait, request->body); break;
    case API_ALTER_CONFIGS: need_configs(wait, request->body); break;
    case API_INCREMENTAL_ALTER_CONFIGS: need_changes(wait, request->body); break;
    case API_VERIFY_MIRROR: need_verified(wait, request->body); break;
    case API_DESCRIBE_MIRRORS: need_mirrored(wait); break;
    case API_DESCRIBE_NODE: need_transactions(wait, request); break;
    case API_ALTER_REPLICA_LOG_DIRS: need_loop(wait, ALL_LOOPS); break;
    default: break;
    }
    return wait->late == CONTROL_LOOP;
}

/* ---- waiting ---- */

static bool only_describes(const struct request *request)
{
    return request->key == API_DESCRIBE_PRODUCERS || request->key == API_DESCRIBE_MIRRORS ||
           request->key == API_DESCRIBE_NODE;
}

/* The late loop comes first, so that the others are not paused in vain in each iteration. */
static bool is_paused(const struct request *request)
{
    struct pause_wait *wait = request->context;
    return loops_try_pause(wait->replicas->loops, wait->late) && try_pause(wait, request);
}

static void end_wait(struct request *request)
{
    const struct pause_wait *wait = request->context;
    bool goes_on = is_paused(request) || only_describes(request);
    request->context = NULL;
    timer_cancel(request->server->timers, &request->timer);
    conn_release(request->conn);

    if (goes_on)
        wait->resume(request);
    else
        request_abort(request);
}

bool request_awaits_pause(struct request *request, void (*resume)(struct request *request))
{
    static const struct seeking describing = {is_paused, end_wait, DESCRIBE_MS, true};
    static const struct seeking changing = {is_paused, end_wait, CHANGE_MS, true};
    struct api_common *common = api_common_of(request);
    struct pause_wait wait = {.replicas = common->replicas, .resume = resume};

    /* A forwarded request is for the controller, and shares its connection with a broker's heartbeats. */
    if (request->envelope || try_pause(&wait, request))
        return false;

    struct pause_wait *kept = request->context = arena_alloc(&request->arena, sizeof wait);
    *kept = wait;
    conn_hold(request->conn);
    seek(common, request, only_describes(request) ? &describing : &changing);
    return true;
}
