/* balancer.c - AlterBalancer and DescribeBalancer, which the active controller answers. */
#include "broker/core/balancer/balancer.h"
#include "broker/base/metadata/balancing.h"
#include "broker/core/quorum/balancing.h"
#include "broker/core/quorum/quorum.h"
#include "broker/front/api/admin/controller_api.h"

static void audit(const struct request *request)
{
    static const char *const events[BALANCER_ACTIONS] = {
        [BALANCER_REMOVE_BROKER] = "broker removal started",
        [BALANCER_CANCEL_REMOVAL] = "broker removal cancelled",
        [BALANCER_BEGIN_MAINTENANCE] = "broker maintenance started",
        [BALANCER_END_MAINTENANCE] = "broker maintenance ended",
        [BALANCER_BEGIN_RACK_MAINTENANCE] = "rack maintenance started",
        [BALANCER_END_RACK_MAINTENANCE] = "rack maintenance ended",
        [BALANCER_SET_REPLICATION] = "replication factor set",
        [BALANCER_CANCEL_ALL] = "balancer moves cancelled",
        [BALANCER_RESUME] = "balancer resumed",
        [BALANCER_RELEASE_ID] = "node id released",
        [BALANCER_CONFIRM_RECOVERY] = "recovery confirmed",
        [BALANCER_CONFIRM_STORE] = "remote store confirmed"};
    const struct alter_balancer_request *asked = request->body;
    const char *event = events[asked->action];

    if (asked->action == BALANCER_SET_REPLICATION)
        audit_request(request, AUDIT_CHANGE, event, "resource_type=TOPIC resource=%.*s value=%d",
                      STR_ARG(audit_text(asked->topic)), asked->replication_factor);
    else if (asked->action == BALANCER_BEGIN_MAINTENANCE)
        audit_request(request, AUDIT_CHANGE, event, "broker=%d duration_ms=%lld force=%s", asked->broker_id,
                      (long long)asked->duration_ms, asked->force ? "true" : "false");
    else if (asked->action == BALANCER_BEGIN_RACK_MAINTENANCE)
        audit_request(request, AUDIT_CHANGE, event, "rack=%.*s duration_ms=%lld force=%s",
                      STR_ARG(audit_text(asked->rack)), (long long)asked->duration_ms,
                      asked->force ? "true" : "false");
    else if (asked->action == BALANCER_END_RACK_MAINTENANCE)
        audit_request(request, AUDIT_CHANGE, event, "rack=%.*s", STR_ARG(audit_text(asked->rack)));
    else if (asked->action == BALANCER_CANCEL_ALL || asked->action == BALANCER_RESUME ||
             asked->action == BALANCER_CONFIRM_RECOVERY || asked->action == BALANCER_CONFIRM_STORE)
        audit_request(request, AUDIT_CHANGE, event, "resource_type=%s", "CLUSTER");
    else
        audit_request(request, AUDIT_CHANGE, event, "broker=%d", asked->broker_id);
}

void handle_alter_balancer(struct controller_api *api, struct request *request)
{
    struct alter_balancer_response *response = wire_new(&request->arena, alter_balancer_response);
    api->quorum->controller->serves_super_user = is_of_super_user(api, request);
    balancing_alter(api->quorum, request->body, &request->arena, response);
    api->quorum->controller->serves_super_user = false;

    bool has_decided = api->quorum->controller->decided.count > 0;
    if (has_decided && !response->error_code)
        audit(request);
    reply_when_committed(api, request, response, has_decided);
}

void handle_describe_balancer(struct controller_api *api, struct request *request)
{
    const struct describe_balancer_request *asked = request->body;
    struct describe_balancer_response *response = wire_new(&request->arena, describe_balancer_response);

    balancer_note_interest(api->quorum->balancer, env_now(api->runtime->env));
    balancing_wake(api->quorum);
    balancing_describe(api->quorum, asked->moves_max, &request->arena, response);
    reply_when_committed(api, request, response, false);
}
