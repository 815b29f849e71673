/*
 * act_as.c - ActAs: a node gives up its rights on a connection for those of a client of its HTTP API.
 *
 * It needs ClusterAction, as an Envelope does, and the inter-broker listener. It holds until the connection
 * closes, and there is no second one.
 */
#include "broker/api/common/access.h"
#include "broker/api/security/security_api.h"
#include "common/address.h"

void handle_act_as(struct security_api *api, struct request *request)
{
    const struct act_as_request *asked = request->body;
    struct conn *conn = request->conn;
    if (conn->listener != api->view->listeners.inter_broker || conn->acts_as) {
        request_refuse(request, KE_CLUSTER_AUTHORIZATION_FAILED,
                       STR("ActAs is accepted once for a connection, on the inter-broker listener."));
    } else if (str_empty(asked->user) || address_parse(asked->host).size == 0) {
        request_refuse(request, KE_INVALID_REQUEST, STR("ActAs needs a user name and an IP address."));
    } else {
        conn->acts_as = mem_copy_str(asked->user);
        conn->acts_from = mem_copy_str(asked->host);
        request_reply(request, wire_new(&request->arena, act_as_response));
    }
}
