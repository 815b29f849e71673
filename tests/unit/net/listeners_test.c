/* listeners_test.c - which doors a node can be told to have, and which quorum. */
#include "broker/base/net/listeners.h"

#include <criterion/criterion.h>

static void set(struct config *config, const char *name, const char *value)
{
    struct buf why = {0};
    cr_assert_eq(config_set(config, str_of(name), str_of(value), &why), OK);
}

Test(listeners, says_what_is_wrong_with_them)
{
    static const struct {
        const char *listeners, *advertised, *fault; /* NULL: none. */
    } cases[] = {
        {"PLAINTEXT://:9092,CONTROLLER://:9093", NULL, NULL},
        {"PLAINTEXT://0.0.0.0:9092,CONTROLLER://:9093", "PLAINTEXT://here:9092", NULL},
        {"PLAINTEXT://[::1]:9092,CONTROLLER://[::1]:9093", "PLAINTEXT://[::2]:1", NULL},
        {"PLAINTEXT://a:9092,CONTROLLER://b:9092", NULL, NULL},
        {"PLAINTEXT://a:9092,CONTROLLER://a:9092", NULL, "same name or port as another"},
        {"PLAINTEXT://a:9092,CONTROLLER://a:9093,PLAINTEXT://b:9092", NULL, "same name or port as another"},
        {"PLAINTEXT://a:9092,CONTROLLER://a", NULL, "not NAME://host:port"},
        {"PLAINTEXT://a:70000,CONTROLLER://a:1", NULL, "not NAME://host:port"},
        {"PLAINTEXT://a:9092", NULL, "controller.listener.names"},
        {"CONTROLLER://a:9092", NULL, "inter.broker.listener.name"},
        {"PLAINTEXT://a:9092,CONTROLLER://a:1", "PLAINTEXT://0.0.0.0:9092", "clients cannot connect"},
        {"PLAINTEXT://a:9092,CONTROLLER://a:1", "OTHER://a:9092", "defined in listeners"},
        {"PLAINTEXT://a:9092,SSL://a:9093,CONTROLLER://a:1", NULL, NULL},
        {"PLAINTEXT://a:9092,SASL_SSL://a:9093,CONTROLLER://a:1", NULL, NULL},
        {"PLAINTEXT://a:1,CONTROLLER://a:0", NULL, "port 0"},
        {"PLAINTEXT://a:0,SSL://a:0,CONTROLLER://a:1", NULL, NULL},
        {"PLAINTEXT://a:2, PLAINTEXT://a:2 ,CONTROLLER://a:1,", NULL, NULL},
        {"PLAINTEXT://::1:2,CONTROLLER://a:1", "PLAINTEXT://[::]:2", NULL},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct config config = {0};
        struct listeners listeners;
        struct buf why = {0};
        set(&config, "listeners", cases[i].listeners);
        if (cases[i].advertised)
            set(&config, "advertised.listeners", cases[i].advertised);
        enum err err = listeners_parse(&config, roles_parse(&config), &listeners, &why);
        buf_put_u8(&why, 0);
        cr_expect_eq(err != OK, cases[i].fault != NULL, "%s: %s", cases[i].listeners, (char *)why.data);
        cr_expect(!cases[i].fault || strstr((char *)why.data, cases[i].fault), "%s", (char *)why.data);
        buf_free(&why);
        config_free(&config);
    }
}

Test(listeners, are_known_by_capitals_however_they_are_written)
{
    struct config config = {0};
    struct listeners listeners;
    struct buf why = {0};
    set(&config, "listeners", "plaintext://a:1,Outer://a:2,quorum://a:3");
    set(&config, "listener.security.protocol.map", "PLAINTEXT:plaintext,outer:ssl,QUORUM:PLAINTEXT");
    set(&config, "controller.listener.names", "Quorum");
    cr_assert_eq(listeners_parse(&config, roles_parse(&config), &listeners, &why), OK);
    cr_expect_str_eq(listeners.list[listeners.inter_broker].name, "PLAINTEXT");
    cr_expect_eq(listeners.list[1].security, SECURITY_SSL);
    cr_expect_eq(listeners.controller, 2);
    cr_expect_str_eq(listeners.ways[REMOTE_CONTROLLER].listener, "QUORUM");
    config_free(&config);
}

Test(listeners, advertise_their_own_port_for_0)
{
    struct config config = {0};
    struct listeners listeners;
    struct buf why = {0};
    set(&config, "listeners", "PLAINTEXT://:9092,CONTROLLER://:9093");
    set(&config, "advertised.listeners", "PLAINTEXT://here:0");
    cr_assert_eq(listeners_parse(&config, roles_parse(&config), &listeners, &why), OK);
    cr_expect_eq(listeners.list[0].advertised_port, 9092);
    config_free(&config);
}

Test(listeners, takes_voters_with_numbers_only)
{
    static const struct {
        const char *voters;
        int count; /* -1: an error. */
    } cases[] = {{"1@a:1,2@b:2", 2},
                 {" 7@[::1]:1 ", 1},
                 {"a@b:1", -1},
                 {"b:1", -1},
                 {"@b:1", -1},
                 {"-1@b:1", -1},
                 {"1@b", -1},
                 {"99999999999@b:1", -1},
                 {"+1@a:1,2@CONTROLLER://b:2,", 2},
                 {"1@a:1,2@b:1,1@c:1", 2}, /* The last address of an id counts, as in Kafka. */
                 {"1@a:1,01@b:1", -1}};
    for (size_t i = 0; i < countof(cases); i++) {
        struct config config = {0};
        struct quorum_server servers[QUORUM_SERVERS_MAX];
        struct buf why = {0};
        int count;
        set(&config, "controller.quorum.voters", cases[i].voters);
        enum err err = quorum_servers_parse(&config, servers, &count, &why);
        cr_expect_eq(err ? -1 : count, cases[i].count, "%s", cases[i].voters);
        buf_free(&why);
        config_free(&config);
    }
}

