/*
 * azure_call.c - one request of the Blob service: authorized, sent, retried, and explained if it fails.
 *
 * Every request that Cairn makes can be repeated, so none has a condition: with If-None-Match, an upload
 * whose response was lost would fail on its second try.
 */
#include "broker/shell/store/azure.h"

#include "common/crypto.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <time.h>

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

enum { SKEW_MS = 14 * 60000, DATE_TEXT = 40, HEADERS_MAX = 6 };

struct attempt {
    struct azure_client *client;
    struct s3_call *call;
    struct s3_exchange exchange;
    struct s3_keys keys; /* Of the workload identity. */
    struct buf why;
};

struct request_text {
    struct buf path, url, authorization;
    char date[DATE_TEXT];
    struct s3_pair headers[HEADERS_MAX]; /* Ascending, but for the authorization. */
    size_t header_count;
};

/* ---- sending ---- */

static void add_header(struct request_text *text, const char *name, const char *value)
{
    verify(text->header_count < HEADERS_MAX);
    if (value)
        text->headers[text->header_count++] = (struct s3_pair){name, value};
}

/* The path is signed as it is sent, and the query before it is encoded. */
static void put_shared_key(const struct azure_settings *settings, const struct s3_call *call,
                           struct request_text *text)
{
    struct buf lines = {0};
    uint8_t signature[DIGEST_MAX];

    /* Of the eleven standard headers that have a line each, Cairn sends only the length and the MD5. */
    buf_printf(&lines, "%s\n\n\n", call->method);
    if (call->body && call->body->size > 0)
        buf_printf(&lines, "%lld", (long long)call->body->size);
    buf_printf(&lines, "\n%s\n\n\n\n\n\n\n\n", call->md5 ? call->md5 : "");

    for (size_t i = 0; i < text->header_count; i++)
        if (strncmp(text->headers[i].name, "x-ms-", strlen("x-ms-")) == 0)
            buf_printf(&lines, "%s:%s\n", text->headers[i].name, text->headers[i].value);
    buf_printf(&lines, "/%s%s", settings->account, s3_text(&text->path));
    for (size_t i = 0; i < call->query_count; i++)
        if (call->query[i].value)
            buf_printf(&lines, "\n%s:%s", call->query[i].name, call->query[i].value);

    digest_with(DIGEST_SHA256, settings->key, settings->key_size, lines.data, lines.size, signature);
    buf_printf(&text->authorization, "SharedKey %s:", settings->account);
    buf_put_base64(&text->authorization, signature, digest_size(DIGEST_SHA256));
    buf_free(&lines);
}

static void put_url(const struct azure_settings *settings, const struct s3_call *call,
                    struct request_text *text)
{
    buf_printf(&text->path, "%s", settings->container_path);
    if (call->key) {
        buf_put_u8(&text->path, '/');
        s3_put_encoded(&text->path, settings->prefix, true);
        s3_put_encoded(&text->path, call->key, true);
    }

    buf_printf(&text->url, "%s%s%s", settings->origin, s3_text(&text->path), call->query_count ? "?" : "");
    s3_put_query(&text->url, call->query, call->query_count);
    if (settings->auth == AZURE_SAS)
        buf_printf(&text->url, "%c%s", call->query_count ? '&' : '?', settings->sas);
}

static void put_headers(const struct attempt *attempt, struct request_text *text)
{
    const struct azure_settings *settings = &attempt->client->settings;
    const struct s3_call *call = attempt->call;
    struct tm utc;
    strftime(text->date, sizeof text->date, "%a, %d %b %Y %H:%M:%S GMT",
             gmtime_r(&(time_t){s3_wall_ms() / 1000}, &utc));

    add_header(text, "content-md5", call->md5);
    add_header(text, "x-ms-blob-type", call->body ? "BlockBlob" : NULL);
    add_header(text, "x-ms-date", text->date);
    add_header(text, "x-ms-range", call->range);
    add_header(text, "x-ms-version", AZURE_VERSION);

    if (settings->auth == AZURE_SHARED_KEY)
        put_shared_key(settings, call, text);
    else if (settings->auth == AZURE_IDENTITY)
        buf_printf(&text->authorization, "Bearer %s", attempt->keys.token);
    add_header(text, "authorization", text->authorization.size ? s3_text(&text->authorization) : NULL);
}

