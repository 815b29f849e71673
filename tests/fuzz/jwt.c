/*
 * jwt.c - what OAUTHBEARER reads. The first byte chooses among:
 *
 *     m  a client's message (RFC 7628), and the token in it
 *     c  HEADER \n CLAIMS \n SIGNATURE \n JWKS, with the first three not yet encoded
 *     k  TOKEN \n JWKS
 *     s  PATH \n CLAIMS, with the path of a user's name for Strimzi's validator
 *     g  PATH \n CLAIMS, with the path of the groups
 *     d  the digests of groups, as nodes send them
 *     r  the response of a token endpoint
 */
#include "tests/fuzz/fuzz.h"

#include "broker/base/sasl/groups_claim.h"
#include "broker/base/sasl/jwt_keys.h"
#include "broker/base/sasl/oauth_message.h"
#include "broker/base/sasl/strimzi.h"
#include "common/printable.h"

#include <jansson.h>

#define NOW_MS 1700000000000LL

static const struct jwt_rules rule_sets[] = {
    {.principal_claim = "sub", .scope_claim = "scope"},
    {.principal_claim = "name",
     .scope_claim = "scp",
     .clock_skew_ms = 30000,
     .issuer = "idp",
     .audiences = "kafka, other",
     .required_scope = "read write"},
};

static struct str text_of(const struct buf *buf)
{
    return (struct str){(const char *)buf->data, (int32_t)buf->size};
}

/* Every error has a reason, which is short and safe to print. */
static void check_reason(enum err err, struct buf *why)
{
    struct buf shown = {0};
    printable_put(&shown, text_of(why));
    verify((err != OK) == (why->size > 0));
    verify(shown.size == why->size && why->size < 2000);
    buf_free(&shown);
    buf_free(why);
}

static void check_identity(enum err err, const struct jwt_identity *identity, const struct jwt_rules *rules)
{
    verify(implies(!err, !str_empty(str_trim(str_of(identity->principal)))));
    verify(implies(!err, identity->expires_ms > NOW_MS - rules->clock_skew_ms));
    verify(implies(identity->lacks_scope, err && rules->required_scope));
}

/* The claims are read whether the signature is valid or not, since a fuzzer cannot sign. */
static void read_token(struct str token, const struct jwt_keys *keys)
{
    struct buf why = {0};
    struct jwt jwt;
    struct jwt_identity identity;
    int64_t issued_ms, expires_ms;
    check_reason(jwt_read_lifetime(token, &issued_ms, &expires_ms, &why), &why);
    enum err err = jwt_parse(token, &jwt, &why);
    check_reason(err, &why);
    if (err)
        return;
    check_reason(err = jwt_keys_verify(keys, &jwt, &why), &why);
    verify(implies(!err, jwt_keys_usable_count(keys) > 0 && strchr("RPE", jwt.algorithm[0])));
    check_reason(err = jwt_keys_strimzi_verify(keys, &jwt, false, &why), &why);
    verify(implies(!err, jwt_keys_strimzi_count(keys, false) > 0));
    for (size_t i = 0; i < countof(rule_sets); i++) {
        check_reason(err = jwt_check_claims(&jwt, &rule_sets[i], NOW_MS, &identity, &why), &why);
        check_identity(err, &identity, &rule_sets[i]);
        check_reason(err = jwt_check_unsecured(&jwt, &rule_sets[i], NOW_MS, &identity, &why), &why);
        check_identity(err, &identity, &rule_sets[i]);
    }
    jwt_free(&jwt);
}

static void read_with_keys(struct str token, struct str document)
{
    struct buf why = {0};
    struct jwt_keys *keys;
    check_reason(jwt_keys_parse(document, &keys, &why), &why);
    read_token(token, keys);
    jwt_keys_free(keys);
}

static struct str take_line(struct str *rest)
{
    const char *end = memchr(rest->data, '\n', (size_t)rest->size);
    struct str line = {rest->data, end ? (int32_t)(end - rest->data) : rest->size};
    int32_t taken = line.size + (end != NULL);
    *rest = (struct str){rest->data + taken, rest->size - taken};
    return line;
}

