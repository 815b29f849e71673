/* describe_cluster.c - DescribeCluster: the brokers or the controllers, and why a quorum has no leader. */
#include "broker/core/cluster/identity.h"
#include "broker/core/controller/roster.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/quorum/voter_checks.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/data/metadata_api.h"

/* Where it listens for clients of the listener of `conn`. false: that is not known. */
static bool find_controller(struct metadata_api *api, const struct conn *conn, int32_t id,
                            struct describe_cluster_response_broker *out)
{
    const struct listener *listener = &api->view->listeners.list[conn->listener];
    const struct quorum_server *place = quorum_server_of(api->quorum, id);
    struct raft *raft = &api->quorum->raft;
    *out = (struct describe_cluster_response_broker){.broker_id = id, .rack = STR_NULL};
    if (conn->listener == api->view->listeners.controller && place &&
        (raft_voter_of(raft, id) || id == raft->durable.leader_id)) {
        out->host = str_of(place->host);
        out->port = place->port;
        return true;
    }
    if (id != api->runtime->id)
        return roster_find(api->view->image, id, listener->name, &out->host, &out->port);
    out->host = str_of(!*listener->advertised && *conn->local ? conn->local : node_host(api->view, listener));
    out->port = listener->advertised_port;
    return true;
}

/* Yields how many. The active one is named only if it is among them, or clients would look for it in vain. */
static int32_t list_controllers(struct metadata_api *api, struct request *request,
                                struct describe_cluster_response *response)
{
    struct quorum *quorum = api->quorum;
    VEC(int32_t) ids = {0};
    int32_t id, count = 0;
    for (size_t i = 0; i < quorum->peers.count; i++)
        if (quorum->peers.items[i]->place.id >= 0)
            vec_push(&ids, quorum->peers.items[i]->place.id);
    if (api->runtime->roles.controller && !quorum_server_of(quorum, api->runtime->id))
        vec_push(&ids, api->runtime->id);
    for (size_t at = 0; roster_next(api->view->image, &at, &id);)
        if (id != api->runtime->id && !quorum_server_of(quorum, id))
            vec_push(&ids, id);
    wire_array(&request->arena, &response->brokers, describe_cluster_response_broker, (int32_t)ids.count);
    response->controller_id = -1;
    for (size_t i = 0; i < ids.count; i++) {
        if (!find_controller(api, request->conn, ids.items[i], &response->brokers.items[count]))
            continue;
        count++;
        if (ids.items[i] == quorum->raft.durable.leader_id)
            response->controller_id = ids.items[i];
    }
    vec_free(&ids);
    return count;
}

/* For `cairn doctor`, and for nodes that look for the reason why no leader is elected. */
static void describe_quorum_problem(const struct metadata_api *api, struct request *request,
                                    struct describe_cluster_response *response)
{
    bool sees_addresses = may_quietly(request, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    response->quorum_problem = voter_checks_describe(api->quorum, sees_addresses, &request->arena);
    if (request->conn->controller)
        response->vote_refusal = str_of(voter_checks_own_refusal(api->quorum));
}

void handle_describe_cluster(struct metadata_api *api, struct request *request)
{
    struct arena *arena = &request->arena;
    const struct describe_cluster_request *asked = request->body;
    struct describe_cluster_response *response = wire_new(arena, describe_cluster_response);
    bool controllers = request->conn->controller;

    /* As with Kafka, the controllers' addresses need a right. Nodes ask for them to explain a failure. */
    if (controllers && !may_quietly(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME) &&
        !may(request, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        request_refuse(request, KE_CLUSTER_AUTHORIZATION_FAILED, STR_NULL);
        return;
    }
    describe_quorum_problem(api, request, response);
    response->endpoint_type = asked->endpoint_type;
    response->cluster_id = str_of(node_cluster_id(api->log_dirs));
    if (asked->include_cluster_authorized_operations)
        response->cluster_authorized_operations = cluster_operations(request);
    if (asked->endpoint_type != (controllers ? 2 : 1)) {
        response->error_code = asked->endpoint_type == 1 || asked->endpoint_type == 2
                                   ? KE_MISMATCHED_ENDPOINT_TYPE
                                   : KE_UNSUPPORTED_ENDPOINT_TYPE;
        response->error_message =
            controllers ? STR("The request was sent to a controller endpoint, but asks for another endpoint "
                              "type. To describe the brokers, connect to a broker listener.")
                        : STR("The request was sent to a broker endpoint, but asks for another endpoint "
                              "type. To describe the controllers, connect to a controller listener.");
        request_reply(request, response);
        return;
    }
    int32_t count = 0;
    if (controllers) {
        count = list_controllers(api, request, response);
    } else {
        struct image_broker *broker;
        wire_array(arena, &response->brokers, describe_cluster_response_broker,
                   (int32_t)api->view->image->brokers.count);
        for (size_t at = 0; map_next(&api->view->image->brokers, &at, &broker);) {
            struct endpoint endpoint;
            if ((!broker->info.fenced || asked->include_fenced_brokers) &&
                broker_endpoint(api->common, request->conn, &broker->info, &endpoint))
                response->brokers.items[count++] = (struct describe_cluster_response_broker){
                    broker->info.id, endpoint.host, endpoint.port, broker->info.rack, broker->info.fenced};
        }
        response->controller_id =
            image_broker_alive(api->view->image, api->runtime->id) ? api->runtime->id : -1;
    }
    response->brokers.count = count;
    response->unready_reason = str_of(voters_vote_problem(api->quorum));
    request_reply(request, response);
}
