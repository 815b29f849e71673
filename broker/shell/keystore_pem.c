/*
 * keystore_pem.c - reads PEM texts; see keystore.h.
 *
 * WHY NOT PEM_read_bio(). It needs line breaks, and a properties file drops those between continued lines.
 * Kafka takes any white space and any number of dashes, so a block may be indented or be on one line.
 */
#include "broker/shell/keystore.h"

#include <ctype.h>
#include <openssl/pem.h>

struct block {
    int line; /* Of BEGIN, from 1. */
    struct str label;
    struct buf headers; /* The lines with a colon, as a C string: how a traditional key is encrypted. */
    struct buf der;     /* Empty: the block is damaged. */
};

struct scanner {
    struct str rest;
    int line;
};

static struct str advance(struct scanner *scanner, int32_t size)
{
    struct str taken = {scanner->rest.data, size};
    for (int32_t i = 0; i < size; i++)
        scanner->line += taken.data[i] == '\n';
    scanner->rest = (struct str){taken.data + size, scanner->rest.size - size};
    return taken;
}

/* Up to `word`, or to the end. */
static struct str advance_to(struct scanner *scanner, const char *word)
{
    int32_t at = str_find(scanner->rest, word);
    return advance(scanner, at < 0 ? scanner->rest.size : at);
}

static void free_block(struct block *block)
{
    if (block->der.data)
        OPENSSL_cleanse(block->der.data, block->der.cap);
    buf_free(&block->der);
    buf_free(&block->headers);
}

static void decode_base64(const struct buf *text, struct buf *out)
{
    buf_reserve(out, text->size + 1);
    int size = text->size ? EVP_DecodeBlock(out->data, text->data, (int)text->size) : 0;
    for (size_t i = text->size; i > 0 && size > 0 && text->data[i - 1] == '='; i--)
        size--;
    out->size = size > 0 ? (size_t)size : 0;
}

static void decode_body(struct str body, struct block *block)
{
    struct scanner lines = {body, 0};
    struct buf text = {0};
    while (lines.rest.size > 0) {
        struct str line = advance_to(&lines, "\n");
        bool is_header = str_find(line, ":") >= 0;
        advance(&lines, lines.rest.size > 0);
        for (int32_t i = 0; i < line.size; i++)
            if (!isspace((uint8_t)line.data[i]) && (is_header || line.data[i] != '-'))
                buf_put_u8(is_header ? &block->headers : &text, (uint8_t)line.data[i]);
        if (is_header)
            buf_put_u8(&block->headers, '\n');
    }
    buf_put_u8(&block->headers, 0);
    while (text.size % 4) /* Padding is optional in Java. */
        buf_put_u8(&text, '=');
    decode_base64(&text, &block->der);
    if (text.data)
        OPENSSL_cleanse(text.data, text.cap);
    buf_free(&text);
}

/* The next block whose label contains `name`. false: there is none. Otherwise call free_block(). */
static bool next_block(struct scanner *scanner, const char *name, struct block *block)
{
    for (;;) {
        advance_to(scanner, "-BEGIN");
        if (scanner->rest.size == 0)
            return false;
        advance(scanner, 1);
        *block = (struct block){.line = scanner->line, .label = advance_to(scanner, "-")};
        if (str_find(block->label, name) < 0 || str_find(block->label, "REQUEST") >= 0)
            continue;
        while (scanner->rest.size > 0 && scanner->rest.data[0] == '-')
            advance(scanner, 1);
        struct str body = advance_to(scanner, "-END");
        if (scanner->rest.size > 0 && str_find(body, "-BEGIN") < 0)
            decode_body(body, block);
        return true;
    }
}

static enum err read_certificates(struct bytes text, struct keystore *store, struct buf *why)
{
    struct scanner scanner = {{(const char *)text.data, text.size}, 1};
    struct block block;
    while (next_block(&scanner, "CERTIFICATE", &block)) {
        const unsigned char *at = block.der.data;
        X509 *certificate = block.der.size ? d2i_X509_AUX(NULL, &at, (long)block.der.size) : NULL;
        free_block(&block);
        if (!certificate) {
            buf_printf(why, "the certificate at line %d is truncated or damaged; copy it again", block.line);
            return ERR_INVALID;
        }
        vec_push(&store->certificates, certificate);
    }
    if (store->certificates.count > 0)
        return OK;
    buf_printf(why,
               "there is no certificate in it; add a block that starts with -----BEGIN CERTIFICATE-----");
    return ERR_INVALID;
}

static int copy_password(char *out, int room, int writing, void *password)
{
    size_t size = strlen(password);
    (void)writing;
    if (size >= (size_t)room)
        return -1;
    memcpy(out, password, size + 1);
    return (int)size;
}

/* PKCS#8 or a traditional key, either of them encrypted or not. */
static EVP_PKEY *decode_key(struct block *block, const char *password, bool *encrypted)
{
    const unsigned char *at = block->der.data;
    long size = (long)block->der.size;
    EVP_CIPHER_INFO cipher;
    char *headers = (char *)block->headers.data;
    *encrypted = strstr(headers, "ENCRYPTED") != NULL;
    if (*encrypted) {
        keystore_load_legacy_ciphers();
        if (PEM_get_EVP_CIPHER_INFO(headers, &cipher) != 1 ||
            PEM_do_header(&cipher, block->der.data, &size, copy_password, (void *)(uintptr_t)password) != 1)
            return NULL;
    }
    X509_SIG *sealed = d2i_X509_SIG(NULL, &at, size);
    at = block->der.data;
    EVP_PKEY *key = sealed ? keystore_decrypt_key(sealed, password) : d2i_AutoPrivateKey(NULL, &at, size);
    *encrypted |= sealed != NULL;
    X509_SIG_free(sealed);
    return key;
}

static enum err read_key(const struct keystore_source *source, struct keystore *store, struct buf *why)
{
    struct scanner scanner = {{(const char *)source->data.data, source->data.size}, 1};
    struct block block;
    bool encrypted = false;
    if (!next_block(&scanner, "PRIVATE", &block)) {
        buf_printf(why,
                   "no private key can be read: add a block that starts with -----BEGIN PRIVATE KEY-----");
        return ERR_INVALID;
    }
    const char *password = source->key_password ? source->key_password : "";
    EVP_PKEY *key = block.der.size ? decode_key(&block, password, &encrypted) : NULL;
    free_block(&block);
    if (!key) {
        buf_printf(why, "no private key can be read: the key at line %d %s", block.line,
                   !encrypted             ? "is truncated or damaged; copy it again"
                   : source->key_password ? "cannot be decrypted; check ssl.key.password"
                                          : "is encrypted; set ssl.key.password");
        return ERR_INVALID;
    }
    keystore_add_entry_take(store, key);
    return OK;
}

enum err keystore_read_pem(const struct keystore_source *source, struct bytes chain, struct keystore *store,
                           struct buf *why)
{
    enum err err = source->trust ? OK : read_key(source, store, why);
    if (!err)
        err = read_certificates(chain, store, why);
    for (size_t i = 0; !err && !source->trust && i < store->certificates.count; i++)
        keystore_extend_chain(&vec_last(&store->entries), store->certificates.items[i]);
    return err;
}
