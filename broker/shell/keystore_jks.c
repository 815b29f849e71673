/*
 * keystore_jks.c - reads Java's JKS format; see keystore.h.
 *
 * FORMAT. Numbers are big-endian; a text has a 16-bit length, a blob a 32-bit length.
 *
 *   file         magic 0xfeedfeed, version 1 or 2, count, entries, checksum
 *   entry        tag, alias (text), creation time (64 bits), then by tag:
 *                  1: encrypted key (blob), count, certificates      2: certificate
 *   certificate  type (text, only in version 2), DER (blob)
 *   checksum     SHA-1(password, "Mighty Aphrodite", all bytes before it)
 *
 * An encrypted key is a PKCS#8 EncryptedPrivateKeyInfo that holds a salt, the key XOR a stream, and
 * SHA-1(password, key). Each block of the stream is SHA-1(password, previous block), starting from the salt.
 * Passwords are hashed as UTF-16BE.
 */
#include "broker/shell/keystore.h"

#include "common/cursor.h"

#include <openssl/pkcs12.h>
#include <openssl/sha.h>

enum { TAG_KEY = 1, TAG_CERTIFICATE = 2, HASH_SIZE = SHA_DIGEST_LENGTH };

struct reader {
    const struct keystore_source *source;
    struct keystore *store;
    struct cursor in;
    uint32_t version;
};

static void put_utf16(struct buf *out, const char *password)
{
    int size = 0;
    uint8_t *units = OPENSSL_utf82uni(password ? password : "", -1, NULL, &size);
    if (units) /* It ends with a NUL unit, which is not hashed. */
        buf_put(out, units, (size_t)size - 2);
    OPENSSL_clear_free(units, (size_t)size);
}

static void wipe(struct buf *secret)
{
    if (secret->data)
        OPENSSL_cleanse(secret->data, secret->cap);
    buf_free(secret);
}

/* SHA-1(password, phrase, data). `data` and `out` may be the same. */
static void hash(const char *password, struct str phrase, struct bytes data, uint8_t out[HASH_SIZE])
{
    struct buf input = {0};
    put_utf16(&input, password);
    buf_put(&input, phrase.data, (size_t)phrase.size);
    buf_put(&input, data.data, (size_t)data.size);
    mem_require(SHA1(input.data, input.size, out) != NULL);
    wipe(&input);
}

static struct bytes take(struct cursor *in, size_t size)
{
    const uint8_t *data = cursor_take(in, size);
    return (struct bytes){data, data ? (int32_t)size : 0};
}

/* NULL, and the cursor is bad: it is damaged. */
static X509 *take_certificate(struct reader *reader)
{
    if (reader->version == 2)
        take(&reader->in, cursor_u16(&reader->in));
    struct bytes der = take(&reader->in, cursor_u32(&reader->in));
    X509 *certificate = der.size > 0 ? d2i_X509(NULL, &der.data, der.size) : NULL;
    reader->in.bad |= !certificate;
    return certificate;
}

/* NULL: the password is wrong, or the key is damaged. */
static EVP_PKEY *decrypt(struct bytes sealed, const char *password)
{
    int32_t size = sealed.size - 2 * HASH_SIZE;
    uint8_t block[HASH_SIZE];
    struct buf plain = {0};
    if (size <= 0)
        return NULL;
    memcpy(block, sealed.data, HASH_SIZE);
    for (int32_t i = 0; i < size; i++) {
        if (i % HASH_SIZE == 0)
            hash(password, STR(""), (struct bytes){block, HASH_SIZE}, block);
        buf_put_u8(&plain, sealed.data[HASH_SIZE + i] ^ block[i % HASH_SIZE]);
    }
    const unsigned char *at = plain.data;
    hash(password, STR(""), (struct bytes){at, size}, block);
    bool intact = CRYPTO_memcmp(block, sealed.data + HASH_SIZE + size, HASH_SIZE) == 0;
    EVP_PKEY *key = intact ? d2i_AutoPrivateKey(NULL, &at, size) : NULL;
    wipe(&plain);
    return key;
}

