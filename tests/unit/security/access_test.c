/*
 * access_test.c - every request of every listener: refused without the right that Kafka wants for it, and
 * with the error that Kafka has for that; let through with it.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/front/api/api.h"
#include "broker/front/api/common/access.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

enum { ANY_VERSION = -1, NAME_MAX_SIZE = 64 };

static struct arena arena;

/* ---- any request, with one of everything, named "x" ---- */

static void fill(const struct wire_struct *schema, int16_t version, void *body)
{
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct wire_field *field = &schema->fields[i];
        char *at = (char *)body + field->offset;
        if (version < field->min_version || version > field->max_version)
            continue;
        if (field->array && field->type == WIRE_STRUCT) {
            struct wire_array *array = (struct wire_array *)(void *)at;
            array->items = wire_make(&arena, field->fields, 1);
            array->count = 1;
            fill(field->fields, version, array->items);
        } else if (field->array) {
            struct wire_array *array = (struct wire_array *)(void *)at;
            array->items = arena_zalloc(&arena, NAME_MAX_SIZE);
            array->count = 1;
            if (field->type == WIRE_STRING)
                *(struct str *)array->items = STR("x");
        } else if (field->type == WIRE_STRING) {
            *(struct str *)(void *)at = STR("x");
        }
    }
}

/* ---- the first right that is missing, wherever the answer says so ---- */

