/*
 * admin.c - what the active controller is asked: by tools through any broker, and by brokers themselves.
 *
 * Each handler lets the controller decide, and answers when the decision is committed. If this node loses
 * the quorum meanwhile, the connection is closed: nobody knows what became of it, and whoever asked asks
 * the next controller.
 */
#include "broker/core/controller/controller.h"
#include "broker/core/controller/directories.h"
#include "broker/core/controller/policies/cluster_rules.h"
#include "broker/core/controller/policies/deleted_topics.h"
#include "broker/core/controller/policies/mirrors.h"
#include "broker/core/controller/policies/node_checks.h"
#include "broker/core/controller/policies/owners.h"
#include "broker/core/controller/policies/store_holds.h"
#include "broker/core/controller/policies/tables.h"
#include "broker/core/controller/policies/tiers.h"
#include "broker/core/controller/roster.h"
#include "broker/core/quorum/balancing.h"
#include "broker/core/quorum/quorum.h"
#include "broker/front/api/admin/audit_changes.h"
#include "broker/front/api/admin/controller_api.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/quotas.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum { SPREAD_MS = 3000, PRODUCER_ID_BLOCK = 1000 };

struct answer {
    struct quorum_wait wait; /* First. */
    struct request *request;
    int32_t broker_id; /* Who says nothing more until he has it; -1: no broker. */
};

/* The controller has to look again when a session may end, or when it may be time to ask after this broker.
 */
static void watch_session(struct controller_api *api)
{
    const struct controller *controller = api->quorum->controller;
    int64_t soon_ms = controller->hang_ms / 2;
    int64_t end = env_now(api->runtime->env) +
                  (soon_ms && soon_ms < controller->session_ms ? soon_ms : controller->session_ms);

    /* The heartbeat may have shown a move, whose holds have to be reviewed. */
    end = min_of(end, max_of(holds_deadline(controller), env_now(api->runtime->env) + 1));
    if (api->quorum->controller_timer.at_ms > end)
        timer_set(&api->runtime->timers, &api->quorum->controller_timer, end);
}

/* After a registration the cluster's rules may wait for a node that sends none. */
static void watch_rules(struct controller_api *api)
{
    int64_t due_ms = cluster_rules_deadline(api->quorum->controller), now = env_now(api->runtime->env);
    due_ms = due_ms > now ? due_ms : now + 1;
    if (api->quorum->controller_timer.at_ms > due_ms)
        timer_set(&api->runtime->timers, &api->quorum->controller_timer, due_ms);
}

/* Not one whose registration is refused: another process may have its id. */
static int32_t waiting_broker(const struct request *request, const void *response)
{
    const struct broker_heartbeat_request *report = request->body;
    const struct broker_registration_request *newcomer = request->body;
    const struct broker_registration_response *welcome = response;
    return request->key == API_BROKER_HEARTBEAT                              ? report->broker_id
           : request->key == API_BROKER_REGISTRATION && !welcome->error_code ? newcomer->broker_id
                                                                             : -1;
}

/* The session of a broker begins when it has its answer: slow disks are not its fault. */
static void note_waiting(const struct answer *answer, bool waits)
{
    struct controller_api *api = controller_api_of(answer->request);
    if (answer->broker_id < 0 || !api->quorum->controller)
        return;
    controller_keeps_waiting(api->quorum->controller, answer->broker_id, waits, env_now(api->runtime->env));
    watch_session(api);
}

static void on_committed(struct quorum_wait *wait, bool committed)
{
    struct answer *answer = (struct answer *)(void *)wait;
    note_waiting(answer, false);
    if (committed)
        request_send(answer->request);
    else
        request_abort(answer->request);
}

void reply_when_committed(struct controller_api *api, struct request *request, const void *response,
                          bool spread)
{
    int64_t end;
    /* Even without news: the answer may tell what others are about to hear. */
    if ((!quorum_append_decided(api->quorum, &end) || has_bug(BUG_METADATA_ACKED)) && !spread) {
        request_reply(request, response);
        return;
    }
    struct answer *answer = arena_zalloc(&request->arena, sizeof *answer);
    answer->wait.done = on_committed;
    answer->request = request;
    answer->broker_id = waiting_broker(request, response);
    request_prepare(request, response); /* It names topics, and they may be gone when it leaves. */
    note_waiting(answer, true);
    quorum_wait_for(api->quorum, &answer->wait, end, spread ? SPREAD_MS : 0);
}