static enum err send_authorized(struct attempt *attempt)
{
    const struct azure_settings *settings = &attempt->client->settings;
    const struct s3_call *call = attempt->call;
    struct request_text text = {0};
    put_url(settings, call, &text);
    put_headers(attempt, &text);

    attempt->exchange = (struct s3_exchange){.method = call->method,
                                             .url = s3_text(&text.url),
                                             .headers = text.headers,
                                             .header_count = text.header_count,
                                             .direct = settings->direct,
                                             .timeout_ms = settings->timeout_ms,
                                             .body = call->body,
                                             .parts = call->parts,
                                             .part_count = call->part_count,
                                             .ca_config = STORE_AZURE "ssl.ca.location"};
    enum err err = s3_http_run(attempt->client->http, &attempt->exchange, &attempt->why);

    buf_free(&text.path);
    buf_free(&text.url);
    buf_free(&text.authorization);
    return err;
}

/* ---- what an error means ---- */

static bool has_code(const struct attempt *attempt, const char *list)
{
    for (struct str item; list_next(&list, &item);)
        if (str_is(item, attempt->call->error.code))
            return true;
    return false;
}

/* Azurite has no code of its own for a wrong Content-MD5. */
static bool is_damaged_upload(const struct attempt *attempt)
{
    return has_code(attempt, "Md5Mismatch") ||
           (has_code(attempt, "InvalidOperation") && strstr(attempt->call->error.message, "MD5"));
}

static bool may_pass(const struct attempt *attempt)
{
    return s3_status_may_pass(attempt->exchange.status) || is_damaged_upload(attempt);
}

static bool rejects_credentials(const struct attempt *attempt)
{
    return attempt->exchange.status == 401 || has_code(attempt, "AuthenticationFailed");
}

static void put_denial(struct attempt *attempt)
{
    const struct azure_settings *settings = &attempt->client->settings;
    struct buf *why = &attempt->why;
    long long skew_ms = attempt->exchange.date_ms > 0 ? s3_wall_ms() - attempt->exchange.date_ms : 0;

    if (settings->auth != AZURE_SAS && llabs(skew_ms) >= SKEW_MS)
        buf_printf(why, "this machine's clock is %lld minutes %s the store's; run an NTP client",
                   (llabs(skew_ms) + 30000) / 60000, skew_ms > 0 ? "ahead of" : "behind");
    else if (rejects_credentials(attempt))
        buf_printf(why, "%s is wrong, has expired, or is not for the account %s", settings->source,
                   settings->account);
    else if (has_code(attempt, "KeyBasedAuthenticationNotPermitted"))
        buf_printf(why, "the account does not allow access by key; use a workload identity");
    else if (has_code(attempt, "AuthorizationFailure,AuthorizationSourceIPMismatch"))
        buf_printf(why, "access is denied; check %s, and that the account's firewall admits this machine",
                   settings->source);
    else if (settings->auth == AZURE_IDENTITY)
        buf_printf(why,
                   "access is denied; %s needs the role Storage Blob Data Contributor on the container %s",
                   settings->source, settings->container);
    else
        buf_printf(why, "access is denied; %s must allow to read, write, delete and list in the container %s",
                   settings->source, settings->container);
}

