/*
 * s3_credentials.c - the keys that sign S3 requests: where they come from, and when they are renewed.
 *
 * The first source that is configured is used. If it fails, no later one takes its place: the broker would
 * act as another identity. One thread renews, halfway to the expiry; the others go on with the old keys, and
 * wait only if there are none. Files are read again each time.
 */
#define _GNU_SOURCE
#include "broker/shell/store/s3.h"

#include "common/date.h"
#include "common/minmax.h"
#include "common/properties.h"

#include <jansson.h>
#include <openssl/crypto.h>
#include <time.h>

enum {
    AGAIN_MS = 1000,   /* Between two tries, at least. */
    REREAD_MS = 60000, /* Of keys without an expiry. */
    RENEW_MS_MAX = 3600000,
    FAILED_MS = 10000, /* After a renewal failed, while the old keys are valid. */
    PREFIX_BYTES = 16, /* Of a token, by which an echo of it is recognised. */
};

struct fetch {
    const struct s3_settings *settings;
    struct s3_http *http;
    struct arena arena;
    const char *id, *secret, *token, *expiration;
    struct buf *why;
};

const char *s3_source_name(enum s3_source source)
{
    static const char *const names[S3_SOURCES] = {"the broker's configs", "AWS_ACCESS_KEY_ID",
                                                  "the AWS profile",      "the web identity",
                                                  "the container's role", "the instance's role"};
    return names[source];
}

static enum err fail(const struct fetch *fetch, const char *problem)
{
    buf_printf(fetch->why, "%s", problem);
    return ERR_INVALID;
}

static const char *keep(struct fetch *fetch, const char *text)
{
    return text && *text ? arena_str(&fetch->arena, str_of(text)).data : NULL;
}

/* It goes into a header line. */
static bool is_one_line(const char *text)
{
    for (; *text; text++)
        if (*text < ' ' || *text > '~')
            return false;
    return true;
}

/* ---- sources that need no request. ERR_MISSING: the source is not configured ---- */

static enum err from_settings(struct fetch *fetch)
{
    fetch->id = fetch->settings->id;
    fetch->secret = fetch->settings->secret;
    fetch->token = fetch->settings->token;
    return fetch->id ? OK : ERR_MISSING;
}

