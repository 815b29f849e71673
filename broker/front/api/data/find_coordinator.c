/* find_coordinator.c - FindCoordinator: which broker looks after a group or a transactional id. */
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/core/replication/replication.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/auto_topics.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/common/seekers.h"
#include "broker/front/api/data/metadata_api.h"

typedef struct find_coordinator_response_coordinator coordinator_out;

static void refuse(coordinator_out *out, int16_t error, const char *why)
{
    out->node_id = out->port = -1;
    out->error_code = error;
    out->error_message = str_of(why);
}

/* true: the topic that they live in is missing. */
static bool find(struct metadata_api *api, const struct request *request, int8_t type, coordinator_out *out)
{
    const struct coordinator_kind *kind =
        type >= 0 && type < COORDINATOR_TYPES ? api->coordinators->kinds[type] : NULL;
    if (!kind) {
        refuse(out, KE_INVALID_REQUEST, "Unknown coordinator key type.");
        return false;
    }
    static const struct {
        int8_t operation, resource;
        const char *why;
    } needed[COORDINATOR_TYPES] = {
        [COORDINATOR_GROUP] = {ACL_DESCRIBE, ACL_GROUP, "Group authorization failed."},
        [COORDINATOR_TXN] = {ACL_DESCRIBE, ACL_TXN_ID, "Transactional Id authorization failed."},
        /* Only leaders of partitions talk with these. */
        [COORDINATOR_SHARE] = {ACL_CLUSTER_ACTION, ACL_CLUSTER, "Cluster authorization failed."},
    };
    int16_t refused = check_access(request, needed[type].operation, needed[type].resource,
                                   type == COORDINATOR_SHARE ? ACL_CLUSTER_NAME : out->key);
    if (refused) {
        refuse(out, refused, needed[type].why);
        return false;
    }
    const struct topic *topic = image_topic(api->view->image, str_of(kind->topic));
    if (!topic) {
        refuse(out, KE_COORDINATOR_NOT_AVAILABLE, "The coordinator is not available.");
        return true;
    }
    const struct meta_partition *partition =
        &topic->partitions[coordinator_partition(out->key, topic->partition_count)];
    const struct meta_broker *broker = image_broker(api->view->image, partition->leader);
    struct endpoint endpoint;
    if (!broker_endpoint(api->common, request->conn, broker, &endpoint)) {
        refuse(out, KE_COORDINATOR_NOT_AVAILABLE, "The coordinator is not available.");
        return false;
    }
    out->node_id = broker->id;
    out->host = endpoint.host;
    out->port = endpoint.port;
    return false;
}

static struct str topic_of(const struct metadata_api *api, const struct request *request)
{
    const struct find_coordinator_request *asked = request->body;
    return str_of(api->coordinators->kinds[asked->key_type]->topic);
}

static bool is_made(const struct request *request)
{
    const struct metadata_api *api = metadata_api_of(request);
    struct str name = topic_of(api, request);
    const uint64_t *unheard = request->context;
    return image_topic(api->view->image, name) || map_get_str(&api->common->unmade, name) ||
           *unheard != api->common->unheard;
}

static void answer(struct request *request);

/* The first one to ask brings it into being. He waits for it: some clients come back only after seconds. */
static void make_first(struct metadata_api *api, struct request *request)
{
    static const struct seeking made = {is_made, answer, TOPIC_MS, true};
    struct str name = topic_of(api, request);
    uint64_t *unheard = arena_alloc(&request->arena, sizeof *unheard);
    *unheard = api->common->unheard;
    request->context = unheard; /* Once is enough. */
    create_missing_topics(api->common, NULL, &name, 1);
    seek(api->common, request, &made);
}

static void answer(struct request *request)
{
    struct metadata_api *api = metadata_api_of(request);
    const struct find_coordinator_request *asked = request->body;
    struct find_coordinator_response *response = wire_new(&request->arena, find_coordinator_response);
    bool missing = false;
    if (request->version >= 4) {
        wire_array(&request->arena, &response->coordinators, find_coordinator_response_coordinator,
                   asked->coordinator_keys.count);
        for (int32_t i = 0; i < asked->coordinator_keys.count; i++) {
            response->coordinators.items[i].key = asked->coordinator_keys.items[i];
            missing |= find(api, request, asked->key_type, &response->coordinators.items[i]);
        }
    } else {
        coordinator_out one = {.key = asked->key, .error_message = STR_NULL};
        missing = find(api, request, asked->key_type, &one);
        response->error_code = one.error_code;
        response->error_message = one.error_message;
        response->node_id = one.node_id;
        response->host = one.host;
        response->port = one.port;
    }
    if (missing && !request->context)
        make_first(api, request);
    else
        request_reply(request, response);
}

/* ---- is it about to change? ---- */

static bool is_settled(const struct metadata_api *api, int8_t type, struct str key)
{
    const struct coordinator_kind *kind =
        type >= 0 && type < COORDINATOR_TYPES ? api->coordinators->kinds[type] : NULL;
    const struct topic *topic = kind ? image_topic(api->view->image, str_of(kind->topic)) : NULL;
    if (!topic)
        return true;
    int32_t leader = topic->partitions[coordinator_partition(key, topic->partition_count)].leader;
    return leader >= 0 && !fetchers_miss(api->replication, leader);
}

static bool all_settled(const struct request *request)
{
    const struct metadata_api *api = metadata_api_of(request);
    const struct find_coordinator_request *asked = request->body;
    if (request->version < 4)
        return is_settled(api, asked->key_type, asked->key);
    for (int32_t i = 0; i < asked->coordinator_keys.count; i++)
        if (!is_settled(api, asked->key_type, asked->coordinator_keys.items[i]))
            return false;
    return true;
}

void handle_find_coordinator(struct metadata_api *api, struct request *request)
{
    static const struct seeking coordinator = {all_settled, answer, SEEK_MS, false};
    seek(api->common, request, &coordinator);
}
