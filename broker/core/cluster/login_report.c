/* login_report.c - see login_report.h. */
#include "broker/core/cluster/login_report.h"

#include "broker/base/metadata/client_auth.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "common/crc32c.h"

#include <stdio.h>

#define PROTOCOL_MAP "listener.security.protocol.map"

struct login_config {
    const char *name, *fallback;
    const char *mechanism; /* It may stand in front of the name. */
    const char *waiver;    /* Of one without a default: the config that says that it is not wanted. */
};

static const struct login_config sasl_configs[] = {
    {"sasl.kerberos.principal.to.local.rules", "DEFAULT", "gssapi", NULL},
    {"sasl.oauthbearer.sub.claim.name", "sub", "oauthbearer", NULL},
    {"sasl.oauthbearer.groups.claim.name", "none", "oauthbearer", NULL},
    {"sasl.oauthbearer.expected.issuer", "", "oauthbearer", "sasl.oauthbearer.allow.unverified.issuer"},
    {"sasl.oauthbearer.expected.audience", "", "oauthbearer", "sasl.oauthbearer.allow.unverified.audience"},
};
static const struct login_config mapping_config = {MAPPING_CONFIG, "DEFAULT", NULL, NULL};
static const struct login_config access_config = {ADMIN_ACCESS_CONFIG, "read-only", NULL, NULL};
static const struct login_config issuer_config = {"admin.oidc.issuer", "none", NULL, NULL};
static const struct login_config claim_configs[] = {
    {"admin.oidc.scope", "openid profile email", NULL, NULL}, /* Some providers send groups only on request.
                                                               */
    {"admin.oidc.principal.prefix", "oidc:", NULL, NULL},
    {"admin.oidc.sub.claim.name", "sub", NULL, NULL},
    {"admin.oidc.groups.claim.name", "none", NULL, NULL},
    {"admin.oidc.required.claims", "none", NULL, NULL},
};

struct login_items {
    const struct config *config;
    bool has_jvm_truststore;
    struct buf text;
    const char *listener, *mark; /* Of the next items. */
};

/* NULL: the file has no line for it under this listener's prefix. */
static const char *given_for_listener(const struct login_items *items, const char *name)
{
    char own[OPTION_NAME_MAX];
    listener_option_name(items->listener, name, own);
    return config_given(items->config, own);
}

static const char *given_anywhere(const struct login_items *items, const struct login_config *config)
{
    const char *value = NULL;
    if (config->mechanism) {
        char name[OPTION_NAME_MAX];
        snprintf(name, sizeof name, "%s.%s", config->mechanism, config->name);
        value = given_for_listener(items, name);
    }

    if (!value)
        value = given_for_listener(items, config->name);
    return value ? value : config_given(items->config, config->name);
}

static void begin_item(struct login_items *items)
{
    buf_printf(&items->text, "%s%s%s", items->text.size ? "," : "", items->mark, items->listener);
}

static void put_config(struct login_items *items, const struct login_config *config)
{
    const char *value = given_anywhere(items, config);
    begin_item(items);
    buf_printf(&items->text, "/%s=", config->name);

    const struct login_config waiver = {.name = config->waiver, .mechanism = config->mechanism};
    if (value ? str_is_any_case(str_of(value), config->fallback)
              : waiver.name && given_anywhere(items, &waiver))
        buf_printf(&items->text, "default");
    else if (value)
        buf_printf(&items->text, "#%08x", crc32c(0, value, strlen(value)));
}

/* Without its own line a listener trusts the general store, and without that none. */
static void put_truststore(struct login_items *items)
{
    static const char *const names[] = {TRUSTSTORE_CONFIG, "ssl.truststore.certificates"};
    const char *own = NULL, *general = NULL, *value = "";
    for (size_t i = 0; i < countof(names); i++) {
        own = own ? own : given_for_listener(items, names[i]);
        general = general ? general : config_given(items->config, names[i]);
    }

    begin_item(items);
    buf_printf(&items->text, "/" TRUSTSTORE_CONFIG "=%s",
               own || general || items->has_jvm_truststore ? TRUSTSTORE_GIVEN : "");

    /* Nodes may differ in where they state it, so this item is compared like an HTTP listener's. */
    char name[OPTION_NAME_MAX];
    listener_option_name(items->listener, TRUSTSTORE_CONFIG, name);
    if (own)
        value = general && strcmp(own, general) != 0 ? TRUSTSTORE_GIVEN : "default";
    buf_printf(&items->text, "," HTTP_LISTENER_MARK "%s/%s=%s", items->listener, name, value);
}

static void put_client_auth(struct login_items *items, bool inherits)
{
    const char *value = given_for_listener(items, CLIENT_AUTH_CONFIG);
    if (!value && inherits)
        value = config_given(items->config, CLIENT_AUTH_CONFIG);

    begin_item(items);
    buf_printf(&items->text, "=%s", value ? value : "");
    if (value && !str_is_any_case(str_of(value), "none"))
        put_truststore(items);
}

static bool has_security_configs(const struct config *config)
{
    struct str name;
    const char *value;
    for (size_t at = 0; map_next_key(&config->values, &at, &name, &value);) {
        char text[OPTION_NAME_MAX];
        snprintf(text, sizeof text, "%.*s", STR_ARG(name));
        if (strstr(text, "ssl.") || strstr(text, "sasl."))
            return true;
    }
    return false;
}