static bool is_about_rights(int16_t error)
{
    return error == KE_TOPIC_AUTHORIZATION_FAILED || error == KE_GROUP_AUTHORIZATION_FAILED ||
           error == KE_CLUSTER_AUTHORIZATION_FAILED || error == KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

static int16_t find_error(const struct wire_struct *schema, int16_t version, const void *body)
{
    int16_t found = KE_NONE;
    for (uint32_t i = 0; i < schema->field_count && !found; i++) {
        const struct wire_field *field = &schema->fields[i];
        const char *at = (const char *)body + field->offset;
        if (version < field->min_version || version > field->max_version)
            continue;
        if (field->array && field->type == WIRE_STRUCT) {
            const struct wire_array *array = (const struct wire_array *)(const void *)at;
            for (int32_t n = 0; n < array->count && !found; n++)
                found = find_error(field->fields, version,
                                   (char *)array->items + (size_t)n * field->fields->size);
        } else if (!field->array && field->type == WIRE_INT16 && text_ends_with(field->name, "error_code") &&
                   is_about_rights(*(const int16_t *)(const void *)at)) {
            found = *(const int16_t *)(const void *)at;
        }
    }
    return found;
}

/* ---- the table ---- */

#define TOPIC(operation) ACL_TOPIC, operation, KE_TOPIC_AUTHORIZATION_FAILED
#define GROUP(operation) ACL_GROUP, operation, KE_GROUP_AUTHORIZATION_FAILED
#define CLUSTER(operation) ACL_CLUSTER, operation, KE_CLUSTER_AUTHORIZATION_FAILED
#define TXN(operation) ACL_TXN_ID, operation, KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED
#define FREE 0, 0, KE_NONE
/* The answer has no place for one error about all: the connection is closed, which the lab does not outlive.
 */
#define SILENT(operation) ACL_CLUSTER, operation, KE_NETWORK_EXCEPTION

static const struct demand {
    int16_t key, version; /* ANY_VERSION: the latest. */
    int8_t resource, operation;
    int16_t error;
    int8_t more[2]; /* Another right without which the first is worth nothing here: resource, operation. */
} demands[] = {
    {API_PRODUCE, 12, TOPIC(ACL_WRITE), {0}},
    {API_FETCH, 12, TOPIC(ACL_READ), {0}},
    {API_LIST_OFFSETS, ANY_VERSION, TOPIC(ACL_DESCRIBE), {0}},
    {API_METADATA, ANY_VERSION, TOPIC(ACL_DESCRIBE), {ACL_TOPIC, ACL_CREATE}},
    {API_OFFSET_COMMIT, 9, GROUP(ACL_READ), {ACL_TOPIC, ACL_READ}},
    {API_OFFSET_COMMIT, 9, TOPIC(ACL_READ), {ACL_GROUP, ACL_READ}},
    {API_OFFSET_FETCH, 9, GROUP(ACL_DESCRIBE), {ACL_TOPIC, ACL_DESCRIBE}},
    {API_OFFSET_FETCH, 9, TOPIC(ACL_DESCRIBE), {ACL_GROUP, ACL_DESCRIBE}},
    {API_FIND_COORDINATOR, ANY_VERSION, GROUP(ACL_DESCRIBE), {0}},
    {API_JOIN_GROUP, ANY_VERSION, GROUP(ACL_READ), {0}},
    {API_HEARTBEAT, ANY_VERSION, GROUP(ACL_READ), {0}},
    {API_LEAVE_GROUP, ANY_VERSION, GROUP(ACL_READ), {0}},
    {API_SYNC_GROUP, ANY_VERSION, GROUP(ACL_READ), {0}},
    {API_DESCRIBE_GROUPS, ANY_VERSION, GROUP(ACL_DESCRIBE), {0}},
    {API_LIST_GROUPS, ANY_VERSION, FREE, {0}},
    {API_API_VERSIONS, ANY_VERSION, FREE, {0}},
    {API_GET_TELEMETRY_SUBSCRIPTIONS, ANY_VERSION, FREE, {0}},
    {API_PUSH_TELEMETRY, ANY_VERSION, FREE, {0}},
    {API_CREATE_TOPICS, ANY_VERSION, TOPIC(ACL_CREATE), {0}},
    {API_DELETE_TOPICS, ANY_VERSION, TOPIC(ACL_DELETE), {0}},
    {API_DELETE_RECORDS, ANY_VERSION, TOPIC(ACL_DELETE), {0}},
    {API_INIT_PRODUCER_ID, ANY_VERSION, TXN(ACL_WRITE), {0}},
    {API_OFFSET_FOR_LEADER_EPOCH, ANY_VERSION, TOPIC(ACL_DESCRIBE), {0}},
    {API_ADD_PARTITIONS_TO_TXN, 3, TXN(ACL_WRITE), {ACL_TOPIC, ACL_WRITE}},
    {API_ADD_PARTITIONS_TO_TXN, 3, TOPIC(ACL_WRITE), {ACL_TXN_ID, ACL_WRITE}},
    {API_ADD_PARTITIONS_TO_TXN, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_ADD_OFFSETS_TO_TXN, ANY_VERSION, TXN(ACL_WRITE), {ACL_GROUP, ACL_READ}},
    {API_ADD_OFFSETS_TO_TXN, ANY_VERSION, GROUP(ACL_READ), {ACL_TXN_ID, ACL_WRITE}},
    {API_END_TXN, ANY_VERSION, TXN(ACL_WRITE), {0}},
    {API_WRITE_TXN_MARKERS, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_WRITE_TXN_MARKERS, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_TXN_OFFSET_COMMIT, ANY_VERSION, TXN(ACL_WRITE), {ACL_GROUP, ACL_READ}},
    {API_TXN_OFFSET_COMMIT, ANY_VERSION, GROUP(ACL_READ), {ACL_TXN_ID, ACL_WRITE}},
    {API_DESCRIBE_ACLS, ANY_VERSION, CLUSTER(ACL_DESCRIBE), {0}},
    {API_CREATE_ACLS, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_DELETE_ACLS, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_DESCRIBE_CONFIGS, ANY_VERSION, CLUSTER(ACL_DESCRIBE_CONFIGS), {0}},
    {API_ALTER_CONFIGS, ANY_VERSION, CLUSTER(ACL_ALTER_CONFIGS), {0}},
    {API_ALTER_REPLICA_LOG_DIRS, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_DESCRIBE_LOG_DIRS, ANY_VERSION, CLUSTER(ACL_DESCRIBE), {0}},
    {API_CREATE_PARTITIONS, ANY_VERSION, TOPIC(ACL_ALTER), {0}},
    /* Not for those who have not proved who they are; see test_tokens.py. */
    {API_CREATE_DELEGATION_TOKEN, ANY_VERSION, FREE, {0}},
    {API_RENEW_DELEGATION_TOKEN, ANY_VERSION, FREE, {0}},
    {API_EXPIRE_DELEGATION_TOKEN, ANY_VERSION, FREE, {0}},
    {API_DESCRIBE_DELEGATION_TOKEN, ANY_VERSION, FREE, {0}},
    {API_DELETE_GROUPS, ANY_VERSION, GROUP(ACL_DELETE), {0}},
    {API_ELECT_LEADERS, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_INCREMENTAL_ALTER_CONFIGS, ANY_VERSION, CLUSTER(ACL_ALTER_CONFIGS), {0}},
    {API_ALTER_PARTITION_REASSIGNMENTS, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_LIST_PARTITION_REASSIGNMENTS, ANY_VERSION, CLUSTER(ACL_DESCRIBE), {0}},
    {API_OFFSET_DELETE, ANY_VERSION, GROUP(ACL_DELETE), {0}},
    {API_DESCRIBE_CLIENT_QUOTAS, ANY_VERSION, CLUSTER(ACL_DESCRIBE_CONFIGS), {0}},
    {API_ALTER_CLIENT_QUOTAS, ANY_VERSION, CLUSTER(ACL_ALTER_CONFIGS), {0}},
    {API_DESCRIBE_USER_SCRAM_CREDENTIALS, ANY_VERSION, CLUSTER(ACL_DESCRIBE), {0}},
    {API_DESCRIBE_QUORUM, ANY_VERSION, CLUSTER(ACL_DESCRIBE), {0}},
    {API_UPDATE_FEATURES, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_DESCRIBE_CLUSTER, ANY_VERSION, FREE, {0}},
    {API_SEARCH_RECORDS, ANY_VERSION, TOPIC(ACL_READ), {0}},
    {API_DESCRIBE_PRODUCERS, ANY_VERSION, TOPIC(ACL_READ), {0}},
    {API_DESCRIBE_TRANSACTIONS, ANY_VERSION, TXN(ACL_DESCRIBE), {0}},
    {API_LIST_TRANSACTIONS, ANY_VERSION, FREE, {0}},
    {API_ALTER_USER_SCRAM_CREDENTIALS, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_SASL_HANDSHAKE, ANY_VERSION, FREE, {0}},
    {API_SASL_AUTHENTICATE, ANY_VERSION, FREE, {0}},
    {API_UNREGISTER_BROKER, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_UNREGISTER_CONTROLLER, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_CONSUMER_GROUP_HEARTBEAT, ANY_VERSION, GROUP(ACL_READ), {ACL_TOPIC, ACL_DESCRIBE}},
    {API_CONSUMER_GROUP_HEARTBEAT, ANY_VERSION, TOPIC(ACL_DESCRIBE), {ACL_GROUP, ACL_READ}},
    {API_CONSUMER_GROUP_DESCRIBE, ANY_VERSION, GROUP(ACL_DESCRIBE), {0}},
    {API_SHARE_GROUP_HEARTBEAT, ANY_VERSION, GROUP(ACL_READ), {ACL_TOPIC, ACL_DESCRIBE}},
    {API_SHARE_GROUP_HEARTBEAT, ANY_VERSION, TOPIC(ACL_DESCRIBE), {ACL_GROUP, ACL_READ}},
    {API_SHARE_GROUP_DESCRIBE, ANY_VERSION, GROUP(ACL_DESCRIBE), {0}},
    {API_STREAMS_GROUP_HEARTBEAT, ANY_VERSION, GROUP(ACL_READ), {ACL_TOPIC, ACL_DESCRIBE}},
    {API_STREAMS_GROUP_HEARTBEAT, ANY_VERSION, TOPIC(ACL_DESCRIBE), {ACL_GROUP, ACL_READ}},
    {API_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, ANY_VERSION, GROUP(ACL_READ), {0}},
    {API_STREAMS_GROUP_DESCRIBE, ANY_VERSION, GROUP(ACL_DESCRIBE), {0}},
    {API_SHARE_FETCH, ANY_VERSION, GROUP(ACL_READ), {0}},
    {API_SHARE_ACKNOWLEDGE, ANY_VERSION, GROUP(ACL_READ), {0}},
    {API_DESCRIBE_SHARE_GROUP_OFFSETS, ANY_VERSION, GROUP(ACL_DESCRIBE), {ACL_TOPIC, ACL_DESCRIBE}},
    {API_ALTER_SHARE_GROUP_OFFSETS, ANY_VERSION, GROUP(ACL_READ), {ACL_TOPIC, ACL_READ}},
    {API_DELETE_SHARE_GROUP_OFFSETS, ANY_VERSION, GROUP(ACL_DELETE), {ACL_TOPIC, ACL_READ}},
    {API_ADD_RAFT_VOTER, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_REMOVE_RAFT_VOTER, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_LIST_CONFIG_RESOURCES, ANY_VERSION, CLUSTER(ACL_DESCRIBE_CONFIGS), {0}},
    {API_DESCRIBE_TOPIC_PARTITIONS, ANY_VERSION, TOPIC(ACL_DESCRIBE), {0}},
    {API_ACT_AS, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_UPDATE_TIER, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_ALTER_MIRROR, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_ALTER_BALANCER, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_DESCRIBE_BALANCER, ANY_VERSION, CLUSTER(ACL_DESCRIBE), {0}},
    {API_ALTER_DELETED_TOPIC, ANY_VERSION, TOPIC(ACL_DELETE), {0}},
    {API_DESCRIBE_DELETED_TOPICS, ANY_VERSION, FREE, {0}},
    {API_UPDATE_TABLE, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_DROP_TABLE, ANY_VERSION, TOPIC(ACL_DELETE), {0}},
    {API_DESCRIBE_TABLES, ANY_VERSION, TOPIC(ACL_DESCRIBE), {0}},
    {API_DESCRIBE_CONNECTIONS, ANY_VERSION, CLUSTER(ACL_DESCRIBE), {0}},
    {API_CLOSE_CONNECTIONS, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_DESCRIBE_MIRRORS, ANY_VERSION, CLUSTER(ACL_DESCRIBE), {0}},
    {API_DESCRIBE_NODE, ANY_VERSION, CLUSTER(ACL_DESCRIBE), {0}},
    /* A forwarded one. The ACLs of other calls are in test_registry_requests.py. */
    {API_SCHEMA_REGISTRY, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_COMMIT_MIRROR_OFFSETS, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_VERIFY_MIRROR, ANY_VERSION, CLUSTER(ACL_ALTER), {0}},
    {API_UPDATE_MIRROR, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_VOTE, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_BEGIN_QUORUM_EPOCH, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_END_QUORUM_EPOCH, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_ALTER_PARTITION, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_ENVELOPE, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_FETCH_SNAPSHOT, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_BROKER_REGISTRATION, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_CONTROLLER_REGISTRATION, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_BROKER_HEARTBEAT, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_ALLOCATE_PRODUCER_IDS, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_UPDATE_RAFT_VOTER, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_ASSIGN_REPLICAS_TO_DIRS, ANY_VERSION, CLUSTER(ACL_CLUSTER_ACTION), {0}},
    {API_INITIALIZE_SHARE_GROUP_STATE, ANY_VERSION, SILENT(ACL_CLUSTER_ACTION), {0}},
    {API_READ_SHARE_GROUP_STATE, ANY_VERSION, SILENT(ACL_CLUSTER_ACTION), {0}},
    {API_WRITE_SHARE_GROUP_STATE, ANY_VERSION, SILENT(ACL_CLUSTER_ACTION), {0}},
    {API_DELETE_SHARE_GROUP_STATE, ANY_VERSION, SILENT(ACL_CLUSTER_ACTION), {0}},
    {API_READ_SHARE_GROUP_STATE_SUMMARY, ANY_VERSION, SILENT(ACL_CLUSTER_ACTION), {0}},
};

static const struct api *api_of(int16_t key)
{
    for (size_t i = 0; i < api_count; i++)
        if (apis[i].key == key)
            return &apis[i];
    return NULL;
}

/* ---- asking ---- */

static struct {
    int16_t key, version, error;
    struct buf answer;
} asking;

static void take(const void *response)
{
    const struct wire_message *message = wire_apis[asking.key].response;
    asking.error = find_error(message->fields, asking.version, response);
    asking.answer.size = 0;
    if (asking.error)
        wire_encode(message, asking.version, response, &asking.answer, NULL);
}

static int16_t ask(const struct demand *demand)
{
    const struct api *api = api_of(demand->key);
    const struct wire_message *message = wire_apis[demand->key].request;
    int16_t version = demand->version == ANY_VERSION ? api->max : demand->version;
    void *body = wire_make(&arena, message->fields, 1);
    fill(message->fields, version, body);
    if (demand->key == API_PRODUCE)
        ((struct produce_request *)body)->acks = 1;
    if (demand->key == API_ALTER_DELETED_TOPIC) /* test_undelete_rights.py has the rights for undeleting. */
        ((struct alter_deleted_topic_request *)body)->action = DELETED_TOPIC_DELETE_PERMANENTLY;
    if (demand->key == API_SCHEMA_REGISTRY)
        ((struct schema_registry_request *)body)->forwarded = true;
    if (demand->key == API_DESCRIBE_CONFIGS)
        ((struct describe_configs_request *)body)->resources.items[0].resource_type = RESOURCE_BROKER;
    if (demand->key == API_ALTER_CONFIGS) /* An unknown type is rejected before authorization. */
        ((struct alter_configs_request *)body)->resources.items[0].resource_type = RESOURCE_CLIENT_METRICS;
    if (demand->key == API_INCREMENTAL_ALTER_CONFIGS)
        ((struct incremental_alter_configs_request *)body)->resources.items[0].resource_type =
            RESOURCE_CLIENT_METRICS;
    if (demand->key == API_STREAMS_GROUP_HEARTBEAT) {
        struct streams_group_heartbeat_request *beat = body;
        beat->topology = wire_new(&arena, streams_group_heartbeat_request_topology);
        fill(&streams_group_heartbeat_request_topology_schema, version, beat->topology);
    }
    asking.key = demand->key;
    asking.version = version;
    lab_ask(api->on & ON_BROKER ? 1 : -1, demand->key, version, body, take);
    return asking.error;
}

static void taken_as_it_should(const void *body)
{
    const struct create_acls_response *response = body;
    cr_assert_eq(response->results.items[0].error_code, KE_NONE);
}

static void allow(int8_t resource, int8_t operation)
{
    struct create_acls_request_creation creation = {
        resource,    resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : STR("x"),
        ACL_LITERAL, STR("User:alice"),
        STR("*"),    operation,
        ACL_ALLOW};
    if (!resource)
        return;
    lab_be("root");
    lab_ask(1, API_CREATE_ACLS, 3, &(struct create_acls_request){{&creation, 1}}, taken_as_it_should);
}

static void forbid_all(void)
{
    struct delete_acls_request_filter all = {ACL_ANY,  STR_NULL, ACL_ANY, STR_NULL,
                                             STR_NULL, ACL_ANY,  ACL_ANY};
    lab_be("root");
    lab_ask(1, API_DELETE_ACLS, 3, &(struct delete_acls_request){{&all, 1}}, NULL);
}

static void note_coordinator(const void *body)
{
    asking.error = ((const struct find_coordinator_response *)body)->coordinators.items[0].error_code;
}

/* Before there are coordinators all that they look after is answered alike. */
static void find_coordinator(int8_t type)
{
    struct str key = STR("x");
    do {
        lab_ask(1, API_FIND_COORDINATOR, 6,
                &(struct find_coordinator_request){.key_type = type, .coordinator_keys = {&key, 1}},
                note_coordinator);
        lab_wait_ms(100);
    } while (asking.error);
}

static void begin(void)
{
    lab_begin_with(1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
                      "super.users=User:node;User:root\n");
    lab_be("root");
    find_coordinator(COORDINATOR_GROUP);
    find_coordinator(COORDINATOR_TXN);
}

Test(access, everything_that_is_served_stands_in_the_table)
{
    for (size_t i = 0; i < api_count; i++) {
        bool found = false;
        for (size_t d = 0; d < countof(demands); d++)
            found |= demands[d].key == apis[i].key;
        cr_expect(found && access_is_known(apis[i].key), "%s: say in access.c and here who may ask it",
                  wire_apis[apis[i].key].name);
    }
}

Test(access, needs_one_right_for_each_request)
{
    begin();
    for (size_t i = 0; i < countof(demands); i++) {
        const struct demand *demand = &demands[i];
        if (demand->error == KE_NETWORK_EXCEPTION)
            continue;
        allow(demand->more[0], demand->more[1]);
        lab_be("alice");
        int16_t error = ask(demand);
        cr_expect_eq(error, demand->error, "%s without its right: %s", wire_apis[demand->key].name,
                     kafka_error_name(error));
        if (demand->error && demand->key != API_ADD_RAFT_VOTER) { /* That would look for host x. */
            allow(demand->resource, demand->operation);
            lab_be("alice");
            error = ask(demand);
            cr_expect_eq(error, KE_NONE, "%s with %s: %s", wire_apis[demand->key].name,
                         acl_operation_name(demand->operation), kafka_error_name(error));
        }
        forbid_all();
    }
    lab_end();
    arena_free(&arena);
}

/* Whatever else he may do: about a topic that he may not see he hears the same, whether it is there or not.
 */
Test(access, nobody_learns_which_topics_there_are)
{
    struct buf before[countof(demands)] = {{0}};
    struct create_topics_request_topic x = {.name = STR("x"), .num_partitions = 1, .replication_factor = 1};
    begin();
    allow(ACL_GROUP, ACL_ALL);
    allow(ACL_TXN_ID, ACL_ALL);
    for (int there = 0; there < 2; there++) {
        for (size_t i = 0; i < countof(demands); i++) {
            if ((demands[i].resource != ACL_TOPIC && demands[i].more[0] != ACL_TOPIC) ||
                demands[i].key == API_DELETE_SHARE_GROUP_OFFSETS) /* There would have to be a group. */
                continue;
            lab_be("alice");
            cr_expect_eq(ask(&demands[i]), KE_TOPIC_AUTHORIZATION_FAILED, "%s",
                         wire_apis[demands[i].key].name);
            if (!there)
                buf_put(&before[i], asking.answer.data, asking.answer.size);
            cr_expect(before[i].size == asking.answer.size &&
                          memcmp(before[i].data, asking.answer.data, before[i].size) == 0,
                      "%s tells that there is a topic x", wire_apis[demands[i].key].name);
        }
        lab_be("root");
        lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){{&x, 1}, 1000, false}, NULL);
    }
    for (size_t i = 0; i < countof(demands); i++)
        buf_free(&before[i]);
    buf_free(&asking.answer);
    lab_end();
    arena_free(&arena);
}

