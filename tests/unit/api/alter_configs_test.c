/* alter_configs_test.c - which configs can be altered through a broker, and which error comes first. */
#include "broker/base/metadata/image.h"
#include "broker/core/controller/config_request.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

typedef struct incremental_alter_configs_request_config change;
typedef struct incremental_alter_configs_request_resource resource;

enum { RESOURCES_MAX = 8 };

static int16_t errors[RESOURCES_MAX];

static void take_incremental(const void *body)
{
    const struct incremental_alter_configs_response *response = body;
    for (int32_t i = 0; i < response->responses.count; i++)
        errors[i] = response->responses.items[i].error_code;
}

static void take_legacy(const void *body)
{
    const struct alter_configs_response *response = body;
    for (int32_t i = 0; i < response->responses.count; i++)
        errors[i] = response->responses.items[i].error_code;
}

/* Returns the error of the first resource; those of all are in `errors`. */
static int16_t alter(bool legacy, resource *resources, int32_t count)
{
    struct arena arena = {0};
    struct alter_configs_request whole = {0};
    wire_array(&arena, &whole.resources, alter_configs_request_resource, count);
    for (int32_t r = 0; r < count; r++) {
        struct alter_configs_request_resource *to = &whole.resources.items[r];
        errors[r] = INT16_MAX;
        to->resource_type = resources[r].resource_type;
        to->resource_name = resources[r].resource_name;
        wire_array(&arena, &to->configs, alter_configs_request_config, resources[r].configs.count);
        for (int32_t i = 0; i < to->configs.count; i++)
            to->configs.items[i] = (struct alter_configs_request_config){resources[r].configs.items[i].name,
                                                                         resources[r].configs.items[i].value};
    }
    if (legacy)
        lab_ask(1, API_ALTER_CONFIGS, 2, &whole, take_legacy);
    else
        lab_ask(1, API_INCREMENTAL_ALTER_CONFIGS, 1,
                &(struct incremental_alter_configs_request){.resources = {resources, count}},
                take_incremental);
    arena_free(&arena);
    return errors[0];
}

static int16_t set(bool legacy, const char *broker, const char *key, const char *value)
{
    change one = {str_of(key), OP_SET, str_of(value)};
    return alter(legacy, &(resource){RESOURCE_BROKER, str_of(broker), {&one, 1}}, 1);
}

Test(alter_configs, a_broker_stores_what_kafka_stores)
{
    enum { NOWHERE, ONE_BROKER, ALL_BROKERS };
    static const struct {
        const char *key, *value;
        int where;
    } cases[] = {
        {"Some.Plugin.Key", "x", ALL_BROKERS},
        {"message.format.version", "2.8", ALL_BROKERS},
        {"log.message.format.version", "2.8", ALL_BROKERS},
        {"config.providers", "file", ALL_BROKERS},
        {"listener.name.other.max.connections", "5", ALL_BROKERS},
        {"listener.name.other.anything", "x", ONE_BROKER},
        {"listener.name.other.plain.sasl.jaas.config", "x", ONE_BROKER},
        {"sasl.kerberos.min.time.before.relogin", "58000", ONE_BROKER},
        {"sasl.enabled.mechanisms", "PLAIN", ONE_BROKER},
        {"ssl.client.auth", "required", ONE_BROKER},
        {"ssl.endpoint.identification.algorithm", "", ONE_BROKER},
        {"principal.builder.class",
         "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", ONE_BROKER},
        {"listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LATER:SSL", ONE_BROKER},
        {"listener.security.protocol.map", "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT", NOWHERE},
        {"listeners", "SSL://:9095", NOWHERE},
        {"broker.id", "1", NOWHERE},
        {"advertised.listeners", "PLAINTEXT://host:9092", NOWHERE},
        {"log.retention.ms", "soon", NOWHERE},
        {"sasl.kerberos.min.time.before.relogin", "soon", NOWHERE},
        {"sasl.oauthbearer.expected.issuer", "x", NOWHERE},
        {"ssl.keystore.location", "/x", NOWHERE},
        {"listener.name.other.ssl.client.auth", "maybe", NOWHERE},
        {"create.topic.policy.class.name", "com.example.Policy", NOWHERE},
        {"principal.builder.class", "com.example.Builder", NOWHERE},
        {"listener.name.other.principal.builder.class", "com.example.Builder", NOWHERE},
        {"listener.name.other.plain.sasl.server.callback.handler.class", "com.example.Handler", NOWHERE},
    };
    lab_begin(1);
    for (size_t i = 0; i < 2 * countof(cases); i++) {
        const char *key = cases[i / 2].key, *value = cases[i / 2].value;
        int where = cases[i / 2].where;
        cr_expect_eq(set(i % 2, "1", key, value), where >= ONE_BROKER ? KE_NONE : KE_INVALID_REQUEST, "%s=%s",
                     key, value);
        cr_expect_eq(set(i % 2, "", key, value), where == ALL_BROKERS ? KE_NONE : KE_INVALID_REQUEST,
                     "%s=%s for all", key, value);
    }
    lab_end();
}

