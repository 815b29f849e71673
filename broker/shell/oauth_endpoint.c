/*
 * oauth_endpoint.c - common/oauth.h, with the libcurl client of curl.c.
 *
 * libcurl is loaded when an http or https endpoint is opened. It gets certificates and keys as PEM text,
 * because it may use another OpenSSL than this binary, and cannot read Java's stores.
 */
#include "broker/shell/oauth_endpoint.h"

#include "broker/shell/curl.h"
#include "broker/shell/lookup.h"
#include "broker/shell/tls_parts.h"
#include "common/java_options.h"

#include <ctype.h>
#include <openssl/pem.h>

extern char **environ;

struct oauth_endpoint {
    char *path; /* Of a file. Then the rest is not used. */
    char *url, *token_path;
    struct s3_http *http;
    bool omits_accept;
    int64_t connect_timeout_ms, read_timeout_ms;
    struct s3_tls tls;
};

static void close_endpoint(struct oauth_endpoint *endpoint)
{
    if (endpoint->http)
        s3_http_close(endpoint->http);
    buf_free(&endpoint->tls.trusted);
    buf_free(&endpoint->tls.chain);
    buf_free(&endpoint->tls.key);
    mem_free(endpoint->path);
    mem_free(endpoint->url);
    mem_free(endpoint->token_path);
    mem_free(endpoint);
}

/* Either may be NULL. */
static void put_pem(struct buf *out, X509 *certificate, EVP_PKEY *key)
{
    BIO *bio = BIO_new(BIO_s_mem());
    char *text = NULL;
    mem_require(bio && (!certificate || PEM_write_bio_X509(bio, certificate)) &&
                (!key || PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL)));
    long size = BIO_get_mem_data(bio, &text);
    buf_put(out, text, (size_t)size);
    BIO_free(bio);
}

static void export_stores(SSL_CTX *context, bool has_truststore, struct s3_tls *out)
{
    STACK_OF(X509) *issuers = NULL;
    STACK_OF(X509) *trusted =
        has_truststore ? X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context)) : NULL;
    mem_require(trusted || !has_truststore);
    for (int i = 0; i < sk_X509_num(trusted); i++)
        put_pem(&out->trusted, sk_X509_value(trusted, i), NULL);
    sk_X509_pop_free(trusted, X509_free);
    if (!SSL_CTX_get0_certificate(context))
        return;
    put_pem(&out->key, NULL, SSL_CTX_get0_privatekey(context));
    put_pem(&out->chain, SSL_CTX_get0_certificate(context), NULL);
    SSL_CTX_get0_chain_certs(context, &issuers);
    for (int i = 0; i < sk_X509_num(issuers); i++)
        put_pem(&out->chain, sk_X509_value(issuers, i), NULL);
}

static enum err read_stores(const struct oauth_endpoint_settings *settings, struct s3_tls *out,
                            struct buf *why)
{
    const struct map *options = settings->options;
    struct config config = {0};
    struct tls *tls = NULL;
    struct str name;
    const char *value;
    enum err err = OK;
    for (size_t at = 0; !err && options && map_next_key(options, &at, &name, &value);)
        if (oauth_option_is_store(name))
            err = config_set(&config, name, str_of(value), why);
    if (!err)
        err = tls_open(&config, NULL, TLS_CLIENT, &(struct tls_owner){0}, &tls, why);
    if (tls)
        export_stores(tls->context, tls->has_truststore, out);
    if (err && config.values.count > 0)
        buf_printf(why, " (%s)",
                   settings->is_oidc ? "with the prefix admin.oidc." : "an option in sasl.jaas.config");
    tls_free(tls);
    config_free(&config);
    return err;
}

static enum err open_file(const char *url, struct oauth_endpoint *endpoint, struct buf *why)
{
    const char *path = url + strlen("file:");
    if (strncmp(path, "///", 3) == 0)
        path += 2;
    if (path[0] != '/' || path[1] == '/') {
        buf_printf(why, "a file URL needs an absolute path, as in file:///etc/cairn/NAME");
        return ERR_INVALID;
    }
    endpoint->path = mem_copy_str(str_of(path));
    return OK;
}