static struct controller *controller_now(struct controller_api *api)
{
    if (api->quorum->controller)
        quorum_brief_controller(api->quorum);
    return api->quorum->controller;
}

/* ---- by tools ---- */

static bool may_ask(const void *who, enum acl_operation operation, enum acl_resource resource,
                    struct str name, bool quiet)
{
    return may_by_acls(who, operation, resource, name, quiet);
}

/* A broker is usually a super user, but the dead-letter topics that it creates are a client's choice. */
bool is_of_super_user(const struct controller_api *api, const struct request *request)
{
    return map_get_str(&api->view->acl_rules.super_users, request_user(request)) &&
           !str_is(request->client_id, "cairn-broker");
}

#define ADMIN_HANDLER(name, response_type, spread, call)                    \
    void handle_##name(struct controller_api *api, struct request *request) \
    {                                                                       \
        struct arena *arena = &request->arena;                              \
        struct controller *controller = controller_now(api);                \
        struct response_type *response = wire_new(arena, response_type);    \
        if (api->view->acl_rules.on)                                        \
            controller->asker = (struct asker){may_ask, request};           \
        controller->observer = (struct observer){audit_change, request};    \
        controller->deletions.client = request_who(request);                \
        controller->deletions.user = controller->deletions.client.user;     \
        controller->serves_super_user = is_of_super_user(api, request);     \
        call;                                                               \
        controller->serves_super_user = false;                              \
        controller->deletions.user = STR_NULL;                              \
        controller->deletions.client = (struct acl_who){0};                 \
        controller->observer = (struct observer){0};                        \
        controller->asker = (struct asker){0};                              \
        reply_when_committed(api, request, response, spread);               \
    }

/* KIP-599: clients from version `strict` on can be refused what exceeds their quota; older ones just pause.
 */
static void set_allowance(struct controller_api *api, const struct request *request, int16_t strict)
{
    api->quorum->controller->allowance =
        (struct allowance){request_quota(api->common, request, QUOTA_MUTATION), env_now(api->runtime->env),
                           request->version >= strict};
}

static int32_t pause_of(const struct allowance *allowance)
{
    return allowance->rate ? (int32_t)rate_wait_ms(allowance->rate, allowance->now_ms) : 0;
}

ADMIN_HANDLER(create_topics, create_topics_response, true, set_allowance(api, request, 6);
              controller_create_topics(controller, request->body, arena, response);
              response->throttle_time_ms = pause_of(&controller->allowance))
ADMIN_HANDLER(delete_topics, delete_topics_response, true, set_allowance(api, request, 5);
              controller_delete_topics(controller, request->body, request->version, arena, response);
              response->throttle_time_ms = pause_of(&controller->allowance))
ADMIN_HANDLER(alter_deleted_topic, alter_deleted_topic_response, true, set_allowance(api, request, 0);
              controller_alter_deleted(controller, request->body, arena, response);
              audit_former_denial(request, controller->deletions.was_denied);
              response->throttle_time_ms = pause_of(&controller->allowance))
ADMIN_HANDLER(describe_deleted_topics, describe_deleted_topics_response, false,
              controller_describe_deleted(controller, arena, response))
ADMIN_HANDLER(drop_table, drop_table_response, true,
              controller_drop_table(controller, request->body, arena, response);
              audit_table_dropped(request, response))
ADMIN_HANDLER(create_partitions, create_partitions_response, true, set_allowance(api, request, 3);
              controller_create_partitions(controller, request->body, arena, response);
              response->throttle_time_ms = pause_of(&controller->allowance))
ADMIN_HANDLER(alter_configs, alter_configs_response, true,
              controller_alter_configs(controller, request->body, arena, response))
ADMIN_HANDLER(incremental_alter_configs, incremental_alter_configs_response, true,
              controller_change_configs(controller, request->body, arena, response))
