/* jwt_keys.c - see jwt_keys.h. */
#include "broker/base/sasl/jwt_keys.h"

#include "common/vec.h"

#include <jansson.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

/* The upper limits bound the time that one verification takes. */
enum { RSA_BITS_MIN = 2048, RSA_BITS_MAX = 8192, RSA_EXPONENT_BITS_MAX = 64 };

static const struct algorithm {
    const char *name, *key_type, *digest;
    const char *curve;
    int coordinate_size;
    bool is_pss;
} algorithms[] = {
    {"RS256", "RSA", "SHA256", NULL, 0, false},    {"RS384", "RSA", "SHA384", NULL, 0, false},
    {"RS512", "RSA", "SHA512", NULL, 0, false},    {"PS256", "RSA", "SHA256", NULL, 0, true},
    {"PS384", "RSA", "SHA384", NULL, 0, true},     {"PS512", "RSA", "SHA512", NULL, 0, true},
    {"ES256", "EC", "SHA256", "P-256", 32, false}, {"ES384", "EC", "SHA384", "P-384", 48, false},
    {"ES512", "EC", "SHA512", "P-521", 66, false}, {"EdDSA", "OKP", NULL, NULL, 0, false},
};

/* The members of a key that select it. A token's header has the first three too. */
enum field { KEY_ID, THUMBPRINT, THUMBPRINT_SHA256, KEY_TYPE, ALGORITHM, CURVE, USE, FIELD_COUNT };
static const char *const field_names[FIELD_COUNT] = {"kid", "x5t", "x5t#S256", "kty", "alg", "crv", "use"};

struct key {
    char *fields[FIELD_COUNT]; /* NULL: the key has no such member. */
    EVP_PKEY *public_key;      /* NULL: it is unusable, */
    const char *problem;       /* and this is why. */
    bool is_for_signatures;
};

struct jwt_keys {
    VEC(struct key) keys;
    size_t usable_count;
};

static bool field_is(const struct key *key, enum field field, const char *value)
{
    return key->fields[field] && strcmp(key->fields[field], value) == 0;
}

static struct str string_of(const json_t *object, const char *name)
{
    return str_of(json_string_value(json_object_get(object, name)));
}

/* ---- reading keys ---- */

static BIGNUM *read_number(const json_t *json, const char *name)
{
    struct buf bytes = {0};
    BIGNUM *number = NULL;
    if (jwt_decode(string_of(json, name), &bytes) && bytes.size > 0)
        number = BN_bin2bn(bytes.data, (int)bytes.size, NULL);
    buf_free(&bytes);
    return number;
}

static EVP_PKEY *build_key(const char *type, OSSL_PARAM_BLD *builder)
{
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *key = NULL;
    if (params && context && EVP_PKEY_fromdata_init(context) == 1 &&
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, params) != 1) {
        EVP_PKEY_free(key);
        key = NULL;
    }
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(params);
    return key;
}

static void read_rsa(const json_t *json, OSSL_PARAM_BLD *builder, struct key *key)
{
    BIGNUM *modulus = read_number(json, "n"), *exponent = read_number(json, "e");
    if (!modulus || !exponent)
        key->problem = "has no valid 'n' and 'e'";
    else if (BN_num_bits(modulus) < RSA_BITS_MIN || BN_num_bits(modulus) > RSA_BITS_MAX)
        key->problem = "is an RSA key of less than 2048 or more than 8192 bits";
    else if (!BN_is_odd(exponent) || BN_is_one(exponent) || BN_num_bits(exponent) > RSA_EXPONENT_BITS_MAX)
        key->problem = "is an RSA key with an unsafe exponent";
    else if (OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus) &&
             OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent))
        key->public_key = build_key("RSA", builder);
    BN_free(modulus);
    BN_free(exponent);
}

/* OpenSSL rejects a point that is not on the curve. Some providers drop a coordinate's leading zeros. */
static void read_ec(const json_t *json, OSSL_PARAM_BLD *builder, struct key *key)
{
    uint8_t point[1 + 2 * 66] = {POINT_CONVERSION_UNCOMPRESSED};
    BIGNUM *x = read_number(json, "x"), *y = read_number(json, "y");
    for (size_t i = 0; x && y && i < countof(algorithms); i++) {
        const char *curve = algorithms[i].curve;
        int size = algorithms[i].coordinate_size;
        if (curve && field_is(key, CURVE, curve) && BN_bn2binpad(x, point + 1, size) == size &&
            BN_bn2binpad(y, point + 1 + size, size) == size &&
            OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0) &&
            OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * (size_t)size))
            key->public_key = build_key("EC", builder);
    }
    BN_free(x);
    BN_free(y);
}

static void read_edwards(const json_t *json, OSSL_PARAM_BLD *builder, struct key *key)
{
    struct buf point = {0};
    if ((field_is(key, CURVE, "Ed25519") || field_is(key, CURVE, "Ed448")) &&
        jwt_decode(string_of(json, "x"), &point) && point.size > 0 &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point.data, point.size))
        key->public_key = build_key(key->fields[CURVE], builder);
    buf_free(&point);
}

