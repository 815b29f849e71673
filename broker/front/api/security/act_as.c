/*
 * act_as.c - ActAs: a node gives up its rights on a connection for those of a client of its HTTP API.
 *
 * It needs ClusterAction, the inter-broker listener, and a registered node's signature of a challenge that is
 * valid for this connection alone. It holds until the connection closes, and there is no second one.
 *
 * Brokers of older releases cannot sign. While one is unfenced, ActAs is accepted without a signature, and
 * the audit log names both principals. api.c closes such a connection when the last of those brokers has
 * gone.
 */
#include "broker/base/net/act_as.h"
#include "broker/base/metadata/signers.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/security/security_api.h"
#include "common/address.h"

/* No other connection of any process has the same one. */
static struct bytes challenge_of(const struct security_api *api, struct request *request)
{
    enum { SIZE = sizeof(struct uuid) + sizeof(uint64_t) };
    uint8_t *challenge = arena_alloc(&request->arena, SIZE);

    memcpy(challenge, api->runtime->incarnation.bytes, sizeof(struct uuid));
    put_be64(challenge + sizeof(struct uuid), request->conn->number);
    return (struct bytes){challenge, SIZE};
}

static bool is_signed_by_node(const struct security_api *api, struct request *request)
{
    const struct act_as_request *asked = request->body;
    if (asked->proof.size != NODE_PROOF_SIZE ||
        signer_end_ms(api->view->image, node_proof_signer(asked->proof.data)) != SIGNER_CURRENT)
        return false;

    struct buf message = {0};
    act_as_put_message(asked, api->runtime->id, challenge_of(api, request), &message);
    bool valid = node_proof_is_valid(asked->proof.data, &message);
    buf_free(&message);
    return valid;
}

static void deny(struct security_api *api, struct request *request, struct str why)
{
    const struct act_as_request *asked = request->body;

    audit_event(
        &api->server->audit, AUDIT_DENIAL, "authorization denied", request_user(request),
        request_host(request), "request=%s operation=%s resource_type=%s resource=User:%.*s client=%.*s",
        wire_apis[request->key].name, acl_operation_name(ACL_CLUSTER_ACTION), acl_resource_name(ACL_USER),
        STR_ARG(audit_text(asked->user)), STR_ARG(audit_text(request->client_id)));
    request_refuse(request, KE_CLUSTER_AUTHORIZATION_FAILED, why);
}

static void hand_over(struct request *request, struct user_groups groups)
{
    const struct act_as_request *asked = request->body;

    request->conn->acts_as = mem_copy_str(asked->user);
    request->conn->acts_from = mem_copy_str(asked->host);
    user_groups_set(&request->conn->groups, groups);
    request_reply(request, wire_new(&request->arena, act_as_response));
}

void handle_act_as(struct security_api *api, struct request *request)
{
    const struct act_as_request *asked = request->body;
    struct conn *conn = request->conn;
    struct user_groups groups;

    if (conn->listener != api->view->listeners.inter_broker || conn->acts_as) {
        deny(api, request, STR("ActAs is accepted once for a connection, on the inter-broker listener."));
    } else if (str_empty(asked->user) || address_parse(asked->host).size == 0) {
        request_refuse(request, KE_INVALID_REQUEST, STR("ActAs needs a user name and an IP address."));
    } else if (!user_groups_read(asked->groups, &groups)) {
        request_refuse(request, KE_INVALID_REQUEST, STR("The groups in ActAs are malformed."));
    } else if (asked->wants_challenge) {
        request_reply(request, &(struct act_as_response){.error_code = KE_CLUSTER_AUTHORIZATION_FAILED,
                                                         .error_message = STR_NULL,
                                                         .challenge = challenge_of(api, request)});
    } else if (is_signed_by_node(api, request)) {
        hand_over(request, groups);
    } else if (asked->proof.size <= 0 && groups.count == 0 && brokers_act_unsigned(api->view->image)) {
        conn->acts_via = mem_copy_str(arena_printf(&request->arena, "User:%.*s", STR_ARG(conn_user(conn))));
        hand_over(request, groups);
    } else {
        deny(api, request, STR("ActAs is accepted only from a registered node of this cluster."));
    }
}
