/* config_test.c - settings as Kafka's files, variables and tools write them. */
#include "common/config.h"

#include <criterion/criterion.h>

static enum err parse(struct config *config, const char *text)
{
    struct buf why = {0};
    enum err err = config_parse(config, str_of(text), &why);
    cr_assert_eq(err != OK, why.size > 0, "an error has a text, and nothing else has");
    buf_free(&why);
    return err;
}

/* What java.util.Properties makes of the same text. */
Test(config, reads_a_properties_file_as_java_does)
{
    static const struct {
        const char *line, *value; /* Of log.dirs. */
    } cases[] = {
        {"log.dirs=/a", "/a"},
        {"log.dirs = /a", "/a"},
        {"  log.dirs:/a", "/a"},
        {"log.dirs /a", "/a"},
        {"log.dirs\t=\t/a=b", "/a=b"},
        {"log.dirs=/a,\\\n   /b", "/a,/b"},
        {"log.dirs=/a,\\\r\n   /b", "/a,/b"},
        {"#log.dirs=/x\n!log.dirs=/y\nlog.dirs=/a", "/a"},
        {"log.dirs=/x\nlog.dirs=/a", "/a"},
        {"log\\.dirs=/a", "/a"},
        {"log.dirs=/\\u0061", "/a"},
        {"log.dirs=/\\u00E4\\u65e5", "/\xc3\xa4\xe6\x97\xa5"},
        {"log.dirs=/a\\tb\\\\c", "/a\tb\\c"},
        {"log.dirs=/a # b", "/a # b"},
        {"\n\n\r\nlog.dirs=/a\r\n", "/a"},
        {"log.dirs=/a\n \t", "/a"},
        {"log.dirs=/\\ud83d\\ude00", "/\xf0\x9f\x98\x80"},
        {"log.dirs=/\\ud83d\\u0061\\ude00", "/?a?"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct config config = {0};
        cr_expect_eq(parse(&config, cases[i].line), OK, "%s", cases[i].line);
        cr_expect_str_eq(config_text(&config, "log.dirs"), cases[i].value, "%s", cases[i].line);
        config_free(&config);
    }
}

/* The text ends inside of the escape: nothing behind it may be read. */
Test(config, an_escape_that_is_cut_short_ends_with_the_text)
{
    static const char *const texts[] = {"log.dirs=/\\", "log.dirs=/\\u", "log.dirs=/\\u0", "log.dirs=/\\u006",
                                        "\\u1"};
    for (size_t i = 0; i < countof(texts); i++) {
        struct config config = {0};
        struct buf why = {0};
        char *text = mem_copy(
            texts[i], strlen(texts[i])); /* Without a NUL: a sanitizer sees the first byte too many. */
        enum err err = config_parse(&config, (struct str){text, (int32_t)strlen(texts[i])}, &why);
        cr_assert_eq(err, i + 1 < countof(texts) ? OK : ERR_INVALID);
        mem_free(text);
        buf_free(&why);
        config_free(&config);
    }
}

Test(config, takes_a_number_for_a_number_and_nothing_else)
{
    static const struct {
        const char *name, *value;
        bool good;
    } cases[] = {
        {"num.partitions", "1", true},
        {"num.partitions", "2147483647", true},
        {"num.partitions", "2147483648", false},
        {"num.partitions", "0", false},
        {"num.partitions", "-1", false},
        {"num.partitions", "1.5", false},
        {"num.partitions", "1e3", false},
        {"num.partitions", "0x10", false},
        {"num.partitions", "nan", false},
        {"num.partitions", "inf", false},
        {"num.partitions", "ten", false},
        {"num.partitions", "1 2", false},
        {"log.retention.hours", "-2147483648", true},
        {"log.retention.hours", "-2147483649", false},
        {"log.retention.bytes", "9223372036854775807", true},
        {"log.retention.bytes", "9223372036854775808", false},
        {"log.retention.bytes", "-9223372036854775808", true},
        {"log.retention.bytes", "99999999999999999999999999", false},
        {"offsets.topic.replication.factor", "32767", true},
        {"offsets.topic.replication.factor", "32768", false},
        {"log.cleaner.min.cleanable.ratio", "0.5", true},
        {"log.cleaner.min.cleanable.ratio", "1e-3", true},
        {"log.cleaner.min.cleanable.ratio", "1.01", false},
        {"log.cleaner.min.cleanable.ratio", "nan", false},
        {"log.cleaner.min.cleanable.ratio", "0x0", false},
        {"auto.create.topics.enable", "TRUE", true},
        {"auto.create.topics.enable", "yes", false},
        {"log.cleanup.policy", "delete, compact", true},
        {"log.cleanup.policy", "delete,erase", false},
        {"log.cleanup.policy", "Compact", false}, /* It would not be compacted. */
        {"log.message.timestamp.type", "LogAppendTime", true},
        {"log.message.timestamp.type", "logappendtime", false},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct config config = {0};
        struct buf why = {0};
        enum err err = config_set(&config, str_of(cases[i].name), str_of(cases[i].value), &why);
        cr_assert_eq(err, cases[i].good ? OK : ERR_INVALID, "%s=%s", cases[i].name, cases[i].value);
        cr_assert_eq(why.size > 0, !cases[i].good);
        buf_free(&why);
        config_free(&config);
    }
}

Test(config, every_default_is_legal_and_every_name_stands_once)
{
    struct buf why = {0};
    const struct option *option;
    for (size_t i = 0; (option = broker_option_at(i)); i++) {
        cr_assert_eq(broker_option(str_of(option->name)), option, "%s stands twice", option->name);
        cr_assert(!option->value || option_check(option, str_of(option->value), &why), "%s", option->name);
        cr_assert(option->doc && option->doc[0], "%s", option->name);
    }
    struct config config = {0};
    for (size_t i = 0; i < topic_option_count; i++) {
        const struct topic_option *topic = &topic_options[i];
        char number[NUMBER_TEXT];
        cr_assert_eq(topic_option(str_of(topic->name)), topic, "%s stands twice", topic->name);
        cr_assert_str_eq(topic->name, topic->option.name);
        cr_assert(!topic->broker_name || broker_option(str_of(topic->broker_name)), "%s", topic->name);
        struct str text = str_of(config_topic_default(&config, topic, number));
        cr_assert(text.size == 0 || option_check(&topic->option, text, &why), "%s=%.*s", topic->name,
                  STR_ARG(text));
    }
    cr_assert_eq(why.size, 0);
}

/* What the files have that Kafka comes with. */
Test(config, takes_the_settings_of_kafkas_own_files)
{
    static const char *const names[] = {"share.coordinator.state.topic.replication.factor",
                                        "share.coordinator.state.topic.min.isr",
                                        "num.recovery.threads.per.data.dir",
                                        "socket.send.buffer.bytes",
                                        "ssl.keystore.location",
                                        "sasl.enabled.mechanisms",
                                        "super.users",
                                        "log.dir.failure.timeout.ms",
                                        "metadata.log.max.snapshot.interval.ms",
                                        "add.partitions.to.txn.retry.backoff.ms",
                                        "group.share.assignors",
                                        "sasl.oauthbearer.jwt.validator.class",
                                        "rsm.config.bucket"};
    struct config config = {0};
    struct buf why = {0};
    for (size_t i = 0; i < countof(names); i++)
        cr_expect_eq(config_set(&config, str_of(names[i]), STR("1"), &why), OK, "%s", names[i]);
    buf_free(&why);
    config_free(&config);
}

Test(config, a_topics_default_comes_from_the_nearest_broker_option)
{
    struct config config = {0};
    static const struct {
        const char *line, *retention;
    } steps[] = {
        {"", "604800000"},
        {"log.retention.hours=2", "7200000"},
        {"log.retention.minutes=3", "180000"},
        {"log.retention.ms=4", "4"},
        {"log.retention.ms=-1", "-1"},
    };
    for (size_t i = 0; i < countof(steps); i++) {
        char number[NUMBER_TEXT];
        cr_assert_eq(parse(&config, steps[i].line), OK);
        cr_assert_str_eq(config_topic_default(&config, topic_option(STR("retention.ms")), number),
                         steps[i].retention, "%s", steps[i].line);
    }
    config_free(&config);
}

Test(config, says_what_was_meant)
{
    static const struct {
        const char *line, *hint;
    } cases[] = {
        {"nod.id=7", "did you mean node.id?"},
        {"log.retension.hours=1", "did you mean log.retention.hours?"}, /* The nearest, not the first. */
        {"log.dir s=7", NULL}, /* That is log.dir with the value "s=7". */
        {"zookeeper.connect=a:2181", "does not use ZooKeeper"},
        {"qqqqqqqqqqqqqqqqqqqqqqqqqq=1", "unknown config"},
        {"advertised.host.name=a", "did you mean advertised.listeners?"},
        {"client.users=alice", "did you mean sasl.jaas.config?"}, /* Not super.users. */
        {"config.provider=env", "did you mean config.providers?"},
        {"config.providers.env.class=Env", "unknown config provider parameter"},
        {"transaction.two.phase.commit.enable=true", "two-phase commit is not supported"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct config config = {0};
        struct buf why = {0};
        enum err err = config_parse(&config, str_of(cases[i].line), &why);
        buf_put_u8(&why, 0);
        cr_assert_eq(err, cases[i].hint ? ERR_INVALID : OK);
        cr_assert(!cases[i].hint || strstr((char *)why.data, cases[i].hint), "%s", (char *)why.data);
        buf_free(&why);
        config_free(&config);
    }
}

Test(config, names_in_the_environment)
{
    static const struct {
        const char *variable, *name;
    } cases[] = {
        {"KAFKA_LOG_DIRS=/a", "log.dirs"},
        {"KAFKA_CFG_NODE_ID=1", "node.id"},
        {"KAFKA_LISTENER_NAME_A__B___C_X=1", "listener.name.a_b-c.x"},
        {"KAFKA_HEAP_OPTS=-Xmx1g", NULL},
        {"KAFKA_LOG4J_LOGGERS=x", NULL},
        {"KAFKA_TOOLS_LOG4J_LOGLEVEL=ERROR", NULL},
        {"KAFKA_KRAFT_CLUSTER_ID=x", "cluster.id"},
        {"KAFKA_ENABLE_KRAFT=yes", NULL},
        {"KAFKA_BOOTSTRAP_SERVERS=a:9092", NULL},
        {"KAFKA_BROKERS=a:9092", NULL},
        {"KAFKA_PORT_9092_TCP_ADDR=10.0.0.1", NULL},
        {"KAFKA_UI_PORT=tcp://10.0.0.1:80", NULL},
        {"KAFKA_0_PORT=udp://10.0.0.1:53", NULL},
        {"KAFKA_DNS_PORT_53_UDP=udp://10.0.0.1:53", NULL},
        {"KAFKA_DNS_PORT_53_UDP_PROTO=udp", NULL},
        {"KAFKA_UI_PORT_80_TCP_PORT=80", NULL},
        {"KAFKA_UI_SERVICE_PORT_HTTP=80", NULL},
        {"KAFKA_ADVERTISED_PORT=9092", "advertised.port"}, /* Who means a setting shall hear of it. */
        {"KAFKA_LISTENERS=tcp://:9092", "listeners"},
        {"KAFKA_PORT=tcp://10.0.0.1:9092", NULL},
        {"KAFKA_SERVICE_HOST=10.0.0.1", NULL},
        {"KAFKA_SERVICE_PORT=9092", NULL},
        {"KAFKA_PORT=9092", "port"},
        {"KAFKA_LISTENER_NAME_SERVICE_SSL_CLIENT_AUTH=required", "listener.name.service.ssl.client.auth"},
        {"KAFKA_LISTENERS=OVER_TCP://:9092,MY_SERVICE_A://:9094", "listeners"},
        {"PATH=/bin", NULL},
        {"KAFKA_=x", NULL},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        char name[64] = "";
        cr_expect_eq(config_env_name(cases[i].variable, name, sizeof name), cases[i].name != NULL, "%s",
                     cases[i].variable);
        cr_expect(!cases[i].name || strcmp(name, cases[i].name) == 0, "%s", name);
    }
}

/* Kafka 4.3 starts with each of these. */
Test(config, spellings_of_a_value_become_one)
{
    static const struct {
        const char *name, *written, *value;
    } cases[] = {
        {"auto.create.topics.enable", "\t False \n", "false"},
        {"ssl.client.auth", " required", "required"},
        {"listener.name.a.ssl.client.auth", "required ", "required"},
        {"log.dirs", "/a, /b,/a", "/a,/b"},
        {"log.dirs", "/a, /b", "/a, /b"},
        {"log.cleanup.policy", "", ""},
        {"log.retention.ms", "-2", "-1"},
        {"log.level", "WARN", "warn"},
        {"log.level", "TRACE", "debug"},
        {"log.format", "%d %m", "text"},
        {"allow.everyone.if.no.acl.found", "yes", "false"},
        {"replica.fetch.wait.max.ms", "0", "1"},
        {"group.consumer.migration.policy", "Upgrade", "upgrade"},
        {"group.consumer.assignors", "org.apache.kafka.coordinator.group.assignor.RangeAssignor, uniform",
         "range,uniform"},
        {"max.connections.per.ip.overrides", "a.example : +5, ::1 :7,", "a.example:5,::1:7"},
        {"controller.quorum.voters", "1@a:1,2@b:1,1@c:1", "1@c:1,2@b:1"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct config config = {0};
        struct buf why = {0};
        cr_assert_eq(config_set(&config, str_of(cases[i].name), str_of(cases[i].written), &why), OK, "%s",
                     cases[i].name);
        cr_expect_str_eq(config_text(&config, cases[i].name), cases[i].value);
        config_free(&config);
    }
}

Test(config, doubles_are_read_as_java_reads_them)
{
    static const char name[] = "log.cleaner.min.cleanable.ratio";
    static const char *const halves[] = {".5",   "+0.5",   "5e-1",    "5.E-1", "0.5d",
                                         "0.5F", "0x1p-1", "0X.8P0d", " 0.5 "};
    static const char *const wrong[] = {"0,5",  "0.5dd", "d",        ".",   "5e",
                                        "0x.8", "inf",   "Infinity", "NaN", "0.5 d"};
    struct config config = {0};
    struct buf why = {0};
    for (size_t i = 0; i < countof(halves); i++) {
        cr_assert_eq(config_set(&config, str_of(name), str_of(halves[i]), &why), OK, "%s", halves[i]);
        cr_expect_float_eq(strtod(config_text(&config, name), NULL), 0.5, 1e-12, "%s", halves[i]);
    }
    for (size_t i = 0; i < countof(wrong); i++)
        cr_expect_eq(config_set(&config, str_of(name), str_of(wrong[i]), &why), ERR_INVALID, "%s", wrong[i]);
    cr_expect_eq(config_set(&config, STR("log.cleaner.io.max.bytes.per.second"), STR("Infinity"), &why), OK);
    buf_free(&why);
    config_free(&config);
}

Test(config, an_empty_cleanup_policy_deletes_nothing)
{
    struct config config = {0};
    char number[NUMBER_TEXT];
    cr_assert_eq(parse(&config, "log.cleanup.policy="), OK);
    cr_expect_str_eq(config_topic_default(&config, topic_option(STR("cleanup.policy")), number), "");
    config_free(&config);
}
