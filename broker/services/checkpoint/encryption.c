/* encryption.c - see encryption.h. */
#include "broker/services/checkpoint/encryption.h"

#include "broker/services/checkpoint/checkpoint.h"
#include "common/crc32c.h"
#include "common/crypto.h"

enum { KEY_SIZE_MIN = 32, VERSION_POS = 4, KEY_ID_SIZE = 8, SALT_SIZE = 32, CRC_SIZE = 4 };
enum { ADDED_SIZE = KEY_ID_SIZE + SALT_SIZE + AEAD_TAG_SIZE + CRC_SIZE };

enum { PLAN_ENCRYPTED_VERSION = 5 }; /* restore_format.c has the others. */

const struct encrypted_format encrypted_checkpoint = {CHECKPOINT_ENCRYPTED_VERSION, CHECKPOINT_HEADER_BYTES};
const struct encrypted_format encrypted_plan = {PLAN_ENCRYPTED_VERSION, VERSION_POS + sizeof(uint16_t)};

/* ---- the config ---- */

enum encryption_choice encryption_choice_of(const struct config *config)
{
    const char *key = config_given(config, ENCRYPTION_KEY);
    if (!key)
        return ENCRYPTION_NO_KEY;
    return str_is(str_trim(str_of(key)), "none") ? ENCRYPTION_OFF : ENCRYPTION_HAS_KEY;
}

const char *encryption_key_of(const struct config *config)
{
    return encryption_choice_of(config) == ENCRYPTION_HAS_KEY ? config_given(config, ENCRYPTION_KEY) : NULL;
}

/* Kafka leaves a reference to an unknown provider as it is, and such a text is no secret. */
static bool is_unresolved(const struct config *config, const char *name, struct buf *why)
{
    const char *value = config_given(config, name);
    if (!value || !strstr(value, "${"))
        return false;

    buf_printf(why,
               "%s: no config provider resolves its ${...}; add that provider to config.providers, or give "
               "the key itself",
               name);
    return true;
}

enum err encryption_check_config(const struct config *config, struct buf *why)
{
    const char *key = encryption_key_of(config);
    const char *faulty = NULL;
    struct str old;
    if (is_unresolved(config, ENCRYPTION_KEY, why) || is_unresolved(config, ENCRYPTION_OLD_KEYS, why))
        return ERR_INVALID;

    for (const char *at = config_given(config, ENCRYPTION_OLD_KEYS); at && list_next(&at, &old);)
        if (str_trim(old).size < KEY_SIZE_MIN)
            faulty = ENCRYPTION_OLD_KEYS;
    if (key && (str_trim(str_of(key)).size < KEY_SIZE_MIN || strchr(key, ',')))
        faulty = ENCRYPTION_KEY;

    /* An empty value may be a secret that has not arrived. */
    if (!config_given(config, ENCRYPTION_KEY) && map_get_str(&config->values, STR(ENCRYPTION_KEY)))
        faulty = ENCRYPTION_KEY;
    if (!faulty)
        return OK;

    buf_printf(why,
               "%s: a key must have at least %d characters and no comma; `openssl rand -base64 32` makes one",
               faulty, KEY_SIZE_MIN);
    return ERR_INVALID;
}

/* ---- what derives from a key ---- */

static void derive(struct str key, const char *purpose, const void *data, size_t size,
                   uint8_t out[DIGEST_MAX])
{
    uint8_t subkey[DIGEST_MAX];
    key = str_trim(key);

    digest_with(DIGEST_SHA256, key.data, (size_t)key.size, purpose, strlen(purpose), subkey);
    digest_with(DIGEST_SHA256, subkey, digest_size(DIGEST_SHA256), data, size, out);
}

static bool has_id(struct str key, const uint8_t *id)
{
    uint8_t own[DIGEST_MAX];
    derive(key, "cairn key id", "", 0, own);
    return memcmp(own, id, KEY_ID_SIZE) == 0;
}

/* The readable bytes of an encrypted object, and its name. */
static struct buf authenticated_part(const struct encrypted_format *format, const struct buf *object,
                                     const char *name)
{
    struct buf part = {0};
    buf_put(&part, object->data, format->header_size + KEY_ID_SIZE + SALT_SIZE);
    buf_put(&part, name, strlen(name));
    return part;
}

/* ---- objects ---- */