Test(listeners, of_the_admin_are_addresses_of_the_web)
{
    static const struct {
        const char *listeners;
        int count; /* -1: an error. */
        bool tls;  /* Of the last one. */
    } cases[] = {{"", 0, false},
                 {"http://127.0.0.1:9644", 1, false},
                 {"HTTP://:9644, https://[::1]:9645", 2, true},
                 {"127.0.0.1:9644", -1, false},
                 {"ftp://a:1", -1, false},
                 {"http://a", -1, false},
                 {"http://a:1,http://a:2,http://a:3,http://a:4,http://a:5", -1, false}};
    for (size_t i = 0; i < countof(cases); i++) {
        struct config config = {0};
        struct admin_listeners listeners;
        struct buf why = {0};
        set(&config, "admin.listeners", cases[i].listeners);
        enum err err = admin_listeners_parse(&config, &listeners, &why);
        cr_expect_eq(err ? -1 : listeners.count, cases[i].count, "%s", cases[i].listeners);
        cr_expect(err || !listeners.count || listeners.list[listeners.count - 1].tls == cases[i].tls);
        buf_free(&why);
        config_free(&config);
    }
}

/* The node of `text`, whose lines are separated by "|". */
static enum err parse(const char *text, struct listeners *listeners)
{
    struct config config = {0};
    struct buf why = {0};
    char *lines = mem_copy_str(str_of(text));
    for (char *bar = lines; (bar = strchr(bar, '|'));)
        *bar = '\n';
    cr_assert_eq(config_parse(&config, str_of(lines), &why), OK);
    enum err err = listeners_parse(&config, roles_parse(&config), listeners, &why);
    mem_free(lines);
    buf_free(&why);
    config_free(&config);
    return err;
}

Test(listeners, protocol_map_is_read_as_kafka_reads_it)
{
    static const struct {
        const char *map;
        int security; /* -1: an error. */
    } cases[] = {{"A:SSL", SECURITY_SSL},
                 {" a : sasl_ssl , B:SSL,", SECURITY_SASL_SSL},
                 {"A\t:\tSSL", SECURITY_SSL},
                 {"A:PLAINTEXT,A:SSL", SECURITY_SSL},
                 {"AA:SSL", -1},
                 {"A:TLS", -1},
                 {"A:", -1}};
    for (size_t i = 0; i < countof(cases); i++) {
        struct listeners listeners;
        char text[256];
        text_join(text, sizeof text,
                  STR("listeners=A://:1,PLAINTEXT://:2,CONTROLLER://:3|listener.security.protocol.map="),
                  cases[i].map);
        cr_expect_eq(parse(text, &listeners) ? -1 : listeners.list[0].security, cases[i].security, "%s",
                     cases[i].map);
    }
}

Test(listeners, of_controllers_are_plaintext_by_default_unless_others_are_secured)
{
    struct listeners listeners;
    cr_assert_eq(parse("listeners=PLAINTEXT://:1,RAFT://:2|controller.listener.names=RAFT", &listeners), OK);
    cr_expect_eq(listeners.list[1].security, SECURITY_PLAINTEXT);
    cr_expect_eq(
        parse("listeners=PLAINTEXT://:1,SSL://:3,RAFT://:2|controller.listener.names=RAFT", &listeners),
        ERR_INVALID);
}

Test(listeners, advertised_ones_of_the_other_role_are_skipped)
{
    struct listeners listeners;
    cr_assert_eq(
        parse("process.roles=broker|advertised.listeners=CONTROLLER://c:2,PLAINTEXT://b:1", &listeners), OK);
    cr_expect_str_eq(listeners.list[0].advertised, "b");
    cr_assert_eq(parse("process.roles=controller|listeners=CONTROLLER://:2|"
                       "advertised.listeners=PLAINTEXT://b:1,CONTROLLER://c:2",
                       &listeners),
                 OK);
    cr_expect_str_eq(listeners.list[0].advertised, "c");
}

Test(listeners, brokers_use_the_one_that_is_named_after_their_protocol)
{
    struct listeners listeners;
    cr_assert_eq(parse("listeners=HOST://:1,PLAINTEXT://:2,LAST://:4,CONTROLLER://:3|"
                       "listener.security.protocol.map=HOST:PLAINTEXT,LAST:PLAINTEXT",
                       &listeners),
                 OK);
    cr_expect_eq(listeners.inter_broker, 1);
}

Test(listeners, controllers_may_be_written_with_a_scheme)
{
    struct config config = {0};
    struct quorum_server servers[QUORUM_SERVERS_MAX];
    struct buf why = {0};
    int count;
    set(&config, "controller.quorum.bootstrap.servers", "CONTROLLER://a:1, CONTROLLER://[::1]:2");
    cr_assert_eq(quorum_servers_parse(&config, servers, &count, &why), OK);
    cr_assert_eq(count, 2);
    cr_expect_str_eq(servers[0].host, "a");
    cr_expect_str_eq(servers[1].host, "::1");
    config_free(&config);
}