static void take_named(const void *response)
{
    const struct describe_cluster_response *cluster = response;
    asking.error = cluster->error_code;
    cr_expect_eq(cluster->brokers.count > 0 && !str_empty(cluster->cluster_id), !asking.error);
}

Test(access, controllers_tell_few_where_they_are)
{
    const struct describe_cluster_request request = {.endpoint_type = 2};
    begin();
    lab_be("alice");
    lab_ask(-1, API_DESCRIBE_CLUSTER, 1, &request, take_named);
    cr_assert_eq(asking.error, KE_CLUSTER_AUTHORIZATION_FAILED);
    allow(ACL_CLUSTER, ACL_ALTER);
    lab_be("alice");
    lab_ask(-1, API_DESCRIBE_CLUSTER, 1, &request, take_named);
    cr_assert_eq(asking.error, KE_NONE);
    lab_end();
}

/* CVE-2018-1288: whoever calls himself a replica could move the watermark. */
Test(access, only_brokers_copy)
{
    struct fetch_request_partition partition = {.partition = 0, .partition_max_bytes = 1};
    struct fetch_request_topic topic = {.topic = STR("x"), .partitions = {&partition, 1}};
    struct fetch_request request = {.replica_id = 2, .session_epoch = -1, .topics = {&topic, 1}};
    begin();
    allow(ACL_TOPIC, ACL_ALL);
    lab_be("alice");
    asking.key = API_FETCH;
    asking.version = 12;
    lab_ask(1, API_FETCH, 12, &request, take);
    cr_assert_eq(asking.error, KE_TOPIC_AUTHORIZATION_FAILED);
    request.replica_id = -1;
    lab_ask(1, API_FETCH, 12, &request, take);
    cr_assert_eq(asking.error, KE_NONE);
    lab_end();
}
