/*
 * admin.c - what the active controller is asked: by tools through any broker, and by brokers themselves.
 *
 * Each handler lets the controller decide, and answers when the decision is committed. If this node loses
 * the quorum meanwhile, the connection is closed: nobody knows what became of it, and whoever asked asks
 * the next controller.
 */
#include "broker/api/api.h"
#include "broker/controller/controller.h"

enum { SPREAD_MS = 3000, PRODUCER_ID_BLOCK = 1000, CREATE_MS = 30000 };

struct answer {
    struct quorum_wait wait; /* First. */
    struct request *request;
    int32_t broker_id; /* Who says nothing more until he has it; -1: no broker. */
};

/* The controller has to look again when a session may end, or when it may be time to ask after this broker.
 */
static void watch_session(struct node *node)
{
    const struct controller *controller = node->quorum.controller;
    int64_t soon_ms = controller->hang_ms / 2;
    int64_t end = env_now(node->runtime.env) +
                  (soon_ms && soon_ms < controller->session_ms ? soon_ms : controller->session_ms);
    if (node->quorum.controller_timer.at_ms > end)
        timer_set(&node->runtime.timers, &node->quorum.controller_timer, end);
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
    struct node *node = answer->request->server->owner;
    if (answer->broker_id < 0 || !node->quorum.controller)
        return;
    controller_keeps_waiting(node->quorum.controller, answer->broker_id, waits, env_now(node->runtime.env));
    watch_session(node);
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

void reply_when_committed(struct node *node, struct request *request, const void *response, bool spread)
{
    int64_t end;
    /* Even without news: the answer may tell what others are about to hear. */
    if (!quorum_append_decided(&node->quorum, &end) && !spread) {
        request_reply(request, response);
        return;
    }
    struct answer *answer = arena_zalloc(&request->arena, sizeof *answer);
    answer->wait.done = on_committed;
    answer->request = request;
    answer->broker_id = waiting_broker(request, response);
    request_prepare(request, response); /* It names topics, and they may be gone when it leaves. */
    note_waiting(answer, true);
    quorum_wait_for(&node->quorum, &answer->wait, end, spread ? SPREAD_MS : 0);
}

static struct controller *controller_now(struct node *node)
{
    struct controller *controller = node->quorum.controller;
    if (!controller)
        return NULL;
    controller->wall_ms = env_wall(node->runtime.env);
    controller->voters.count = 0;
    for (size_t i = 0; i < node->quorum.raft.voters.count && i < REPLICAS_MAX; i++)
        ids_add(&controller->voters, node->quorum.raft.voters.items[i].id);
    return controller;
}

/* ---- by tools ---- */

static bool may_ask(const void *who, enum acl_operation operation, enum acl_resource resource,
                    struct str name, bool quiet)
{
    return may_by_acls(who, operation, resource, name, quiet);
}

#define ADMIN_HANDLER(name, response_type, spread, call)                 \
    void handle_##name(struct node *node, struct request *request)       \
    {                                                                    \
        struct arena *arena = &request->arena;                           \
        struct controller *controller = controller_now(node);            \
        struct response_type *response = wire_new(arena, response_type); \
        if (node->view.acl_rules.on)                                     \
            controller->asker = (struct asker){may_ask, request};        \
        call;                                                            \
        controller->asker = (struct asker){0};                           \
        reply_when_committed(node, request, response, spread);           \
    }

/* KIP-599: clients from version `strict` on can be refused what exceeds their quota; older ones just pause.
 */
static void set_allowance(struct node *node, const struct request *request, int16_t strict)
{
    node->quorum.controller->allowance = (struct allowance){
        request_quota(node, request, QUOTA_MUTATION), env_now(node->runtime.env), request->version >= strict};
}

static int32_t pause_of(const struct allowance *allowance)
{
    return allowance->rate ? (int32_t)rate_wait_ms(allowance->rate, allowance->now_ms) : 0;
}

ADMIN_HANDLER(create_topics, create_topics_response, true, set_allowance(node, request, 6);
              controller_create_topics(controller, request->body, arena, response);
              response->throttle_time_ms = pause_of(&controller->allowance))
ADMIN_HANDLER(delete_topics, delete_topics_response, true, set_allowance(node, request, 5);
              controller_delete_topics(controller, request->body, request->version, arena, response);
              response->throttle_time_ms = pause_of(&controller->allowance))
ADMIN_HANDLER(create_partitions, create_partitions_response, true, set_allowance(node, request, 3);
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

static struct voter_ids voters_of(const struct node *node, struct arena *arena)
{
    const struct raft *raft = &node->quorum.raft;
    int32_t *ids = arena_alloc(arena, raft->voters.count * sizeof *ids);
    for (size_t i = 0; i < raft->voters.count; i++)
        ids[i] = raft->voters.items[i].id;
    return (struct voter_ids){ids, raft->voters.count};
}

ADMIN_HANDLER(update_features, update_features_response, true,
              controller_update_features(controller, voters_of(node, arena), request->body, request->version,
                                         arena, response))
ADMIN_HANDLER(unregister_broker, unregister_broker_response, true,
              response->error_code = controller_unregister(
                  controller, ((const struct unregister_broker_request *)request->body)->broker_id))

/* ---- by brokers ---- */

/* While the controller changes, brokers are told so and look for the next one. */
#define REFUSE_WITHOUT_CONTROLLER()               \
    if (!controller) {                            \
        response->error_code = KE_NOT_CONTROLLER; \
        request_reply(request, response);         \
        return;                                   \
    }

void handle_broker_registration(struct node *node, struct request *request)
{
    const struct broker_registration_request *asked = request->body;
    struct broker_registration_response *response = wire_new(&request->arena, broker_registration_response);
    struct controller *controller = controller_now(node);
    REFUSE_WITHOUT_CONTROLLER()
    if (!str_eq(asked->cluster_id, str_of(controller->image->cluster_id))) {
        response->error_code = KE_INCONSISTENT_CLUSTER_ID;
    } else {
        response->error_code =
            controller_register(controller, asked, env_now(node->runtime.env), &response->broker_epoch);
        if (!response->error_code)
            request->conn->broker_id = asked->broker_id;
    }
    reply_when_committed(node, request, response, false);
}

void handle_controller_registration(struct node *node, struct request *request)
{
    struct controller_registration_response *response =
        wire_new(&request->arena, controller_registration_response);
    struct controller *controller = controller_now(node);
    REFUSE_WITHOUT_CONTROLLER()
    response->error_code = controller_register_voter(controller, request->body);
    reply_when_committed(node, request, response, false);
}

void handle_broker_heartbeat(struct node *node, struct request *request)
{
    const struct broker_heartbeat_request *asked = request->body;
    struct broker_heartbeat_response *response = wire_new(&request->arena, broker_heartbeat_response);
    struct controller *controller = controller_now(node);
    REFUSE_WITHOUT_CONTROLLER()
    response->error_code = controller_heartbeat(controller, asked, env_now(node->runtime.env), response);
    if (!response->error_code) {
        watch_session(node);
        request->conn->broker_id = asked->broker_id;
    }
    /* Whoever leaves may be this very controller: those who take over have to know it before he goes. */
    reply_when_committed(node, request, response, response->should_shut_down);
}

void handle_alter_partition(struct node *node, struct request *request)
{
    struct alter_partition_response *response = wire_new(&request->arena, alter_partition_response);
    struct controller *controller = controller_now(node);
    REFUSE_WITHOUT_CONTROLLER()
    controller_alter_partition(controller, request->body, &request->arena, response);
    reply_when_committed(node, request, response, false);
}

void handle_assign_replicas_to_dirs(struct node *node, struct request *request)
{
    struct assign_replicas_to_dirs_response *response =
        wire_new(&request->arena, assign_replicas_to_dirs_response);
    struct controller *controller = controller_now(node);
    REFUSE_WITHOUT_CONTROLLER()
    controller_assign_dirs(controller, request->body, &request->arena, response);
    reply_when_committed(node, request, response, false);
}

void handle_allocate_producer_ids(struct node *node, struct request *request)
{
    const struct allocate_producer_ids_request *asked = request->body;
    struct allocate_producer_ids_response *response =
        wire_new(&request->arena, allocate_producer_ids_response);
    struct controller *controller = controller_now(node);
    REFUSE_WITHOUT_CONTROLLER()
    const struct meta_broker *broker = image_broker(controller->image, asked->broker_id);
    if (!broker || broker->epoch != asked->broker_epoch) {
        response->error_code = KE_STALE_BROKER_EPOCH;
    } else {
        response->producer_id_len = PRODUCER_ID_BLOCK;
        response->producer_id_start = controller_take_producer_ids(controller, PRODUCER_ID_BLOCK);
    }
    reply_when_committed(node, request, response, false);
}

/* ---- topics that come into being when they are first asked for ---- */

void unmade_free(struct node *node)
{
    char *why;
    for (size_t at = 0; map_next(&node->unmade, &at, &why);)
        mem_free(why);
    map_free(&node->unmade);
}

static void on_created(void *context, enum err err, void *body, struct arena *arena)
{
    enum { UNMADE_MAX = 1000 };
    struct node *node = context;
    const struct create_topics_response *response = body;
    (void)arena;
    node->unheard += err != OK;
    for (int32_t i = 0; !err && i < response->topics.count; i++) {
        const struct create_topics_response_topic *topic = &response->topics.items[i];
        mem_free(map_remove_str(&node->unmade, topic->name));
        if (!topic->error_code || topic->error_code == KE_TOPIC_ALREADY_EXISTS)
            continue;
        if (node->unmade.count >= UNMADE_MAX)
            unmade_free(node);
        map_put_str(&node->unmade, topic->name, mem_copy_str(topic->error_message));
        if (server_may_complain(&node->server))
            log_event(&node->runtime.logger, LOG_WARN, "api", "cannot create a topic that a client asked for",
                      "topic=%.*s error=%s reason=\"%.*s\"", STR_ARG(topic->name),
                      kafka_error_name(topic->error_code), STR_ARG(topic->error_message));
    }
}

static int32_t count_open_brokers(const struct image *image)
{
    struct image_broker *broker;
    int32_t count = 0;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        count += !broker->info.cordoned;
    return count;
}

static void describe_internal(const struct node *node, const struct internal_topic *own, struct arena *arena,
                              struct create_topics_request_topic *topic)
{
    int32_t open = count_open_brokers(node->view.image);
    int64_t replicas = config_int(node->runtime.config, own->replicas);
    /* Whoever asks for a number gets that or, until enough brokers are there, nothing. */
    bool adapts = !config_given(node->runtime.config, own->replicas) && replicas > open;
    topic->replication_factor = (int16_t)(adapts ? open : replicas);
    topic->num_partitions = (int32_t)config_int(node->runtime.config, own->partitions);
    wire_array(arena, &topic->configs, create_topics_request_config, 5);
    struct create_topics_request_config *configs = topic->configs.items;
    int32_t count = 0;
    configs[count++] = (struct create_topics_request_config){STR("cleanup.policy"), str_of(own->cleanup)};
    configs[count++] = (struct create_topics_request_config){
        STR("segment.bytes"), str_of(config_text(node->runtime.config, own->segment))};
    if (own->min_isr) /* As a setting of the topic, so that leaders and controller go by the same number. */
        configs[count++] = (struct create_topics_request_config){
            STR("min.insync.replicas"), str_of(config_text(node->runtime.config, own->min_isr))};
    if (strcmp(own->cleanup, "delete") == 0) { /* Its coordinator alone knows what may go. */
        configs[count++] = (struct create_topics_request_config){STR("retention.ms"), STR("-1")};
        configs[count++] = (struct create_topics_request_config){STR("retention.bytes"), STR("-1")};
    }
    /* A replica that lacks a decision would abort what some partitions have committed. */
    if (strcmp(own->name, "__transaction_state") == 0)
        configs[count++] =
            (struct create_topics_request_config){STR("unclean.leader.election.enable"), STR("false")};
    topic->configs.count = count;
}

void create_topics_for(struct node *node, const struct request *client, struct create_topics_request *request)
{
    const struct call call = {on_created, node, API_CREATE_TOPICS, 7, CREATE_MS};
    request->timeout_ms = CREATE_MS;
    if (request->topics.count > 0 && client)
        call_controller_for(client, &call, request);
    else if (request->topics.count > 0)
        channel_call(&node->quorum, &call, request);
}

/* What this broker was told, and the controller may not have been; -1: it is left to the controller. */
static int64_t own_default(const struct node *node, const char *name, int64_t most)
{
    for (enum setting_source source = SETTING_BROKER; source <= SETTING_STATIC; source++)
        if (broker_setting_from(&node->view.settings, source, name)) {
            int64_t number = broker_setting_int(&node->view.settings, name);
            return number < most ? number : most;
        }
    return -1;
}

void create_missing_topics(struct node *node, const struct request *client, const struct str *names,
                           int32_t count)
{
    struct arena arena = {0};
    struct create_topics_request *request = wire_new(&arena, create_topics_request);
    wire_array(&arena, &request->topics, create_topics_request_topic, count);
    for (int32_t i = 0; i < count; i++) {
        struct create_topics_request_topic *topic = &request->topics.items[i];
        mem_free(map_remove_str(&node->unmade, names[i])); /* It may be possible by now. */
        topic->name = names[i];
        topic->num_partitions = (int32_t)own_default(node, "num.partitions", INT32_MAX);
        topic->replication_factor = (int16_t)own_default(node, "default.replication.factor", INT16_MAX);
        first_topics_shape(node->runtime.config, &arena, topic);
        for (int t = 0; t < INTERNAL_TOPICS; t++)
            if (str_is(names[i], internal_topic_at(t)->name))
                describe_internal(node, internal_topic_at(t), &arena, topic);
    }
    create_topics_for(node, client, request);
    arena_free(&arena);
}
