/* config_review_test.c - which keys stop a start, which get a warning, and what is suggested. */
#include "broker/base/config/config_review.h"

#include "common/prng.h"

#include <criterion/criterion.h>
#include <stdio.h>

#define SECURITY "org.apache.kafka.common.security."
#define CLIENT "listener.name.client."

static const char node[] = "listeners=CLIENT://:1,SASL_SSL://:2,MY.NET://:3,CONTROLLER://:4\n"
                           "listener.security.protocol.map=CLIENT:SASL_SSL,MY.NET:SSL,CLIENT2:SSL\n"
                           "sasl.enabled.mechanisms=PLAIN\nallow.everyone.if.no.acl.found=true\n"
                           "config.providers=file\n";

struct outcome {
    enum config_verdict verdict;
    char name[OPTION_NAME_MAX], reason[512];
};

/* Of one more line, KEY=VALUE, in the node's file. */
static struct outcome review(const char *line)
{
    struct config config = {0};
    struct config_review review;
    struct buf why = {0};
    struct outcome outcome = {CONFIG_IN_FORCE, "", ""};
    int32_t size = (int32_t)strcspn(line, "=");
    cr_assert_eq(config_parse(&config, str_of(node), &why), OK);
    cr_assert_eq(
        config_accept(&config, (struct str){line, size}, str_of(line + size + 1), STR("f, line 6"), &why), OK,
        "%s", line);
    config_review_init(&review, &config);
    cr_assert_leq(review.findings.count, 1, "%s", line);
    if (review.findings.count) {
        const struct config_finding *finding = review.findings.items;
        outcome.verdict = finding->verdict;
        snprintf(outcome.name, sizeof outcome.name, "%s", finding->name);
        snprintf(outcome.reason, sizeof outcome.reason, "%s", finding->reason);
        cr_expect_str_eq(finding->origin, "f, line 6");
    }
    config_review_deinit(&review);
    config_free(&config);
    buf_free(&why);
    return outcome;
}

/* A line, and a part of its reason; NULL: the reason suggests nothing. */
static void expect(enum config_verdict verdict, const char *const (*cases)[2], size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct outcome outcome = review(cases[i][0]);
        cr_expect_eq(outcome.verdict, verdict, "%s: %d, %s", cases[i][0], outcome.verdict, outcome.reason);
        cr_expect(cases[i][1] ? strstr(outcome.reason, cases[i][1]) != NULL
                              : !strstr(outcome.reason, "did you mean"),
                  "%s: %s", cases[i][0], outcome.reason);
    }
}

