/*
 * s3_call.c - one S3 request: signed, sent, retried, and explained if it fails; see s3.h.
 *
 * Every request that Cairn makes can be repeated.
 */
#include "broker/shell/store/s3.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <time.h>

enum { SKEW_MS = 14 * 60000, ECHO_BYTES = 16 };

struct attempt {
    struct s3_client *client;
    struct s3_call *call;
    struct s3_exchange exchange;
    struct s3_keys keys;
    enum s3_source source;
    struct buf why;
};

bool s3_code_may_pass(const char *code)
{
    return list_has("InternalError,SlowDown,ServiceUnavailable,RequestTimeout,OperationAborted,"
                    "ConditionalRequestConflict,BadDigest,IncompleteBody,XAmzContentSHA256Mismatch,"
                    "XAmzContentChecksumMismatch",
                    str_of(code));
}

/* ---- sending ---- */

static size_t drop_unset(struct s3_pair *headers, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (headers[i].value)
            headers[kept++] = headers[i];
    return kept;
}

static void put_path(const struct s3_settings *settings, const char *key, struct buf *path)
{
    buf_printf(path, "%s%s", settings->bucket_path, key || !*settings->bucket_path ? "/" : "");
    s3_put_encoded(path, key ? settings->prefix : "", true);
    s3_put_encoded(path, key ? key : "", true);
}

/* A segment's bytes are covered by a signed checksum, which saves hashing them twice. */
static enum err send_signed(struct attempt *attempt)
{
    const struct s3_settings *settings = &attempt->client->settings;
    const struct s3_call *call = attempt->call;
    struct buf path = {0}, query = {0}, url = {0}, authorization = {0};
    char date[S3_DATE_TEXT], hash[S3_HASH_TEXT] = "UNSIGNED-PAYLOAD";
    struct tm utc;
    strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&(time_t){s3_wall_ms() / 1000}, &utc));
    if (!call->body || call->body->data)
        s3_hash(call->body ? call->body->data : "", call->body ? (size_t)call->body->size : 0, hash);
    struct s3_pair headers[] = {{"content-md5", call->md5},
                                {"content-type", call->content_type},
                                {"host", settings->host},
                                {"range", call->range},
                                {"x-amz-checksum-crc32c", call->crc32c},
                                {"x-amz-content-sha256", hash},
                                {"x-amz-date", date},
                                {"x-amz-security-token", *attempt->keys.token ? attempt->keys.token : NULL},
                                {"x-amz-storage-class", call->storage_class},
                                {"authorization", NULL}};
    size_t count = drop_unset(headers, countof(headers));
    put_path(settings, call->key, &path);
    s3_put_query(&query, call->query, call->query_count);
    const struct s3_signing signing = {call->method, s3_text(&path), s3_text(&query), headers, count,
                                       hash,         date,           settings->region};
    s3_put_authorization(&authorization, &signing, &attempt->keys);
    headers[count++] = (struct s3_pair){"authorization", s3_text(&authorization)};
    buf_printf(&url, "%s%s%s%s", settings->origin, signing.path, query.size ? "?" : "", signing.query);
    attempt->exchange = (struct s3_exchange){.method = call->method,
                                             .url = s3_text(&url),
                                             .headers = headers,
                                             .header_count = count,
                                             .direct = settings->direct,
                                             .timeout_ms = settings->timeout_ms,
                                             .body = call->body,
                                             .parts = call->parts,
                                             .part_count = call->part_count};
    enum err err = s3_http_run(attempt->client->http, &attempt->exchange, &attempt->why);
    buf_free(&path);
    buf_free(&query);
    buf_free(&url);
    buf_free(&authorization);
    return err;
}

/* ---- what an error means ---- */

static bool echoes(const char *message, const char *secret)
{
    char start[ECHO_BYTES + 1];
    return text_join(start, sizeof start, str_of(secret), "") && strstr(message, start);
}

static bool rejects_keys(const char *code)
{
    return list_has("InvalidAccessKeyId,SignatureDoesNotMatch,ExpiredToken,InvalidToken,"
                    "TokenRefreshRequired,InvalidSecurity,Unauthorized",
                    str_of(code));
}

static const char *permission_of(const struct s3_call *call)
{
    return strcmp(call->method, "PUT") == 0   ? "s3:PutObject"
           : strcmp(call->method, "GET") != 0 ? "s3:DeleteObject"
           : call->key                        ? "s3:GetObject and s3:ListBucket"
                                              : "s3:ListBucket";
}

/* Stores differ in their codes for a wrong clock or region, so the headers count too. */
static bool put_clock_or_region(struct attempt *attempt)
{
    const struct s3_settings *settings = &attempt->client->settings;
    const struct s3_exchange *exchange = &attempt->exchange;
    const struct s3_error *error = &attempt->call->error;
    const char *region = *exchange->region ? exchange->region : error->region;
    long long skew_ms = exchange->date_ms > 0 ? s3_wall_ms() - exchange->date_ms : 0;
    bool rejected = exchange->status == 400 || exchange->status == 401 || exchange->status == 403;
    bool misplaced = list_has("AuthorizationHeaderMalformed,PermanentRedirect,InvalidRegion,"
                              "InvalidRegionName,IllegalLocationConstraintException",
                              str_of(error->code));
    if (rejected && llabs(skew_ms) >= SKEW_MS)
        buf_printf(&attempt->why, "this machine's clock is %lld minutes %s the store's; run an NTP client",
                   (llabs(skew_ms) + 30000) / 60000, skew_ms > 0 ? "ahead of" : "behind");
    else if (strcmp(error->code, "RequestTimeTooSkewed") == 0)
        buf_printf(&attempt->why,
                   "this machine's clock differs too much from the store's; run an NTP client");
    else if ((rejected || exchange->status / 100 == 3) && *region && strcmp(region, settings->region) != 0)
        buf_printf(&attempt->why, "the bucket is in region %s, not %s; set %s=%s", region, settings->region,
                   settings->region_key, region);
    else if (misplaced)
        buf_printf(&attempt->why, "the region %s may be wrong; check %s", settings->region,
                   settings->region_key);
    else
        return false;
    return true;
}