static void read_parts(struct str text)
{
    struct buf token = {0}, decoded = {0};
    for (int i = 0; i < 3; i++) {
        struct str part = take_line(&text);
        buf_printf(&token, "%s", i ? "." : "");
        size_t start = token.size;
        buf_reserve(&token, 1);
        jwt_encode(&token, part.data, (size_t)part.size);
        decoded.size = 0;
        verify(jwt_decode((struct str){(const char *)token.data + start, (int32_t)(token.size - start)},
                          &decoded));
        verify(str_eq(text_of(&decoded), part));
    }
    read_with_keys(text_of(&token), text);
    buf_free(&token);
    buf_free(&decoded);
}

static void read_message(struct str text)
{
    struct buf why = {0}, written = {0}, extensions = {0};
    struct oauth_message message, again;
    enum err err = oauth_message_parse(text, &message, &why);
    check_reason(err, &why);
    if (err)
        return;
    oauth_message_put_extension(&extensions, message.authorization_id, message.token);
    oauth_message_put(&written, message.token, &extensions);
    verify(oauth_message_parse(text_of(&written), &again, &why) == OK);
    verify(str_eq(again.token, message.token));
    read_token(message.token, NULL);
    buf_free(&written);
    buf_free(&extensions);
}

static void read_response(struct str text)
{
    struct buf why = {0}, token = {0};
    check_reason(oauth_response_read_token(text, &token, &why), &why);
    read_token(text_of(&token), NULL);
    oauth_response_put_error(text, &why);
    check_reason(why.size ? ERR_INVALID : OK, &why);
    buf_free(&token);
}

static void read_as_strimzi(struct str text)
{
    struct strimzi_rules rules = {.issuer = "idp", .audience = "kafka", .checks_type = true};
    struct arena arena = {0};
    struct buf payload = {0}, why = {0};
    struct jwt_identity identity;
    char *path = mem_copy_str(take_line(&text));

    jwt_encode(&payload, text.data, (size_t)text.size);
    if (strimzi_claim_parse(path, false, &arena, &rules.user) &&
        strimzi_claim_parse(path, true, &arena, &rules.fallback)) {
        const struct jwt jwt = {.payload = text_of(&payload)};
        enum err err = strimzi_claims_check(&jwt, &rules, NOW_MS, &identity, &why);
        check_reason(err, &why);
        check_identity(err, &identity, &rule_sets[0]);
    }

    mem_free(path);
    buf_free(&payload);
    arena_free(&arena);
}

static bool read_digests(struct bytes bytes)
{
    struct user_groups groups;
    bool is_good = user_groups_read(bytes, &groups);

    verify(user_groups_bytes(groups).size == (is_good ? bytes.size : 0));
    for (int32_t i = 0; i < groups.count; i++)
        verify(user_groups_has(groups, &groups.items[i]));
    return is_good;
}

static void read_groups(struct str text)
{
    struct arena arena = {0};
    struct buf why = {0};
    struct strimzi_claim claim;
    struct user_group_list groups;
    char *path = mem_copy_str(take_line(&text));
    json_t *claims = json_loadb(text.data, (size_t)text.size, 0, NULL);

    enum err err = groups_claim_parse(OAUTH_GROUPS_CLAIM, path, &arena, &claim, &why);
    if (!err && json_is_object(claims)) {
        err = groups_claim_read(claims, &claim, &groups, &why);
        verify(read_digests(user_groups_bytes(user_groups_of(&groups))));
    }
    check_reason(err == ERR_MISSING ? OK : err, &why);

    json_decref(claims);
    mem_free(path);
    arena_free(&arena);
}

void fuzz_jwt(const uint8_t *data, size_t size)
{
    if (size == 0)
        return;
    struct str text = {(const char *)data + 1, (int32_t)size - 1};
    if (data[0] == 'm') {
        read_message(text);
    } else if (data[0] == 'r') {
        read_response(text);
    } else if (data[0] == 's') {
        read_as_strimzi(text);
    } else if (data[0] == 'g') {
        read_groups(text);
    } else if (data[0] == 'd') {
        read_digests((struct bytes){data + 1, text.size});
    } else if (data[0] == 'k') {
        struct str token = take_line(&text);
        read_with_keys(token, text);
    } else {
        read_parts(text);
    }
}