static EVP_PKEY *read_key(struct bytes der, const char *password)
{
    const ASN1_OCTET_STRING *sealed = NULL;
    X509_SIG *info = der.size > 0 ? d2i_X509_SIG(NULL, &der.data, der.size) : NULL;
    if (!info)
        return NULL;
    X509_SIG_get0(info, NULL, &sealed);
    EVP_PKEY *key =
        decrypt((struct bytes){ASN1_STRING_get0_data(sealed), ASN1_STRING_length(sealed)}, password);
    X509_SIG_free(info);
    return key;
}

static enum err report_key_password(const struct keystore_source *source, struct bytes alias, struct buf *why)
{
    buf_printf(why, "the private key with alias '");
    for (int32_t i = 0; i < alias.size && i < 100; i++)
        buf_put_u8(why, alias.data[i] >= ' ' && alias.data[i] <= '~' ? alias.data[i] : '?');
    buf_printf(why, "' cannot be decrypted with %s; set ssl.key.password to the key's password",
               source->key_password ? "ssl.key.password" : "ssl.keystore.password");
    return ERR_INVALID;
}

/* As in Java, a truststore trusts the first certificate of a key entry, and not its issuers. */
static enum err read_key_entry(struct reader *reader, struct bytes alias, struct buf *why)
{
    const struct keystore_source *source = reader->source;
    struct bytes der = take(&reader->in, cursor_u32(&reader->in));
    uint32_t count = cursor_u32(&reader->in);
    struct keystore_entry *entry = NULL;
    for (uint32_t i = 0; i < count; i++) {
        X509 *certificate = take_certificate(reader);
        if (!certificate)
            break;
        if (i == 0)
            vec_push(&reader->store->certificates, certificate);
        if (i == 0 && !source->trust) {
            EVP_PKEY *key = read_key(der, source->key_password ? source->key_password : source->password);
            if (!key)
                return report_key_password(source, alias, why);
            entry = keystore_add_entry_take(reader->store, key);
        }
        if (entry)
            keystore_extend_chain(entry, certificate);
        if (i > 0)
            X509_free(certificate);
    }
    return OK;
}

static enum err read_entries(struct reader *reader, struct buf *why)
{
    struct cursor *in = &reader->in;
    enum err err = OK;
    cursor_u32(in); /* The magic number. */
    reader->version = cursor_u32(in);
    in->bad |= reader->version != 1 && reader->version != 2;
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad && !err; left--) {
        uint32_t tag = cursor_u32(in);
        struct bytes alias = take(in, cursor_u16(in));
        cursor_u64(in);
        X509 *certificate = tag == TAG_CERTIFICATE ? take_certificate(reader) : NULL;
        if (certificate)
            vec_push(&reader->store->certificates, certificate);
        else if (tag == TAG_KEY)
            err = read_key_entry(reader, alias, why);
        else
            in->bad = true;
    }
    return err;
}

/* Java skips this check for a truststore without a password. */
static bool is_intact(const struct keystore_source *source, const uint8_t *checksum)
{
    uint8_t expected[HASH_SIZE];
    if (source->trust && !source->password)
        return true;
    hash(source->password, STR("Mighty Aphrodite"),
         (struct bytes){source->data.data, (int32_t)(checksum - source->data.data)}, expected);
    return CRYPTO_memcmp(expected, checksum, HASH_SIZE) == 0;
}

/* Keys are decrypted in a second pass, so that a wrong store password is not reported as a wrong key
 * password. */
enum err keystore_read_jks(const struct keystore_source *source, struct keystore *store, struct buf *why)
{
    const struct keystore_source without_keys = {.data = source->data, .trust = true};
    struct cursor start = cursor_of(source->data.data, (size_t)source->data.size);
    struct reader reader = {.source = &without_keys, .store = store, .in = start};
    verify(read_entries(&reader, why) == OK);
    const uint8_t *checksum = cursor_take(&reader.in, HASH_SIZE);
    if (!checksum) {
        buf_printf(why, "this JKS file is truncated or damaged; copy it again in binary mode");
        return ERR_INVALID;
    }
    if (!is_intact(source, checksum)) {
        if (source->password)
            buf_printf(why, "the integrity check failed: ssl.%s.password is wrong, or the file is damaged",
                       keystore_kind(source));
        else
            buf_printf(why, "this JKS keystore needs a password; set ssl.keystore.password");
        return ERR_INVALID;
    }
    if (source->trust)
        return OK;
    keystore_free(store);
    reader = (struct reader){.source = source, .store = store, .in = start};
    return read_entries(&reader, why);
}