static bool needs_entry(const struct config *config, const struct listener *listener)
{
    struct listener unmapped;
    char text[sizeof listener->name + sizeof "://:0"];
    const char *at = text;
    snprintf(text, sizeof text, "%s://:0", listener->name);

    return listener->security != SECURITY_PLAINTEXT && listeners_next(config, "", &at, &unmapped) &&
           unmapped.security != listener->security;
}

/*
 * Without its entry in the map, a listener has the protocol that it is named after, and a controller's has
 * PLAINTEXT. A file that has lost only that line still has other configs of TLS or SASL.
 */
static void put_protocol(struct login_items *items, const struct listener *listener)
{
    const char *value = "";
    if (!has_security_configs(items->config))
        return;

    if (listener_is_listed(config_given(items->config, PROTOCOL_MAP), listener->name))
        value = needs_entry(items->config, listener) ? "#secured" : "default";

    begin_item(items);
    buf_printf(&items->text, "/" PROTOCOL_MAP "=%s", value);
}

/* A SASL_SSL listener does not inherit the general ssl.client.auth (KIP-684). */
static void put_listener(struct login_items *items, const struct listener *listener)
{
    bool has_sasl = listener->security == SECURITY_SASL_SSL || listener->security == SECURITY_SASL_PLAINTEXT;
    items->listener = listener->name;
    items->mark = "";

    put_protocol(items, listener);
    if (listener->security == SECURITY_SSL || listener->security == SECURITY_SASL_SSL)
        put_client_auth(items, !has_sasl);
    if (listener->security == SECURITY_SSL)
        put_config(items, &mapping_config);
    for (size_t i = 0; has_sasl && i < countof(sasl_configs); i++)
        put_config(items, &sasl_configs[i]);
}

static void put_http_listener(struct login_items *items, const char *name, const char *addresses_config)
{
    items->listener = name;
    items->mark = HTTP_LISTENER_MARK;
    if (!strstr(config_text(items->config, addresses_config), "https:"))
        return;

    put_client_auth(items, true);
    put_config(items, &mapping_config);
}

static void put_single_sign_on(struct login_items *items)
{
    bool has_console = *config_text(items->config, "admin.listeners") &&
                       str_is_any_case(str_of(config_text(items->config, ADMIN_ACCESS_CONFIG)), "full");
    if (!has_console)
        return;

    const char *issuer = config_given(items->config, issuer_config.name);
    bool is_on = issuer && !str_is_any_case(str_of(issuer), issuer_config.fallback);
    put_config(items, &issuer_config);
    for (size_t i = 0; is_on && i < countof(claim_configs); i++)
        put_config(items, &claim_configs[i]);
}

/* The login config that this line makes stricter than its default, or NULL. */
static const char *restricted_by(const char *name, const char *value)
{
    if (text_ends_with(name, CLIENT_AUTH_CONFIG))
        return str_is_any_case(str_of(value), "required") ? CLIENT_AUTH_CONFIG : NULL;

    for (size_t i = 0; i <= countof(sasl_configs); i++) {
        const struct login_config *config = i < countof(sasl_configs) ? &sasl_configs[i] : &mapping_config;
        if (text_ends_with(name, config->name) && !str_is_any_case(str_of(value), config->fallback))
            return config->name;
    }
    return NULL;
}

static void put_stated_lines(struct login_items *items)
{
    static const char prefix[] = "listener.name.";
    struct str key;
    const char *value;

    for (size_t at = 0; map_next_key(&items->config->values, &at, &key, &value);) {
        char name[OPTION_NAME_MAX];
        snprintf(name, sizeof name, "%.*s", STR_ARG(key));
        const char *config = *value ? restricted_by(name, value) : NULL;
        const char *listener = strncmp(name, prefix, strlen(prefix)) == 0 ? name + strlen(prefix) : "";
        if (!config || (!*listener && strcmp(name, config) != 0))
            continue;

        buf_printf(&items->text, "%s" STATED_MARK "%.*s/%s=#given", items->text.size ? "," : "",
                   (int)strcspn(listener, "."), listener, config);
    }
}

const char *login_report(const struct cluster_view *view, bool only_early, struct arena *arena)
{
    const struct env_ops *ops = view->runtime->env->ops;
    struct login_items items = {.config = view->runtime->config,
                                .has_jvm_truststore = ops->has_jvm_truststore && ops->has_jvm_truststore()};
    bool has_logins = false;
    for (int i = 0; i < view->listeners.count; i++) {
        const struct listener *listener = &view->listeners.list[i];
        if (listener->removed || !listener_is_listed(config_text(items.config, "listeners"), listener->name))
            continue;

        has_logins |= listener->security != SECURITY_PLAINTEXT;
        if (!only_early || listener->controller)
            put_listener(&items, listener);
    }

    put_http_listener(&items, "REGISTRY", "schema.registry.listeners");
    put_http_listener(&items, "ADMIN", "admin.listeners");
    if (has_logins && *config_text(items.config, "admin.listeners"))
        put_config(&items, &access_config);
    put_single_sign_on(&items);
    if (!view->runtime->roles.broker)
        put_stated_lines(&items);

    const char *report = NULL;
    if (items.text.size)
        report = arena_printf(arena, "%.*s", (int)items.text.size, (char *)items.text.data).data;
    buf_free(&items.text);
    return report;
}

struct client_auth_gap login_report_find_gap(const struct cluster_view *view, const struct image *image,
                                             bool only_early, struct arena *arena)
{
    const struct rule_nodes nodes = rule_nodes_of(image, arena);
    return client_auth_find_gap(image, &nodes, view->runtime->id, login_report(view, only_early, arena),
                                true);
}
