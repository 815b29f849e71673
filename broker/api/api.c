/* api.c - the table of requests, and how one gets to its handler; see api.h. */
#include "broker/api/api.h"

#include "broker/controller/controller.h"
#include "broker/group/group.h"
#include "broker/net/forwarded.h"
#include "broker/share/ledger.h"
#include "broker/txn/txn.h"

#define TO_QUORUM(handler)                                               \
    static void to_##handler(struct node *node, struct request *request) \
    {                                                                    \
        handler(&node->quorum, request);                                 \
    }

TO_QUORUM(quorum_on_vote)
TO_QUORUM(quorum_on_begin)
TO_QUORUM(quorum_on_end)
TO_QUORUM(quorum_on_describe)
TO_QUORUM(quorum_on_fetch_snapshot)
TO_QUORUM(quorum_on_add_voter)
TO_QUORUM(quorum_on_remove_voter)
TO_QUORUM(quorum_on_update_voter)

const struct api apis[] = {
    {API_PRODUCE, 3, 13, 0, ON_BROKER, handle_produce},
    {API_FETCH, 4, 18, 4, ON_BROKER | ON_CONTROLLER, handle_fetch},
    {API_LIST_OFFSETS, 1, 11, 1, ON_BROKER, handle_list_offsets},
    {API_METADATA, 0, 13, 0, ON_BROKER, handle_metadata},
    {API_OFFSET_COMMIT, 2, 10, 2, ON_BROKER, handle_offset_commit},
    {API_OFFSET_FETCH, 1, 10, 1, ON_BROKER, handle_offset_fetch},
    {API_FIND_COORDINATOR, 0, 6, 0, ON_BROKER, handle_find_coordinator},
    {API_JOIN_GROUP, 0, 9, 0, ON_BROKER, handle_join_group},
    {API_HEARTBEAT, 0, 4, 0, ON_BROKER, handle_heartbeat},
    {API_LEAVE_GROUP, 0, 5, 0, ON_BROKER, handle_leave_group},
    {API_SYNC_GROUP, 0, 5, 0, ON_BROKER, handle_sync_group},
    {API_DESCRIBE_GROUPS, 0, 6, 0, ON_BROKER, handle_describe_groups},
    {API_LIST_GROUPS, 0, 5, 0, ON_BROKER, handle_list_groups},
    {API_SASL_HANDSHAKE, 0, 1, 0, ON_BROKER | ON_CONTROLLER, handle_sasl_handshake},
    {API_API_VERSIONS, 0, 5, 0, ON_BROKER | ON_CONTROLLER, handle_api_versions},
    {API_CREATE_TOPICS, 2, 7, 2, ON_BROKER | ON_CONTROLLER, handle_create_topics},
    {API_DELETE_TOPICS, 1, 6, 1, ON_BROKER | ON_CONTROLLER, handle_delete_topics},
    {API_DELETE_RECORDS, 0, 2, 0, ON_BROKER, handle_delete_records},
    {API_INIT_PRODUCER_ID, 0, 5, 0, ON_BROKER, handle_init_producer_id},
    {API_OFFSET_FOR_LEADER_EPOCH, 2, 4, 2, ON_BROKER, handle_offset_for_leader_epoch},
    {API_ADD_PARTITIONS_TO_TXN, 0, 5, 0, ON_BROKER, handle_add_partitions_to_txn},
    {API_ADD_OFFSETS_TO_TXN, 0, 4, 0, ON_BROKER, handle_add_offsets_to_txn},
    {API_END_TXN, 0, 5, 0, ON_BROKER, handle_end_txn},
    {API_WRITE_TXN_MARKERS, 1, 2, 1, ON_BROKER, handle_write_txn_markers},
    {API_TXN_OFFSET_COMMIT, 0, 5, 0, ON_BROKER, handle_txn_offset_commit},
    {API_DESCRIBE_ACLS, 1, 3, 1, ON_BROKER | ON_CONTROLLER, handle_describe_acls},
    {API_CREATE_ACLS, 1, 3, 1, ON_BROKER | ON_CONTROLLER, handle_create_acls},
    {API_DELETE_ACLS, 1, 3, 1, ON_BROKER | ON_CONTROLLER, handle_delete_acls},
    {API_DESCRIBE_CONFIGS, 1, 4, 1, ON_BROKER | ON_CONTROLLER, handle_describe_configs},
    {API_ALTER_CONFIGS, 0, 2, 0, ON_BROKER | ON_CONTROLLER, handle_alter_configs},
    {API_ALTER_REPLICA_LOG_DIRS, 1, 2, 1, ON_BROKER, handle_alter_replica_log_dirs},
    {API_DESCRIBE_LOG_DIRS, 1, 5, 1, ON_BROKER, handle_describe_log_dirs},
    {API_SASL_AUTHENTICATE, 0, 2, 0, ON_BROKER | ON_CONTROLLER, handle_sasl_authenticate},
    {API_CREATE_PARTITIONS, 0, 3, 0, ON_BROKER | ON_CONTROLLER, handle_create_partitions},
    {API_CREATE_DELEGATION_TOKEN, 1, 3, 1, ON_BROKER | ON_CONTROLLER, handle_create_delegation_token},
    {API_RENEW_DELEGATION_TOKEN, 1, 2, 1, ON_BROKER | ON_CONTROLLER, handle_renew_delegation_token},
    {API_EXPIRE_DELEGATION_TOKEN, 1, 2, 1, ON_BROKER | ON_CONTROLLER, handle_expire_delegation_token},
    {API_DESCRIBE_DELEGATION_TOKEN, 1, 3, 1, ON_BROKER | ON_CONTROLLER, handle_describe_delegation_token},
    {API_DELETE_GROUPS, 0, 2, 0, ON_BROKER, handle_delete_groups},
    {API_ELECT_LEADERS, 0, 2, 0, ON_BROKER | ON_CONTROLLER, handle_elect_leaders},
    {API_INCREMENTAL_ALTER_CONFIGS, 0, 1, 0, ON_BROKER | ON_CONTROLLER, handle_incremental_alter_configs},
    {API_ALTER_PARTITION_REASSIGNMENTS, 0, 1, 0, ON_BROKER | ON_CONTROLLER, handle_alter_reassignments},
    {API_LIST_PARTITION_REASSIGNMENTS, 0, 0, 0, ON_BROKER | ON_CONTROLLER, handle_list_reassignments},
    {API_OFFSET_DELETE, 0, 0, 0, ON_BROKER, handle_offset_delete},
    {API_DESCRIBE_CLIENT_QUOTAS, 0, 1, 0, ON_BROKER, handle_describe_client_quotas},
    {API_ALTER_CLIENT_QUOTAS, 0, 1, 0, ON_BROKER | ON_CONTROLLER, handle_alter_client_quotas},
    {API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, 0, 0, ON_BROKER, handle_describe_user_scram_credentials},
    {API_ALTER_USER_SCRAM_CREDENTIALS, 0, 0, 0, ON_BROKER | ON_CONTROLLER,
     handle_alter_user_scram_credentials},
    {API_VOTE, 0, 2, 0, ON_CONTROLLER, to_quorum_on_vote},
    {API_BEGIN_QUORUM_EPOCH, 0, 1, 0, ON_CONTROLLER, to_quorum_on_begin},
    {API_END_QUORUM_EPOCH, 0, 1, 0, ON_CONTROLLER, to_quorum_on_end},
    {API_DESCRIBE_QUORUM, 0, 2, 0, ON_BROKER | ON_CONTROLLER, to_quorum_on_describe},
    {API_ALTER_PARTITION, 2, 3, 2, ON_CONTROLLER, handle_alter_partition},
    {API_UPDATE_FEATURES, 0, 2, 0, ON_BROKER | ON_CONTROLLER, handle_update_features},
    {API_ENVELOPE, 0, 0, 0, ON_CONTROLLER, handle_envelope},
    {API_FETCH_SNAPSHOT, 0, 1, 0, ON_CONTROLLER, to_quorum_on_fetch_snapshot},
    {API_DESCRIBE_CLUSTER, 0, 2, 0, ON_BROKER | ON_CONTROLLER, handle_describe_cluster},
    {API_DESCRIBE_PRODUCERS, 0, 0, 0, ON_BROKER, handle_describe_producers},
    {API_DESCRIBE_TRANSACTIONS, 0, 0, 0, ON_BROKER, handle_describe_transactions},
    {API_LIST_TRANSACTIONS, 0, 2, 0, ON_BROKER, handle_list_transactions},
    {API_BROKER_REGISTRATION, 0, 4, 0, ON_CONTROLLER, handle_broker_registration},
    {API_BROKER_HEARTBEAT, 0, 2, 0, ON_CONTROLLER, handle_broker_heartbeat},
    {API_UNREGISTER_BROKER, 0, 0, 0, ON_BROKER | ON_CONTROLLER, handle_unregister_broker},
    {API_ALLOCATE_PRODUCER_IDS, 0, 0, 0, ON_CONTROLLER, handle_allocate_producer_ids},
    {API_CONSUMER_GROUP_HEARTBEAT, 0, 1, 0, ON_BROKER, handle_consumer_group_heartbeat},
    {API_CONSUMER_GROUP_DESCRIBE, 0, 1, 0, ON_BROKER, handle_consumer_group_describe},
    {API_CONTROLLER_REGISTRATION, 0, 0, 0, ON_CONTROLLER, handle_controller_registration},
    {API_SHARE_GROUP_HEARTBEAT, 1, 1, 1, ON_BROKER, handle_share_group_heartbeat},
    {API_SHARE_GROUP_DESCRIBE, 1, 1, 1, ON_BROKER, handle_share_group_describe},
    {API_SHARE_FETCH, 1, 2, 1, ON_BROKER, handle_share_fetch},
    {API_SHARE_ACKNOWLEDGE, 1, 2, 1, ON_BROKER, handle_share_acknowledge},
    {API_ADD_RAFT_VOTER, 0, 1, 0, ON_BROKER | ON_CONTROLLER, to_quorum_on_add_voter},
    {API_REMOVE_RAFT_VOTER, 0, 0, 0, ON_BROKER | ON_CONTROLLER, to_quorum_on_remove_voter},
    {API_UPDATE_RAFT_VOTER, 0, 0, 0, ON_CONTROLLER, to_quorum_on_update_voter},
    {API_GET_TELEMETRY_SUBSCRIPTIONS, 0, 0, 0, ON_BROKER, handle_get_telemetry_subscriptions},
    {API_PUSH_TELEMETRY, 0, 0, 0, ON_BROKER, handle_push_telemetry},
    {API_ASSIGN_REPLICAS_TO_DIRS, 0, 0, 0, ON_CONTROLLER, handle_assign_replicas_to_dirs},
    {API_INITIALIZE_SHARE_GROUP_STATE, 0, 0, 0, ON_BROKER, handle_initialize_share_group_state},
    {API_READ_SHARE_GROUP_STATE, 0, 0, 0, ON_BROKER, handle_read_share_group_state},
    {API_WRITE_SHARE_GROUP_STATE, 0, 1, 0, ON_BROKER, handle_write_share_group_state},
    {API_DELETE_SHARE_GROUP_STATE, 0, 0, 0, ON_BROKER, handle_delete_share_group_state},
    {API_READ_SHARE_GROUP_STATE_SUMMARY, 0, 1, 0, ON_BROKER, handle_read_share_group_state_summary},
    {API_STREAMS_GROUP_HEARTBEAT, 0, 0, 0, ON_BROKER, handle_streams_group_heartbeat},
    {API_STREAMS_GROUP_DESCRIBE, 0, 0, 0, ON_BROKER, handle_streams_group_describe},
    {API_LIST_CONFIG_RESOURCES, 0, 1, 0, ON_BROKER, handle_list_config_resources},
    {API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, 0, ON_BROKER, handle_describe_share_group_offsets},
    {API_ALTER_SHARE_GROUP_OFFSETS, 0, 0, 0, ON_BROKER, handle_alter_share_group_offsets},
    {API_DELETE_SHARE_GROUP_OFFSETS, 0, 0, 0, ON_BROKER, handle_delete_share_group_offsets},
    {API_DESCRIBE_TOPIC_PARTITIONS, 0, 0, 0, ON_BROKER, handle_describe_topic_partitions},
};
const size_t api_count = countof(apis);

