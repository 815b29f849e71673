/* audit_wait.c - holds back audited changes while the audit log's buffer is full, so that none loses its
 * line. */
#include "broker/front/api/request_waits.h"

#include "broker/base/metadata/settings.h"
#include "broker/base/net/forwarded.h"
#include "broker/front/api/common/seekers.h"
#include "protocol/kafka_error.h"

enum { WAIT_MS = 30000 };

struct audit_wait { /* In the request's arena. */
    enum audit_kind kind;
    void (*resume)(struct request *request);
};

/* The topics that brokers create for producers and coordinators must not wait. */
static bool sets_configs(const struct create_topics_request *asked)
{
    for (int32_t i = 0; i < asked->topics.count; i++)
        if (asked->topics.items[i].configs.count > 0 && !topic_is_internal(asked->topics.items[i].name))
            return true;
    return false;
}

/* The broker that has forwarded a change logs it. */
static bool may_change_schemas(const struct schema_registry_request *asked)
{
    return !asked->forwarded && !str_is(asked->method, "GET");
}

/* AUDIT_KINDS: it never waits. That includes what an outage may call for, such as elections and voter
 * changes. */
static enum audit_kind kind_of(const struct request *request)
{
    switch (request->key) {
    case API_DELETE_RECORDS:
    case API_OFFSET_DELETE:
    case API_ALTER_SHARE_GROUP_OFFSETS:
    case API_DELETE_SHARE_GROUP_OFFSETS: return AUDIT_DATA;
    case API_DELETE_TOPICS:
    case API_DELETE_GROUPS:
    case API_CREATE_ACLS:
    case API_DELETE_ACLS:
    case API_ALTER_CONFIGS:
    case API_INCREMENTAL_ALTER_CONFIGS:
    case API_ALTER_CLIENT_QUOTAS:
    case API_ALTER_USER_SCRAM_CREDENTIALS:
    case API_CREATE_DELEGATION_TOKEN:
    case API_RENEW_DELEGATION_TOKEN:
    case API_EXPIRE_DELEGATION_TOKEN:
    case API_UPDATE_FEATURES:
    case API_UNREGISTER_BROKER:
    case API_UNREGISTER_CONTROLLER:
    case API_ALTER_BALANCER:
    case API_ALTER_DELETED_TOPIC:
    case API_DROP_TABLE:
    case API_CLOSE_CONNECTIONS:
    case API_ALTER_MIRROR: return AUDIT_CHANGE;
    case API_CREATE_TOPICS: return sets_configs(request->body) ? AUDIT_CHANGE : AUDIT_KINDS;
    case API_SCHEMA_REGISTRY: return may_change_schemas(request->body) ? AUDIT_CHANGE : AUDIT_KINDS;
    default: return AUDIT_KINDS;
    }
}

static bool has_room(const struct request *request)
{
    const struct audit_wait *wait = request->context;
    return !request->server->audit.output->backlog(wait->kind).is_full;
}

static void end_wait(struct request *request)
{
    const struct audit_wait *wait = request->context;
    bool goes_on = has_room(request);
    request->context = NULL;
    timer_cancel(request->server->timers, &request->timer);
    conn_release(request->conn);

    if (goes_on)
        wait->resume(request);
    else
        request_abort(request);
}

bool request_awaits_audit(struct request *request, void (*resume)(struct request *request))
{
    static const struct seeking seeking = {has_room, end_wait, WAIT_MS, true};
    enum audit_kind kind = kind_of(request);
    bool is_logged_here = request->conn->controller || !needs_controller(request->key);
    if (kind == AUDIT_KINDS || !is_logged_here || !request->server->audit.output->backlog(kind).is_full)
        return false;

    /* It cannot wait here, because it shares its connection with the broker's heartbeats. */
    if (request->envelope) {
        request_turn_down(request, KE_THROTTLING_QUOTA_EXCEEDED);
        return true;
    }

    struct audit_wait *wait = request->context = arena_alloc(&request->arena, sizeof *wait);
    *wait = (struct audit_wait){kind, resume};
    conn_hold(request->conn);
    seek(api_common_of(request), request, &seeking);
    return true;
}