Test(config_review, keys_that_guard_nothing_get_a_warning)
{
    static const char *const cases[][2] = {
        {"log.retension.hours=1", "did you mean log.retention.hours?"},
        {"auto.create.topic.enable=false", "did you mean auto.create.topics.enable?"},
        {"KAFKA_LOG_DIRS=/a", "did you mean log.dirs?"},
        {"retention.ms=1", "did you mean log.retention.ms?"},
        {"socket.send.bufer.bytes=1", NULL},
        {"remote.log.storage.system.enabled=true", "did you mean remote.log.storage.system.enable?"},
        {"kraft.mode=true", NULL},
        {"host.name=a", "removed from Kafka; did you mean listeners?"},
        {"inter.broker.protocol.version=3.9", "removed from Kafka"},
        {"reserved.broker.max.id=many", "removed from Kafka"},
        {"zookeeper.ssl.truststore.location=/a", "does not use ZooKeeper"},
        {"security.protocol=SASL_SSL", "a client config"},
        {"sasl.mechanism=PLAIN", "did you mean sasl.enabled.mechanisms?"},
        {"confluent.metrics.reporter.ssl.truststore.location=/a", "plug-in"},
        {"client.quota.callback.static.produce=1", "plug-in"},
        {"client.quota.callback.fetch=1", "plug-in"},
        {"config.providers.unused.param.allowed.paths=/a", "unknown config provider parameter"},
        {"replica.selector.class=com.example.Nearest", "read from leaders"},
        /* Without these the node is no more open than with them. */
        {"super.user=User:admin", "did you mean super.users?"},
        {"allow.everyone.if.no.acls.found=true", "did you mean allow.everyone.if.no.acl.found?"},
        {"ssl.enabled.mechanisms=PLAIN,SSL", "did you mean sasl.enabled.mechanisms?"},
        {CLIENT "security.protocol=SASL_SSL", "a client config"},
        {"ssl.client.auht=none", "did you mean ssl.client.auth?"},
        {"authorizer.class.nam=", "did you mean authorizer.class.name?"},
        {"listener.name.external.ssl.client.auth=required", "no listener of that name"},
        {"listener.name.CLIENT.sasl.enabled.mechanisms=PLAIN",
         "did you mean " CLIENT "sasl.enabled.mechanisms?"},
        {"listener.name.sasl.ssl.plain.sasl.jaas.config=x",
         "did you mean listener.name.sasl_ssl.plain.sasl.jaas.config?"},
        {CLIENT "scram.sha.512.sasl.jaas.config=x", "did you mean " CLIENT "scram-sha-512.sasl.jaas.config?"},
        {CLIENT "num.partitions=2", "cannot be set per listener; did you mean num.partitions?"},
        {CLIENT "confluent.proxy.mode=x", "plug-in"},
    };
    expect(CONFIG_IGNORED, cases, countof(cases));
}

Test(config_review, a_misspelt_config_that_keeps_records_is_rejected)
{
    static const char *const keep_more[][2] = {
        {"log.retension.hours=169", "did you mean log.retention.hours?"},
        {"log.retention.hour=-1", "did you mean log.retention.hours?"},
        {"log.retention.minute=20000", "did you mean log.retention.minutes?"},
        {"KAFKA_LOG_RETENTION_MS=-1", "did you mean log.retention.ms?"},
        {"retention.ms=604800001", "did you mean log.retention.ms?"},
        {"cleanup.policy=compact", "did you mean log.cleanup.policy?"},
        {"remote.backup.enabled=true", "did you mean remote.backup.enable?"},
    };
    static const char *const keep_no_more[][2] = {
        {"log.retension.hours=168", "did you mean log.retention.hours?"},
        {"retention.bytes=-1", "did you mean log.retention.bytes?"},
        {"cleanup.policy=compact,delete", "did you mean log.cleanup.policy?"},
        {"remote.backup.enabled=false", "did you mean remote.backup.enable?"},
    };
    expect(CONFIG_REJECTED, keep_more, countof(keep_more));
    expect(CONFIG_IGNORED, keep_no_more, countof(keep_no_more));
}

