/*
 * jwt_test.c - signatures, times and keys.
 * tests/integration/security/test_oauth.py has the rules for each claim.
 */
#include "broker/base/sasl/jwt_keys.h"

#include <criterion/criterion.h>

/* ES256, by python3-cryptography: {"sub": "alice", "iat": 1000, "nbf": 2000, "exp": 3000} */
static const char token[] =
    "eyJhbGciOiAiRVMyNTYiLCAia2lkIjogImsifQ.eyJzdWIiOiAiYWxpY2UiLCAiaWF0IjogMTAwMCwgIm5iZiI6IDI"
    "wMDAsICJleHAiOiAzMDAwfQ.UaY_wt0sCIlHXJGgSOHqv3mN8CdfAHkNbEI13r0OJ-8ezLbohJtnmpebxJWCuvrY0C"
    "CveFx7mXL3X6dUn7P0HQ";
#define X "AXFOHrNvpWT3S85egfh7OzwB5Id2SMo3tNpSZbhm7tk"
#define Y "PgXr4XofTq6QsfjparmG12dw_X896hNU7UDkPwZviUM"
#define EC_KEY(x, y) "{\"kid\":\"k\",\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"" x "\",\"y\":\"" y "\"}"

static struct jwt_keys *parse(const char *document)
{
    struct buf why = {0};
    struct jwt_keys *keys;
    enum err err = jwt_keys_parse(str_of(document), &keys, &why);
    cr_assert((err != OK) == (why.size > 0));
    buf_free(&why);
    return keys;
}

static bool accepts(const struct jwt_keys *keys, struct str text, int64_t now_ms)
{
    const struct jwt_rules rules = {.principal_claim = "sub", .scope_claim = "scope", .clock_skew_ms = 30000};
    struct buf why = {0};
    struct jwt jwt;
    struct jwt_identity identity;
    bool valid = !jwt_parse(text, &jwt, &why) && !jwt_keys_verify(keys, &jwt, &why) &&
                 !jwt_check_claims(&jwt, &rules, now_ms, &identity, &why);
    cr_assert(valid == (why.size == 0));
    cr_assert(!valid || (strcmp(identity.principal, "alice") == 0 && identity.expires_ms == 3000000));
    jwt_free(&jwt);
    buf_free(&why);
    return valid;
}

Test(jwt, a_token_is_valid_from_nbf_until_exp_with_the_clock_skew)
{
    struct jwt_keys *keys = parse("{\"keys\":[" EC_KEY(X, Y) "]}");
    cr_expect(!accepts(keys, STR(token), 1969999));
    cr_expect(accepts(keys, STR(token), 1970000));
    cr_expect(accepts(keys, STR(token), 3029999));
    cr_expect(!accepts(keys, STR(token), 3030000));
    jwt_keys_free(keys);
}

/* The last character has bits that encode nothing. */
Test(jwt, no_changed_bit_and_no_prefix_of_a_token_is_accepted)
{
    struct jwt_keys *keys = parse("{\"keys\":[" EC_KEY(X, Y) "]}");
    char changed[sizeof token];
    for (int32_t i = 0; i < STR(token).size - 1; i++) {
        cr_assert(!accepts(keys, (struct str){token, i + 1}, 2500000), "%d bytes", i + 1);
        for (int bit = 0; bit < 8; bit++) {
            memcpy(changed, token, sizeof token);
            changed[i] = (char)(changed[i] ^ 1 << bit);
            cr_assert(!accepts(keys, STR(changed), 2500000), "byte %d, bit %d", i, bit);
        }
    }
    jwt_keys_free(keys);
}

Test(jwt, unusable_keys_do_not_hide_a_good_one)
{
    struct jwt_keys *keys = parse("{\"keys\":[1,{},{\"kid\":\"k\",\"kty\":\"oct\",\"k\":\"AAAA\"}," EC_KEY(
        Y, X) "," EC_KEY("AA", "AA") "," EC_KEY(X, Y) "]}");
    cr_expect_eq(jwt_keys_usable_count(keys), 1);
    cr_expect(accepts(keys, STR(token), 2500000));
    cr_expect(!accepts(NULL, STR(token), 2500000));
    jwt_keys_free(keys);
}

Test(jwt, rsa_keys_need_a_safe_size_and_exponent)
{
    static const struct {
        size_t modulus_size;
        const char *exponent;
        size_t usable;
    } cases[] = {{256, "AQAB", 1}, {1024, "Aw", 1}, {255, "AQAB", 0}, {1025, "AQAB", 0},
                 {256, "AQ", 0},   {256, "Ag", 0},  {256, "", 0},     {256, "AQAAAAAAAAAB", 0}};
    uint8_t modulus[1025];
    memset(modulus, 0xff, sizeof modulus);
    for (size_t i = 0; i < countof(cases); i++) {
        struct buf document = {0};
        buf_printf(&document, "{\"keys\":[{\"kty\":\"RSA\",\"e\":\"%s\",\"n\":\"", cases[i].exponent);
        jwt_encode(&document, modulus, cases[i].modulus_size);
        buf_put(&document, "\"}]}", sizeof "\"}]}");
        struct jwt_keys *keys = parse((const char *)document.data);
        cr_expect(keys && jwt_keys_usable_count(keys) == cases[i].usable, "case %zu", i);
        jwt_keys_free(keys);
        buf_free(&document);
    }
}

Test(jwt, a_document_that_is_no_jwks_is_an_error)
{
    static const char *const documents[] = {
        "", "<html>", "[]", "{\"keys\":{}}", "{\"jwks_uri\":\"x\"}", "{\"keys\":[],\"keys\":[]}"};
    for (size_t i = 0; i < countof(documents); i++)
        cr_expect_null(parse(documents[i]), "%s", documents[i]);
    struct buf many = {0};
    buf_printf(&many, "{\"keys\":[{}");
    for (int i = 0; i < JWT_KEYS_COUNT_MAX; i++)
        buf_printf(&many, ",{}");
    buf_put(&many, "]}", sizeof "]}");
    cr_expect_null(parse((const char *)many.data));
    buf_free(&many);
}