static void put_cause(struct attempt *attempt)
{
    const struct s3_settings *settings = &attempt->client->settings;
    const char *code = attempt->call->error.code, *source = s3_source_name(attempt->source);
    struct buf *why = &attempt->why;
    int status = attempt->exchange.status;
    if (put_clock_or_region(attempt))
        return;
    if (list_has("NoSuchBucket,InvalidBucketName", str_of(code)))
        buf_printf(why, "the bucket %s does not exist; create it, or correct %s", settings->bucket,
                   settings->bucket_key);
    else if (strcmp(code, "NoSuchKey") == 0)
        buf_printf(why, "the object does not exist");
    else if (status == 416)
        buf_printf(why, "the object is too short");
    else if (strcmp(code, "InvalidAccessKeyId") == 0)
        buf_printf(why, "the store does not know the access key id from %s", source);
    else if (strcmp(code, "SignatureDoesNotMatch") == 0)
        buf_printf(why, "the secret access key from %s is wrong, or a proxy changes the request", source);
    else if (rejects_keys(code))
        buf_printf(why, "the credentials from %s have expired or are not valid", source);
    else if (strcmp(code, "InvalidObjectState") == 0)
        buf_printf(why, "the object is archived; restore it, and remove the lifecycle rule that archived it");
    else if (status == 401 || status == 403)
        buf_printf(why, "access is denied; the key from %s needs %s on the bucket %s", source,
                   permission_of(attempt->call), settings->bucket);
    else if (status / 100 == 3)
        buf_printf(why, "redirects are not followed; check %s and %s", settings->endpoint_key,
                   settings->region_key);
    else if (status == 429 || status >= 500 || s3_code_may_pass(code))
        buf_printf(why, "the store is failing or overloaded");
    else if (!*code)
        buf_printf(why, "this is no S3 response; check %s", settings->endpoint_key);
    else
        buf_printf(why, "the store rejects the request");
}

static enum err judge_error(struct attempt *attempt)
{
    struct s3_exchange *exchange = &attempt->exchange;
    const struct s3_error *error = &attempt->call->error;
    const struct s3_keys *keys = &attempt->keys;
    int status = exchange->status;
    put_cause(attempt);
    buf_printf(&attempt->why, " (HTTP %d%s%s", status, *error->code ? " " : "", error->code);
    if (*error->message && !echoes(error->message, keys->id) && !echoes(error->message, keys->secret) &&
        !echoes(error->message, keys->token))
        buf_printf(&attempt->why, ": %s", error->message);
    buf_put_u8(&attempt->why, ')');
    bool may_pass =
        s3_status_may_pass(status) || s3_code_may_pass(error->code) ||
        (rejects_keys(error->code) && s3_credentials_replace(&attempt->client->credentials, keys));
    exchange->is_final = !may_pass;
    return strcmp(error->code, "NoSuchKey") == 0 ? ERR_MISSING : status == 416 ? ERR_RANGE : ERR_IO;
}

/* ---- trying ---- */

static enum err try_once(struct attempt *attempt)
{
    struct s3_call *call = attempt->call;
    struct s3_exchange *exchange = &attempt->exchange;
    attempt->why.size = 0;
    call->status = 0;
    call->error = (struct s3_error){0};
    enum err err =
        s3_credentials_get(&attempt->client->credentials, &attempt->keys, &attempt->source, &attempt->why);
    if (err) {
        exchange->is_final = true;
        return err;
    }
    err = send_signed(attempt);
    call->status = exchange->status;
    if (err && !exchange->is_final)
        buf_printf(&attempt->why, "; check %s and the network", attempt->client->settings.endpoint_key);
    if (!err)
        s3_error_read(&exchange->text, &call->error); /* Also a 200 can have one. */
    if (!err && (exchange->status / 100 != 2 || *call->error.code))
        err = judge_error(attempt);
    else if (!err && call->accept)
        err = call->accept(call, exchange, &attempt->why);
    buf_free(&exchange->text);
    return err;
}

enum err s3_call_run(struct s3_client *client, struct s3_call *call, struct buf *why)
{
    const struct s3_settings *settings = &client->settings;
    struct attempt attempt = {.client = client, .call = call};
    struct s3_retry retry = s3_retry_begin(&settings->retry);
    enum err err = try_once(&attempt);
    while (err && !attempt.exchange.is_final && !call->is_tried_once &&
           s3_retry_wait(&retry, attempt.exchange.retry_after_ms, &attempt.why))
        err = try_once(&attempt);
    if (err)
        buf_printf(why, "%s; in %s of s3://%s/%s%s at %s", s3_text(&attempt.why), call->action,
                   settings->bucket, settings->prefix, call->key ? call->key : "", settings->origin);
    OPENSSL_cleanse(&attempt.keys, sizeof attempt.keys);
    buf_free(&attempt.why);
    return err;
}