static const char *ca_config_of(const struct oauth_endpoint_settings *settings)
{
    if (settings->is_oidc)
        return "admin.oidc.ssl.truststore.location";
    return settings->is_strimzi ? "the option oauth.ssl.truststore.location of sasl.jaas.config"
                                : "the option ssl.truststore.location of sasl.jaas.config";
}

static enum err open_http(const struct oauth_endpoint_settings *settings, struct oauth_endpoint *endpoint,
                          struct buf *why)
{
    struct s3_url url;
    bool has_scheme = strncasecmp(settings->url, "http://", strlen("http://")) == 0 ||
                      strncasecmp(settings->url, "https://", strlen("https://")) == 0;
    if (!has_scheme || !s3_url_parse(settings->url, &url)) {
        buf_printf(why,
                   "it must be https://HOST/PATH, http://HOST/PATH or file:///PATH, without a user name");
        return ERR_INVALID;
    }
    endpoint->url = mem_copy_str(str_of(settings->url));
    endpoint->connect_timeout_ms = settings->connect_timeout_ms;
    endpoint->read_timeout_ms = settings->read_timeout_ms;
    endpoint->token_path = mem_copy_str(str_of(settings->token_path));
    endpoint->omits_accept = settings->omits_accept;
    endpoint->tls.accepts_any_host = settings->accepts_any_host;
    endpoint->tls.ca_config = ca_config_of(settings);
    enum err err = url.tls ? read_stores(settings, &endpoint->tls, why) : OK;
    if (err && settings->is_strimzi)
        buf_printf(why, "; Strimzi's validator reads oauth.ssl.truststore.location, .type and .password");
    if (!err)
        err = s3_http_load(settings->is_oidc ? "single sign-on" : "OAUTHBEARER", why);
    return err ? err : s3_http_open_with(&endpoint->tls, &endpoint->http, why);
}

/* Reads a bearer token, and makes the header Authorization of it. */
static enum err read_token(const char *path, struct arena *arena, const char **header, struct buf *why)
{
    struct str token;
    enum err err = s3_read_file(path, arena, &token, why);

    if (!err && (str_empty(token) || strcspn(token.data, " \t\r\n") != (size_t)token.size)) {
        buf_printf(why, "%s must hold one bearer token", path);
        err = ERR_INVALID;
    }

    if (err)
        buf_printf(why, " (oauth.server.bearer.token.location)");
    else
        *header = arena_printf(arena, "Bearer %s", token.data).data;
    return err;
}

static enum err check_token(const char *path, struct buf *why)
{
    struct arena arena = {0};
    const char *header;
    enum err err = read_token(path, &arena, &header, why);

    arena_free(&arena);
    return err;
}

static enum err open_endpoint(struct env *env, const struct oauth_endpoint_settings *settings,
                              struct oauth_endpoint **out, struct buf *why)
{
    struct oauth_endpoint *endpoint = mem_zalloc(sizeof *endpoint);
    enum err err = oauth_url_is_file(settings->url) ? open_file(settings->url, endpoint, why)
                                                    : open_http(settings, endpoint, why);
    (void)env;
    if (!err && settings->token_path)
        err = check_token(settings->token_path, why);
    if (err)
        close_endpoint(endpoint);
    *out = err ? NULL : endpoint;
    return err;
}

static enum err read_file(const char *path, struct oauth_request *request, struct buf *why)
{
    struct arena arena = {0};
    struct str text;
    enum err err = s3_read_file(path, &arena, &text, why);
    if (!err && text.size > 0)
        buf_put(&request->body, text.data, (size_t)text.size);
    request->status = err ? 0 : 200;
    request->is_final = err != OK;
    arena_free(&arena);
    return err;
}