Test(alter_configs, each_resource_has_its_own_error)
{
    change good = {STR("log.retention.ms"), OP_SET, STR("1000")},
           cordon = {STR("cordoned.log.dirs"), OP_SET, STR("/no")};
    resource resources[] = {
        {RESOURCE_BROKER, STR("1"), {&cordon, 1}}, {RESOURCE_GROUP, STR("g"), {0}},
        {RESOURCE_BROKER, STR(""), {&good, 1}},    {RESOURCE_TOPIC, STR("absent"), {0}},
        {RESOURCE_GROUP, STR("g"), {0}},           {RESOURCE_BROKER, STR("7"), {&good, 1}}};
    const int16_t expected[] = {
        KE_INVALID_REQUEST, KE_INVALID_REQUEST, KE_NONE, KE_UNKNOWN_TOPIC_OR_PARTITION,
        KE_INVALID_REQUEST, KE_INVALID_REQUEST};
    lab_begin(1);
    for (int legacy = 0; legacy < 2; legacy++) {
        alter(legacy, resources, countof(resources));
        cr_expect_arr_eq(errors, expected, sizeof expected);
    }
    lab_end();
}

Test(alter_configs, errors_come_in_the_order_of_kafka)
{
    const change good = {STR("retention.ms"), OP_SET, STR("1")},
                 bad = {STR("retention.ms"), OP_SET, STR("soon")};
    const change null = {STR("segment.ms"), OP_SET, STR_NULL},
                 append = {STR("flush.ms"), OP_APPEND, STR("1")};
    const change unknown = {STR("segment.bytes"), 7, STR("1")}, fixed = {STR("node.id"), OP_SET, STR("1")};
    const change other = {STR("segment.jitter.ms"), OP_SET, STR("1")};
    struct {
        int type;
        const char *name;
        change changes[2];
        int allowed, denied; /* For a user with the right, and for one without. */
    } cases[] = {
        {RESOURCE_TOPIC, "absent", {bad, good}, KE_INVALID_REQUEST, KE_INVALID_REQUEST},
        {RESOURCE_TOPIC, "absent", {bad, null}, KE_INVALID_REQUEST, KE_INVALID_REQUEST},
        {RESOURCE_TOPIC, "absent", {bad, unknown}, KE_INVALID_REQUEST, KE_TOPIC_AUTHORIZATION_FAILED},
        {RESOURCE_TOPIC, "absent", {bad, other}, KE_INVALID_CONFIG, KE_TOPIC_AUTHORIZATION_FAILED},
        {RESOURCE_TOPIC,
         "absent",
         {good, other},
         KE_UNKNOWN_TOPIC_OR_PARTITION,
         KE_TOPIC_AUTHORIZATION_FAILED},
        {RESOURCE_TOPIC, "a b", {good, append}, KE_INVALID_CONFIG, KE_TOPIC_AUTHORIZATION_FAILED},
        {RESOURCE_TOPIC, "a b", {bad, other}, KE_INVALID_TOPIC_EXCEPTION, KE_TOPIC_AUTHORIZATION_FAILED},
        {RESOURCE_BROKER, "1", {append, unknown}, KE_INVALID_REQUEST, KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "1", {fixed, append}, KE_INVALID_CONFIG, KE_INVALID_CONFIG},
        {RESOURCE_BROKER, "1", {fixed, other}, KE_INVALID_REQUEST, KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "1", {good, other}, KE_NONE, KE_CLUSTER_AUTHORIZATION_FAILED},
        {RESOURCE_BROKER_LOGGER, "1", {good, good}, KE_INVALID_REQUEST, KE_INVALID_REQUEST},
        {RESOURCE_BROKER_LOGGER, "1", {append, good}, KE_INVALID_REQUEST, KE_CLUSTER_AUTHORIZATION_FAILED},
        {99, "x", {good, other}, KE_INVALID_REQUEST, KE_INVALID_REQUEST},
    };
    lab_begin_with(1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
                      "super.users=User:node;User:admin\n");
    for (size_t i = 0; i < countof(cases); i++) {
        resource one = {(int8_t)cases[i].type, str_of(cases[i].name), {cases[i].changes, 2}};
        lab_be("admin");
        cr_expect_eq(alter(false, &one, 1), cases[i].allowed, "case %zu: %d", i, errors[0]);
        lab_be("guest");
        cr_expect_eq(alter(false, &one, 1), cases[i].denied, "case %zu, denied: %d", i, errors[0]);
    }
    lab_end();
}

