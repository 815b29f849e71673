/* librdkafka_oauth.c - librdkafka's keys for OAUTHBEARER, as those of Kafka's Java clients; see librdkafka.h.
 */
#include "broker/tools/client/librdkafka.h"

#include "broker/base/sasl/jaas.h"
#include "common/arena.h"

#define METHOD "sasl.oauthbearer.method"
#define EXTENSIONS "sasl.oauthbearer.extensions"

static const char *const options[][2] = {{"sasl.oauthbearer.client.id", "clientId"},
                                         {"sasl.oauthbearer.client.secret", "clientSecret"},
                                         {"https.ca.location", "ssl.truststore.location"},
                                         {"https.ca.pem", "ssl.truststore.certificates"}};

bool librdkafka_oauth_knows(const char *name)
{
    for (size_t i = 0; i < countof(options); i++)
        if (strcmp(name, options[i][0]) == 0)
            return true;
    return strcmp(name, METHOD) == 0 || strcmp(name, EXTENSIONS) == 0;
}

static enum err put_extensions(const char *list, struct buf *line, struct buf *why)
{
    struct arena arena = {0};
    enum err err = OK;
    for (struct str item; !err && list_next(&list, &item);) {
        const char *equals = memchr(item.data, '=', (size_t)item.size);
        int32_t size = equals ? (int32_t)(equals - item.data) : 0;
        if (size > 0) {
            jaas_put_option(line, arena_printf(&arena, "extension_%.*s", (int)size, item.data),
                            (struct str){equals + 1, item.size - size - 1});
        } else {
            buf_printf(why, EXTENSIONS " must be NAME=VALUE,NAME=VALUE");
            err = ERR_INVALID;
        }
    }
    arena_free(&arena);
    return err;
}

enum err librdkafka_apply_oauth(const struct librdkafka_keys *keys, struct config *config, struct buf *why)
{
    const char *method = map_get_str(&keys->values, STR(METHOD));
    struct buf line = {0};
    if (config_given(config, "sasl.jaas.config"))
        return OK;
    if (method && *method && strcasecmp(method, "oidc") != 0) {
        buf_printf(why,
                   METHOD " must be oidc: a command gets its token from sasl.oauthbearer.token.endpoint.url");
        return ERR_INVALID;
    }
    buf_printf(&line, JAAS_OAUTH_MODULE " required");
    size_t bare_size = line.size;
    for (size_t i = 0; i < countof(options); i++) {
        const char *value = map_get_str(&keys->values, str_of(options[i][0]));
        bool is_system_store =
            value && strcmp(value, "probe") == 0 && text_ends_with(options[i][0], ".location");
        if (value && *value && !is_system_store)
            jaas_put_option(&line, str_of(options[i][1]), str_of(value));
    }
    enum err err = put_extensions(map_get_str(&keys->values, STR(EXTENSIONS)), &line, why);
    if (!err && line.size > bare_size) {
        buf_put_u8(&line, ';');
        err = config_set(config, STR("sasl.jaas.config"), (struct str){(char *)line.data, (int32_t)line.size},
                         why);
    }
    buf_free(&line);
    return err;
}
