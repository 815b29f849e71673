/* s3_sign.c - AWS Signature Version 4, as S3 uses it: the path is encoded once and is not normalised. */
#include "broker/shell/store/s3.h"

#include "common/crypto.h"

#include <openssl/crypto.h>
#include <stdio.h>

enum { SHA256_BYTES = 32, DAY_DIGITS = 8 };

void s3_put_encoded(struct buf *out, const char *text, bool keep_slashes)
{
    for (; *text; text++) {
        char c = *text;
        if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || strchr("-._~", c) ||
            (c == '/' && keep_slashes))
            buf_put_u8(out, (uint8_t)c);
        else
            buf_printf(out, "%%%02X", (uint8_t)c);
    }
}

void s3_put_query(struct buf *out, const struct s3_pair *pairs, size_t count)
{
    size_t start = out->size;
    for (size_t i = 0; i < count; i++) {
        verify(i == 0 || strcmp(pairs[i - 1].name, pairs[i].name) < 0);
        if (!pairs[i].value)
            continue;
        buf_printf(out, "%s%s=", out->size > start ? "&" : "", pairs[i].name);
        s3_put_encoded(out, pairs[i].value, false);
    }
}

static void print_hex(const uint8_t *digest, char text[S3_HASH_TEXT])
{
    for (size_t i = 0; i < SHA256_BYTES; i++)
        snprintf(text + 2 * i, 3, "%02x", digest[i]);
}

void s3_hash(const void *data, size_t size, char text[S3_HASH_TEXT])
{
    uint8_t digest[DIGEST_MAX];
    digest_of(DIGEST_SHA256, data, size, digest);
    print_hex(digest, text);
}

static void put_header_names(struct buf *out, const struct s3_signing *signing)
{
    for (size_t i = 0; i < signing->header_count; i++)
        buf_printf(out, "%s%s", i ? ";" : "", signing->headers[i].name);
}

static void hash_request(const struct s3_signing *signing, char hash[S3_HASH_TEXT])
{
    struct buf text = {0};
    buf_printf(&text, "%s\n%s\n%s\n", signing->method, signing->path, signing->query);
    for (size_t i = 0; i < signing->header_count; i++) {
        verify(i == 0 || strcmp(signing->headers[i - 1].name, signing->headers[i].name) < 0);
        buf_printf(&text, "%s:%s\n", signing->headers[i].name, signing->headers[i].value);
    }
    buf_put_u8(&text, '\n');
    put_header_names(&text, signing);
    buf_printf(&text, "\n%s", signing->payload_hash);
    s3_hash(text.data, text.size, hash);
    buf_free(&text);
}

void s3_put_authorization(struct buf *out, const struct s3_signing *signing, const struct s3_keys *keys)
{
    char hash[S3_HASH_TEXT], day[DAY_DIGITS + 1];
    uint8_t key[S3_ID_MAX + sizeof "AWS4"], next[DIGEST_MAX];
    struct buf text = {0};
    hash_request(signing, hash);
    text_join(day, sizeof day, str_of(signing->date), "");
    buf_printf(&text, "AWS4-HMAC-SHA256\n%s\n%s/%s/s3/aws4_request\n%s", signing->date, day, signing->region,
               hash);
    const char *const steps[] = {day, signing->region, "s3", "aws4_request", s3_text(&text)};
    size_t key_size = text_join((char *)key, sizeof key, STR("AWS4"), keys->secret);
    for (size_t i = 0; i < countof(steps); i++) {
        digest_with(DIGEST_SHA256, key, key_size, steps[i], strlen(steps[i]), next);
        key_size = SHA256_BYTES;
        memcpy(key, next, key_size);
    }
    print_hex(key, hash);
    OPENSSL_cleanse(key, sizeof key);
    buf_printf(out, "AWS4-HMAC-SHA256 Credential=%s/%s/%s/s3/aws4_request,SignedHeaders=", keys->id, day,
               signing->region);
    put_header_names(out, signing);
    buf_printf(out, ",Signature=%s", hash);
    buf_free(&text);
}