static enum err run_http(struct oauth_endpoint *endpoint, struct oauth_request *request,
                         const char *authorization, struct buf *why)
{
    struct s3_pair headers[4] = {{"Cache-Control", "no-cache"}};
    size_t header_count = 1;
    const char *url = request->url ? request->url : endpoint->url;
    struct s3_url parsed;
    bool is_loopback = s3_url_parse(url, &parsed) && s3_url_is_loopback(&parsed);

    if (!endpoint->omits_accept)
        headers[header_count++] = (struct s3_pair){"Accept", "application/json"};
    if (request->form)
        headers[header_count++] = (struct s3_pair){"Content-Type", "application/x-www-form-urlencoded"};
    if (authorization)
        headers[header_count++] = (struct s3_pair){"Authorization", authorization};

    struct buf form = {0};
    buf_printf(&form, "%s", request->form ? request->form : "");
    const struct store_body body = s3_body_of(&form);
    struct s3_exchange exchange = {.method = request->form ? "POST" : "GET",
                                   .url = url,
                                   .headers = headers,
                                   .header_count = header_count,
                                   .direct = is_loopback,
                                   .timeout_ms = endpoint->read_timeout_ms,
                                   .connect_timeout_ms = endpoint->connect_timeout_ms,
                                   .text_size_max = OAUTH_RESPONSE_SIZE_MAX,
                                   .body = request->form ? &body : NULL};
    enum err err = s3_http_run(endpoint->http, &exchange, why);
    if (!err && exchange.too_long) {
        buf_printf(why, "the response has more than %d bytes", OAUTH_RESPONSE_SIZE_MAX);
        err = ERR_LIMIT;
    }
    request->status = exchange.status;
    request->body = exchange.text;
    request->is_final = exchange.is_final || exchange.too_long;
    buf_free(&form);
    return err;
}

static enum err run_request(struct oauth_endpoint *endpoint, struct oauth_request *request, struct buf *why)
{
    if (endpoint->path)
        return read_file(endpoint->path, request, why);

    struct arena arena = {0};
    const char *authorization = request->authorization;
    enum err err = endpoint->token_path ? read_token(endpoint->token_path, &arena, &authorization, why) : OK;
    if (!err)
        err = run_http(endpoint, request, authorization, why);

    arena_free(&arena);
    return err;
}

/* ---- Strimzi's options in the environment ---- */

static void read_variables(const char *prefix, struct arena *arena, struct map *options)
{
    for (char **variable = environ; *variable; variable++) {
        const char *equals = strchr(*variable, '=');
        if (!equals || strncmp(*variable, prefix, strlen(prefix)) != 0)
            continue;

        char *name = mem_copy_text(*variable, (size_t)(equals - *variable));
        for (char *at = name; *prefix == 'O' && *at; at++)
            *at = (char)(*at == '_' ? '.' : tolower((unsigned char)*at));
        map_put_str(options, str_of(name), (void *)(uintptr_t)arena_printf(arena, "%s", equals + 1).data);
        mem_free(name);
    }
}

/* Each source overrides the one before it. */
static enum err read_overrides(struct arena *arena, struct map *options, struct buf *why)
{
    struct java_options java = {.world = &lookup_world, .arena = arena};
    struct str name, prefix = STR("oauth.");
    char *value;

    read_variables(prefix.data, arena, options);
    read_variables("OAUTH_", arena, options);

    java_options_read(&java, environ);
    for (size_t at = 0; map_next_key(&java.properties, &at, &name, &value);)
        if (name.size > prefix.size && str_eq((struct str){name.data, prefix.size}, prefix))
            map_put_str(options, name, value);
    map_free(&java.properties);

    if (java.unreadable)
        buf_printf(why, "cannot read the JVM options in %s, which may set options oauth.*; make it readable",
                   java.unreadable);
    return java.unreadable ? ERR_INVALID : OK;
}

const struct oauth_ops shell_oauth = {open_endpoint, run_request, close_endpoint, read_overrides};