static enum err from_environment(struct fetch *fetch)
{
    fetch->id = s3_variable("AWS_ACCESS_KEY_ID");
    fetch->secret = s3_variable("AWS_SECRET_ACCESS_KEY");
    fetch->token = s3_variable("AWS_SESSION_TOKEN");
    if (!fetch->id != !fetch->secret)
        return fail(fetch, "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    return fetch->id ? OK : ERR_MISSING;
}

/* ---- sources over HTTP ---- */

/* On success the body of a 200 response is in exchange->text. `secret` is what the request has to hide. */
static enum err request(struct fetch *fetch, struct s3_exchange *exchange, const char *secret)
{
    char prefix[PREFIX_BYTES + 1];
    struct s3_error error;
    struct s3_url url;
    size_t before = fetch->why->size;
    if (!s3_url_parse(exchange->url, &url))
        return fail(fetch, "its URL is not valid");
    exchange->timeout_ms = fetch->settings->timeout_ms / 2;
    exchange->direct |= s3_url_is_loopback(&url);
    buf_printf(fetch->why, "the request to %s failed: ", url.authority);
    enum err err = s3_retry_token_request(fetch->http, &fetch->settings->retry, exchange, fetch->why);
    if (!err && exchange->status == 200 && !exchange->too_long) {
        fetch->why->size = before;
        return OK;
    }
    if (err)
        return err;
    s3_error_read(&exchange->text, &error);
    text_join(prefix, sizeof prefix, str_of(secret), "");
    buf_printf(fetch->why, "HTTP %d%s%s", exchange->status, *error.code ? " " : "", error.code);
    if (*error.message && !(*prefix && strstr(error.message, prefix)))
        buf_printf(fetch->why, ": %s", error.message);
    return ERR_IO;
}

static void take_sts_field(void *context, const char *path, const char *text)
{
    struct fetch *fetch = context;
    if (text_ends_with(path, "/Credentials/AccessKeyId"))
        fetch->id = keep(fetch, text);
    else if (text_ends_with(path, "/Credentials/SecretAccessKey"))
        fetch->secret = keep(fetch, text);
    else if (text_ends_with(path, "/Credentials/SessionToken"))
        fetch->token = keep(fetch, text);
    else if (text_ends_with(path, "/Credentials/Expiration"))
        fetch->expiration = keep(fetch, text);
}

static enum err assume_role(struct fetch *fetch, const char *role, const char *token_file,
                            const char *session)
{
    struct str token;
    struct buf form = {0};
    if (s3_read_file(token_file, &fetch->arena, &token, fetch->why))
        return ERR_IO;
    if (token.size == 0)
        return fail(fetch, "its token file is empty");
    const struct s3_pair fields[] = {{"Action", "AssumeRoleWithWebIdentity"},
                                     {"RoleArn", role},
                                     {"RoleSessionName", session ? session : "cairn"},
                                     {"Version", "2011-06-15"},
                                     {"WebIdentityToken", token.data}};
    s3_put_query(&form, fields, countof(fields));
    struct store_body body = s3_body_of(&form);
    struct s3_exchange exchange = {.method = "POST",
                                   .url = fetch->settings->sts_url,
                                   .headers =
                                       &(struct s3_pair){"content-type", "application/x-www-form-urlencoded"},
                                   .header_count = 1,
                                   .body = &body};
    enum err err = request(fetch, &exchange, token.data);
    if (!err && !s3_xml_read(&exchange.text, take_sts_field, fetch))
        err = fail(fetch, "the response of STS is not XML");
    buf_free(&exchange.text);
    buf_free(&form);
    return err;
}

static enum err from_profile(struct fetch *fetch)
{
    struct s3_profile profile;
    enum err err = s3_profile_read(&fetch->arena, &profile, fetch->why);
    if (err)
        return err;
    if (profile.role_arn && profile.token_file)
        return assume_role(fetch, profile.role_arn, profile.token_file, profile.session_name);
    if (profile.role_arn || (profile.unsupported && !profile.id)) {
        buf_printf(fetch->why,
                   "profile %s uses %s, which is not supported; use keys or web_identity_token_file",
                   profile.name, profile.unsupported ? profile.unsupported : "role_arn");
        return ERR_INVALID;
    }
    fetch->id = profile.id;
    fetch->secret = profile.secret;
    fetch->token = profile.token;
    if (!fetch->id != !fetch->secret)
        return fail(fetch, "it needs both aws_access_key_id and aws_secret_access_key");
    return fetch->id ? OK : ERR_MISSING;
}

static enum err from_web_identity(struct fetch *fetch)
{
    const char *token_file = s3_variable("AWS_WEB_IDENTITY_TOKEN_FILE"), *role = s3_variable("AWS_ROLE_ARN");
    if (!token_file)
        return ERR_MISSING;
    if (!role)
        return fail(fetch, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    return assume_role(fetch, role, token_file, s3_variable("AWS_ROLE_SESSION_NAME"));
}

/* A request to an agent on this machine, with at most one header. */
static enum err ask_agent(struct fetch *fetch, const char *method, const char *url, struct s3_pair header,
                          const char **text)
{
    const struct store_body empty = {.data = ""};
    struct s3_exchange exchange = {.method = method,
                                   .url = url,
                                   .headers = &header,
                                   .header_count = header.value != NULL,
                                   .direct = true,
                                   .body = strcmp(method, "PUT") == 0 ? &empty : NULL};
    if (header.value && !is_one_line(header.value))
        return fail(fetch, "its authorization token is not one line of ASCII");
    enum err err = request(fetch, &exchange, header.value);
    *text = arena_str(&fetch->arena, str_of(s3_text(&exchange.text))).data;
    buf_free(&exchange.text);
    return err;
}

static enum err ask_agent_for_keys(struct fetch *fetch, const char *url, struct s3_pair header)
{
    const char *text;
    enum err err = ask_agent(fetch, "GET", url, header, &text);
    if (err)
        return err;
    json_t *object = json_loads(text, 0, NULL);
    fetch->id = keep(fetch, json_string_value(json_object_get(object, "AccessKeyId")));
    fetch->secret = keep(fetch, json_string_value(json_object_get(object, "SecretAccessKey")));
    fetch->token = keep(fetch, json_string_value(json_object_get(object, "Token")));
    fetch->expiration = keep(fetch, json_string_value(json_object_get(object, "Expiration")));
    json_decref(object);
    return OK;
}

static enum err from_container(struct fetch *fetch)
{
    const char *relative = s3_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *full = s3_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *token_file = s3_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    struct str token = str_of(s3_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"));
    struct s3_url url;
    if (relative)
        full = arena_printf(&fetch->arena, "http://169.254.170.2%s", relative).data;
    if (!full)
        return ERR_MISSING;
    if (!s3_url_parse(full, &url) || !s3_url_suits_container(&url))
        return fail(fetch, "its URI must use https, or name this machine or the agent of ECS or EKS");
    if (token_file && s3_read_file(token_file, &fetch->arena, &token, fetch->why))
        return ERR_IO;
    return ask_agent_for_keys(fetch, s3_url_print(&url, &fetch->arena),
                              (struct s3_pair){"authorization", token.data});
}

/* IMDSv2 only. */
static enum err from_instance(struct fetch *fetch)
{
    const char *base = fetch->settings->instance_url, *role;
    struct s3_pair session = {"x-aws-ec2-metadata-token", NULL};
    struct buf url = {0};
    enum err err = ask_agent(fetch, "PUT", arena_printf(&fetch->arena, "%s/latest/api/token", base).data,
                             (struct s3_pair){"x-aws-ec2-metadata-token-ttl-seconds", "60"}, &session.value);
    buf_printf(&url, "%s/latest/meta-data/iam/security-credentials/", base);
    if (!err)
        err = ask_agent(fetch, "GET", s3_text(&url), session, &role);
    if (!err) {
        buf_put(&url, role, strcspn(role, "\r\n"));
        err = ask_agent_for_keys(fetch, s3_text(&url), session);
    }
    buf_free(&url);
    return err;
}

/* ---- the chain ---- */

/* Without outer white space: a Kubernetes secret often ends with a newline. */
static bool copy_key(char *out, size_t room, const char *text)
{
    text = text ? text + strspn(text, " \t\r\n") : "";
    size_t size = strlen(text);
    while (size && (uint8_t)text[size - 1] <= ' ')
        size--;
    return text_join(out, room, (struct str){text, (int32_t)size}, "") == size && is_one_line(out);
}

static enum err take_keys(const struct fetch *fetch, struct s3_keys *keys, int64_t *expire_ms)
{
    struct date expiry = {.ms = INT64_MAX};
    if (!fetch->id || !fetch->secret)
        return fail(fetch, "the response has no AccessKeyId and SecretAccessKey");
    if (!copy_key(keys->id, sizeof keys->id, fetch->id) ||
        !copy_key(keys->secret, sizeof keys->secret, fetch->secret) ||
        !copy_key(keys->token, sizeof keys->token, fetch->token))
        return fail(fetch, "a key or token is too long, or has a character that is not printable ASCII");
    if (fetch->expiration && date_parse(properties_trim(str_of(fetch->expiration)), &expiry) != DATE_OK)
        return fail(fetch, "the Expiration in the response is not a time");
    *expire_ms = expiry.ms;
    return OK;
}

static enum err fetch_keys(const struct s3_credentials *credentials, struct s3_keys *keys,
                           enum s3_source *source, int64_t *expire_ms, struct buf *why)
{
    static enum err (*const sources[S3_SOURCES])(struct fetch *) = {
        from_settings, from_environment, from_profile, from_web_identity, from_container, from_instance};
    enum err err = ERR_MISSING;
    for (int i = 0; i < S3_SOURCES && err == ERR_MISSING; i++) {
        struct fetch fetch = {.settings = credentials->settings, .http = credentials->http, .why = why};
        *source = (enum s3_source)i;
        why->size = 0;
        buf_printf(why, "cannot get credentials from %s: ", s3_source_name(*source));
        err = credentials->settings->sources[i] ? sources[i](&fetch) : ERR_MISSING;
        err = err ? err : take_keys(&fetch, keys, expire_ms);
        arena_free(&fetch.arena);
    }
    why->size = err && err != ERR_MISSING ? why->size : 0;
    if (err == ERR_MISSING)
        buf_printf(why,
                   "no credentials were found; set " STORE_S3 "access.key.id and " STORE_S3
                   "secret.access.key, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For the role of an "
                   "EC2 instance, set " STORE_S3 "instance.metadata.enable=true");
    return err;
}

/* Called with the lock, which it releases meanwhile. */
static void renew(struct s3_credentials *credentials)
{
    struct s3_keys *keys = mem_zalloc(sizeof *keys);
    struct buf problem = {0};
    enum s3_source source;
    int64_t expire_ms = 0;
    credentials->renewing = true;
    pthread_mutex_unlock(&credentials->lock);
    enum err err = credentials->fetch(credentials, keys, &source, &expire_ms, &problem);
    int64_t now = s3_wall_ms(), wait_ms = expire_ms == INT64_MAX ? REREAD_MS : (expire_ms - now) / 2;
    pthread_mutex_lock(&credentials->lock);
    if (!err) {
        credentials->keys = *keys;
        credentials->source = source;
        credentials->expire_ms = expire_ms;
    }
    credentials->renew_ms = now + (err ? FAILED_MS : min_of(wait_ms, RENEW_MS_MAX));
    credentials->tried_ms = s3_now_ms();
    buf_free(&credentials->problem);
    credentials->problem = problem;
    credentials->renewing = false;
    pthread_cond_broadcast(&credentials->renewed);
    OPENSSL_cleanse(keys, sizeof *keys);
    mem_free(keys);
}

/* Keys that the source still gives out are tried even if this machine's clock says that they have expired. */
static bool is_usable(const struct s3_credentials *credentials)
{
    return *credentials->keys.id && (s3_wall_ms() < credentials->expire_ms || !credentials->problem.size);
}

static bool may_renew(const struct s3_credentials *credentials)
{
    return !credentials->renewing && s3_now_ms() - credentials->tried_ms >= AGAIN_MS;
}

enum err s3_credentials_get(struct s3_credentials *credentials, struct s3_keys *keys, enum s3_source *source,
                            struct buf *why)
{
    pthread_mutex_lock(&credentials->lock);
    if (may_renew(credentials) && (s3_wall_ms() >= credentials->renew_ms || !is_usable(credentials)))
        renew(credentials);
    while (credentials->renewing && !is_usable(credentials))
        pthread_cond_wait(&credentials->renewed, &credentials->lock);
    bool usable = is_usable(credentials);
    *keys = credentials->keys;
    *source = credentials->source;
    if (!usable)
        buf_put(why, credentials->problem.data, credentials->problem.size);
    pthread_mutex_unlock(&credentials->lock);
    return usable ? OK : ERR_IO;
}

bool s3_credentials_replace(struct s3_credentials *credentials, const struct s3_keys *rejected)
{
    pthread_mutex_lock(&credentials->lock);
    if (may_renew(credentials) && memcmp(&credentials->keys, rejected, sizeof *rejected) == 0)
        renew(credentials);
    while (credentials->renewing)
        pthread_cond_wait(&credentials->renewed, &credentials->lock);
    bool differ = memcmp(&credentials->keys, rejected, sizeof *rejected) != 0;
    pthread_mutex_unlock(&credentials->lock);
    return differ;
}

void s3_credentials_init(struct s3_credentials *credentials, const struct s3_settings *settings,
                         struct s3_http *http)
{
    *credentials = (struct s3_credentials){
        .fetch = fetch_keys, .settings = settings, .http = http, .tried_ms = s3_now_ms() - AGAIN_MS};
    pthread_mutex_init(&credentials->lock, NULL);
    pthread_cond_init(&credentials->renewed, NULL);
}

void s3_credentials_free(struct s3_credentials *credentials)
{
    OPENSSL_cleanse(&credentials->keys, sizeof credentials->keys);
    buf_free(&credentials->problem);
    pthread_mutex_destroy(&credentials->lock);
    pthread_cond_destroy(&credentials->renewed);
}
