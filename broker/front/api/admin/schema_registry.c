/*
 * schema_registry.c - SchemaRegistry: one call of the registry's REST API, from a client or from a broker.
 *
 * The broker that a client asks authorizes and audits the call. A client's call goes on after it has
 * disconnected, so that a change gets its audit line.
 */
#include "broker/front/api/admin/admin_api.h"

#include "broker/front/api/common/access.h"
#include "broker/services/registry/registry.h"

struct asking { /* In the request's arena. */
    struct request *request;
    struct registry_task *task;
    struct audit_author author;
};

static bool allows_client(void *context, const struct registry_right *right)
{
    const struct asking *asking = context;

    return right->is_filter ? may_quietly(asking->request, right->operation, right->resource, right->name)
                            : may(asking->request, right->operation, right->resource, right->name);
}

static bool allows_broker(void *context, const struct registry_right *right)
{
    (void)context;
    (void)right;
    return true;
}

static void on_done(void *context, const struct registry_outcome *outcome)
{
    const struct asking *asking = context;
    struct request *request = asking->request;
    const struct schema_registry_request *asked = request->body;
    struct schema_registry_response response = {.offset = outcome->offset};

    if (outcome->is_not_leader) {
        response.error_code = KE_NOT_LEADER_OR_FOLLOWER;
    } else {
        response.status = (int16_t)outcome->response->status;
        response.body = (struct bytes){outcome->response->body.data, (int32_t)outcome->response->body.size};
    }

    bool is_refused = response.status >= 400 && response.status < 500;
    if (outcome->change && !asked->forwarded && !is_refused)
        audit_by(&request->server->audit, AUDIT_CHANGE, "schema registry changed", asking->author,
                 "change=%s subject=%.*s status=%d", outcome->change, STR_ARG(audit_text(outcome->subject)),
                 response.status);
    request_reply(request, &response);
}

/* The other broker sends the change again or reports a failure, so this one must not be made much later. */
static void on_broker_gone(struct timer *timer)
{
    struct request *request = container_of(timer, struct request, timer);
    const struct asking *asking = request->context;

    registry_cancel(asking->task);
    request_abort(request);
}

static struct registry_request call_of(const struct schema_registry_request *asked, struct asking *asking)
{
    struct str target = asked->target;
    const char *mark = target.size > 0 ? memchr(target.data, '?', (size_t)target.size) : NULL;
    int32_t path_size = mark ? (int32_t)(mark - target.data) : target.size;

    return (struct registry_request){.method = asked->method,
                                     .path = {target.data, path_size},
                                     .query =
                                         mark ? (struct str){mark + 1, target.size - path_size - 1} : STR(""),
                                     .body = {(const char *)asked->body.data, asked->body.size},
                                     .caller = {asked->forwarded ? allows_broker : allows_client, asking}};
}

void handle_schema_registry(struct admin_api *api, struct request *request)
{
    const struct schema_registry_request *asked = request->body;

    if (asked->forwarded && !may(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        request_refuse(request, KE_CLUSTER_AUTHORIZATION_FAILED, STR_NULL);
        return;
    }

    struct asking *asking = arena_zalloc(&request->arena, sizeof *asking);
    asking->request = request;
    if (audit_is_on(&request->server->audit))
        asking->author = audit_author_copy(request);

    const struct registry_request call = call_of(asked, asking);
    struct registry_task *task =
        registry_submit_as(api->registry, &(struct registry_submission){.request = &call,
                                                                        .timeout_ms = asked->timeout_ms,
                                                                        .is_forwarded = asked->forwarded,
                                                                        .topic_id = asked->topic_id,
                                                                        .done = on_done,
                                                                        .context = asking});
    if (!task || !asked->forwarded)
        return;

    asking->task = task;
    request->context = asking;
    request->timer.fire = on_broker_gone;
    request->impatient = true;
    timer_set(&api->runtime->timers, &request->timer, env_now(api->runtime->env) + 2 * REGISTRY_TIMEOUT_MS);
}