static void put_salt(struct buf *out, const char *key, const char *name, const struct buf *object)
{
    uint8_t digest[DIGEST_MAX];
    struct buf input = {0};
    digest_of(DIGEST_SHA256, object->data, object->size, digest);
    buf_put(&input, digest, digest_size(DIGEST_SHA256));
    buf_put(&input, name, strlen(name));

    derive(str_of(key), "cairn salt", input.data, input.size, digest);
    buf_put(out, digest, SALT_SIZE);
    buf_free(&input);
}

void encryption_apply(const struct encrypted_format *format, const char *key, const char *name,
                      struct buf *object)
{
    uint8_t derived[DIGEST_MAX];
    struct buf out = {0};
    verify(object->size >= format->header_size);

    buf_put(&out, object->data, format->header_size);
    put_be16(out.data + VERSION_POS, format->version);
    derive(str_of(key), "cairn key id", "", 0, derived);
    buf_put(&out, derived, KEY_ID_SIZE);
    put_salt(&out, key, name, object);

    struct buf clear = authenticated_part(format, &out, name);
    struct aead_message message = {clear.data, clear.size, object->data, object->size, {0}};
    derive(str_of(key), "cairn object", out.data + out.size - SALT_SIZE, SALT_SIZE, derived);
    aead_encrypt(derived, &message);

    buf_put(&out, object->data, object->size);
    buf_put(&out, message.tag, sizeof message.tag);
    buf_put_u32(&out, crc32c(0, out.data, out.size));
    buf_free(&clear);
    buf_free(object);
    *object = out;
}

bool encryption_is_applied(const struct encrypted_format *format, const struct buf *object)
{
    return object->size > format->header_size + ADDED_SIZE &&
           get_be16(object->data + VERSION_POS) == format->version &&
           crc32c(0, object->data, object->size - CRC_SIZE) ==
               get_be32(object->data + object->size - CRC_SIZE);
}

/* STR_NULL: the config has none with that id. */
static struct str find_key(const struct config *config, const uint8_t *id)
{
    struct str key = str_of(encryption_key_of(config));
    if (key.size > 0 && has_id(key, id))
        return key;

    for (const char *at = config_given(config, ENCRYPTION_OLD_KEYS); at && list_next(&at, &key);)
        if (has_id(key, id))
            return key;
    return STR_NULL;
}

static bool decrypt(const struct encrypted_format *format, struct str key, const char *name,
                    struct buf *object)
{
    const uint8_t *salt = object->data + format->header_size + KEY_ID_SIZE;
    uint8_t derived[DIGEST_MAX];
    struct buf content = {0};
    struct buf clear = authenticated_part(format, object, name);
    buf_put(&content, salt + SALT_SIZE, object->size - format->header_size - ADDED_SIZE);

    struct aead_message message = {clear.data, clear.size, content.data, content.size, {0}};
    memcpy(message.tag, salt + SALT_SIZE + content.size, sizeof message.tag);
    derive(key, "cairn object", salt, SALT_SIZE, derived);
    bool is_authentic = aead_decrypt(derived, &message);

    buf_free(&clear);
    buf_free(is_authentic ? object : &content);
    if (is_authentic)
        *object = content;
    return is_authentic;
}

enum err encryption_remove(const struct encrypted_format *format, const struct config *config,
                           const char *name, struct buf *object, struct buf *why)
{
    verify(object->size > format->header_size + ADDED_SIZE);
    if (!config || (!encryption_key_of(config) && !config_given(config, ENCRYPTION_OLD_KEYS))) {
        buf_printf(why, "%s is encrypted, and the config has no key. Set the cluster's " ENCRYPTION_KEY,
                   name);
        return ERR_INVALID;
    }

    struct str key = find_key(config, object->data + format->header_size);
    if (key.size < 0) {
        buf_printf(why, "%s is encrypted with another key. Add that key to " ENCRYPTION_OLD_KEYS, name);
        return ERR_INVALID;
    }

    if (decrypt(format, key, name, object))
        return OK;
    buf_printf(why,
               "%s was changed or renamed after it was encrypted. Put the original back, or move the object "
               "away to do without it",
               name);
    return ERR_INVALID;
}

bool encryption_needs_other_key(const struct encrypted_format *format, const struct config *config,
                                const uint8_t *start, size_t size)
{
    verify(size >= format->header_size + KEY_ID_SIZE);
    return get_be16(start + VERSION_POS) == format->version &&
           find_key(config, start + format->header_size).size < 0;
}
