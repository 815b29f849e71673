/* providers.c - see providers.h. */
#include "broker/base/sasl/providers.h"

#include "broker/base/sasl/gssapi.h"
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/oauth.h"

#include <ctype.h>
#include <stdio.h>

static const struct row {
    const char *module;
    sasl_provider_open *server, *client;
} rows[SASL_MECHANISMS] = {
    [SASL_PLAIN] = {JAAS_PLAIN_MODULE, NULL, NULL},
    [SASL_SCRAM_256] = {JAAS_SCRAM_MODULE, NULL, NULL},
    [SASL_SCRAM_512] = {JAAS_SCRAM_MODULE, NULL, NULL},

    [SASL_OAUTHBEARER] = {JAAS_OAUTH_MODULE, oauth_server_open, oauth_client_open},

    [SASL_GSSAPI] = {JAAS_KERBEROS_MODULE, gssapi_server_open, gssapi_client_open},
};

const char *sasl_login_module(enum sasl_mechanism mechanism)
{
    return rows[mechanism].module;
}

bool sasl_config_is_per_mechanism(enum sasl_mechanism mechanism, const char *name)
{
    if (strcmp(name, "sasl.jaas.config") == 0 || strcmp(name, "connections.max.reauth.ms") == 0)
        return true;
    if (sasl_has_provider(mechanism) && text_starts_with(name, "sasl.") && text_ends_with(name, ".class"))
        return true;
    return mechanism == SASL_OAUTHBEARER &&
           (text_starts_with(name, "sasl.oauthbearer.") || text_starts_with(name, "sasl.login."));
}

const char *sasl_config(const struct sasl_setup *setup, const char *name)
{
    const char *value = NULL;
    if (setup->listener && sasl_config_is_per_mechanism(setup->mechanism, name)) {
        char own[OPTION_NAME_MAX], full[OPTION_NAME_MAX];
        (void)snprintf(own, sizeof own, "%s.%s", sasl_names[setup->mechanism], name);
        for (char *at = own; *at; at++)
            *at = (char)tolower((unsigned char)*at);
        listener_option_name(setup->listener, own, full);
        value = config_given(setup->config, full);
    }
    if (!value)
        value = config_listener_text(setup->config, setup->listener, name);
    return value && *value ? value : NULL;
}

static const char *setting(const struct sasl_provider_args *args, const char *name)
{
    return sasl_config(args->context, name);
}

static enum err open_provider(const struct sasl_setup *setup, bool server, struct sasl_provider **provider,
                              struct buf *why)
{
    verify(sasl_has_provider(setup->mechanism));
    const struct row *row = &rows[setup->mechanism];
    const char *line = sasl_config(setup, "sasl.jaas.config");
    struct jaas jaas = {0};
    enum err err = line ? jaas_parse(str_of(line), &jaas, why) : OK;
    if (err)
        return err;
    /* A general sasl.jaas.config may be meant for another mechanism of the listener. */
    bool fits = line && strcmp(jaas.module, row->module) == 0;
    const struct sasl_provider_args args = {.env = setup->env,
                                            .timers = setup->timers,
                                            .logger = setup->logger,
                                            .listener = setup->listener,
                                            .jaas = fits ? &jaas : NULL,
                                            .setting = setting,
                                            .context = setup};
    sasl_provider_open *open = server ? row->server : row->client;
    if (!open) {
        buf_printf(why, "%s is not supported", sasl_names[setup->mechanism]);
        err = ERR_UNSUPPORTED;
    } else if (line && !fits && !server) {
        buf_printf(why, "sasl.jaas.config: the mechanism %s needs the login module %s",
                   sasl_names[setup->mechanism], row->module);
        err = ERR_INVALID;
    } else {
        err = open(&args, provider, why);
    }
    jaas_free(&jaas);
    return err;
}

enum err sasl_server_open(const struct sasl_setup *setup, struct sasl_provider **provider, struct buf *why)
{
    return open_provider(setup, true, provider, why);
}

enum err sasl_client_open(const struct sasl_setup *setup, struct sasl_provider **provider, struct buf *why)
{
    return open_provider(setup, false, provider, why);
}
