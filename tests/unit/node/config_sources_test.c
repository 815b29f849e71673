/* config_sources_test.c - variables, secrets, the image's defaults and JAAS files, in a world of a few files.
 */
#include "broker/base/config/config_sources.h"
#include "broker/base/sasl/jaas.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <stdio.h>

#define LIST(...) ((const char *[]){__VA_ARGS__, NULL})
#define PLAIN JAAS_PLAIN_MODULE " required "
#define SCRAM JAAS_SCRAM_MODULE " required "
#define JAAS_OPTION "KAFKA_OPTS=-Djava.security.auth.login.config=/jaas"
#define IMAGE_LISTENERS "PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093"

struct setup {
    const char *file;       /* The user's; NULL: there is none. */
    const char **variables; /* NAME=VALUE */
    const char **files;     /* PATH=CONTENT */
    bool in_image;
};

static const char **files;
static struct config config;
static struct buf error, warnings;

static const char *content_of(const char *path, struct buf *why)
{
    size_t size = strlen(path);
    for (const char **at = files; at && *at; at++)
        if (strncmp(*at, path, size) == 0 && (*at)[size] == '=')
            return *at + size + 1;
    buf_printf(why, "%s: No such file or directory", path);
    return NULL;
}

static const char *real_path(const char *path, struct arena *arena, struct buf *why)
{
    (void)arena;
    return content_of(path, why) ? path : NULL;
}

static bool read_file(const char *path, struct buf *text, struct buf *why)
{
    const char *content = content_of(path, why);
    if (content)
        buf_printf(text, "%s", content);
    return content != NULL;
}

static const struct provider_world world = {.real_path = real_path, .read = read_file};

static void forget(void)
{
    config_free(&config);
    buf_free(&error);
    buf_free(&warnings);
}

TestSuite(config_sources, .fini = forget);

/* Fills in `config`, `error` and `warnings` as a node's start does. */
static bool start(struct setup setup)
{
    struct config_sources sources = {.world = &world,
                                     .environment = (char *const *)(uintptr_t)setup.variables};
    struct draft defaults = {0}, given = {0};
    forget();
    files = setup.files;
    draft_add_file(&defaults, "image",
                   STR("node.id=1\nprocess.roles=broker,controller\nlisteners=" IMAGE_LISTENERS "\n"
                       "controller.quorum.voters=1@127.0.0.1:9093\nlog.dirs=/volume\nlog.retention.ms=5\n"
                       "admin.listeners=http://127.0.0.1:9644\n"));
    if (setup.file)
        draft_add_file(&given, "mine", str_of(setup.file));
    bool good = !variables_read(&sources, &given, &error) &&
                !providers_settle(&given, &world, &config, &error) &&
                (!setup.in_image || !image_defaults_apply(&sources, &defaults, &given, &config, &error)) &&
                !jaas_configure_node(&sources, &config, &error);
    for (size_t i = 0; i < sources.warnings.count; i++)
        buf_printf(&warnings, "%s\n", sources.warnings.items[i]);
    buf_put_u8(&warnings, 0);
    buf_put_u8(&error, 0);
    draft_free(&defaults);
    draft_free(&given);
    sources_free(&sources);
    return good;
}

#define START(...) cr_assert(start((struct setup){__VA_ARGS__}), "%s", (char *)error.data)
#define IN_IMAGE(...) START(.in_image = true, .variables = LIST(__VA_ARGS__))
#define EXPECT(name, value) \
    cr_expect_str_eq(given_or_empty(name), value, "%s is %s", name, given_or_empty(name))
#define EXPECT_IN(text, part) cr_expect(strstr((char *)(text).data, part), "%s", (char *)(text).data)

static const char *given_or_empty(const char *name)
{
    const char *value = config_given(&config, name);
    return value ? value : "";
}