static bool is_for_signatures(const json_t *json)
{
    const json_t *operations = json_object_get(json, "key_ops");
    struct str use = string_of(json, "use");
    bool verifies = !json_is_array(operations);
    for (size_t i = 0; i < json_array_size(operations); i++)
        verifies |= str_is(str_of(json_string_value(json_array_get(operations, i))), "verify");
    return verifies && (!use.data || str_is(use, "sig"));
}

static void read_key(const json_t *json, struct key *key)
{
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    mem_require(builder != NULL);
    for (size_t i = 0; i < FIELD_COUNT; i++)
        key->fields[i] = mem_copy_str(string_of(json, field_names[i]));
    key->is_for_signatures = is_for_signatures(json);
    if (field_is(key, KEY_TYPE, "RSA"))
        read_rsa(json, builder, key);
    else if (field_is(key, KEY_TYPE, "EC"))
        read_ec(json, builder, key);
    else if (field_is(key, KEY_TYPE, "OKP"))
        read_edwards(json, builder, key);
    if (!key->public_key && !key->problem)
        key->problem = "is malformed, or has an unsupported type or curve";
    OSSL_PARAM_BLD_free(builder);
    ERR_clear_error();
}

enum err jwt_keys_parse(struct str document, struct jwt_keys **keys, struct buf *why)
{
    json_error_t error = {0};
    json_t *root = NULL;
    *keys = NULL;
    if (document.size >= 3 && memcmp(document.data, "\xef\xbb\xbf", 3) == 0)
        document = (struct str){document.data + 3, document.size - 3};
    if (document.size > 0 && document.size <= JWT_KEYS_SIZE_MAX)
        root = json_loadb(document.data, (size_t)document.size,
                          JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, &error);
    const json_t *list = json_object_get(root, "keys");
    if (document.size > JWT_KEYS_SIZE_MAX || json_array_size(list) > JWT_KEYS_COUNT_MAX)
        buf_printf(why, "the JWKS has more than %d bytes or %d keys", JWT_KEYS_SIZE_MAX, JWT_KEYS_COUNT_MAX);
    else if (!root)
        buf_printf(why, "the JWKS is not JSON in UTF-8 (line %d, column %d)", error.line, error.column);
    else if (json_object_get(root, "jwks_uri") && !list)
        buf_printf(why, "it is an OpenID discovery document, not a JWKS: use the URL in its jwks_uri");
    else if (!json_is_array(list))
        buf_printf(why, "the JWKS has no array \"keys\"");
    else
        *keys = mem_zalloc(sizeof **keys);
    for (size_t i = 0; *keys && i < json_array_size(list); i++) {
        struct key *key = vec_add(&(*keys)->keys);
        read_key(json_array_get(list, i), key);
        (*keys)->usable_count += key->public_key && key->is_for_signatures;
    }
    json_decref(root);
    return *keys ? OK : ERR_INVALID;
}

void jwt_keys_free(struct jwt_keys *keys)
{
    if (!keys)
        return;
    for (size_t i = 0; i < keys->keys.count; i++) {
        for (size_t field = 0; field < FIELD_COUNT; field++)
            mem_free(keys->keys.items[i].fields[field]);
        EVP_PKEY_free(keys->keys.items[i].public_key);
    }
    vec_free(&keys->keys);
    mem_free(keys);
}

size_t jwt_keys_usable_count(const struct jwt_keys *keys)
{
    return keys ? keys->usable_count : 0;
}

/* ---- signatures ---- */

static bool is_named_by(const struct key *key, const struct jwt *jwt)
{
    for (enum field field = THUMBPRINT; field <= THUMBPRINT_SHA256; field++) {
        const char *thumbprint = string_of(jwt->header, field_names[field]).data;
        if (thumbprint && key->fields[field] && !field_is(key, field, thumbprint))
            return false;
    }
    return !jwt->key_id || field_is(key, KEY_ID, jwt->key_id);
}

/* NULL: the key can verify signatures of this algorithm. */
static const char *type_mismatch(const struct key *key, const struct algorithm *algorithm)
{
    if (key->problem)
        return key->problem;
    if (!field_is(key, KEY_TYPE, algorithm->key_type) ||
        (algorithm->curve && !field_is(key, CURVE, algorithm->curve)))
        return "has a type or curve that does not fit the token's algorithm";
    return NULL;
}

/* The same, and the key's members allow it. */
static const char *mismatch(const struct key *key, const struct algorithm *algorithm)
{
    const char *problem =
        key->is_for_signatures ? type_mismatch(key, algorithm) : "is not for signatures (use, key_ops)";
    if (problem)
        return problem;
    if (key->fields[ALGORITHM] && !field_is(key, ALGORITHM, algorithm->name))
        return "is for another algorithm (alg) than the token's";
    return NULL;
}

/* A token has R and S side by side, and OpenSSL wants them in DER. Returns the size; 0: it is malformed. */
static int ecdsa_to_der(const struct buf *signature, int half, uint8_t **der)
{
    if (signature->size != 2 * (size_t)half)
        return 0;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    mem_require(pair && ECDSA_SIG_set0(pair, BN_bin2bn(signature->data, half, NULL),
                                       BN_bin2bn(signature->data + half, half, NULL)));
    int size = i2d_ECDSA_SIG(pair, der);
    ECDSA_SIG_free(pair);
    return size;
}