Test(config_review, a_misspelt_guard_is_rejected)
{
    static const char *const cases[][2] = {
        {"ssl.client.auht=required", "did you mean ssl.client.auth?"},
        {"SSL_CLIENT_AUTH=required", "did you mean ssl.client.auth?"},
        {"ssl.client.auth\xc2\xa0=required", "did you mean ssl.client.auth?"},
        {"ssl.client.authentication=REQUIRED", "did you mean ssl.client.auth?"},
        {"tls.client.auth=required", "did you mean ssl.client.auth?"},
        {"authorizer.class.nam=x", "did you mean authorizer.class.name?"},
        {"authorizer.class=x", "did you mean authorizer.class.name?"},
        {"kafka.authoriser.class.name=x", "did you mean authorizer.class.name?"},
        {"allow.everyone.if.no.acls.found=false", "did you mean allow.everyone.if.no.acl.found?"},
        {"listener.security.protocol.maps=CONTROLLER:SSL", "did you mean listener.security.protocol.map?"},
        {"listener.name.CLIENT.sasl.enabled.mechanisms=SCRAM-SHA-512", "lower case"},
        {"ssl.trustore.location=/a", "did you mean ssl.truststore.location?"},
        {"create.topic.policy.class=x", NULL},
        {"principal.builder.class.name=x", NULL},
        {"config.providers.file.param.allowed.path=/a", "allowed.paths"},
        {"listeners.name.client.ssl.client.auth=required",
         "did you mean listener.name.NAME.ssl.client.auth?"},
        {"listener.name.ssl.client.auth=required", "the listener name is missing"},
        {CLIENT "ssl.client.auht=required", "did you mean " CLIENT "ssl.client.auth?"},
        {CLIENT "plain.ssl.client.auth=required", "did you mean " CLIENT "ssl.client.auth?"},
        {CLIENT "max.conections=1", "did you mean " CLIENT "max.connections?"},
        {CLIENT "plain.sasl.jass.config=x", "did you mean " CLIENT "plain.sasl.jaas.config?"},
        {CLIENT "plian.sasl.jaas.config=x", "did you mean " CLIENT "plain.sasl.jaas.config?"},
        {CLIENT "plain.sasl.server.calback.handler.class=x", NULL},
        {CLIENT "nothing.like.it=x", NULL},
        {CLIENT "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
         "cannot be set per listener"},
        {"listener.name.clinet.ssl.client.auth=required", "did you mean " CLIENT "ssl.client.auth?"},
        {"listener.name.client_ssl.client.auth=required", "did you mean " CLIENT "ssl.client.auth?"},
        {"listener.name.CLIENT.ssl.client.auth=required", "lower case"},
        {"listener.name.sasl.ssl.ssl.client.auth=required", "listener.name.sasl_ssl.ssl.client.auth?"},
        {"listener.name.my.net.max.connections=many", "invalid value"},
    };
    expect(CONFIG_REJECTED, cases, countof(cases));
}

Test(config_review, a_guard_that_needs_java_is_rejected_under_every_prefix)
{
    static const char *const prefixes[] = {"", CLIENT, CLIENT "plain.", CLIENT "oauthbearer.",
                                           "listener.name.other."};
    static const char *const names[] = {"create.topic.policy.class.name",
                                        "alter.config.policy.class.name",
                                        "principal.builder.class",
                                        "authorizer.class.name",
                                        "client.quota.callback.class",
                                        "sasl.login.class",
                                        "sasl.server.callback.handler.class",
                                        "sasl.client.callback.handler.class",
                                        "sasl.login.callback.handler.class",
                                        "ssl.engine.factory.class",
                                        "security.providers",
                                        "ssl.provider",
                                        "ssl.keymanager.algorithm",
                                        "ssl.trustmanager.algorithm"};
    for (size_t p = 0; p < countof(prefixes); p++)
        for (size_t n = 0; n < countof(names); n++) {
            char line[OPTION_NAME_MAX];
            snprintf(line, sizeof line, "%s%s=com.example.Mine", prefixes[p], names[n]);
            cr_expect_eq(review(line).verdict, CONFIG_REJECTED, "%s", line);
            snprintf(line, sizeof line, "%s%s= ", prefixes[p], names[n]);
            cr_expect_neq(review(line).verdict, CONFIG_REJECTED, "%s", line);
        }
}