/* ---- how they are described ---- */

static struct buf described;

static void take_described(const void *body)
{
    const struct describe_configs_response_result *result =
        ((const struct describe_configs_response *)body)->results.items;
    for (int32_t i = 0; i < result->configs.count; i++) {
        const struct describe_configs_response_config *config = &result->configs.items[i];
        buf_printf(&described, "%.*s source=%d type=%d%s%s",
                   STR_ARG(config->value.size < 0 ? STR("null") : config->value), config->config_source,
                   config->config_type, config->is_sensitive ? " sensitive" : "",
                   config->read_only ? " read-only" : "");
        for (int32_t n = 0; n < config->synonyms.count; n++)
            buf_printf(&described, " [%.*s]", STR_ARG(config->synonyms.items[n].value));
    }
}

static void expect_described(const char *broker, const char *key, const char *expected)
{
    struct str name = str_of(key);
    struct describe_configs_request_resource asked = {RESOURCE_BROKER, str_of(broker), {&name, 1}};
    lab_ask(1, API_DESCRIBE_CONFIGS, 4,
            &(struct describe_configs_request){.resources = {&asked, 1}, .include_synonyms = true},
            take_described);
    buf_put_u8(&described, 0);
    cr_expect_str_eq((const char *)described.data, expected, "%s: %s", key, (const char *)described.data);
    buf_free(&described);
}

Test(alter_configs, a_broker_describes_them_as_kafka_does)
{
    lab_begin(1);
    cr_assert_eq(set(false, "", "plugin.token", "secret"), KE_NONE);
    cr_assert_eq(set(false, "1", "plugin.token", "secret"), KE_NONE);
    cr_assert_eq(set(false, "1", "listener.name.a.plain.sasl.jaas.config", "secret"), KE_NONE);
    cr_assert_eq(set(false, "1", "sasl.kerberos.min.time.before.relogin", "58000"), KE_NONE);
    expect_described("1", "plugin.token", "null source=2 type=0 sensitive read-only [] []");
    expect_described("", "plugin.token", "null source=3 type=0 sensitive read-only []");
    expect_described("1", "listener.name.a.plain.sasl.jaas.config",
                     "null source=2 type=9 sensitive read-only []");
    expect_described("1", "sasl.kerberos.min.time.before.relogin", "58000 source=2 type=5 [58000] [60000]");
    expect_described("1", "broker.id", "1 source=4 type=3 read-only [1] [-1]");
    expect_described("", "broker.id", "");
    expect_described("1", "ssl.cipher.suites", " source=5 type=7 []");
    lab_end();
}
