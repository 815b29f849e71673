/* jwt.c - see jwt.h. */
#include "broker/base/sasl/jwt.h"

#include "common/config.h"
#include "common/crypto.h"
#include "common/map.h"
#include "common/minmax.h"
#include "common/printable.h"
#include "common/utf8.h"

#include <jansson.h>

enum { QUOTE_SIZE_MAX = 100 };
#define SECONDS_MAX 1e14 /* Later times count as this one, so that sums of milliseconds fit 64 bits. */

struct date {
    bool is_set;
    int64_t ms;
};

struct dates {
    struct date expires, issued, not_before;
};

/* ---- text ---- */

bool jwt_decode(struct str text, struct buf *out)
{
    struct buf plain = {0};
    size_t size = 0;
    for (int32_t i = 0; i < text.size; i++)
        buf_put_u8(&plain, text.data[i] == '-' ? '+' : text.data[i] == '_' ? '/' : (uint8_t)text.data[i]);
    while (plain.size % 4 != 0)
        buf_put_u8(&plain, '=');
    buf_reserve(out, plain.size + 1);
    bool valid = base64_read((struct str){(const char *)plain.data, (int32_t)plain.size},
                             out->data + out->size, plain.size, &size);
    out->size += valid ? size : 0;
    buf_free(&plain);
    return valid;
}

void jwt_encode(struct buf *out, const void *data, size_t size)
{
    size_t start = out->size;
    buf_put_base64(out, data, size);
    while (out->size > start && out->data[out->size - 1] == '=')
        out->size--;
    for (size_t i = start; i < out->size; i++)
        out->data[i] = out->data[i] == '+' ? '-' : out->data[i] == '/' ? '_' : out->data[i];
}

void jwt_quote(struct buf *out, const char *text)
{
    struct str whole = str_of(text), shown = utf8_front(whole, QUOTE_SIZE_MAX);
    buf_put_u8(out, '\'');
    printable_put(out, shown);
    buf_printf(out, "%s'", shown.size < whole.size ? "..." : "");
}

static enum err reject(struct buf *why, const char *problem)
{
    buf_printf(why, "%s", problem);
    return ERR_INVALID;
}

static enum err reject_claim(struct buf *why, const char *name, const char *problem)
{
    buf_printf(why, "the token's claim '%s' %s", name, problem);
    return ERR_INVALID;
}

/* ---- structure ---- */

/* Two members with one name are an error: the issuer and the broker might each read another one. */
static json_t *decode_object(struct str text, const char *part, struct buf *why)
{
    struct buf bytes = {0};
    json_t *json = NULL;
    bool is_decoded = jwt_decode(text, &bytes);
    if (is_decoded)
        json = json_loadb((const char *)bytes.data, bytes.size, JSON_REJECT_DUPLICATES, NULL);
    if (is_decoded && !json) /* An integer may be too large for 64 bits. */
        json = json_loadb((const char *)bytes.data, bytes.size,
                          JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, NULL);
    buf_free(&bytes);
    if (json_is_object(json))
        return json;
    json_decref(json);
    buf_printf(why, "the token's %s is not a base64url-encoded JSON object with unique names", part);
    return NULL;
}

static json_t *member(const json_t *object, const char *name)
{
    json_t *value = json_object_get(object, name);
    return json_is_null(value) ? NULL : value;
}

static enum err check_header(struct jwt *jwt, struct buf *why)
{
    const json_t *critical = member(jwt->header, "crit"), *key_id = member(jwt->header, "kid");
    struct str content_type = str_of(json_string_value(member(jwt->header, "cty")));
    jwt->algorithm = json_string_value(member(jwt->header, "alg"));
    jwt->key_id = json_string_value(key_id);
    if (!jwt->algorithm)
        return reject(why, "the token's header names no algorithm (alg)");
    if (key_id && !jwt->key_id)
        return reject(why, "the token's key id (kid) is not a string");
    /* RFC 7515, 4.1.11: an extension listed here must be understood, and none is. */
    if (critical && !(json_is_array(critical) && json_array_size(critical) == 0))
        return reject(why, "the token's header requires an extension (crit) that is not supported");
    if (str_is_any_case(content_type, "jwt") || str_is_any_case(content_type, "application/jwt"))
        return reject(why, "nested tokens (cty) are not supported");
    return OK;
}

enum err jwt_parse(struct str token, struct jwt *jwt, struct buf *why)
{
    int32_t dots[2] = {0}, dot_count = 0;
    *jwt = (struct jwt){0};
    if (token.size > JWT_SIZE_MAX) {
        buf_printf(why, "the token has %d bytes, and the limit is %d", token.size, JWT_SIZE_MAX);
        return ERR_LIMIT;
    }
    for (int32_t i = 0; i < token.size; i++)
        if (token.data[i] == '.' && dot_count++ < 2)
            dots[dot_count - 1] = i;
    if (dot_count != 2)
        return reject(why, "the token is not a JWT of three parts: header, payload and signature");
    jwt->signed_part = (struct str){token.data, dots[1]};
    jwt->payload = (struct str){token.data + dots[0] + 1, dots[1] - dots[0] - 1};
    jwt->header = decode_object((struct str){token.data, dots[0]}, "header", why);
    enum err err = jwt->header ? check_header(jwt, why) : ERR_INVALID;
    if (!err &&
        !jwt_decode((struct str){token.data + dots[1] + 1, token.size - dots[1] - 1}, &jwt->signature))
        err = reject(why, "the token's signature is not base64url");
    if (err)
        jwt_free(jwt);
    return err;
}

