/* secure.c - see secure.h. */
#include "broker/tools/client/secure.h"

#include "broker/base/config/config_review.h"
#include "broker/base/config/config_sources.h"
#include "broker/base/net/login.h"
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/oauth.h"
#include "broker/base/sasl/providers.h"
#include "broker/shell/kerberos.h"
#include "broker/shell/lookup.h"
#include "broker/shell/tls.h"
#include "broker/tools/client/client.h"
#include "broker/tools/client/librdkafka.h"

#include <stdio.h>
#include <stdlib.h>

extern char **environ;

static struct {
    struct config config;       /* What brokers have as well. */
    char *protocol, *mechanism; /* What only clients have. */
    struct librdkafka_keys librdkafka;
} chosen;

static _Noreturn void fail(const struct buf *why)
{
    fprintf(stderr, "cairn: %.*s\n", (int)why->size, (char *)why->data);
    exit(1);
}

static void replace(char **text, const char *value)
{
    mem_free(*text);
    *text = mem_copy_text(value, strlen(value));
}

bool secure_knows(const char *name)
{
    static const char *const prefixes[] = {"ssl.", "sasl.oauthbearer.", "sasl.kerberos.", "sasl.login."};
    for (size_t i = 0; i < countof(prefixes); i++) {
        const struct option *option =
            strncmp(name, prefixes[i], strlen(prefixes[i])) == 0 ? broker_option(str_of(name)) : NULL;
        if (option && (i == 0 || !option_is_inert(option)))
            return true;
    }
    return strcmp(name, "security.protocol") == 0 || strcmp(name, "sasl.mechanism") == 0 ||
           strcmp(name, "sasl.login.callback.handler.class") == 0 || strcmp(name, "sasl.jaas.config") == 0 ||
           librdkafka_knows(name);
}

bool secure_is_provider_key(const char *name)
{
    return strcmp(name, "config.providers") == 0 || strncmp(name, "config.providers.", 17) == 0;
}

bool secure_take(const char *name, const char *value)
{
    struct buf why = {0};
    if (!secure_knows(name))
        return false;
    if (strcmp(name, "ssl.endpoint.identification.algorithm") == 0 && strcasecmp(value, "none") == 0)
        value = ""; /* librdkafka's word for it. */
    if (strcmp(name, "security.protocol") == 0)
        replace(&chosen.protocol, value);
    else if (strcmp(name, "sasl.mechanism") == 0)
        replace(&chosen.mechanism, value);
    else if (librdkafka_knows(name))
        librdkafka_take(&chosen.librdkafka, name, value);
    else if (config_set(&chosen.config, str_of(name), str_of(value), &why))
        fail(&why);
    return true;
}

void secure_expand(struct draft *draft)
{
    const struct draft_line *providers = draft_last(draft, STR("config.providers"));
    struct buf why = {0};
    bool refers = false;
    for (size_t i = 0; providers && i < draft->lines.count; i++)
        refers |= providers_are_meant(providers->value.data, draft->lines.items[i].value);
    if (refers && providers_expand(draft, &lookup_world, &why))
        fail(&why);
}

const char *secure_key_to_show(const char *name, const char *value)
{
    return config_key_may_be_secret(name, value ? value : "") ? "on a line that is not KEY=VALUE" : name;
}

void secure_read(const char *path)
{
    struct draft all = {0}, used = {0};
    struct buf why = {0};
    if (lookup_draft_file(&all, path, &why))
        fail(&why);
    for (size_t i = 0; i < all.lines.count; i++) {
        const struct draft_line *line = &all.lines.items[i];
        if (secure_knows(line->name.data) || secure_is_provider_key(line->name.data))
            draft_add(&used, *line);
        else
            fprintf(stderr, "cairn: the config %s has no effect on this command\n",
                    secure_key_to_show(line->name.data, line->value.data));
    }
    secure_expand(&used);
    for (size_t i = 0; i < used.lines.count; i++)
        if (used.lines.items[i].value.data)
            secure_take(used.lines.items[i].name.data, used.lines.items[i].value.data);
    draft_free(&all);
    draft_free(&used);
}

/* Once is enough: commands try again and again. */
static void on_tls_failure(void *context, struct socket *socket, const char *host, const char *why)
{
    struct client *client = context;
    (void)socket;
    if (!client->complained)
        fprintf(stderr, "cairn: SSL handshake with %s failed: %s\n", host, why);
    client->complained = true;
}

/* To try it again would change nothing. */
static void on_refused(struct login *login, const struct peer *peer, struct str why)
{
    fprintf(stderr, "cairn: %s:%d: SASL authentication failed for user %s: %.*s\n", peer->host, peer->port,
            login->user, STR_ARG(why));
    exit(1);
}