Test(config_sources, a_variable_is_a_properties_value)
{
    static const char *const cases[][2] = {
        {"KAFKA_BROKER_RACK= \ta b \r\n\n", "a b"},
        {"KAFKA_BROKER_RACK=a,\\\n    b,\\\r\n\tc\n", "a,b,c"},
        {"KAFKA_BROKER_RACK=a\\\n", "a"},
        {"KAFKA_BROKER_RACK=a\\tb\\nc\\\\d\\:\\q\\u00e4", "a\tb\nc\\d:q\xc3\xa4"},
        {"KAFKA_BROKER_RACK==#a", "=#a"},
        /* Kafka cannot read these as one value. */
        {"KAFKA_BROKER_RACK=a\\", "a\\"},
        {"KAFKA_BROKER_RACK=c:\\users\\x", "c:\\users\\x"},
        {"KAFKA_BROKER_RACK=a\\x\nb \\\n  c\n", "a\\x\nb c"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        START(.variables = LIST(cases[i][0]));
        EXPECT("broker.rack", cases[i][1]);
    }
}

Test(config_sources, any_escaped_text_comes_back)
{
    static const char letters[] = "ab\\ \t\n\r=:#\"u0";
    struct prng prng = {7};
    for (int round = 0; round < 500; round++) {
        struct buf plain = {0}, variable = {0};
        buf_printf(&plain, "<");
        buf_printf(&variable, "KAFKA_BROKER_RACK= <");
        for (uint64_t left = prng_below(&prng, 12); left > 0; left--) {
            char letter = letters[prng_below(&prng, sizeof letters - 1)];
            buf_put_u8(&plain, (uint8_t)letter);
            if (prng_below(&prng, 4) == 0)
                buf_printf(&variable, "\\\n  ");
            if (letter == '\n' || letter == '\r' || letter == 'u' || prng_below(&prng, 2))
                buf_printf(&variable, "\\u%04x", letter);
            else
                buf_printf(&variable, "\\%c", letter);
        }
        buf_put(&plain, ">", 2);
        buf_put(&variable, "> \n", 4);
        START(.variables = LIST((char *)variable.data));
        EXPECT("broker.rack", (char *)plain.data);
        buf_free(&plain);
        buf_free(&variable);
    }
}

Test(config_sources, a_backslash_stays_where_only_that_works)
{
    START(.variables = LIST("KAFKA_LOG_DIRS=/a\\b", "KAFKA_SSL_PRINCIPAL_MAPPING_RULES=RULE:CN=(\\w+)/$1/",
                            "KAFKA_SASL_JAAS_CONFIG=" PLAIN "user_a=\"x\\\"y\";"),
          .files = LIST("/a\\b="));
    EXPECT("log.dirs", "/a\\b");
    EXPECT("ssl.principal.mapping.rules", "RULE:CN=(\\w+)/$1/");
    EXPECT("sasl.jaas.config", PLAIN "user_a=\"x\\\"y\";");
    cr_expect_str_empty((char *)warnings.data);

    START(.variables = LIST("KAFKA_LOG_DIRS=/a\\b", "KAFKA_SSL_PRINCIPAL_MAPPING_RULES=RULE:CN=(\\\\w+)/$1/",
                            "KAFKA_SASL_JAAS_CONFIG=" PLAIN "user_a=\\\"hush\\\";"));
    EXPECT("log.dirs", "/ab");
    EXPECT("ssl.principal.mapping.rules", "RULE:CN=(\\w+)/$1/");
    EXPECT("sasl.jaas.config", PLAIN "user_a=\"hush\";");
    EXPECT_IN(warnings, "KAFKA_SASL_JAAS_CONFIG contains a backslash");
    cr_expect_null(strstr((char *)warnings.data, "hush"));
}

Test(config_sources, an_empty_variable_is_a_value_where_kafka_takes_one)
{
    START(.file = "broker.rack=r\nsuper.users=User:a\n",
          .variables = LIST("KAFKA_BROKER_RACK=", "KAFKA_SUPER_USERS= \n",
                            "KAFKA_LISTENER_NAME_A_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM="));
    EXPECT("broker.rack", "");
    EXPECT("super.users", "");
    cr_expect_str_empty(config_listener_text(&config, "A", "ssl.endpoint.identification.algorithm"));
    cr_expect_str_eq(config_listener_text(&config, "B", "ssl.endpoint.identification.algorithm"), "https");
    EXPECT_IN(warnings, "KAFKA_BROKER_RACK is empty and clears broker.rack of mine");

    START(.variables = LIST("KAFKA_LOG_CLEANUP_POLICY="));
    cr_expect_str_empty(config_text(&config, "log.cleanup.policy"));
    EXPECT_IN(warnings, "no record is deleted or compacted");

    START(.file = "controller.quorum.voters=1@a:1\n",
          .variables =
              LIST("KAFKA_CONTROLLER_QUORUM_VOTERS=", "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:1"));
    EXPECT("controller.quorum.voters", "");
}

Test(config_sources, other_empty_variables_leave_the_file_alone)
{
    static const char *const cases[][3] = {
        {"KAFKA_NUM_PARTITIONS=", "num.partitions", "7"},
        {"KAFKA_BROKER_ID=", "node.id", "7"},
        {"KAFKA_LOG_DIRS=", "log.dirs", "/data"},
        {"KAFKA_METADATA_LOG_DIR=", "metadata.log.dir", "/meta"},
        {"KAFKA_ADVERTISED_LISTENERS=", "advertised.listeners", "PLAINTEXT://a:1"},
        {"KAFKA_CONTROLLER_QUORUM_VOTERS=", "controller.quorum.voters", "1@a:1,2@b:1"},
        {"KAFKA_SSL_CLIENT_AUTH=", "ssl.client.auth", "required"},
        {"KAFKA_SSL_TRUSTSTORE_LOCATION=", "ssl.truststore.location", "/trust"},
        {"KAFKA_SSL_TRUSTSTORE_CERTIFICATES=", "ssl.truststore.certificates", "pem"},
        {"KAFKA_AUTHORIZER_CLASS_NAME=", "authorizer.class.name",
         "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        char file[100];
        snprintf(file, sizeof file, "%s=%s\n", cases[i][1], cases[i][2]);
        START(.file = file, .variables = LIST(cases[i][0]));
        EXPECT(cases[i][1], cases[i][2]);
        EXPECT_IN(warnings, "is empty and is ignored");
    }
    START(.file = "config.providers=file\nconfig.providers.file.class="
                  "org.apache.kafka.common.config.provider.FileConfigProvider\n",
          .variables = LIST("KAFKA_CONFIG_PROVIDERS="));
    EXPECT("config.providers", "file");
    START(.variables = LIST("KAFKA_CFG_BROKER_RACK=r", "KAFKA_BROKER_RACK="));
    EXPECT("broker.rack", "r");
}

Test(config_sources, secrets_override_where_kafkas_image_reads_them)
{
    const char **secrets =
        LIST("/etc/kafka/secrets/keys=", "/etc/kafka/secrets/trust=", "/etc/kafka/secrets/one=first\n",
             "/etc/kafka/secrets/two=second\r\n");
    START(.variables = LIST("KAFKA_ADVERTISED_LISTENERS=SASL_SSL://a:1", "KAFKA_SSL_KEYSTORE_LOCATION=/other",
                            "KAFKA_SSL_KEYSTORE_FILENAME=keys", "KAFKA_SSL_KEYSTORE_CREDENTIALS=one",
                            "KAFKA_SSL_KEY_CREDENTIALS=two", "KAFKA_SSL_TRUSTSTORE_LOCATION=/trust",
                            "KAFKA_SSL_TRUSTSTORE_FILENAME=trust", "KAFKA_SSL_TRUSTSTORE_CREDENTIALS=one"),
          .files = secrets);
    EXPECT("ssl.keystore.location", "/etc/kafka/secrets/keys");
    EXPECT("ssl.keystore.password", "first");
    EXPECT("ssl.key.password", "second");
    EXPECT("ssl.truststore.location", "/trust"); /* No client certificates are asked for. */
    EXPECT("ssl.truststore.password", "first");

    START(.variables = LIST("KAFKA_SSL_KEYSTORE_FILENAME=keys", "KAFKA_SSL_KEY_CREDENTIALS=none"),
          .files = secrets);
    EXPECT("ssl.keystore.location", "/etc/kafka/secrets/keys");
    EXPECT_IN(warnings, "KAFKA_SSL_KEY_CREDENTIALS is ignored: /etc/kafka/secrets/none");

    cr_expect(!start((struct setup){.variables = LIST("KAFKA_ADVERTISED_LISTENERS=SSL://a:1",
                                                      "KAFKA_SSL_CLIENT_AUTH=required",
                                                      "KAFKA_SSL_TRUSTSTORE_FILENAME=none")}));
    EXPECT_IN(error, "KAFKA_SSL_TRUSTSTORE_FILENAME: /etc/kafka/secrets/none");
}

Test(config_sources, a_missing_trust_store_is_not_replaced_by_the_systems)
{
    START(.variables =
              LIST("KAFKA_ADVERTISED_LISTENERS=EXTERNAL://a:1", "KAFKA_SSL_TRUSTSTORE_FILENAME=none"));
    EXPECT("ssl.truststore.location", "/etc/kafka/secrets/none");
}

Test(config_sources, a_variable_replaces_all_keys_of_a_default)
{
    IN_IMAGE("KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:1,b:1", "KAFKA_LOG_DIR=/data", "KAFKA_BROKER_ID=4",
             "KAFKA_LOG_RETENTION_HOURS=2", "KAFKA_ADMIN_LISTENERS=");
    EXPECT("controller.quorum.voters", "");
    EXPECT("log.dirs", "");
    EXPECT("log.retention.ms", "");
    EXPECT("admin.listeners", "");
    EXPECT("node.id", "4");
    EXPECT("listeners", IMAGE_LISTENERS);
}

Test(config_sources, the_default_voter_counts_only_where_it_exists)
{
    static const char *const cases[][2] = {
        {"KAFKA_NUM_PARTITIONS=2", "1@127.0.0.1:9093"},
        {"KAFKA_LISTENERS=PLAINTEXT://:1,CONTROLLER://0.0.0.0:9093", "1@127.0.0.1:9093"},
        {"KAFKA_PROCESS_ROLES=broker", "1@127.0.0.1:9093"},
        {"KAFKA_NODE_ID=0", ""},
        {"KAFKA_LISTENERS=PLAINTEXT://:1,CONTROLLER://:29093", ""},
        {"KAFKA_LISTENERS=PLAINTEXT://:1,CONTROLLER://kafka:9093", ""},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        IN_IMAGE(cases[i][0]);
        EXPECT("controller.quorum.voters", cases[i][1]);
    }
}

Test(config_sources, listeners_follow_the_advertised_ones)
{
    IN_IMAGE("KAFKA_PROCESS_ROLES=broker", "KAFKA_CONTROLLER_LISTENER_NAMES=C",
             "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092");
    EXPECT("listeners", "PLAINTEXT://0.0.0.0:29092");
    IN_IMAGE("KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES=C",
             "KAFKA_ADVERTISED_LISTENERS=A://a:1, C://[::1]:2");
    EXPECT("listeners", "A://0.0.0.0:1,C://[::]:2");
    IN_IMAGE("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1,OUTSIDE://b:2");
    EXPECT("listeners", "PLAINTEXT://0.0.0.0:1,OUTSIDE://0.0.0.0:2,CONTROLLER://127.0.0.1:9093");
    IN_IMAGE("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092"); /* docker run -p 19092:9092 */
    EXPECT("listeners", IMAGE_LISTENERS);
    IN_IMAGE("KAFKA_ADVERTISED_LISTENERS=A://a:1", "KAFKA_LISTENERS=A://:2");
    EXPECT("listeners", "A://:2");
    IN_IMAGE("KAFKA_PROCESS_ROLES=broker");
    EXPECT("listeners", "PLAINTEXT://:9092");
    START(.in_image = true, .file = "listeners=A://:1\nadvertised.listeners=A://a:2\n",
          .variables = LIST("A=b"));
    EXPECT("listeners", "A://:1");
}

Test(config_sources, data_in_the_volume_is_not_left_behind)
{
    const char **volume = LIST("/volume/meta.properties=");
    START(.in_image = true, .variables = LIST("KAFKA_LOG_DIR=/data"), .files = volume);
    EXPECT("log.dirs", "/volume");
    EXPECT_IN(warnings, "the node's data is in /volume, so it is used instead of /data");
    START(.in_image = true, .file = "log.dirs=/data\n", .variables = LIST("A=b"), .files = volume);
    EXPECT("log.dirs", "/volume");
    START(.in_image = true, .variables = LIST("KAFKA_LOG_DIRS=/data"), .files = volume);
    EXPECT("log.dirs", "/data");
    START(.in_image = true, .file = "log.dirs=\n", .variables = LIST("A=b"));
    EXPECT("log.dirs", "/volume");
}

Test(config_sources, only_a_new_cluster_of_one_gets_the_default_id)
{
    IN_IMAGE("A=b");
    EXPECT("cluster.id", "5L6g3nShT-eMCtK--X86sw");
    IN_IMAGE("CLUSTER_ID=mine\n");
    EXPECT("cluster.id", "mine");
    IN_IMAGE("KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1,3@c:1");
    EXPECT("cluster.id", "");
    IN_IMAGE("KAFKA_PROCESS_ROLES=broker");
    EXPECT("cluster.id", "");
    START(.in_image = true, .variables = LIST("A=b"), .files = LIST("/volume/meta.properties="));
    EXPECT("cluster.id", "");
}

#define SASL_NODE                                                                          \
    "listeners=IN://:1,OUT://:2,CONTROLLER://:3\ninter.broker.listener.name=IN\n"          \
    "listener.security.protocol.map=IN:SASL_PLAINTEXT,OUT:SASL_SSL,CONTROLLER:PLAINTEXT\n" \
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\n"

Test(config_sources, each_listener_gets_its_entry_of_the_jaas_file)
{
    const char **jaas =
        LIST("/jaas=// Users\nKafkaServer {\n" SCRAM "username=node password=\"p\\\"\\101\";\n"
             "/* others */ " PLAIN "username=\"x\" user_a=\"${secret}\";\n" PLAIN
             "user_a=\"late\" user_b=\"2\";\n com.example.Ldap optional user_c=\"3\";\n};\n"
             "out.KafkaServer { " PLAIN "user_d=\"4\"; " SCRAM "username=u password=p; };\n"
             "Client { org.apache.zookeeper.server.auth.DigestLoginModule required; };");
    START(.file = SASL_NODE, .variables = LIST(JAAS_OPTION " -Dsecret=1"), .files = jaas);
    EXPECT("listener.name.in.plain.sasl.jaas.config", PLAIN "\"user_a\"=\"1\" \"user_b\"=\"2\";");
    EXPECT("listener.name.in.scram-sha-256.sasl.jaas.config",
           SCRAM "\"username\"=\"node\" \"password\"=\"p\\\"A\";");
    EXPECT("listener.name.out.plain.sasl.jaas.config", PLAIN "\"user_d\"=\"4\";");
    EXPECT("listener.name.out.scram-sha-256.sasl.jaas.config", JAAS_SCRAM_MODULE " required;");
    EXPECT_IN(warnings, "a login module of the entry KafkaServer in /jaas is ignored");

    START(.file = SASL_NODE "listener.name.out.plain.sasl.jaas.config=" PLAIN
                            "user_e=e;\nsasl.jaas.config=" PLAIN ";",
          .variables = LIST(JAAS_OPTION " -Dsecret=1"), .files = jaas);
    EXPECT("listener.name.out.plain.sasl.jaas.config", PLAIN "user_e=e;");
    EXPECT("listener.name.in.plain.sasl.jaas.config", PLAIN "\"user_a\"=\"1\" \"user_b\"=\"2\";");
}

Test(config_sources, a_jaas_file_without_plain_users_leaves_those_of_the_config)
{
    START(.file = SASL_NODE "sasl.jaas.config=" PLAIN "user_bob=b;", .variables = LIST(JAAS_OPTION),
          .files = LIST("/jaas=KafkaServer {" SCRAM "username=node password=p; };"));
    EXPECT("listener.name.out.plain.sasl.jaas.config", "");
    EXPECT_IN(warnings, "/jaas lists no PLAIN users, so sasl.jaas.config is used");
}

Test(config_sources, the_jaas_file_can_be_named_in_many_ways)
{
    static const char *const ways[] = {
        "KAFKA_OPTS=-Xmx1g\n  -Djava.security.auth.login.config==/jaas -Dother\n",
        "KAFKA_OPTS=\"-Djava.security.auth.login.config=/jaas -Da=b\"",
        "KAFKA_OPTS=-Djava.security.auth.login.config='/a b'",
        "KAFKA_OPTS=-Djava.security.auth.login.config=/none -Djava.security.auth.login.config=file:///jaas",
        "KAFKA_OPTS=-Djava.security.auth.login.config=${/}${name} -Dname=jaas",
        "JAVA_TOOL_OPTIONS=-Djava.security.auth.login.config=/jaas",
        "EXTRA_ARGS=-Djava.security.auth.login.config=/jaas",
    };
    for (size_t i = 0; i < countof(ways); i++) {
        START(.file = "process.roles=broker\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:"
                      "SASL_SSL\n"
                      "sasl.mechanism.controller.protocol=PLAIN\n",
              .variables = LIST(ways[i]),
              .files = LIST("/jaas=KafkaServer{" PLAIN "username=a password=b;};",
                            "/a b=KafkaServer{" PLAIN "username=a password=b;};"));
        EXPECT("listener.name.controller.plain.sasl.jaas.config",
               PLAIN "\"username\"=\"a\" \"password\"=\"b\";");
    }
}

Test(config_sources, a_fault_in_the_jaas_file_is_named_without_its_secrets)
{
    static const char *const cases[][2] = {
        {"/other=", "/jaas: No such file"},
        {"/jaas=KafkaClient { " PLAIN "a=\"hush\"; };", "it has no entry in.KafkaServer or KafkaServer"},
        {"/jaas=KafkaServer {\n" PLAIN "\nuser_a=\"hush\"\n};",
         "line 4: expected NAME=\"VALUE\", or the semicolon"},
        {"/jaas=KafkaServer {\n" PLAIN "user_a=\"hush\";\n}\n", "line 3: expected a semicolon after }"},
        {"/jaas=KafkaServer {\nA hush;\n};", "line 2: expected required"},
        {"/jaas=A {};\nA {};", "line 2: an earlier entry has the same name"},
        {"/jaas=# hush\n", "line 1: expected an entry such as KafkaServer { (a comment starts with //)"},
        {"/jaas=KafkaServer { " PLAIN "user_a=\"${hush}\"; };", "add -DNAME=VALUE to KAFKA_OPTS"},
        {"/jaas=KafkaServer { " PLAIN "user_a=\"hush\"; };", "with username and password"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        cr_expect(!start(
            (struct setup){.file = SASL_NODE, .variables = LIST(JAAS_OPTION), .files = LIST(cases[i][0])}));
        EXPECT_IN(error, cases[i][1]);
        cr_expect_null(strstr((char *)error.data, "hush"));
    }
}

Test(config_sources, a_jaas_file_that_nothing_needs_may_be_missing)
{
    START(.file = "listeners=" IMAGE_LISTENERS, .variables = LIST(JAAS_OPTION));
    START(.file = SASL_NODE "sasl.jaas.config=" PLAIN "username=a password=b user_a=b;",
          .variables = LIST(JAAS_OPTION));
    EXPECT_IN(warnings, "/jaas: No such file");
}
