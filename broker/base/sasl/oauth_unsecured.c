/* oauth_unsecured.c - tokens as Kafka's OAuthBearerUnsecuredLoginCallbackHandler writes them; see oauth.h. */
#include "broker/base/sasl/jwt.h"
#include "broker/base/sasl/oauth.h"

#include <stdlib.h>

#define LIFETIME "unsecuredLoginLifetimeSeconds"
#define NUMBER_MAX 1e15

static bool read_number(const char *text, double *number)
{
    char *end = NULL;
    *number = strtod(text, &end);
    return end != text && !*end && *number > -NUMBER_MAX && *number < NUMBER_MAX;
}

/* Its first character separates the items. */
static void put_list(struct buf *claims, const char *text)
{
    const char separator[] = {text[0], '\0'};
    buf_put_u8(claims, '[');
    for (const char *at = text; *at && text[1];) {
        struct str item = {at + 1, (int32_t)strcspn(at + 1, separator)};
        buf_printf(claims, "%s", at == text ? "" : ",");
        buf_put_json(claims, item);
        at += 1 + item.size;
    }
    buf_put_u8(claims, ']');
}

static enum err put_claim(struct buf *claims, struct str option, const char *value, struct buf *why)
{
    struct str name = option;
    double number = 0;
    bool is_string = str_take_prefix(&name, "unsecuredLoginStringClaim_");
    bool is_number = !is_string && str_take_prefix(&name, "unsecuredLoginNumberClaim_");
    if (!is_string && !is_number && !str_take_prefix(&name, "unsecuredLoginListClaim_"))
        return OK;
    if (str_is(name, "iat") || str_is(name, "exp") || (is_number && !read_number(value, &number))) {
        buf_printf(why, "sasl.jaas.config: the option %.*s %s", STR_ARG(option),
                   str_is(name, "iat") || str_is(name, "exp") ? "cannot be set; use " LIFETIME
                                                              : "is not a number");
        return ERR_INVALID;
    }
    buf_put_u8(claims, ',');
    buf_put_json(claims, name);
    buf_put_u8(claims, ':');
    if (is_string)
        buf_put_json(claims, str_of(value));
    else if (is_number)
        buf_printf(claims, "%.17g", number);
    else
        put_list(claims, value);
    return OK;
}

enum err oauth_unsecured_token(const struct map *options, int64_t now_ms, struct buf *token, struct buf *why)
{
    static const char header[] = "{\"alg\":\"none\"}";
    const char *lifetime = map_get_str(options, STR(LIFETIME)), *value;
    struct buf claims = {0};
    struct str name;
    double seconds = 3600;
    enum err err = OK;
    if (lifetime && (!read_number(lifetime, &seconds) || seconds < 1)) {
        buf_printf(why, "sasl.jaas.config: the option " LIFETIME " must be a positive number");
        return ERR_INVALID;
    }
    buf_printf(&claims, "{\"iat\":%.3f,\"exp\":%.3f", (double)now_ms / 1000, (double)now_ms / 1000 + seconds);
    for (size_t at = 0; !err && map_next_key(options, &at, &name, &value);)
        err = put_claim(&claims, name, value, why);
    buf_put_u8(&claims, '}');
    jwt_encode(token, header, strlen(header));
    buf_put_u8(token, '.');
    jwt_encode(token, claims.data, claims.size);
    buf_put_u8(token, '.');
    buf_free(&claims);
    return err;
}
