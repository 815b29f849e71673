/*
 * export_security.c - SASL and TLS configs in the form that Kafka requires; see export_properties.h.
 *
 * Kafka reads a JAAS line only under listener.name.LISTENER.MECHANISM., and needs one for every enabled
 * mechanism. It opens a store by its configured type, and Cairn by its content.
 */
#include "broker/tools/cli/migrate/export_properties.h"

#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/oauth.h"
#include "broker/base/sasl/providers.h"
#include "broker/shell/keystore.h"
#include "broker/shell/lookup.h"
#include "broker/tools/cli/migrate/export_configs.h"
#include "common/shell_word.h"

#include <ctype.h>

static const char *listener_key(struct export_properties *properties, const char *listener, const char *name)
{
    char *key = arena_alloc(&properties->arena, OPTION_NAME_MAX);
    listener_option_name(listener, name, key);
    for (char *at = key; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    return key;
}

/* ---- SASL ---- */

struct use { /* One mechanism on one listener. */
    const char *listener;
    enum sasl_mechanism mechanism;
    bool logs_in; /* This node authenticates to others with it. */
};

/* Cairn's nodes accept each other by the JAAS line alone. Kafka's accept only stored credentials. */
static void check_login(struct export_properties *properties, const struct use *use, const char *line)
{
    struct jaas jaas;
    struct buf why = {0};
    if (!jaas_parse(str_of(line), &jaas, &why)) {
        const char *user = jaas_option(&jaas, "username");
        struct arena arena = {0};
        if (user && !jaas_option(&jaas, "tokenauth") &&
            !image_config(properties->state->image, RESOURCE_SCRAM, str_of(user), sasl_names[use->mechanism]))
            findings_refuse(
                properties->findings,
                "this node logs in on listener %s as %s, a user without a stored %s credential, "
                "which Kafka would reject; first create it with `cairn user add --mechanism %s %s`",
                use->listener, user, sasl_names[use->mechanism], sasl_names[use->mechanism],
                shell_operand(&arena, str_of(user)));
        arena_free(&arena);
        jaas_free(&jaas);
    }
    buf_free(&why);
}

/* Java registers a mechanism when it loads that mechanism's login module. */
static const char *with_module(struct arena *arena, const char *line, const char *module)
{
    const char *start = jaas_skip(line);
    bool is_known = strncmp(start, JAAS_PLAIN_MODULE, strlen(JAAS_PLAIN_MODULE)) == 0 ||
                    strncmp(start, JAAS_SCRAM_MODULE, strlen(JAAS_SCRAM_MODULE)) == 0;
    return is_known ? arena_printf(arena, "%s%s", module, start + strcspn(start, " \t\r\n")).data : line;
}

static void set_jaas(struct export_properties *properties, const struct use *use)
{
    struct arena *arena = &properties->arena;
    const char *name = sasl_names[use->mechanism];
    const char *module = sasl_login_module(use->mechanism);
    const char *keys[] = {
        listener_key(properties, use->listener, arena_printf(arena, "%s.sasl.jaas.config", name).data),
        listener_key(properties, use->listener, "sasl.jaas.config"), "sasl.jaas.config"};
    for (size_t i = 0; i < countof(keys); i++) {
        if (!export_property(properties, keys[i]))
            continue;
        if (sasl_has_provider(use->mechanism) &&
            !strstr(export_property(properties, keys[i]), strrchr(module, '.')))
            break; /* The line is for another mechanism. */
        export_property_set(properties, keys[0],
                            with_module(arena, export_property(properties, keys[i]), module));
        if (use->logs_in && sasl_is_scram(use->mechanism) && config_given(properties->config, keys[i]))
            check_login(properties, use, config_given(properties->config, keys[i]));
        return;
    }
    if (use->logs_in || use->mechanism == SASL_PLAIN || use->mechanism == SASL_GSSAPI)
        findings_differ(
            properties->findings,
            "%s on listener %s has no JAAS line in server.properties; start Kafka with the JAAS file "
            "that Cairn had, in KAFKA_OPTS",
            name, use->listener);
    else
        export_property_set(properties, keys[0], arena_printf(arena, "%s required;", module).data);
}

/* The mechanism with which this node logs in on the listener; -1: it does not. */
static int login_mechanism(struct export_properties *properties, const char *listener)
{
    for (int remote = 0; remote < REMOTE_KINDS; remote++) {
        const char *key = remote == REMOTE_BROKER ? "sasl.mechanism.inter.broker.protocol"
                                                  : "sasl.mechanism.controller.protocol";
        int mechanism = sasl_find_any_case(str_of(config_text(properties->config, key)));
        if (mechanism < 0 || strcmp(properties->listeners->ways[remote].listener, listener) != 0)
            continue;
        export_property_set(properties, key, sasl_names[mechanism]);
        if (remote == REMOTE_CONTROLLER && sasl_is_scram(mechanism) && properties->state->voters.count > 1)
            findings_differ(
                properties->findings,
                "controllers log in to each other with %s. Kafka's read credentials only after they "
                "have elected a leader: use PLAIN or TLS client certificates on listener %s",
                sasl_names[mechanism], listener);
        return mechanism;
    }
    return -1;
}

/* Kafka 4.4 does not start without an expected issuer and audience, unless it is told to accept any. */
static void check_unverified(struct export_properties *properties, const char *listener)
{
    const struct sasl_setup setup = {
        .config = properties->config, .listener = listener, .mechanism = SASL_OAUTHBEARER};
    if (!oauth_class_is(sasl_config(&setup, "sasl.server.callback.handler.class"),
                        "OAuthBearerValidatorCallbackHandler"))
        return;

    if (!sasl_config(&setup, "sasl.oauthbearer.expected.issuer") &&
        !sasl_config(&setup, "sasl.oauthbearer.allow.unverified.issuer"))
        findings_refuse(properties->findings,
                        "listener %s has no expected issuer, without which Kafka 4.4 does not start. Set "
                        "sasl.oauthbearer.expected.issuer with --override, or "
                        "sasl.oauthbearer.allow.unverified.issuer=true to accept any",
                        listener);

    /* Cairn then accepts only tokens without an audience, for which Kafka 4.4 has no config. */
    if (!sasl_config(&setup, "sasl.oauthbearer.expected.audience") &&
        !sasl_config(&setup, "sasl.oauthbearer.allow.unverified.audience"))
        findings_refuse(properties->findings,
                        "listener %s has no expected audience, without which Kafka 4.4 does not start. Set "
                        "sasl.oauthbearer.expected.audience with --override, or "
                        "sasl.oauthbearer.allow.unverified.audience=true to accept tokens for any service",
                        listener);
}

static void set_sasl(struct export_properties *properties, const char *listener, bool accepts)
{
    const char *enabled =
        accepts ? config_listener_text(properties->config, listener, "sasl.enabled.mechanisms") : NULL;
    int login = login_mechanism(properties, listener);
    bool is_enabled[SASL_MECHANISMS] = {0};
    struct buf list = {0};
    for (struct str item; list_next(&enabled, &item);) {
        int mechanism = sasl_find_any_case(item);
        if (mechanism < 0)
            findings_differ(properties->findings,
                            "SASL mechanism %.*s is left out of listener %s: no client could use it",
                            STR_ARG(item), listener);
        else
            is_enabled[mechanism] = true;
    }
    for (int mechanism = 0; mechanism < SASL_MECHANISMS; mechanism++) {
        if (!is_enabled[mechanism] && mechanism != login)
            continue;
        buf_printf(&list, "%s%s", list.size ? "," : "", sasl_names[mechanism]);
        set_jaas(properties, &(struct use){listener, (enum sasl_mechanism)mechanism, mechanism == login});
    }
    if (is_enabled[SASL_OAUTHBEARER] && export_is_for_4_4(properties->state->image))
        check_unverified(properties, listener);
    buf_put_u8(&list, 0);
    if (accepts)
        export_property_set(properties, listener_key(properties, listener, "sasl.enabled.mechanisms"),
                            (char *)list.data);
    buf_free(&list);
}

/* ---- TLS ---- */

/* NULL: the file cannot be read from here, or is no store. */
static const char *type_of_file(const char *path)
{
    struct buf bytes = {0}, why = {0};
    enum keystore_format format = KEYSTORE_UNKNOWN;
    if (lookup_world.read(path, &bytes, &why))
        format = keystore_format_of((struct bytes){bytes.data, (int32_t)bytes.size});
    buf_free(&bytes);
    buf_free(&why);
    return format == KEYSTORE_PEM      ? "PEM"
           : format == KEYSTORE_PKCS12 ? "PKCS12"
           : format == KEYSTORE_JKS    ? "JKS"
                                       : NULL;
}

/* `listener` NULL: the general configs. `store` is "keystore" or "truststore". */
static void set_store_type(struct export_properties *properties, const char *listener, const char *store)
{
    struct arena *arena = &properties->arena;
    const char *prefix = listener ? listener_key(properties, listener, "ssl.") : "ssl.";
    const char *inline_name = strcmp(store, "keystore") == 0 ? "key" : "certificates";
    const char *type_key = arena_printf(arena, "%s%s.type", prefix, store).data;
    const char *location =
        config_given(properties->config, arena_printf(arena, "%s%s.location", prefix, store).data);
    bool is_inline =
        export_property(properties, arena_printf(arena, "%s%s.%s", prefix, store, inline_name).data);
    const char *actual = is_inline ? "PEM" : location ? type_of_file(location) : NULL;
    const char *type = export_property(properties, type_key);
    if (!type)
        type = export_property(properties, arena_printf(arena, "ssl.%s.type", store).data);
    if (!actual)
        return;
    bool is_pem = strcmp(actual, "PEM") == 0;
    if (is_pem || (type && strcasecmp(type, "PEM") == 0)) /* Java opens JKS and PKCS12 under either name. */
        export_property_set(properties, type_key, actual);
    if (is_pem) /* Kafka rejects a password for PEM, which Cairn does not use. */
        export_property_set(properties, arena_printf(arena, "%s%s.password", prefix, store).data, NULL);
}

static void set_listener(struct export_properties *properties, const char *listener, int security,
                         bool accepts)
{
    if (security >= SECURITY_SASL_PLAINTEXT)
        set_sasl(properties, listener, accepts);
    if (security == SECURITY_SSL || security == SECURITY_SASL_SSL) {
        set_store_type(properties, listener, "keystore");
        set_store_type(properties, listener, "truststore");
    }
}

void export_security(struct export_properties *properties)
{
    const struct listeners *listeners = properties->listeners;
    const struct way *way = &listeners->ways[REMOTE_CONTROLLER];
    set_store_type(properties, NULL, "keystore");
    set_store_type(properties, NULL, "truststore");
    for (int i = 0; i < listeners->count; i++)
        set_listener(properties, listeners->list[i].name, listeners->list[i].security, true);
    if (listeners->controller < 0)
        set_listener(properties, way->listener, way->security, false);
}