/* sasl.jaas.config, or else sasl.username and sasl.password, or else the JAAS file. */
static void find_login(enum sasl_mechanism mechanism)
{
    struct config_sources sources = {.world = &lookup_world, .environment = environ};
    struct buf why = {0};
    if (mechanism == SASL_OAUTHBEARER && librdkafka_apply_oauth(&chosen.librdkafka, &chosen.config, &why))
        fail(&why);
    if (mechanism != SASL_OAUTHBEARER && librdkafka_apply_sasl(&chosen.librdkafka, &chosen.config, &why))
        fail(&why);
    if (!config_given(&chosen.config, "sasl.jaas.config") &&
        jaas_configure_client(&sources, mechanism, &chosen.config, &why))
        fail(&why);
    if (mechanism == SASL_GSSAPI) {
        if (librdkafka_apply_kerberos(&chosen.librdkafka, &chosen.config, &why))
            fail(&why);
        shell_kerberos_use_config(jaas_kerberos_config(&sources));
    }
    for (size_t i = 0; i < sources.warnings.count; i++)
        fprintf(stderr, "cairn: %s\n", sources.warnings.items[i]);
    sources_free(&sources);
}

static void open_tls(struct client *client)
{
    const struct tls_owner owner = {client->shell.base, client, NULL, on_tls_failure};
    struct buf why = {0};
    if (librdkafka_apply_tls(&chosen.librdkafka, &chosen.config, &why) ||
        tls_open(&chosen.config, NULL, TLS_CLIENT, &owner, &client->shell.tls[REMOTE_BROKER], &why))
        fail(&why);
    if (librdkafka_trusts_all(&chosen.librdkafka)) {
        fprintf(stderr,
                "cairn: the broker's certificate is not verified (enable.ssl.certificate.verification)\n");
        tls_skip_verification(client->shell.tls[REMOTE_BROKER]);
    }
    client->shell.tls[REMOTE_CONTROLLER] = client->shell.tls[REMOTE_BROKER];
}

static void report_unused(enum sasl_mechanism mechanism)
{
    const char *line = config_given(&chosen.config, "sasl.jaas.config"), *value;
    struct buf text = {0};
    struct jaas jaas;
    struct str name;
    if (mechanism != SASL_OAUTHBEARER && config_given(&chosen.config, "sasl.login.callback.handler.class"))
        fprintf(stderr,
                "cairn: the config sasl.login.callback.handler.class has no effect on this command\n");
    if (mechanism == SASL_OAUTHBEARER && line && !jaas_parse(str_of(line), &jaas, &text)) {
        for (size_t at = 0; map_next_key(&jaas.options, &at, &name, &value);)
            if (!oauth_option_is_read(name))
                fprintf(stderr, "cairn: the option %.*s in sasl.jaas.config has no effect\n", STR_ARG(name));
        jaas_free(&jaas);
    }
    buf_free(&text);
}

static void log_in(struct client *client)
{
    struct buf why = {0};
    const char *name = chosen.mechanism ? chosen.mechanism : librdkafka_mechanism(&chosen.librdkafka);
    int mechanism = sasl_find_any_case(str_of(name ? name : "GSSAPI"));
    if (mechanism < 0) {
        buf_printf(&why, "sasl.mechanism: must be " SASL_NAMES_TEXT);
        fail(&why);
    }
    const struct sasl_setup setup = {.env = &client->shell.env,
                                     .timers = &client->timers,
                                     .config = &chosen.config,
                                     .mechanism = (enum sasl_mechanism)mechanism};
    find_login(setup.mechanism);
    report_unused(setup.mechanism);
    if (login_open(&setup, &client->login, &why)) {
        if (!name)
            buf_printf(&why, "; sasl.mechanism is not set, so it is GSSAPI. It can be " SASL_NAMES_TEXT);
        fail(&why);
    }
    if (why.size)
        fprintf(stderr, "%.*s", (int)why.size, (char *)why.data);
    buf_free(&why);
    client->login->on_refused = on_refused;
}

void secure_apply(struct client *client)
{
    static const char *const protocols[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    struct buf why = {0};
    size_t protocol = 0;
    while (chosen.protocol && protocol < countof(protocols) &&
           strcasecmp(protocols[protocol], chosen.protocol) != 0)
        protocol++;
    if (protocol == countof(protocols)) {
        buf_printf(&why, "security.protocol: must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, not %s",
                   chosen.protocol);
        fail(&why);
    }
    if (protocol % 2 == 1)
        open_tls(client);
    if (protocol >= 2)
        log_in(client);
}
