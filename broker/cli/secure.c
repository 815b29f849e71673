/* secure.c - see secure.h. */
#include "broker/cli/secure.h"

#include "broker/cli/client.h"
#include "broker/net/login.h"
#include "broker/shell/tls.h"

#include <stdio.h>
#include <stdlib.h>

static struct {
    struct config config;       /* What brokers have as well. */
    char *protocol, *mechanism; /* What only clients have. */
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

bool secure_take(const char *name, const char *value)
{
    struct buf why = {0};
    if (strcmp(name, "security.protocol") == 0)
        replace(&chosen.protocol, value);
    else if (strcmp(name, "sasl.mechanism") == 0)
        replace(&chosen.mechanism, value);
    else if (strncmp(name, "ssl.", 4) != 0 && strcmp(name, "sasl.jaas.config") != 0)
        return false;
    else if (config_set(&chosen.config, str_of(name), str_of(value), &why))
        fail(&why);
    return true;
}

static enum err take(void *context, struct str name, struct str value)
{
    value = properties_trim(value);
    char *own = mem_copy_str(name), *text = mem_copy_str(value);
    (void)context;
    if (!secure_take(own, text))
        fprintf(stderr, "cairn: the setting %s has no effect here\n", own);
    mem_free(own);
    mem_free(text);
    return OK;
}

void secure_read(const char *path)
{
    struct buf text = {0}, why = {0};
    if (shell_read_text(path, &text, &why))
        fail(&why);
    enum err err = properties_parse((struct str){(char *)text.data, (int32_t)text.size}, take, NULL);
    verify(!err);
    buf_free(&text);
}

/* Once is enough: commands try again and again. */
static void on_tls_failure(void *context, struct socket *socket, const char *host, const char *why)
{
    struct client *client = context;
    (void)socket;
    if (!client->complained)
        fprintf(stderr, "cairn: TLS with %s failed: %s\n", host, why);
    client->complained = true;
}

/* To try it again would change nothing. */
static void on_refused(struct login *login, const struct peer *peer, struct str why)
{
    fprintf(stderr, "cairn: %s:%d does not let %s in: %.*s\n", peer->host, peer->port, login->user,
            STR_ARG(why));
    exit(1);
}

static void log_in(struct client *client)
{
    struct buf why = {0};
    const char *jaas = config_given(&chosen.config, "sasl.jaas.config");
    int mechanism = sasl_find(str_of(chosen.mechanism ? chosen.mechanism : "GSSAPI"));
    if (mechanism < 0) {
        buf_printf(&why, "sasl.mechanism: choose PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
        fail(&why);
    }
    if (login_new((enum sasl_mechanism)mechanism, str_of(jaas ? jaas : ""), &client->login, &why))
        fail(&why);
    client->login->on_refused = on_refused;
}

void secure_apply(struct client *client)
{
    static const char *const protocols[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    const struct tls_owner owner = {client->shell.base, client, NULL, on_tls_failure};
    struct buf why = {0};
    size_t protocol = 0;
    while (chosen.protocol && protocol < countof(protocols) &&
           strcasecmp(protocols[protocol], chosen.protocol) != 0)
        protocol++;
    if (protocol == countof(protocols)) {
        buf_printf(&why, "security.protocol: %s is none of PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL",
                   chosen.protocol);
        fail(&why);
    }
    if (protocol % 2 == 1) {
        if (tls_open(&chosen.config, NULL, TLS_CLIENT, &owner, &client->shell.tls[REMOTE_BROKER], &why))
            fail(&why);
        client->shell.tls[REMOTE_CONTROLLER] = client->shell.tls[REMOTE_BROKER];
    }
    if (protocol >= 2)
        log_in(client);
}