void jwt_free(struct jwt *jwt)
{
    json_decref(jwt->header);
    buf_free(&jwt->signature);
    *jwt = (struct jwt){0};
}

/* ---- claims ---- */

json_t *jwt_read_claims(const struct jwt *jwt, struct buf *why)
{
    return decode_object(jwt->payload, "payload", why);
}

static enum err read_date(const json_t *claims, const char *name, struct date *date, struct buf *why)
{
    const json_t *value = member(claims, name);
    if (value && !json_is_number(value))
        return reject_claim(why, name, "is not a number");
    double seconds = value ? json_number_value(value) : 0;
    seconds = seconds > SECONDS_MAX ? SECONDS_MAX : max_of(seconds, -SECONDS_MAX);
    *date = (struct date){value != NULL, (int64_t)(seconds * 1000)};
    return OK;
}

static enum err read_dates(const json_t *claims, struct dates *dates, struct buf *why)
{
    if (read_date(claims, "exp", &dates->expires, why) || read_date(claims, "iat", &dates->issued, why) ||
        read_date(claims, "nbf", &dates->not_before, why))
        return ERR_INVALID;
    if (!dates->expires.is_set)
        return reject_claim(why, "exp", "is missing");
    if (dates->expires.ms <= 0 || dates->issued.ms < 0)
        return reject(why, "the token has a date before 1970");
    return OK;
}

static enum err check_validity(int64_t from_ms, int64_t until_ms, const struct jwt_rules *rules,
                               int64_t now_ms, struct buf *why)
{
    if (now_ms - rules->clock_skew_ms >= until_ms)
        buf_printf(why, "the token expired %lld s ago", (long long)((now_ms - until_ms) / 1000));
    else if (now_ms + rules->clock_skew_ms < from_ms)
        buf_printf(why, "the token is not valid for another %lld s", (long long)((from_ms - now_ms) / 1000));
    else
        return OK;
    buf_printf(why, "; the allowed clock skew is %lld s", (long long)(rules->clock_skew_ms / 1000));
    return ERR_INVALID;
}

static enum err read_principal(const json_t *claims, const char *name, bool trims,
                               struct jwt_identity *identity, struct buf *why)
{
    struct str whole = str_of(json_string_value(member(claims, name))), trimmed = str_trim(whole);
    if (str_empty(trimmed))
        return reject_claim(why, name, "must name the principal, and is missing, blank or not a string");
    if (whole.size > JWT_PRINCIPAL_SIZE_MAX)
        return reject_claim(why, name, "is too long for a principal");
    text_join(identity->principal, sizeof identity->principal, trims ? trimmed : whole, "");
    return OK;
}

static enum err check_dates(const json_t *claims, const struct jwt_rules *rules, int64_t now_ms,
                            struct jwt_identity *identity, struct buf *why)
{
    struct dates dates;
    if (read_dates(claims, &dates, why))
        return ERR_INVALID;
    /* Kafka drops the fractions of a second. */
    int64_t expires_ms = dates.expires.ms / 1000 * 1000, from_ms = dates.not_before.ms / 1000 * 1000;
    if (!dates.issued.is_set)
        return reject_claim(why, "iat", "is missing");
    if (expires_ms < dates.issued.ms / 1000 * 1000 || expires_ms < from_ms || expires_ms == 0)
        return reject_claim(why, "exp", "is before its 'iat' or 'nbf'");
    identity->expires_ms = expires_ms;
    return check_validity(from_ms, expires_ms, rules, now_ms, why);
}

static enum err check_issuer(const json_t *claims, const struct jwt_rules *rules, struct buf *why)
{
    const char *issuer = json_string_value(member(claims, "iss"));
    if (!rules->issuer || (issuer && strcmp(issuer, rules->issuer) == 0))
        return OK;
    if (!issuer)
        return reject_claim(why, "iss", "is missing, and sasl.oauthbearer.expected.issuer is set");
    buf_printf(why, "the token's issuer ");
    jwt_quote(why, issuer);
    return reject(why, " is not sasl.oauthbearer.expected.issuer");
}

/* A claim that is one value or an array of them. */
static size_t value_count(const json_t *claim)
{
    return json_is_array(claim) ? json_array_size(claim) : claim != NULL;
}

static const char *string_at(const json_t *claim, size_t index)
{
    return json_string_value(json_is_array(claim) ? json_array_get(claim, index) : claim);
}

