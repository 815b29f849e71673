/*
 * strimzi_claims.c - see strimzi.h.
 *
 * Unlike Kafka's validator, Strimzi's allows no clock skew, reads neither "iat" nor "nbf", and takes a number
 * for a name.
 */
#include "broker/base/sasl/strimzi.h"
#include "common/config.h"
#include "common/minmax.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#define PATH_OPERATORS ".[]()*?@$,:'\"\\ "
#define SECONDS_MAX 1e14

/* ---- paths ---- */

/* Reads 'name'], "name"], name] or 0]. Returns its end, or NULL. */
static const char *read_bracket(const char *at, struct arena *arena, struct strimzi_step *step)
{
    at += strspn(at, " ");
    const char ends[] = {*at, '\\', '\0'};
    bool is_quoted = *at == '\'' || *at == '"';

    at += is_quoted;
    struct str name = {at, (int32_t)strcspn(at, is_quoted ? ends : PATH_OPERATORS "-")};
    at += name.size;
    if (name.size == 0 || (is_quoted && *at != ends[0]))
        return NULL;

    if (is_quoted || !item_number(name, &step->index))
        step->name = arena_printf(arena, "%.*s", STR_ARG(name)).data;
    at += is_quoted;
    at += strspn(at, " ");
    return *at == ']' ? at + 1 : NULL;
}

static const char *read_step(const char *at, struct arena *arena, struct strimzi_step *step)
{
    bool has_dot = *at == '.';

    at += has_dot;
    if (*at == '[')
        return read_bracket(at + 1, arena, step);

    int size = (int)strcspn(at, PATH_OPERATORS);
    step->name = arena_printf(arena, "%.*s", size, at).data;
    return has_dot && size > 0 ? at + size : NULL;
}

bool strimzi_claim_parse(const char *text, bool is_path, struct arena *arena, struct strimzi_claim *claim)
{
    struct str trimmed = str_trim(str_of(text));
    *claim = (struct strimzi_claim){0};
    if (str_empty(trimmed))
        return true;

    const char *at = arena_printf(arena, "%.*s", STR_ARG(trimmed)).data;
    claim->is_path = is_path || *at == '[';
    if (!claim->is_path) {
        claim->steps[claim->step_count++].name = at;
        return true;
    }

    at = *at == '$' ? at + 1 : arena_printf(arena, ".%s", at).data;
    while (at && *at && claim->step_count < STRIMZI_PATH_DEPTH_MAX)
        at = read_step(at, arena, &claim->steps[claim->step_count++]);
    return at && !*at && claim->step_count > 0;
}

const json_t *strimzi_claim_find(const json_t *claims, const struct strimzi_claim *claim)
{
    const json_t *value = claims;
    for (const struct strimzi_step *step = claim->steps; step < claim->steps + claim->step_count; step++)
        value = step->name ? json_object_get(value, step->name) : json_array_get(value, (size_t)step->index);
    return value;
}

/* ---- the user ---- */

static enum err reject(struct buf *why, const char *problem)
{
    buf_printf(why, "%s", problem);
    return ERR_INVALID;
}

/* It is empty for anything but a string, a whole number or a boolean. */
static struct str text_of(const json_t *value, char number[NUMBER_TEXT])
{
    if (json_is_boolean(value))
        return str_of(json_is_true(value) ? "true" : "false");
    if (!json_is_integer(value))
        return str_of(json_string_value(value));

    (void)snprintf(number, NUMBER_TEXT, "%lld", (long long)json_integer_value(value));
    return str_of(number);
}

/* ERR_MISSING: the token has no name there, and `why` is unchanged. */
static enum err read_name(const json_t *claims, const struct strimzi_claim *claim,
                          struct jwt_identity *identity, struct buf *why)
{
    const json_t *value = strimzi_claim_find(claims, claim);

    /* Strimzi makes all tokens with a null into the one user "null". The fallback would be another user. */
    if (json_is_real(value) || (json_is_null(value) && !claim->is_path))
        return reject(why,
                      "the claim with the token's user is null, or a number that is not a 64-bit integer");

