/* error_messages_test.c - a success has a null error message, except where Kafka 4.3 sends an empty one. */
#include "broker/base/metadata/image.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static bool kafka_sends_empty(int16_t key)
{
    static const int16_t keys[] = {API_CONTROLLER_REGISTRATION,
                                   API_CREATE_ACLS,
                                   API_DESCRIBE_ACLS,
                                   API_DESCRIBE_CLIENT_QUOTAS,
                                   API_DESCRIBE_CONFIGS,
                                   API_DESCRIBE_QUORUM,
                                   API_DESCRIBE_USER_SCRAM_CREDENTIALS,
                                   API_FIND_COORDINATOR,
                                   API_SASL_AUTHENTICATE,
                                   API_UNREGISTER_BROKER,
                                   API_UNREGISTER_CONTROLLER};
    for (size_t i = 0; i < countof(keys); i++)
        if (keys[i] == key)
            return true;
    return false;
}

static int check_defaults(int16_t key, const struct wire_struct *schema)
{
    int count = 0;
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct wire_field *field = &schema->fields[i];
        if (field->type == WIRE_STRUCT) {
            count += check_defaults(key, field->fields);
        } else if (text_ends_with(field->name, "error_message")) {
            cr_expect_eq(field->null_default, !kafka_sends_empty(key), "%s", wire_apis[key].name);
            count++;
        }
    }
    return count;
}

Test(error_messages, every_api_defaults_to_what_kafka_sends)
{
    int count = 0;
    for (int key = 0; key < WIRE_API_COUNT; key++)
        if (wire_apis[key].name)
            count += check_defaults((int16_t)key, wire_apis[key].response->fields);
    cr_expect_gt(count, 50);
}

/* ---- handlers leave it at that ---- */

static int16_t asked_key, asked_version;
static int messages;

static void check_success(const struct wire_struct *schema, const char *body)
{
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct wire_field *field = &schema->fields[i];
        const void *at = body + field->offset;
        if (asked_version < field->min_version || asked_version > field->max_version)
            continue;
        if (field->array && field->type == WIRE_STRUCT) {
            const struct wire_array *array = at;
            for (int32_t n = 0; n < array->count; n++)
                check_success(field->fields, (const char *)array->items + (size_t)n * field->fields->size);
        } else if (strcmp(field->name, "error_code") == 0) {
            cr_expect_eq(*(const int16_t *)at, KE_NONE, "%s: %d", wire_apis[asked_key].name,
                         *(const int16_t *)at);
        } else if (strcmp(field->name, "error_message") == 0) {
            cr_expect_eq(((const struct str *)at)->size, kafka_sends_empty(asked_key) ? 0 : -1, "%s",
                         wire_apis[asked_key].name);
            messages++;
        }
    }
}

static void take(const void *response)
{
    check_success(wire_apis[asked_key].response->fields, response);
}

static void succeeds(int16_t key, int16_t version, const void *request)
{
    asked_key = key;
    asked_version = version;
    messages = 0;
    lab_ask(1, key, version, request, take);
    cr_expect_gt(messages, 0, "%s", wire_apis[key].name);
    lab_wait_ms(100);
}

static void create_topic(void)
{
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1};
    succeeds(API_CREATE_TOPICS, 2,
             &(struct create_topics_request){.topics = {&topic, 1}, .validate_only = true});
    succeeds(API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}});
}

Test(error_messages, of_topics_and_partitions)
{
    int32_t first = 0, broker = 1;
    struct create_partitions_request_topic more = {.name = STR("t"), .count = 2, .assignments.count = -1};
    struct alter_partition_reassignments_request_partition move = {0, {&broker, 1}};
    struct alter_partition_reassignments_request_topic moved = {STR("t"), {&move, 1}};
    struct describe_producers_request_topic written = {STR("t"), {&first, 1}};
    struct str name = STR("t");
    lab_begin(1);
    create_topic();
    succeeds(API_CREATE_PARTITIONS, 3, &(struct create_partitions_request){.topics = {&more, 1}});
    succeeds(API_ALTER_PARTITION_REASSIGNMENTS, 0,
             &(struct alter_partition_reassignments_request){.topics = {&moved, 1}});
    succeeds(API_LIST_PARTITION_REASSIGNMENTS, 0,
             &(struct list_partition_reassignments_request){.topics.count = -1});
    succeeds(API_DESCRIBE_PRODUCERS, 0, &(struct describe_producers_request){.topics = {&written, 1}});
    succeeds(API_DELETE_TOPICS, 5, &(struct delete_topics_request){.topic_names = {&name, 1}});
    lab_end();
}

Test(error_messages, of_configs)
{
    struct describe_configs_request_resource described[] = {{RESOURCE_TOPIC, STR("t"), {0}},
                                                            {RESOURCE_BROKER, STR("1"), {0}},
                                                            {RESOURCE_BROKER_LOGGER, STR("1"), {0}},
                                                            {RESOURCE_GROUP, STR("g"), {0}},
                                                            {RESOURCE_CLIENT_METRICS, STR("m"), {0}}};
    struct incremental_alter_configs_request_resource changed[] = {{RESOURCE_TOPIC, STR("t"), {0}},
                                                                   {RESOURCE_BROKER, STR("1"), {0}},
                                                                   {RESOURCE_BROKER_LOGGER, STR("1"), {0}}};
    struct alter_configs_request_resource replaced[] = {{RESOURCE_TOPIC, STR("t"), {0}},
                                                        {RESOURCE_BROKER, STR("1"), {0}}};
    lab_begin(1);
    create_topic();
    succeeds(API_DESCRIBE_CONFIGS, 4,
             &(struct describe_configs_request){.resources = {described, countof(described)}});
    succeeds(API_INCREMENTAL_ALTER_CONFIGS, 1,
             &(struct incremental_alter_configs_request){.resources = {changed, countof(changed)}});
    succeeds(API_ALTER_CONFIGS, 2,
             &(struct alter_configs_request){.resources = {replaced, countof(replaced)}});
    lab_end();
}

Test(error_messages, of_quotas_and_features)
{
    struct alter_client_quotas_request_entity entity = {STR("user"), STR("alice")};
    struct alter_client_quotas_request_op op = {.key = STR("producer_byte_rate"), .value = 1000};
    struct alter_client_quotas_request_entry entry = {{&entity, 1}, {&op, 1}};
    struct update_features_request_feature_update update = {
        .feature = STR("group.version"), .max_version_level = 1, .upgrade_type = 1};
    lab_begin(1);
    succeeds(API_ALTER_CLIENT_QUOTAS, 1, &(struct alter_client_quotas_request){.entries = {&entry, 1}});
    succeeds(API_DESCRIBE_CLIENT_QUOTAS, 1, &(struct describe_client_quotas_request){0});
    succeeds(API_UPDATE_FEATURES, 2, &(struct update_features_request){.feature_updates = {&update, 1}});
    succeeds(API_DESCRIBE_CLUSTER, 0, &(struct describe_cluster_request){0});
    lab_end();
}
