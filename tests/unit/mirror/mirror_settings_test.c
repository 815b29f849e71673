/* mirror_settings_test.c - the values that a mirror's settings take. */
#include "broker/base/metadata/mirror_settings.h"

#include <criterion/criterion.h>

static struct buf why;

static bool takes(const char *name, const char *value)
{
    why.size = 0;
    bool good = mirror_option_check(mirror_option(str_of(name)), str_of(value), &why);
    cr_assert_eq(good, why.size == 0, "%s=%s", name, value);
    buf_put_u8(&why, 0);
    cr_assert(good || strstr((char *)why.data, name), "the error names the setting");
    return good;
}

static void end(void)
{
    buf_free(&why);
}

TestSuite(mirror_settings, .fini = end);

Test(mirror_settings, each_default_is_valid)
{
    for (size_t i = 0; i < mirror_option_count; i++)
        if (mirror_options[i].fallback)
            cr_expect(takes(mirror_options[i].name, mirror_options[i].fallback), "%s",
                      mirror_options[i].name);
    cr_expect_null(mirror_option(STR("ssl.truststore.location")), "no setting names a file");
}

Test(mirror_settings, values)
{
    static const struct {
        const char *name, *value;
        bool good;
    } cases[] = {
        {"fetch.max.bytes", "1024", true},
        {"fetch.max.bytes", "1023", false},
        {"fetch.max.bytes", "1073741825", false},
        {"fetch.max.bytes", "2048 ", false},
        {"fetch.max.bytes", "", false},
        {"mirror.replication.factor", "0", false},
        {"mirror.replication.factor", "-", false},
        {"mirror.replication.throttled.rate", "9223372036854775807", true},
        {"mirror.replication.throttled.rate", "18446744073709551617", false},
        {"acl.sync.enable", "FALSE", true},
        {"acl.sync.enable", "1", false},
        {"acl.sync.enable", "", false},
        {"security.protocol", "sasl_ssl", true},
        {"security.protocol", "SASL", false},
        {"ssl.endpoint.identification.algorithm", "", true},
        {"mirror.topics.include", "orders-.*|x", true},
        {"mirror.topics.include", "(", false},
    };
    for (size_t i = 0; i < countof(cases); i++)
        cr_expect_eq(takes(cases[i].name, cases[i].value), cases[i].good, "%s=%s", cases[i].name,
                     cases[i].value);
}

Test(mirror_settings, an_error_does_not_quote_a_password)
{
    cr_expect(takes("sasl.jaas.config", "x.PlainLoginModule required username=\"u\" password=\"hunter2\";"));
    cr_expect_not(takes("sasl.jaas.config", "x.PlainLoginModule required password=\"hunter2\";"));
    cr_expect_null(strstr((char *)why.data, "hunter2"));
    cr_expect_not(takes("sasl.jaas.config", "x.PlainLoginModule hunter2"));
    cr_expect_null(strstr((char *)why.data, "hunter2"));
}

Test(mirror_settings, addresses)
{
    static const char *const bad[] = {"",     "a",     "a:",    ":1",   "a:0",   "a:65536",  "a:-1",
                                      "a:1,", "::1:1", "a b:1", "[]:1", "a\n:1", "SSL://a:1"};
    struct source_address addresses[SOURCE_BOOTSTRAP_MAX];
    cr_assert_eq(source_addresses_parse(STR("kafka-0.svc:9092, [::1]:65535"), addresses), 2);
    cr_expect_str_eq(addresses[0].host, "kafka-0.svc");
    cr_expect_str_eq(addresses[1].host, "::1");
    cr_expect_eq(addresses[1].port, 65535);
    for (size_t i = 0; i < countof(bad); i++)
        cr_expect_eq(source_addresses_parse(str_of(bad[i]), addresses), 0, "%s", bad[i]);
    for (int count = 1; count <= SOURCE_BOOTSTRAP_MAX + 1; count++) {
        buf_printf(&why, "%sa:1", count > 1 ? "," : "");
        cr_expect_eq(source_addresses_parse((struct str){(char *)why.data, (int32_t)why.size}, addresses),
                     count <= SOURCE_BOOTSTRAP_MAX ? count : 0);
    }
    why.size = 0;
    buf_printf(&why, "%0*d:1", SOURCE_HOST_MAX, 0);
    cr_expect_eq(source_addresses_parse((struct str){(char *)why.data, (int32_t)why.size}, addresses), 0);
}
