/* s3_shared.c - what the stores on S3 and on Azure do alike; see s3.h. */
#include "broker/shell/store/s3.h"
#include "broker/shell/store/store.h"

#include "common/crypto.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

enum { EMPTY_PAGES_MAX = 1000 };

/* ---- Content-MD5 ---- */

enum err s3_md5_load(EVP_MD **md5, struct buf *why)
{
    *md5 = EVP_MD_fetch(NULL, "MD5", "-fips");
    if (*md5)
        return OK;

    buf_printf(why, "the remote store needs MD5 for Content-MD5; activate OpenSSL's default provider");
    return ERR_UNSUPPORTED;
}

static enum err add_to_md5(void *context, const void *data, size_t size)
{
    verify(EVP_DigestUpdate(context, data, size) == 1);
    return OK;
}

/* One pass checks the CRC and computes the MD5, so the store accepts only bytes that have this CRC. */
enum err s3_put_md5(struct buf *out, const EVP_MD *md5, const struct store_body *body, struct buf *why)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned size;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    mem_require(context && EVP_DigestInit_ex(context, md5, NULL) == 1);

    enum err err = store_body_scan(body, add_to_md5, context, why);
    verify(EVP_DigestFinal_ex(context, digest, &size) == 1);
    EVP_MD_CTX_free(context);

    buf_put_base64(out, digest, size);
    return err;
}

/* ---- downloads ---- */

static enum err accept_download(struct s3_call *call, struct s3_exchange *exchange, struct buf *why)
{
    const struct s3_download *download = container_of(call, struct s3_download, call);
    long long end = download->pos + exchange->received;
    char range[sizeof exchange->content_range];
    int size = snprintf(range, sizeof range, "bytes %lld-%lld/", download->pos, end - 1);
    bool is_range = exchange->status == 206 && strncmp(exchange->content_range, range, (size_t)size) == 0;
    bool is_whole = exchange->status == 200 && download->pos == 0;
    if ((is_range || is_whole) && !exchange->too_long && exchange->received == download->size)
        return OK;
    if (!exchange->too_long &&
        (is_whole || (is_range && strtoll(exchange->content_range + size, NULL, 10) == end))) {
        buf_printf(why, "the object is too short: it has no byte %lld", end);
        exchange->is_final = true;
        return ERR_RANGE;
    }
    buf_printf(why, "the store or a proxy did not respond with the range %s (HTTP %d, Content-Range '%s')",
               call->range, exchange->status, exchange->content_range);
    return ERR_IO;
}

bool s3_download_init(struct s3_download *download, const char *key, int64_t pos, const struct iovec *parts,
                      int count)
{
    *download = (struct s3_download){.call = {.method = "GET",
                                              .key = key,
                                              .range = download->range,
                                              .parts = parts,
                                              .part_count = count,
                                              .accept = accept_download},
                                     .pos = pos};
    for (int i = 0; i < count; i++)
        download->size += (long long)parts[i].iov_len;

    snprintf(download->range, sizeof download->range, "bytes=%lld-%lld", download->pos,
             download->pos + download->size - 1);
    return download->size > 0;
}

/* ---- lists ---- */

/* Objects that Cairn cannot have written, such as a console's folder markers, are left out. */
enum err s3_listing_report(struct s3_listing *listing, const struct store_object *object, struct buf *why)
{
    if (strncmp(object->key, s3_text(&listing->prefix), listing->prefix.size) != 0 ||
        strcmp(object->key, s3_text(&listing->after)) <= 0)
        return OK;

    const char *key = object->key + listing->root_size;
    if (!*key || key[strspn(key, STORE_KEY_CHARACTERS)] || strlen(key) >= STORE_KEY_MAX ||
        text_ends_with(key, "/"))
        return OK;
    if (strcmp(key, s3_text(&listing->last)) <= 0) {
        buf_printf(why, "%s does not list its keys in ascending order, which Cairn needs", listing->url);
        return ERR_IO;
    }

    listing->last.size = 0;
    buf_printf(&listing->last, "%s", key);
    listing->empty_pages = 0;
    listing->ended = !listing->each(listing->context, &(struct store_object){key, object->size});
    return OK;
}

enum err s3_listing_continue(struct s3_listing *listing, struct buf *why)
{
    if (listing->empty_pages++ < EMPTY_PAGES_MAX)
        return OK;

    buf_printf(why, "the list of %s does not end: %d pages had no new key", listing->url, EMPTY_PAGES_MAX);
    return ERR_IO;
}

void s3_listing_free(struct s3_listing *listing)
{
    buf_free(&listing->prefix);
    buf_free(&listing->after);
    buf_free(&listing->last);
}
