/*
 * oidc_provider.c - the provider's discovery document and keys, and the URLs for the browser; see oidc.h.
 *
 * Both are kept through an outage. A document that cannot be accepted leaves the one before it in force.
 */
#include "broker/base/sasl/jwt_keys.h"
#include "broker/base/sasl/oauth_message.h"
#include "broker/core/cluster/runtime.h"
#include "broker/front/http/oidc_parts.h"
#include "common/options_oidc.h"

#include <jansson.h>

enum {
    REFRESH_MS = 3600 * 1000,
    BACKOFF_MS = 100,
    BACKOFF_MS_MAX = 5000,
    UNKNOWN_KEY_INTERVAL_MS = 1000, /* Only the provider's own tokens can name an unknown key. */
    WAIT_MS_MAX = 5000,
    TIMEOUT_MS = 10000,
    RANDOM_SIZE = 32,
    HINT_SIZE_MAX = 6000, /* A longer ID token does not fit into the 8 KB that servers allow a URL. */
    EXCHANGES_MAX = 32,   /* A provider that hangs must leave room for logins by password. */
};

const char *oidc_member(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

static struct oauth_endpoint_settings endpoint_at(const struct oidc *oidc, const char *url)
{
    return (struct oauth_endpoint_settings){.url = url,
                                            .options = &oidc->stores,
                                            .connect_timeout_ms = TIMEOUT_MS,
                                            .read_timeout_ms = TIMEOUT_MS,
                                            .is_oidc = true};
}

static enum err open_cache(struct oidc *oidc, const struct oauth_kind *kind, const char *url,
                           struct oauth_cache **cache, struct buf *why)
{
    struct runtime *runtime = oidc->runtime;
    const struct sasl_provider_args args = {
        .env = runtime->env, .timers = &runtime->timers, .logger = &runtime->logger};
    const struct oauth_cache_settings settings = {.kind = kind,
                                                  .owner = oidc,
                                                  .endpoint = endpoint_at(oidc, url),
                                                  .backoff_ms = BACKOFF_MS,
                                                  .backoff_max_ms = BACKOFF_MS_MAX,
                                                  .demand_interval_ms = UNKNOWN_KEY_INTERVAL_MS,
                                                  .wait_ms_max = WAIT_MS_MAX};

    enum err err = oauth_cache_open(&args, &settings, cache, why);
    if (!err)
        oauth_cache_start(*cache);
    return err;
}

/* ---- keys ---- */

static int64_t on_keys(void *owner, const void *keys)
{
    (void)owner;
    (void)keys;
    return REFRESH_MS;
}

static const struct oauth_kind key_kind = {
    .url_config = "the jwks_uri of admin.oidc.issuer",
    .failed = "cannot fetch the keys for single sign-on, and will try again; sessions stay valid",
    .recovered = "fetched the keys for single sign-on after a failure",
    .parse = oauth_keys_parse,
    .free = oauth_keys_free,
    .refresh_after_ms = on_keys};

/* The exchanges that wait for the former keys go on with the new cache. */
static enum err follow_keys(struct oidc *oidc, const char *url, struct buf *why)
{
    struct oauth_cache *former = oidc->keys, *next;
    if (former && strcmp(url, oidc_member(oidc->document, "jwks_uri")) == 0)
        return OK;

    enum err err = open_cache(oidc, &key_kind, url, &next, why);
    if (err)
        return err;

    oidc->keys = next;
    oauth_cache_close(former);
    return OK;
}

/* ---- discovery ---- */

static enum err parse_document(struct str body, int64_t now_ms, void **value, struct buf *why)
{
    json_t *document = json_loadb(body.data, (size_t)body.size, JSON_REJECT_DUPLICATES, NULL);
    (void)now_ms;
    if (oidc_member(document, "issuer")) {
        *value = document;
        return OK;
    }

    json_decref(document);
    buf_printf(why, "the response is not a JSON object with an issuer");
    return ERR_INVALID;
}

static void free_document(void *document)
{
    json_decref(document);
}

static enum err check_document(const struct oidc *oidc, const json_t *document, struct buf *why)
{
    static const struct {
        const char *name;
        bool is_required;
    } endpoints[] = {{"authorization_endpoint", true},
                     {"token_endpoint", true},
                     {"jwks_uri", true},
                     {"userinfo_endpoint", false},
                     {"end_session_endpoint", false}};

    if (strcmp(oidc_member(document, "issuer"), oidc->settings.issuer) != 0) {
        buf_printf(why, "the provider names itself ");
        jwt_quote(why, oidc_member(document, "issuer"));
        buf_printf(why, ", and admin.oidc.issuer must be exactly that");
        return ERR_INVALID;
    }

    /* A remote provider must not send the client's secret to a port of this machine. */
    bool needs_tls = text_starts_with(oidc->settings.issuer, "https:");
    for (size_t i = 0; i < countof(endpoints); i++) {
        const char *url = oidc_member(document, endpoints[i].name);
        bool is_secure = oidc_url_is_secure(url) && (!needs_tls || text_starts_with(url, "https:"));
        if (!is_secure && (url || endpoints[i].is_required)) {
            buf_printf(why, "the provider's %s is missing, or is no https:// URL", endpoints[i].name);
            return ERR_INVALID;
        }
    }
    return OK;
}

static int64_t on_document(void *owner, const void *document)
{
    struct oidc *oidc = owner;
    struct buf why = {0};

    if (!check_document(oidc, document, &why) &&
        !follow_keys(oidc, oidc_member(document, "jwks_uri"), &why)) {
        json_decref(oidc->document);
        oidc->document = json_deep_copy(document);
        mem_require(oidc->document != NULL);
    } else if (!str_eq(buf_text(&why), buf_text(&oidc->document_problem))) {
        log_event(&oidc->runtime->logger, LOG_WARN, "config",
                  "cannot use the discovery document for single sign-on", "reason=\"%.*s\"",
                  STR_ARG(buf_text(&why)));
    }

    buf_free(&oidc->document_problem);
    oidc->document_problem = why;
    return why.size > 0 ? BACKOFF_MS_MAX : REFRESH_MS;
}

static const struct oauth_kind discovery_kind = {
    .url_config = "admin.oidc.issuer",
    .failed =
        "cannot fetch the discovery document for single sign-on, and will try again; sessions stay valid",
    .recovered = "fetched the discovery document for single sign-on after a failure",
    .parse = parse_document,
    .free = free_document,
    .refresh_after_ms = on_document};

const char *oidc_problem(const struct oidc *oidc)
{
    if (!oidc->document && oidc->document_problem.size > 0)
        return "the identity provider's discovery document does not fit admin.oidc.issuer; see the node's "
               "log";
    if (!oidc->document)
        return "this node has not reached the identity provider yet; try again, or see the node's log";
    if (oidc->exchange_count >= EXCHANGES_MAX)
        return "too many logins wait for the identity provider; try again";
    return NULL;
}

/* ---- URLs ---- */

void oidc_put_parameter(struct buf *out, const char *name, const char *value)
{
    bool is_first = out->size == 0 || out->data[out->size - 1] == '?';
    buf_printf(out, "%s%s=", is_first ? "" : "&", name);
    oauth_form_put_value(out, value);
}

static void put_endpoint(struct buf *out, const char *url)
{
    buf_printf(out, "%s%s", url, strchr(url, '?') ? "" : "?");
}

static void put_digest(struct buf *out, const char *label, const char *verifier)
{
    struct buf text = {0};
    uint8_t digest[DIGEST_MAX];

    buf_printf(&text, "%s%s", label, verifier);
    digest_of(DIGEST_SHA256, text.data, text.size, digest);
    jwt_encode(out, digest, digest_size(DIGEST_SHA256));
    buf_free(&text);
}

/* The label makes it differ from the code challenge. */
void oidc_put_nonce(struct buf *out, const char *verifier)
{
    put_digest(out, "Cairn OpenID Connect nonce ", verifier);
}

static const char *make_random(struct env *env, struct arena *arena)
{
    uint8_t bytes[RANDOM_SIZE];
    struct buf text = {0};

    env->ops->random(env, bytes, sizeof bytes);
    jwt_encode(&text, bytes, sizeof bytes);
    const char *copy = arena_printf(arena, "%.*s", STR_ARG(buf_text(&text))).data;
    buf_free(&text);
    return copy;
}

void oidc_put_start(const struct oidc *oidc, struct json_out *out)
{
    const struct oidc_settings *settings = &oidc->settings;
    struct arena arena = {0};
    struct buf url = {0};
    const char *state = make_random(oidc->runtime->env, &arena);
    const char *verifier = make_random(oidc->runtime->env, &arena);

    put_endpoint(&url, oidc_member(oidc->document, "authorization_endpoint"));
    oidc_put_parameter(&url, "response_type", "code");
    oidc_put_parameter(&url, "client_id", settings->client_id);
    oidc_put_parameter(&url, "redirect_uri", settings->redirect_uri);
    oidc_put_parameter(&url, "scope", settings->scope);
    oidc_put_parameter(&url, "state", state);
    buf_printf(&url, "&code_challenge_method=S256&code_challenge=");
    put_digest(&url, "", verifier);
    buf_printf(&url, "&nonce=");
    oidc_put_nonce(&url, verifier);

    json_out_str(out, "url", buf_text(&url));
    json_out_text(out, "state", state);
    json_out_text(out, "verifier", verifier);
    json_out_text(out, "redirectUri", settings->redirect_uri);
    buf_free(&url);
    arena_free(&arena);
}

void oidc_put_logout_url(const struct oidc *oidc, const char *id_token, struct buf *out)
{
    const char *endpoint = oidc_member(oidc->document, "end_session_endpoint");
    if (!endpoint)
        return;

    put_endpoint(out, endpoint);
    oidc_put_parameter(out, "client_id", oidc->settings.client_id);
    oidc_put_parameter(out, "post_logout_redirect_uri", oidc->settings.redirect_uri);
    if (strlen(id_token) <= HINT_SIZE_MAX)
        oidc_put_parameter(out, "id_token_hint", id_token);
}

/* A node that reads the claims in another way may have missed a group, so its sessions count nowhere else. */
void oidc_put_credential(const struct oidc *oidc, struct buf *out)
{
    const struct oidc_settings *settings = &oidc->settings;
    buf_printf(out, "%s\n%s\n%s\n%s\n%s\n%s\n", settings->issuer, settings->client_id, settings->scope,
               settings->prefix, settings->user.name, settings->groups.name ? settings->groups.name : "");

    for (size_t i = 0; i < (size_t)settings->required_count; i++)
        buf_printf(out, "%s=%s\n", settings->required[i].name, settings->required[i].value);
}

/* ---- life cycle ---- */

static void read_stores(struct oidc *oidc)
{
    for (size_t i = 0; i < oidc_option_count; i++) {
        struct str name = str_after(str_of(oidc_options[i].name), (int32_t)strlen(OIDC_PREFIX));
        const char *value = config_given(oidc->runtime->config, oidc_options[i].name);
        if (value && oauth_option_is_store(name))
            map_put_str(&oidc->stores, name, (void *)(uintptr_t)arena_printf(&oidc->arena, "%s", value).data);
    }
}

static enum err connect_provider(struct oidc *oidc, struct buf *why)
{
    struct env *env = oidc->runtime->env;
    const char *issuer = oidc->settings.issuer, *slash = text_ends_with(issuer, "/") ? "" : "/";
    const char *url = arena_printf(&oidc->arena, "%s%s.well-known/openid-configuration", issuer, slash).data;

    read_stores(oidc);
    const struct oauth_endpoint_settings endpoint = endpoint_at(oidc, url);
    enum err err = open_cache(oidc, &discovery_kind, url, &oidc->discovery, why);
    return err ? err : env->ops->oauth->open(env, &endpoint, &oidc->endpoint, why);
}

enum err oidc_open(struct runtime *runtime, struct oidc **out, struct buf *why)
{
    struct oidc *oidc = mem_zalloc(sizeof *oidc);
    oidc->runtime = runtime;

    enum err err = oidc_settings_read(runtime->config, &oidc->arena, &oidc->settings, why);
    if (!err && oidc->settings.issuer) {
        oidc->ops = runtime->env->ops->oauth;
        err = connect_provider(oidc, why);
    }

    *out = !err && oidc->settings.issuer ? oidc : NULL;
    if (!*out)
        oidc_close(oidc);
    return err;
}

void oidc_release(struct oidc *oidc)
{
    verify(oidc->exchange_count > 0);
    if (--oidc->exchange_count > 0 || !oidc->is_closed)
        return;

    if (oidc->endpoint)
        oidc->ops->close(oidc->endpoint);
    json_decref(oidc->document);
    buf_free(&oidc->document_problem);
    map_free(&oidc->stores);
    arena_free(&oidc->arena);
    mem_free(oidc);
}

void oidc_close(struct oidc *oidc)
{
    if (!oidc)
        return;

    /* Closing the keys ends the exchanges that wait for them, and the last must not free this meanwhile. */
    verify(!oidc->is_closed);
    oidc->is_closed = true;
    oidc->exchange_count++;
    oauth_cache_close(oidc->discovery);
    oauth_cache_close(oidc->keys);
    oidc_release(oidc);
}