static const struct api *find_api(int16_t key)
{
    for (size_t i = 0; i < api_count; i++)
        if (apis[i].key == key)
            return &apis[i];
    return NULL;
}

/* ---- dispatch ---- */

static void complain(struct request *request, const char *what)
{
    struct server *server = request->server;
    if (server_drops(server, DROPPED_GARBAGE))
        log_event(server->logger, LOG_WARN, "api", what, "api=%d version=%d peer=%s client=\"%.*s\"",
                  request->key, request->version, request->conn ? request->conn->peer : "gone",
                  STR_ARG(request->client_id));
}

/* No quota counts what brokers do for one another. Anybody can say that he is one. */
static bool is_of_broker(const struct request *request)
{
    switch (request->key) {
    case API_WRITE_TXN_MARKERS:
    case API_INITIALIZE_SHARE_GROUP_STATE:
    case API_READ_SHARE_GROUP_STATE:
    case API_WRITE_SHARE_GROUP_STATE:
    case API_DELETE_SHARE_GROUP_STATE:
    case API_READ_SHARE_GROUP_STATE_SUMMARY: break;
    case API_ADD_PARTITIONS_TO_TXN:
        if (request->version < 4)
            return false;
        break;
    case API_FETCH:
        if (fetch_replica(request) < 0)
            return false;
        break;
    default: return false;
    }
    return may_quietly(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

static bool is_of_node(const struct request *request)
{
    return (request->of_broker || request->conn->sender.id) && !conn_is_unproved(request->conn) &&
           may_quietly(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

/*
 * What coordinators are told they do at once, but records and metadata show only when they are committed.
 * What is passed on may have to be sent again, and would be overtaken. A fetch that waits may bring records
 * behind the end of now. Yet a node speaks for many clients over one connection, and its heartbeats must not
 * wait for them.
 */
bool api_must_wait(const struct request *last, int16_t key)
{
    if (last->key == API_PRODUCE)
        return key != API_PRODUCE;
    return !last->conn->sender.id &&
           (key == API_LIST_OFFSETS || needs_controller(key) || needs_controller(last->key));
}

void api_on_request(struct request *request)
{
    struct node *node = request->server->owner;
    const struct api *api = find_api(request->key);
    bool from_controller = request->conn->controller, forwarded = needs_controller(request->key);
    if (request->conn->sasl && !sasl_admits(request))
        return;
    if (request->key == API_API_VERSIONS && request->version > api->max) {
        /* That is a nudge (net/nudges.h), and a pause would hold up all that stands behind it. */
        request->of_broker = is_of_node(request);
        handle_api_versions(node, request); /* Answers in version 0 what it could have asked. */
        return;
    }
    if (!api || !(api->on & (from_controller ? ON_CONTROLLER : ON_BROKER)) || request->version < api->min ||
        request->version > api->max || (request->envelope && !forwarded)) {
        complain(request, "a request that this listener does not serve");
        request_abort(request);
        return;
    }
    /* librdkafka puts a byte too many behind AlterUserScramCredentials. Kafka does not look there. */
    enum err err = wire_decode_part(wire_apis[request->key].request, request->version, &request->body_bytes,
                                    &request->arena, &request->body);
    if (err) {
        complain(request, err == ERR_LIMIT ? "a request that would take too much memory"
                                           : "a request that cannot be read");
        request_turn_down(request, KE_INVALID_REQUEST);
        return;
    }
    if (tokens_refuse(request))
        return;
    if (!from_controller && forwarded) {
        bool alters = request->key == API_ALTER_CONFIGS || request->key == API_INCREMENTAL_ALTER_CONFIGS;
        if (!alters || !local_configs_take(request))
            forward(request);
        return;
    }
    if (from_controller && local_configs_alone(request) && local_configs_take(request))
        return;
    /* Only the active controller can answer these; whoever asked finds it and asks again. */
    if (from_controller && forwarded && !node->quorum.controller && request->key != API_DESCRIBE_QUORUM) {
        request_abort(request);
        return;
    }
    request->of_broker = is_of_broker(request);
    if (node->view.acl_rules.on && !access_granted(request))
        return;
    if (request->of_broker)
        conn_prefer(request->conn);
    if (from_controller && request->conn->visit.next && is_of_node(request))
        conn_end_visit(request->conn);
    quotas_sweep(&node->quotas, env_now(node->runtime.env));
    struct rate *rate =
        from_controller || request->of_broker ? NULL : request_quota(node, request, QUOTA_REQUEST);
    if (!rate) {
        api->handle(node, request);
        return;
    }
    int64_t begin_ns = env_now_ns(node->runtime.env);
    api->handle(node, request);
    charge_time(node, rate, begin_ns);
}

void api_init(struct node *node)
{
    node->coordinators.env = node->runtime.env;
    node->coordinators.timers = &node->runtime.timers;
    node->coordinators.logger = &node->runtime.logger;
    node->coordinators.replicas = &node->replicas;
    node->coordinators.settings = &node->view.settings;
    node->coordinators.acl_rules = &node->view.acl_rules;
    node->coordinators.budget = &node->server.budget;
    node->coordinators.node = &node->peers;
    node->coordinators.last_epoch = INT16_MAX - 1;
    node->coordinators.ask_broker = ask_broker;
    node->coordinators.kinds[COORDINATOR_GROUP] = &group_kind;
    node->coordinators.kinds[COORDINATOR_TXN] = &txn_kind;
    node->coordinators.kinds[COORDINATOR_SHARE] = &share_kind;
    node->quorum.channel.peer.is_wanted = forward_is_wanted;
    telemetry_init(&node->telemetry);
    reviews_init(node);
    line_init(node);
    fetch_init(node);
    offsets_init(node);
    sharing_init(node);
}

void api_free(struct node *node)
{
    line_free(node);
    fetch_free(node);
    offsets_free(node);
    astray_free(node);
    refusals_free(&node->refusals);
    for (int i = 0; i < SHARDS_MAX; i++)
        codec_spare_free(&node->codec_spares[i]);
    unmade_free(node);
    seekers_free(node);
    retries_free(node);
    listings_free(node);
    sharing_free(node);
    quotas_free(&node->quotas);
    telemetry_free(&node->telemetry);
}

void api_settle(struct node *node)
{
    line_settle(node);
    fetch_settle(node);
    seekers_settle(node);
    listings_settle(node);
    sharing_settle(node);
}

void api_on_metadata(struct node *node, const struct meta_record *record)
{
    if (record->type != META_BROKER)
        return;
    intptr_t since = (intptr_t)map_get_int(&node->fenced_since, record->broker.id);
    if (!record->broker.fenced)
        map_remove_int(&node->fenced_since, record->broker.id);
    else if (!since)
        map_put_int(&node->fenced_since, record->broker.id,
                    (void *)(intptr_t)(env_now(node->runtime.env) + 1));
}

/* ---- ApiVersions ---- */

static bool is_software_name(struct str name)
{
    for (int32_t i = 0; i < name.size; i++) {
        char c = name.data[i];
        bool alnum = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!alnum && (i == 0 || i == name.size - 1 || (c != '.' && c != '-')))
            return false;
    }
    return name.size > 0;
}

static void put_features(const struct node *node, int16_t version, struct arena *arena,
                         struct api_versions_response *response)
{
    wire_array(arena, &response->supported_features, api_versions_response_supported_feature,
               (int32_t)feature_count);
    wire_array(arena, &response->finalized_features, api_versions_response_finalized_feature,
               (int32_t)feature_count);
    int32_t supported = 0, finalized = 0;
    for (size_t i = 0; i < feature_count; i++) {
        int16_t level = (int16_t)image_feature(node->view.image, features[i].name);
        /* Older clients take a minimum of 0 for an error (KAFKA-17492). */
        if (features[i].min > 0 || version >= 4)
            response->supported_features.items[supported++] =
                (struct api_versions_response_supported_feature){str_of(features[i].name), features[i].min,
                                                                 features[i].max};
        if (level > 0)
            response->finalized_features.items[finalized++] =
                (struct api_versions_response_finalized_feature){str_of(features[i].name), level, level};
    }
    response->supported_features.count = supported;
    response->finalized_features.count = finalized;
    response->finalized_features_epoch = finalized ? node->view.image->next_offset : -1;
}

void handle_api_versions(struct node *node, struct request *request)
{
    struct arena *arena = &request->arena;
    struct api_versions_response *response = wire_new(arena, api_versions_response);
    const struct api_versions_request *asked = request->body;
    uint8_t here = request->conn->controller ? ON_CONTROLLER : ON_BROKER;
    if (!asked) { /* KIP-511: a version from the future gets the one list that everybody can read. */
        response->error_code = KE_UNSUPPORTED_VERSION;
        wire_array(arena, &response->api_keys, api_versions_response_api_key, 1);
        response->api_keys.items[0] =
            (struct api_versions_response_api_key){API_API_VERSIONS, 0, find_api(API_API_VERSIONS)->max};
        request_reply_as(request, 0, response);
        return;
    }
    bool misnamed = request->version >= 3 && (!is_software_name(asked->client_software_name) ||
                                              !is_software_name(asked->client_software_version));
    bool half_addressed = (asked->cluster_id.size >= 0) != (asked->node_id >= 0);
    bool misrouted =
        asked->node_id >= 0 && asked->cluster_id.size >= 0 &&
        (asked->node_id != node->runtime.id ||
         (node->view.image->cluster_id && !str_is(asked->cluster_id, node->view.image->cluster_id)));
    response->error_code = misnamed || half_addressed ? KE_INVALID_REQUEST
                           : misrouted                ? KE_REBOOTSTRAP_REQUIRED
                                                      : KE_NONE;
    if (!response->error_code) {
        if (request->version >= 3)
            conn_set_software(request->conn, asked->client_software_name, asked->client_software_version);
        int32_t count = 0;
        wire_array(arena, &response->api_keys, api_versions_response_api_key, (int32_t)api_count);
        for (size_t i = 0; i < api_count; i++)
            if (apis[i].on & here)
                response->api_keys.items[count++] =
                    (struct api_versions_response_api_key){apis[i].key, apis[i].advertised, apis[i].max};
        response->api_keys.count = count;
        put_features(node, request->version, arena, response);
    }
    request_reply(request, response);
}
