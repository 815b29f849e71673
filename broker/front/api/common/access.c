/*
 * access.c - who may ask what: Kafka's rules for each request, and the answer to whoever may not.
 *
 * ONE TABLE says what a request needs as a whole. What has to be looked at piece by piece, such as topics,
 * its handler checks with may(), and is named for that. A request that stands nowhere here is refused: to
 * forget one must not open a door.
 *
 * SPEC: KafkaApis and ControllerApis of Kafka 4.4. Whoever may not describe a topic gets the same answer
 * whether it is there or not.
 */
#include "broker/front/api/common/access.h"

#include "broker/base/metadata/registry_topic.h"
#include "common/bugs.h"

static const struct rule {
    int16_t key;
    int8_t operation, resource;
    const char *name; /* The field that names the resource. If it is null, the rule does not hold. */
} rules[] = {
    {API_JOIN_GROUP, ACL_READ, ACL_GROUP, "group_id"},
    {API_SYNC_GROUP, ACL_READ, ACL_GROUP, "group_id"},
    {API_HEARTBEAT, ACL_READ, ACL_GROUP, "group_id"},
    {API_LEAVE_GROUP, ACL_READ, ACL_GROUP, "group_id"},
    {API_CONSUMER_GROUP_HEARTBEAT, ACL_READ, ACL_GROUP, "group_id"},     /* And its topics. */
    {API_SHARE_GROUP_HEARTBEAT, ACL_READ, ACL_GROUP, "group_id"},        /* The same. */
    {API_STREAMS_GROUP_HEARTBEAT, ACL_READ, ACL_GROUP, "group_id"},      /* The same. */
    {API_SHARE_FETCH, ACL_READ, ACL_GROUP, "group_id"},                  /* The same. */
    {API_SHARE_ACKNOWLEDGE, ACL_READ, ACL_GROUP, "group_id"},            /* The same. */
    {API_OFFSET_DELETE, ACL_DELETE, ACL_GROUP, "group_id"},              /* And the topics. */
    {API_ALTER_SHARE_GROUP_OFFSETS, ACL_READ, ACL_GROUP, "group_id"},    /* And the topics. */
    {API_DELETE_SHARE_GROUP_OFFSETS, ACL_DELETE, ACL_GROUP, "group_id"}, /* And the topics. */
    {API_INIT_PRODUCER_ID, ACL_WRITE, ACL_TXN_ID, "transactional_id"},   /* Without one its handler checks. */
    {API_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, ACL_READ, ACL_GROUP, "group_id"},
    {API_ADD_OFFSETS_TO_TXN, ACL_WRITE, ACL_TXN_ID, "transactional_id"},
    {API_ADD_OFFSETS_TO_TXN, ACL_READ, ACL_GROUP, "group_id"},
    {API_END_TXN, ACL_WRITE, ACL_TXN_ID, "transactional_id"},
    {API_LIST_CONFIG_RESOURCES, ACL_DESCRIBE_CONFIGS, ACL_CLUSTER, NULL},
    {API_DESCRIBE_CLIENT_QUOTAS, ACL_DESCRIBE_CONFIGS, ACL_CLUSTER, NULL},
    {API_DESCRIBE_USER_SCRAM_CREDENTIALS, ACL_DESCRIBE, ACL_CLUSTER, NULL},
    {API_DESCRIBE_ACLS, ACL_DESCRIBE, ACL_CLUSTER, NULL},
    {API_DESCRIBE_LOG_DIRS, ACL_DESCRIBE, ACL_CLUSTER, NULL},
    {API_ELECT_LEADERS, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_LIST_PARTITION_REASSIGNMENTS, ACL_DESCRIBE, ACL_CLUSTER, NULL},
    {API_UPDATE_FEATURES, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_UNREGISTER_BROKER, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_UNREGISTER_CONTROLLER, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_DESCRIBE_QUORUM, ACL_DESCRIBE, ACL_CLUSTER, NULL},
    {API_ADD_RAFT_VOTER, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_REMOVE_RAFT_VOTER, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_ACT_AS, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_UPDATE_TIER, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_UPDATE_TABLE, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_ALTER_MIRROR, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_ALTER_BALANCER, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_DESCRIBE_BALANCER, ACL_DESCRIBE, ACL_CLUSTER, NULL},
    {API_DESCRIBE_MIRRORS, ACL_DESCRIBE, ACL_CLUSTER, NULL},
    {API_DESCRIBE_NODE, ACL_DESCRIBE, ACL_CLUSTER, NULL},        /* And the topics that it names. */
    {API_DESCRIBE_CONNECTIONS, ACL_DESCRIBE, ACL_CLUSTER, NULL}, /* And the names in its rows. */
    {API_CLOSE_CONNECTIONS, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_COMMIT_MIRROR_OFFSETS, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_VERIFY_MIRROR, ACL_ALTER, ACL_CLUSTER, NULL}, /* It uses the mirror's credentials. */
    {API_UPDATE_MIRROR, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_VOTE, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_BEGIN_QUORUM_EPOCH, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_END_QUORUM_EPOCH, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_FETCH_SNAPSHOT, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_UPDATE_RAFT_VOTER, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_BROKER_REGISTRATION, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_CONTROLLER_REGISTRATION, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_BROKER_HEARTBEAT, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_ALTER_PARTITION, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_ASSIGN_REPLICAS_TO_DIRS, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_ALLOCATE_PRODUCER_IDS, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_ENVELOPE, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_INITIALIZE_SHARE_GROUP_STATE, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_READ_SHARE_GROUP_STATE, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_WRITE_SHARE_GROUP_STATE, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_DELETE_SHARE_GROUP_STATE, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
    {API_READ_SHARE_GROUP_STATE_SUMMARY, ACL_CLUSTER_ACTION, ACL_CLUSTER, NULL},
};

/* Which topics, groups or transactions are meant decides; or everybody may. The most frequent stand in front.
 */
/* clang-format off */
static const int16_t checked_by_handlers[] = {
    API_PRODUCE, API_FETCH, API_LIST_OFFSETS, API_METADATA, API_DESCRIBE_TOPIC_PARTITIONS,
    API_OFFSET_FOR_LEADER_EPOCH, API_DELETE_RECORDS, API_DESCRIBE_PRODUCERS, API_SEARCH_RECORDS,
    API_FIND_COORDINATOR, API_OFFSET_COMMIT, API_OFFSET_FETCH,
    API_DESCRIBE_GROUPS, API_CONSUMER_GROUP_DESCRIBE, API_SHARE_GROUP_DESCRIBE, API_STREAMS_GROUP_DESCRIBE,
    API_DESCRIBE_SHARE_GROUP_OFFSETS, API_LIST_GROUPS, API_DELETE_GROUPS,
    API_ADD_PARTITIONS_TO_TXN, API_TXN_OFFSET_COMMIT, API_WRITE_TXN_MARKERS,
    API_DESCRIBE_TRANSACTIONS, API_LIST_TRANSACTIONS,
    API_CREATE_TOPICS, API_DELETE_TOPICS, API_CREATE_PARTITIONS,
    API_ALTER_DELETED_TOPIC, API_DESCRIBE_DELETED_TOPICS, API_DROP_TABLE, API_DESCRIBE_TABLES,
    API_DESCRIBE_CONFIGS, API_ALTER_CONFIGS, API_INCREMENTAL_ALTER_CONFIGS, API_ALTER_CLIENT_QUOTAS,
    API_ALTER_USER_SCRAM_CREDENTIALS, API_ALTER_PARTITION_REASSIGNMENTS,
    API_CREATE_DELEGATION_TOKEN, API_RENEW_DELEGATION_TOKEN, API_EXPIRE_DELEGATION_TOKEN,
    API_DESCRIBE_DELEGATION_TOKEN,
    API_CREATE_ACLS, API_DELETE_ACLS, API_ALTER_REPLICA_LOG_DIRS,
    API_API_VERSIONS, API_SASL_HANDSHAKE, API_SASL_AUTHENTICATE, API_DESCRIBE_CLUSTER,
    API_GET_TELEMETRY_SUBSCRIPTIONS, API_PUSH_TELEMETRY, API_SCHEMA_REGISTRY,
};
/* clang-format on */

static const int16_t errors[ACL_RESOURCES] = {[ACL_TOPIC] = KE_TOPIC_AUTHORIZATION_FAILED,
                                              [ACL_GROUP] = KE_GROUP_AUTHORIZATION_FAILED,
                                              [ACL_CLUSTER] = KE_CLUSTER_AUTHORIZATION_FAILED,
                                              [ACL_TXN_ID] = KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED};

int16_t access_error(enum acl_resource resource)
{
    return errors[resource];
}

/* ---- asking ---- */

struct acl_who request_who(const struct request *request)
{
    const struct api_common *common = api_common_of(request);
    return (struct acl_who){&common->view->acl_rules, &common->view->image->acls, request_user(request),
                            request_host(request), request_groups(request)};
}

/* Each broker reads _schemas for its registry, and a broker may have no right but ClusterAction. */
static bool is_registry_read(const struct request *request, const struct acl_who *who,
                             enum acl_resource resource, struct str name)
{
    return (request->key == API_FETCH || request->key == API_LIST_OFFSETS) && resource == ACL_TOPIC &&
           str_is(name, REGISTRY_TOPIC) && acl_may(who, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

bool may_by_acls(const struct request *request, enum acl_operation operation, enum acl_resource resource,
                 struct str name, bool quiet)
{
    struct api_common *common = api_common_of(request);
    const struct acl_who who = request_who(request);
    if (!request->conn &&
        !request->envelope) /* He has gone while this waited, and nobody knows who he was. */
        return false;
    if (request->conn && request->conn->origin == ORIGIN_NODE)
        return true;
    if (acl_may(&who, operation, resource, name) || is_registry_read(request, &who, resource, name))
        return true;
    if (quiet)
        return false;
    audit_request(request, AUDIT_DENIAL, "authorization denied",
                  "request=%s operation=%s resource_type=%s resource=%.*s client=%.*s",
                  wire_apis[request->key].name, acl_operation_name(operation), acl_resource_name(resource),
                  STR_ARG(audit_text(name)), STR_ARG(audit_text(request->client_id)));
    if (!server_may_complain(common->server))
        return false;
    bool of_cluster = operation == ACL_CLUSTER_ACTION;
    log_event(&common->runtime->logger, of_cluster ? LOG_WARN : LOG_INFO, "acl",
              of_cluster ? "authorization failed: the principal is Denied an inter-broker operation; if it "
                           "is a node of this cluster, add it to super.users on every node"
                         : "authorization failed: the principal is Denied this operation",
              "principal=\"User:%.*s\" host=%.*s operation=%s resource=%s:%.*s request=%s", STR_ARG(who.user),
              STR_ARG(who.host), acl_operation_name(operation), acl_resource_name(resource), STR_ARG(name),
              wire_apis[request->key].name);
    return false;
}

int16_t check_topic_access(const struct request *request, enum acl_operation operation, struct str name,
                           struct uuid id)
{
    const struct api_common *common = api_common_of(request);
    if (image_is_deleted(common->view->image, id) && !has_bug(BUG_DELETED_SHOWN))
        return str_empty(name) ? KE_UNKNOWN_TOPIC_ID : KE_UNKNOWN_TOPIC_OR_PARTITION;
    const struct topic *topic =
        common->view->acl_rules.on && str_empty(name) ? image_topic_by_id(common->view->image, id) : NULL;
    if (!common->view->acl_rules.on || (str_empty(name) && !topic))
        return KE_NONE;
    return check_access(request, operation, ACL_TOPIC, topic ? str_of(topic->name) : name);
}

bool may_write_somewhere(const struct request *request)
{
    const struct acl_who who = request_who(request);
    return acl_may(&who, ACL_IDEMPOTENT_WRITE, ACL_CLUSTER, ACL_CLUSTER_NAME) ||
           acl_may_somewhere(&who, ACL_WRITE, ACL_TOPIC) ||
           may_by_acls(request, ACL_IDEMPOTENT_WRITE, ACL_CLUSTER, ACL_CLUSTER_NAME,
                       false); /* Logs the denial. */
}

int32_t operations_on(const struct request *request, enum acl_resource resource, struct str name)
{
    const struct acl_who who = request_who(request);
    return acl_operations(&who, resource, name);
}

/* ---- refusing ---- */

static void *field_of(const struct wire_message *message, int16_t version, const char *name, void *body)
{
    const struct wire_struct *fields = message->fields;
    for (uint32_t i = 0; i < fields->field_count; i++) {
        const struct wire_field *field = &fields->fields[i];
        if (strcmp(field->name, name) == 0 && version >= field->min_version && version <= field->max_version)
            return (char *)body + field->offset;
    }
    return NULL;
}

void request_refuse(struct request *request, int16_t error, struct str why)
{
    const struct wire_message *message = wire_apis[request->key].response;
    void *response = wire_make(&request->arena, message->fields, 1);
    int16_t *code = field_of(message, request->version, "error_code", response);
    struct str *text = field_of(message, request->version, "error_message", response);
    /* In versions from before there were such errors Kafka shows no directories, which is true in a way. */
    if (!code && request->key != API_DESCRIBE_LOG_DIRS) {
        if (request->envelope) /* Only the client's connection shall end, not that of the broker. */
            request_turn_down(request, KE_UNSUPPORTED_VERSION);
        else
            request_abort(request);
        return;
    }
    if (code)
        *code = error;
    if (text)
        *text = why;
    request_reply(request, response);
}

static bool obeys(struct request *request, const struct rule *rule)
{
    const struct str *name =
        rule->name ? field_of(wire_apis[request->key].request, request->version, rule->name, request->body)
                   : &ACL_CLUSTER_NAME;
    verify(name != NULL);
    /* Brokers send these to each other, and a broker may have no other right. */
    bool is_between_nodes = request->key == API_DESCRIBE_MIRRORS || request->key == API_DESCRIBE_NODE ||
                            (request->key == API_DESCRIBE_QUORUM && request->conn &&
                             request->conn->controller && !request->envelope);
    if (is_between_nodes && may_quietly(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, *name))
        return true;
    if (name->size < 0 ||
        may(request, (enum acl_operation)rule->operation, (enum acl_resource)rule->resource, *name))
        return true;
    request_refuse(request, access_error((enum acl_resource)rule->resource),
                   arena_printf(&request->arena, "User:%.*s is not authorized for operation %s on %s %.*s.",
                                STR_ARG(request_user(request)), acl_operation_name(rule->operation),
                                acl_resource_name(rule->resource), STR_ARG(*name)));
    return false;
}

bool access_granted(struct request *request)
{
    bool known = false;
    for (size_t i = 0; i < countof(checked_by_handlers); i++)
        if (checked_by_handlers[i] == request->key)
            return true;
    for (size_t i = 0; i < countof(rules); i++)
        if (rules[i].key == request->key) {
            known = true;
            if (!obeys(request, &rules[i]))
                return false;
        }
    if (!known)
        request_refuse(request, KE_CLUSTER_AUTHORIZATION_FAILED,
                       STR("Cluster authorization failed: no ACL can allow this request."));
    return known;
}

bool access_is_known(int16_t key)
{
    for (size_t i = 0; i < countof(checked_by_handlers); i++)
        if (checked_by_handlers[i] == key)
            return true;
    for (size_t i = 0; i < countof(rules); i++)
        if (rules[i].key == key)
            return true;
    return false;
}
