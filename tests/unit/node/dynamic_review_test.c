/* dynamic_review_test.c - a key that stops the start in the file is rejected at run time. */
#include "broker/base/config/config_review.h"
#include "broker/base/config/dynamic_review.h"
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/oauth.h"
#include "broker/core/cluster/listener_plan.h"
#include "common/prng.h"

#include <criterion/criterion.h>

static void read_file(struct config *config)
{
    struct buf why = {0};

    cr_assert_eq(config_parse(config,
                              STR("listeners=APPS://:9092,CONTROLLER://:9093\n"
                                  "listener.security.protocol.map=APPS:SSL,CONTROLLER:PLAINTEXT\n"),
                              &why),
                 OK);
}

static bool stops_start(const char *key, const char *value)
{
    struct config config = {0};
    struct config_review review;
    struct buf why = {0};
    bool stops = false;

    read_file(&config);
    cr_assert_eq(config_accept(&config, str_of(key), str_of(value), STR("file"), &why), OK);
    config_review_init(&review, &config);
    for (size_t i = 0; i < review.findings.count; i++)
        stops |= review.findings.items[i].verdict == CONFIG_REJECTED;

    config_review_deinit(&review);
    config_free(&config);
    return stops;
}

static void misspell(struct prng *prng, char *key)
{
    static const char characters[] = "aest._-LS";
    char *at = key + prng_next(prng) % strlen(key);

    if (prng_next(prng) % 2)
        memmove(at, at + 1, strlen(at));
    else
        *at = characters[prng_next(prng) % strlen(characters)];
}

Test(dynamic_review, a_typo_has_the_verdict_of_the_file)
{
    static const char *const keys[] = {"ssl.client.auth", "listener.name.apps.ssl.client.auth",
                                       "listener.name.apps.ssl.truststore.location", "authorizer.class.name",
                                       "broker.rack"};
    const struct listener listener = {.name = "APPS", .security = SECURITY_SSL};
    struct config file = {0};
    struct buf why = {0};
    int counts[2] = {0};

    read_file(&file);
    for (uint64_t seed = 0; seed < 500; seed++) {
        struct prng prng = {seed};
        struct map set = {0};
        char key[OPTION_NAME_MAX], value[] = "required";

        text_join(key, sizeof key, str_of(keys[seed % countof(keys)]), "");
        while (strcmp(key, keys[seed % countof(keys)]) == 0 || prng_next(&prng) % 8 == 0)
            misspell(&prng, key);
        map_put_str(&set, str_of(key), value);

        enum err expected = stops_start(key, value) ? ERR_INVALID : OK;
        const struct dynamic_change setting = {.file = &file, .after = &set},
                                    deleting = {.file = &file, .before = &set};
        const struct dynamic_state stored = {.file = &file, .own = &set};
        cr_expect_eq(dynamic_review_change(&setting, &why), expected, "%s", key);
        cr_expect_eq(dynamic_review_listener(&stored, &listener, &why), expected, "%s", key);
        cr_expect_eq(dynamic_review_change(&deleting, &why), OK, "%s", key);
        counts[expected == OK]++;
        map_free(&set);
    }

    cr_expect(counts[0] > 200 && counts[1] > 50);
    buf_free(&why);
    config_free(&file);
}

Test(dynamic_review, a_stored_url_closes_only_a_listener_that_would_read_it)
{
    static char jaas[] = JAAS_OAUTH_MODULE " required " STRIMZI_JWKS_URL "=\"https://idp.example\";";
    static char handlers[][OPTION_NAME_MAX] = {OAUTH_PACKAGE "OAuthBearerValidatorCallbackHandler",
                                               STRIMZI_VALIDATOR};
    struct config file = {0};
    struct runtime runtime = {.config = &file};
    const struct cluster_view view = {.runtime = &runtime};
    const struct listener listener = {.name = "NEW", .added = true};

    for (size_t i = 0; i < countof(handlers); i++) {
        struct config config = {0};
        struct map own = {0};
        struct buf why = {0};

        map_put_str(&own, STR("listener.name.new.oauthbearer.sasl.jaas.config"), jaas);
        map_put_str(&own, STR("listener.name.new.oauthbearer.sasl.server.callback.handler.class"),
                    handlers[i]);
        cr_assert_eq(listener_config(&view, &own, &listener, &config, &why), i == 0 ? OK : ERR_INVALID);

        config_free(&config);
        map_free(&own);
        buf_free(&why);
    }
}