    char number[NUMBER_TEXT];
    struct str whole = text_of(value, number), name = claim->is_path ? str_trim(whole) : whole;
    if (str_empty(name))
        return ERR_MISSING;

    const char *prefix = claim->prefix ? claim->prefix : "";
    if (str_empty(str_trim(name)) || strlen(prefix) + (size_t)name.size > JWT_PRINCIPAL_SIZE_MAX)
        return reject(why, "the token's user is blank, or too long for a principal");

    (void)snprintf(identity->principal, sizeof identity->principal, "%s%.*s", prefix, STR_ARG(name));
    return OK;
}

static enum err read_user(const json_t *claims, const struct strimzi_rules *rules,
                          struct jwt_identity *identity, struct buf *why)
{
    enum err err = read_name(claims, &rules->user, identity, why);

    if (err == ERR_MISSING && rules->fallback.step_count > 0)
        err = read_name(claims, &rules->fallback, identity, why);
    if (err == ERR_MISSING)
        return reject(why,
                      "the token names no user; see oauth.username.claim and oauth.fallback.username.claim");
    return err;
}

/* ---- the other claims ---- */

static enum err check_expiry(const json_t *claims, int64_t now_ms, struct jwt_identity *identity,
                             struct buf *why)
{
    const json_t *claim = json_object_get(claims, "exp");
    const char *digits = json_string_value(claim);
    double seconds = json_number_value(claim);

    if (digits && !digits[strspn(digits, "0123456789")])
        seconds = strtod(digits, NULL);
    if (seconds < 1)
        return reject(why, "the token's claim 'exp' is missing, or is not a time");

    identity->expires_ms = (int64_t)min_of(seconds, SECONDS_MAX) * 1000;
    if (now_ms < identity->expires_ms)
        return OK;

    buf_printf(why, "the token expired %lld s ago", (long long)((now_ms - identity->expires_ms) / 1000));
    return ERR_INVALID;
}

static enum err check_issuer(const json_t *claims, const char *expected, struct buf *why)
{
    const char *issuer = json_string_value(json_object_get(claims, "iss"));
    if (!expected || (issuer && strcmp(issuer, expected) == 0))
        return OK;

    buf_printf(why, "the token's issuer ");
    jwt_quote(why, issuer ? issuer : "");
    return reject(why, " is not oauth.valid.issuer.uri");
}

static enum err check_type(const json_t *claims, struct buf *why)
{
    const json_t *type = json_object_get(claims, "typ");

    if (!type)
        type = json_object_get(claims, "token_type");
    if (str_is(str_of(json_string_value(type)), "Bearer"))
        return OK;
    return reject(why,
                  "the token's claim 'typ' or 'token_type' is not Bearer; see oauth.check.access.token.type");
}

/* The claim is an array, or one string with spaces between the audiences. */
static enum err check_audience(const json_t *claims, const char *expected, struct buf *why)
{
    const json_t *claim = json_object_get(claims, "aud");
    char number[NUMBER_TEXT];

    for (size_t i = 0; i < json_array_size(claim); i++)
        if (str_is(text_of(json_array_get(claim, i), number), expected))
            return OK;

    for (const char *at = json_string_value(claim); at && *at; at += strspn(at, " ")) {
        struct str word = {at, (int32_t)strcspn(at, " ")};
        if (str_is(str_trim(word), expected))
            return OK;
        at += word.size;
    }

    return reject(
        why, "the token's claim 'aud' does not have oauth.client.id, which oauth.check.audience requires");
}

enum err strimzi_claims_check(const struct jwt *jwt, const struct strimzi_rules *rules, int64_t now_ms,
                              struct jwt_identity *identity, struct buf *why)
{
    json_t *claims = jwt_read_claims(jwt, why);
    *identity = (struct jwt_identity){0};

    bool failed = !claims || read_user(claims, rules, identity, why) ||
                  check_expiry(claims, now_ms, identity, why) || check_issuer(claims, rules->issuer, why) ||
                  (rules->checks_type && check_type(claims, why)) ||
                  (rules->audience && check_audience(claims, rules->audience, why));

    json_decref(claims);
    return failed ? ERR_INVALID : OK;
}