ADMIN_HANDLER(alter_client_quotas, alter_client_quotas_response, true,
              controller_alter_quotas(controller, request->body, arena, response))
ADMIN_HANDLER(alter_user_scram_credentials, alter_user_scram_credentials_response, true,
              controller_alter_users(controller, request->body, arena, response))
ADMIN_HANDLER(create_delegation_token, create_delegation_token_response, true,
              controller_create_token(controller, request->body, request_user(request), arena, response))
ADMIN_HANDLER(renew_delegation_token, renew_delegation_token_response, true,
              controller_renew_token(controller, request->body, request_user(request), response))
ADMIN_HANDLER(expire_delegation_token, expire_delegation_token_response, true,
              controller_expire_token(controller, request->body, request_user(request), response))
ADMIN_HANDLER(create_acls, create_acls_response, true,
              controller_create_acls(controller, request->body, arena, response))
ADMIN_HANDLER(delete_acls, delete_acls_response, true,
              controller_delete_acls(controller, request->body, arena, response))
ADMIN_HANDLER(elect_leaders, elect_leaders_response, true,
              controller_elect(controller, request->body, arena, response))
ADMIN_HANDLER(alter_reassignments, alter_partition_reassignments_response, true,
              controller_reassign(controller, request->body, arena, response))
ADMIN_HANDLER(list_reassignments, list_partition_reassignments_response, true,
              controller_list_reassignments(controller->image, request->body, arena, response))

static struct voter_ids voters_of(const struct controller_api *api, struct arena *arena)
{
    const struct raft *raft = &api->quorum->raft;
    int32_t *ids = arena_alloc(arena, raft->voters.count * sizeof *ids);
    for (size_t i = 0; i < raft->voters.count; i++)
        ids[i] = raft->voters.items[i].id;
    return (struct voter_ids){ids, raft->voters.count};
}

ADMIN_HANDLER(update_features, update_features_response, true,
              controller_update_features(controller, voters_of(api, arena), request->body, request->version,
                                         arena, response))
ADMIN_HANDLER(alter_mirror, alter_mirror_response, true,
              controller_alter_mirror(controller, voters_of(api, arena), request->body, arena, response);
              audit_mirror_change(request, response->error_code))
ADMIN_HANDLER(unregister_broker, unregister_broker_response, true,
              decommission_unregister(controller, request->body, arena, response))
ADMIN_HANDLER(unregister_controller, unregister_controller_response, true,
              roster_unregister(controller, request->body, arena, response);
              audit_controller_unregistered(request, response->error_code))

/* ---- by brokers ---- */

/* While the controller changes, brokers are told so and look for the next one. */
#define REFUSE_WITHOUT_CONTROLLER()               \
    if (!controller) {                            \
        response->error_code = KE_NOT_CONTROLLER; \
        request_reply(request, response);         \
        return;                                   \
    }

void handle_broker_registration(struct controller_api *api, struct request *request)
{
    const struct broker_registration_request *asked = request->body;
    struct broker_registration_response *response = wire_new(&request->arena, broker_registration_response);
    struct controller *controller = controller_now(api);
    REFUSE_WITHOUT_CONTROLLER()
    if (!str_eq(asked->cluster_id, str_of(controller->image->cluster_id))) {
        response->error_code = KE_INCONSISTENT_CLUSTER_ID;
    } else if (cluster_rules_rejects(controller, asked)) {
        response->error_code = KE_INVALID_CONFIG;
    } else if (directories_are_newer(controller, asked)) {
        response->error_code = KE_OFFSET_OUT_OF_RANGE;
    } else if (controller_defers_registration(controller, asked->broker_id, env_now(api->runtime->env))) {
        response->error_code = KE_REQUEST_TIMED_OUT;
    } else {
        response->error_code =
            controller_register(controller, asked, env_now(api->runtime->env), &response->broker_epoch);
        if (!response->error_code)
            request->conn->broker_id = asked->broker_id;
        if (!response->error_code)
            owners_on_broker_registered(controller, asked->broker_id);
        node_checks_review(controller);
        if (!response->error_code)
            cluster_rules_on_broker(controller, asked);
        watch_rules(api);
    }
    reply_when_committed(api, request, response, false);
}