Test(config_review, kafkas_own_classes_and_keys_for_other_nodes_start)
{
    static const char *const no_effect[][2] = {
        {"principal.builder.class=" SECURITY "authenticator.DefaultKafkaPrincipalBuilder"},
        {"ssl.engine.factory.class=" SECURITY "ssl.DefaultSslEngineFactory"},
        {"ssl.trustmanager.algorithm=pkix"},
        {CLIENT "plain.sasl.server.callback.handler.class=" SECURITY
                "plain.internals.PlainServerCallbackHandler"},
        {CLIENT "ssl.secure.random.implementation=SHA1PRNG"},
        {"listener.name.client2.ssl.client.auth=required"},
        {"metric.reporters=io.confluent.metrics.reporter.ConfluentMetricsReporter"},
    };
    static const char *const in_force[][2] = {
        {"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
        {"broker.id=1"},
        {CLIENT "oauthbearer.sasl.server.callback.handler.class=" SECURITY
                "oauthbearer.OAuthBearerValidatorCallbackHandler"},
        {"super.users=User:a; User:CN=b,O=c;"},
        {CLIENT "scram-sha-256.connections.max.reauth.ms=1"},
        {"listener.name.my.net.ssl.client.auth=required"},
        {"listener.name.controller.max.connections=99"},
    };
    static const char *const adjusted[][2] = {{"super.users=User:a;Group:b", "matches no client"},
                                              {"quota.window.num=1", "lowest supported value, 2"},
                                              {"controller.quorum.voters=1@a:1,1@b:1", "listed twice"}};
    expect(CONFIG_NO_EFFECT, no_effect, countof(no_effect));
    expect(CONFIG_IN_FORCE, in_force, countof(in_force));
    expect(CONFIG_ADJUSTED, adjusted, countof(adjusted));
}

Test(config_review, neither_secrets_nor_control_characters_are_shown)
{
    cr_expect_str_eq(review("MIIEvQIBADANBgkq+hkiG9w0/BAQEFAASC==").name, "(not shown)");
    cr_expect_str_eq(review("MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0-----END=PRIVATE KEY-----").name,
                     "(not shown)");
    cr_expect_str_eq(review("hunter2=").name, "(not shown)");
    cr_expect_str_eq(review("a.\033[2J=1").name, "a.\\x1b[2J");
}

static void misspell(struct prng *prng, char *name)
{
    size_t size = strlen(name), at = (size_t)prng_below(prng, size - 1);
    char letter = name[at];
    switch (prng_below(prng, 4)) {
    case 0: memmove(name + at, name + at + 1, size - at); break;
    case 1: memmove(name + at + 1, name + at, size - at + 1); break;
    case 2: name[at] = 'q'; break;
    default: name[at] = name[at + 1]; name[at + 1] = letter;
    }
}

Test(config_review, any_single_typo_in_a_guard_is_rejected)
{
    static const char *const guards[] = {"ssl.client.auth",
                                         "authorizer.class.name",
                                         "create.topic.policy.class.name",
                                         "ssl.principal.mapping.rules",
                                         CLIENT "ssl.client.auth",
                                         CLIENT "plain.sasl.server.callback.handler.class"};
    struct prng prng = {1};
    for (int round = 0; round < 240; round++) {
        const char *guard = guards[prng_below(&prng, countof(guards))];
        char name[OPTION_NAME_MAX], line[2 * OPTION_NAME_MAX];
        snprintf(name, sizeof name, "%s", guard);
        misspell(&prng, name);
        snprintf(line, sizeof line, "%s=required", name);
        cr_expect(strcmp(name, guard) == 0 || review(line).verdict == CONFIG_REJECTED, "%s", line);
    }
}

Test(config_review, a_suggestion_is_a_key_that_works_and_no_value_is_shown)
{
    struct prng prng = {2};
    const struct option *option;
    int suggestions = 0;
    for (size_t i = 0; (option = broker_option_at(i)); i++) {
        char line[2 * OPTION_NAME_MAX], name[OPTION_NAME_MAX];
        snprintf(name, sizeof name, "%s", option->name);
        misspell(&prng, name);
        if (broker_option(str_of(name)))
            continue;
        snprintf(line, sizeof line, "%s%s=s3cret", i % 3 ? "" : CLIENT, name);
        struct outcome outcome = review(line);
        const char *hint = strstr(outcome.reason, "did you mean ");
        cr_expect_null(strstr(outcome.reason, "s3cret"));
        if (!hint)
            continue;
        hint += strlen("did you mean ");
        const struct option *meant = broker_option((struct str){hint, (int32_t)strcspn(hint, "?")});
        cr_expect(meant && !option_is_inert(meant) && !meant->refused, "%s: %s", line, outcome.reason);
        suggestions++;
    }
    cr_expect_gt(suggestions, 150);
}