static void put_cause(struct attempt *attempt)
{
    const struct azure_settings *settings = &attempt->client->settings;
    struct buf *why = &attempt->why;
    int status = attempt->exchange.status;

    if (has_code(attempt, "ContainerNotFound,ContainerBeingDeleted"))
        buf_printf(why, "the container %s does not exist; create it, or correct %s", settings->container,
                   settings->container_key);
    else if (has_code(attempt, "BlobNotFound"))
        buf_printf(why, "the object does not exist");
    else if (status == 416)
        buf_printf(why, "the object is too short");
    else if (has_code(attempt, "AccountIsDisabled"))
        buf_printf(why, "the account %s is disabled; check its subscription", settings->account);
    else if (status == 401 || status == 403)
        put_denial(attempt);
    else if (has_code(attempt, "BlobArchived,BlobBeingRehydrated"))
        buf_printf(why, "the blob is archived; rehydrate it, and remove the lifecycle rule that archived it");
    else if (has_code(attempt, "SnapshotsPresent,LeaseIdMissing,BlobImmutableDueToPolicy,"
                               "BlobImmutableDueToLegalHold"))
        buf_printf(why, "a snapshot, lease or immutability policy protects the blob; remove that");
    else if (is_damaged_upload(attempt))
        buf_printf(why, "the upload was damaged on its way; check the network and any proxy");
    else if (may_pass(attempt))
        buf_printf(why, "the store is failing or overloaded");
    else if (status / 100 == 3)
        buf_printf(why, "redirects are not followed; check %s", settings->endpoint_key);
    else if (!*attempt->call->error.code)
        buf_printf(why, "this is no response of Azure Blob Storage; check %s", settings->endpoint_key);
    else
        buf_printf(why, "the store rejects the request; check %s", settings->endpoint_key);
}

static enum err judge_error(struct attempt *attempt)
{
    struct azure_client *client = attempt->client;
    struct s3_exchange *exchange = &attempt->exchange;
    struct s3_error *error = &attempt->call->error;
    s3_error_read(&exchange->text, error);
    if (*exchange->azure_code)
        text_join(error->code, sizeof error->code, str_of(exchange->azure_code), "");
    error->code[strspn(error->code, LETTERS "0123456789")] = '\0';

    put_cause(attempt);
    buf_printf(&attempt->why, " (HTTP %d%s%s)", exchange->status, *error->code ? " " : "", error->code);

    bool has_new_token = client->settings.auth == AZURE_IDENTITY && rejects_credentials(attempt) &&
                         s3_credentials_replace(&client->credentials, &attempt->keys);
    exchange->is_final = !may_pass(attempt) && !has_new_token;

    /* Azure also responds with 404 for a missing container, and to a caller that it does not know. */
    if (exchange->status == 404 && attempt->call->key && has_code(attempt, "BlobNotFound"))
        return ERR_MISSING;
    return exchange->status == 416 ? ERR_RANGE : ERR_IO;
}

/* ---- trying ---- */

static enum err get_credentials(struct attempt *attempt)
{
    struct azure_client *client = attempt->client;
    enum s3_source source;
    if (client->settings.auth == AZURE_IDENTITY)
        return s3_credentials_get(&client->credentials, &attempt->keys, &source, &attempt->why);
    if (client->settings.auth != AZURE_NONE)
        return OK;

    buf_printf(&attempt->why, "no credentials were found; set " STORE_AZURE "account.key or " STORE_AZURE
                              "sas.token, or AZURE_FEDERATED_TOKEN_FILE for a workload identity");
    return ERR_IO;
}

static enum err try_once(struct attempt *attempt)
{
    struct s3_call *call = attempt->call;
    struct s3_exchange *exchange = &attempt->exchange;
    attempt->why.size = 0;
    enum err err = get_credentials(attempt);
    if (err) {
        exchange->is_final = true;
        return err;
    }

    err = send_authorized(attempt);
    if (err && !exchange->is_final)
        buf_printf(&attempt->why, "; check %s and the network", attempt->client->settings.endpoint_key);
    if (!err)
        err =
            exchange->status / 100 == 2 ? call->accept(call, exchange, &attempt->why) : judge_error(attempt);

    buf_free(&exchange->text);
    return err;
}

enum err azure_call_run(struct azure_client *client, struct s3_call *call, struct buf *why)
{
    const struct azure_settings *settings = &client->settings;
    struct attempt attempt = {.client = client, .call = call};
    struct s3_retry retry = s3_retry_begin(&settings->retry);
    verify(call->accept != NULL);

    enum err err = try_once(&attempt);
    while (err && !attempt.exchange.is_final &&
           s3_retry_wait(&retry, attempt.exchange.retry_after_ms, &attempt.why))
        err = try_once(&attempt);
    if (err)
        buf_printf(why, "%s; in %s of %s%s at %s", s3_text(&attempt.why), call->action, settings->url,
                   call->key ? call->key : "", settings->origin);

    OPENSSL_cleanse(&attempt.keys, sizeof attempt.keys);
    buf_free(&attempt.why);
    return err;
}