static enum err check_audience(const json_t *claims, const struct jwt_rules *rules, struct buf *why)
{
    const json_t *audience = member(claims, "aud");
    bool matches = !audience && !rules->audiences;
    if (rules->any_audience)
        return OK;
    for (size_t i = 0; i < value_count(audience); i++) {
        const char *name = string_at(audience, i), *expected = rules->audiences;
        if (!name)
            return reject_claim(why, "aud", "is not a string or an array of strings");
        for (struct str item; expected && list_next(&expected, &item);)
            matches |= str_is(item, name);
    }
    if (matches)
        return OK;
    if (value_count(audience) == 0)
        return reject_claim(why, "aud", "is missing or empty; see sasl.oauthbearer.expected.audience");
    buf_printf(why, "the token's audience ");
    jwt_quote(why, string_at(audience, 0));
    return reject(why, " is not in sasl.oauthbearer.expected.audience");
}

/* Scopes grant nothing, but Kafka rejects blank and repeated ones. */
static enum err check_scopes(const json_t *claims, const char *name, struct buf *why)
{
    json_t *scopes = member(claims, name);
    struct map seen = {0};
    bool valid = true;
    if (!json_is_string(scopes) && !json_is_array(scopes))
        return OK;
    for (size_t i = 0; valid && i < value_count(scopes); i++) {
        struct str scope = str_trim(str_of(string_at(scopes, i)));
        valid = !str_empty(scope) && !map_put_str(&seen, scope, scopes);
    }
    map_free(&seen);
    return valid ? OK : reject_claim(why, name, "has a scope that is blank, repeated or not a string");
}

static enum err check_strings(const json_t *claims, struct buf *why)
{
    static const char *const names[] = {"iss", "sub", "jti"};
    for (size_t i = 0; i < countof(names); i++)
        if (member(claims, names[i]) && !json_is_string(member(claims, names[i])))
            return reject_claim(why, names[i], "is not a string");
    return OK;
}

enum err jwt_check_claims(const struct jwt *jwt, const struct jwt_rules *rules, int64_t now_ms,
                          struct jwt_identity *identity, struct buf *why)
{
    json_t *claims = decode_object(jwt->payload, "payload", why);
    *identity = (struct jwt_identity){0};
    bool failed = !claims || read_principal(claims, rules->principal_claim, true, identity, why) ||
                  check_strings(claims, why) || check_issuer(claims, rules, why) ||
                  check_audience(claims, rules, why) || check_dates(claims, rules, now_ms, identity, why) ||
                  check_scopes(claims, rules->scope_claim, why);
    json_decref(claims);
    return failed ? ERR_INVALID : OK;
}

/* ---- unsecured tokens ---- */

/* As in Kafka, a string is one scope, even if it has spaces. */
static enum err check_required_scope(const json_t *claims, const struct jwt_rules *rules,
                                     struct jwt_identity *identity, struct buf *why)
{
    const json_t *scopes = member(claims, rules->scope_claim);
    if (json_is_number(scopes))
        return reject_claim(why, rules->scope_claim, "is not a string or an array");
    for (const char *at = rules->required_scope; at && *(at += strspn(at, " "));) {
        struct str required = {at, (int32_t)strcspn(at, " ")};
        bool found = false;
        for (size_t i = 0; i < value_count(scopes); i++)
            found |= str_eq(str_trim(str_of(string_at(scopes, i))), required);
        if (!found) {
            identity->lacks_scope = true;
            buf_printf(why, "the token lacks the required scope '%.*s'", STR_ARG(required));
            return ERR_INVALID;
        }
        at += required.size;
    }
    return OK;
}

enum err jwt_check_unsecured(const struct jwt *jwt, const struct jwt_rules *rules, int64_t now_ms,
                             struct jwt_identity *identity, struct buf *why)
{
    struct dates dates = {0};
    *identity = (struct jwt_identity){0};
    if (strcmp(jwt->algorithm, "none") != 0 || jwt->signature.size > 0)
        return reject(why, "the token is signed, and this listener accepts only unsecured tokens");
    json_t *claims = decode_object(jwt->payload, "payload", why);
    bool failed =
        !claims || read_principal(claims, rules->principal_claim, false, identity, why) ||
        read_dates(claims, &dates, why) ||
        check_validity(dates.issued.ms, dates.expires.ms, rules, now_ms, why) ||
        (dates.expires.ms <= dates.issued.ms && reject_claim(why, "exp", "is not after its 'iat'")) ||
        check_required_scope(claims, rules, identity, why);
    identity->expires_ms = dates.expires.ms;
    json_decref(claims);
    return failed ? ERR_INVALID : OK;
}

enum err jwt_read_lifetime(struct str token, int64_t *issued_ms, int64_t *expires_ms, struct buf *why)
{
    struct jwt jwt;
    struct dates dates = {0};
    enum err err = jwt_parse(token, &jwt, why);
    if (err)
        return err;
    json_t *claims = decode_object(jwt.payload, "payload", why);
    err = claims ? read_dates(claims, &dates, why) : ERR_INVALID;
    *issued_ms = dates.issued.ms;
    *expires_ms = dates.expires.ms;
    json_decref(claims);
    jwt_free(&jwt);
    return err;
}