static bool signature_is_valid(const struct key *key, const struct algorithm *algorithm,
                               const struct jwt *jwt)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL;
    uint8_t *der = NULL;
    int size = algorithm->curve ? ecdsa_to_der(&jwt->signature, algorithm->coordinate_size, &der)
                                : (int)jwt->signature.size;
    mem_require(context != NULL);
    bool valid = size > 0 && EVP_DigestVerifyInit_ex(context, &options, algorithm->digest, NULL, NULL,
                                                     key->public_key, NULL) == 1;
    if (valid && algorithm->is_pss)
        valid = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) > 0 &&
                EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) > 0;
    valid =
        valid && EVP_DigestVerify(context, der ? der : jwt->signature.data, (size_t)size,
                                  (const uint8_t *)jwt->signed_part.data, (size_t)jwt->signed_part.size) == 1;
    OPENSSL_free(der);
    EVP_MD_CTX_free(context);
    ERR_clear_error(); /* TLS reads this thread's error queue. */
    return valid;
}

static enum err report_missing(const struct jwt *jwt, const char *problem, struct buf *why)
{
    if (!jwt->key_id) {
        buf_printf(why, "the token has no key id, and the JWKS has no key for its algorithm");
        return ERR_MISSING;
    }
    buf_printf(why, "the token's key ");
    jwt_quote(why, jwt->key_id);
    buf_printf(why, " %s", problem);
    return ERR_MISSING;
}

static const struct algorithm *find_algorithm(const struct jwt *jwt, struct buf *why)
{
    for (size_t i = 0; i < countof(algorithms); i++)
        if (strcmp(algorithms[i].name, jwt->algorithm) == 0)
            return &algorithms[i];

    buf_printf(why, "the token's algorithm ");
    jwt_quote(why, jwt->algorithm);
    buf_printf(why, " is not accepted; use an RS, PS or ES algorithm, or EdDSA");
    return NULL;
}

static enum err check_signature(const struct key *key, const struct algorithm *algorithm,
                                const struct jwt *jwt, struct buf *why)
{
    if (signature_is_valid(key, algorithm, jwt))
        return OK;

    buf_printf(why, "the token's signature is invalid");
    return ERR_INVALID;
}

enum err jwt_keys_verify(const struct jwt_keys *keys, const struct jwt *jwt, struct buf *why)
{
    const struct algorithm *algorithm = find_algorithm(jwt, why);
    const char *problem = "is not in the JWKS";
    if (!algorithm)
        return ERR_INVALID;

    /* As in Kafka, only the first key that fits is tried. So a token costs one verification. */
    for (size_t i = 0; keys && i < keys->keys.count; i++) {
        const struct key *key = &keys->keys.items[i];
        if (is_named_by(key, jwt) && !(problem = mismatch(key, algorithm)))
            return check_signature(key, algorithm, jwt, why);
    }
    return report_missing(jwt, problem, why);
}

/* ---- Strimzi's rules ---- */

/* NULL: Strimzi does not skip the key. */
static const char *why_skipped(const struct key *key, bool ignores_use)
{
    if (!ignores_use && !field_is(key, USE, "sig"))
        return "does not have the use 'sig' in the JWKS; see oauth.jwks.ignore.key.use";
    if (!field_is(key, KEY_TYPE, "RSA") && !field_is(key, KEY_TYPE, "EC"))
        return "is not an RSA or EC key, which Strimzi's validator needs";
    return NULL;
}

size_t jwt_keys_strimzi_count(const struct jwt_keys *keys, bool ignores_use)
{
    size_t count = 0;
    for (size_t i = 0; keys && i < keys->keys.count; i++)
        count += keys->keys.items[i].public_key && !why_skipped(&keys->keys.items[i], ignores_use);
    return count;
}

enum err jwt_keys_strimzi_verify(const struct jwt_keys *keys, const struct jwt *jwt, bool ignores_use,
                                 struct buf *why)
{
    const struct algorithm *algorithm = find_algorithm(jwt, why);
    const char *problem = "is not in the JWKS";
    if (!algorithm)
        return ERR_INVALID;

    /* Of several keys with one id, the last one counts. */
    for (size_t left = keys ? keys->keys.count : 0; left > 0; left--) {
        const struct key *key = &keys->keys.items[left - 1];
        bool is_named = jwt->key_id ? field_is(key, KEY_ID, jwt->key_id) : !key->fields[KEY_ID];
        if (!is_named || (problem = why_skipped(key, ignores_use)))
            continue;

        problem = type_mismatch(key, algorithm);
        return problem ? report_missing(jwt, problem, why) : check_signature(key, algorithm, jwt, why);
    }

    if (jwt->key_id)
        return report_missing(jwt, problem, why);
    buf_printf(why, "the token has no key id (kid), which Strimzi's validator needs");
    return ERR_MISSING;
}