void handle_controller_registration(struct controller_api *api, struct request *request)
{
    struct controller_registration_response *response =
        wire_new(&request->arena, controller_registration_response);
    struct controller *controller = controller_now(api);
    REFUSE_WITHOUT_CONTROLLER()
    response->error_code = controller_register_voter(controller, request->body);
    node_checks_review(controller);
    if (!response->error_code)
        cluster_rules_on_controller(controller, request->body);
    watch_rules(api);
    reply_when_committed(api, request, response, false);
}

void handle_broker_heartbeat(struct controller_api *api, struct request *request)
{
    const struct broker_heartbeat_request *asked = request->body;
    struct broker_heartbeat_response *response = wire_new(&request->arena, broker_heartbeat_response);
    struct controller *controller = controller_now(api);
    REFUSE_WITHOUT_CONTROLLER()
    response->error_code = controller_heartbeat(controller, asked, env_now(api->runtime->env), response);
    if (asked->want_fence && node_checks_keep_waiting(controller, asked->broker_id))
        response->is_caught_up = false;
    if (!response->error_code) {
        watch_session(api);
        request->conn->broker_id = asked->broker_id;
        response->usage_wanted = balancing_on_heartbeat(api->quorum, asked);
    }
    /* Whoever leaves may be this very controller: those who take over have to know it before he goes. */
    reply_when_committed(api, request, response, response->should_shut_down);
}

void handle_alter_partition(struct controller_api *api, struct request *request)
{
    struct alter_partition_response *response = wire_new(&request->arena, alter_partition_response);
    struct controller *controller = controller_now(api);
    REFUSE_WITHOUT_CONTROLLER()
    controller_alter_partition(controller, request->body, &request->arena, response);
    reply_when_committed(api, request, response, false);
}

void handle_assign_replicas_to_dirs(struct controller_api *api, struct request *request)
{
    struct assign_replicas_to_dirs_response *response =
        wire_new(&request->arena, assign_replicas_to_dirs_response);
    struct controller *controller = controller_now(api);
    REFUSE_WITHOUT_CONTROLLER()
    controller_assign_dirs(controller, request->body, &request->arena, response);
    reply_when_committed(api, request, response, false);
}

void handle_update_mirror(struct controller_api *api, struct request *request)
{
    struct update_mirror_response *response = wire_new(&request->arena, update_mirror_response);
    struct controller *controller = controller_now(api);
    REFUSE_WITHOUT_CONTROLLER()
    controller->allowance = (struct allowance){0};
    controller->observer = (struct observer){audit_change, request};
    controller_update_mirror(controller, request->body, &request->arena, response);
    controller->observer = (struct observer){0};
    reply_when_committed(api, request, response, false);
}

void handle_update_tier(struct controller_api *api, struct request *request)
{
    struct update_tier_response *response = wire_new(&request->arena, update_tier_response);
    struct controller *controller = controller_now(api);
    REFUSE_WITHOUT_CONTROLLER()
    controller_update_tier(controller, request->body, response);
    reply_when_committed(api, request, response, false);
}

void handle_update_table(struct controller_api *api, struct request *request)
{
    struct update_table_response *response = wire_new(&request->arena, update_table_response);
    struct controller *controller = controller_now(api);
    REFUSE_WITHOUT_CONTROLLER()
    response->error_code = controller_update_table(controller, request->body);
    reply_when_committed(api, request, response, false);
}

void handle_allocate_producer_ids(struct controller_api *api, struct request *request)
{
    const struct allocate_producer_ids_request *asked = request->body;
    struct allocate_producer_ids_response *response =
        wire_new(&request->arena, allocate_producer_ids_response);
    struct controller *controller = controller_now(api);
    REFUSE_WITHOUT_CONTROLLER()
    const struct meta_broker *broker = image_broker(controller->image, asked->broker_id);
    if (!broker || broker->epoch != asked->broker_epoch) {
        response->error_code = KE_STALE_BROKER_EPOCH;
    } else {
        response->producer_id_len = PRODUCER_ID_BLOCK;
        response->producer_id_start = controller_take_producer_ids(controller, PRODUCER_ID_BLOCK);
    }
    reply_when_committed(api, request, response, false);
}
