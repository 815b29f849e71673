/*
 * source_tls.c - TLS to the source of a mirror: open_tls, close_tls and connect_tls of common/env.h.
 *
 * The context is built from a config that has only the mirror's PEM text. So the node's own keystore is never
 * shown to another cluster, and no path can be named.
 *
 * THREAD: opened and closed on the control loop; any loop connects.
 */
#include "broker/shell/shell.h"
#include "broker/shell/tls.h"

struct client_tls {
    struct tls *tls;
};

static void on_failure(void *context, struct socket *socket, const char *host, const char *why)
{
    (void)context;
    (void)host;
    socket->tls_failure = why;
}

struct client_tls *shell_open_tls(struct env *env, const struct client_tls_settings *settings,
                                  struct buf *why)
{
    const char *const values[][2] = {
        {"ssl.truststore.certificates", settings->trusted},
        {"ssl.keystore.certificate.chain", settings->chain},
        {"ssl.keystore.key", settings->key},
        {"ssl.key.password", settings->key_password},
        {"ssl.endpoint.identification.algorithm", settings->verify_host ? "https" : ""}};
    const struct tls_owner owner = {.base = ((struct shell *)(void *)env)->base, .on_failure = on_failure};
    struct config config = {0};
    struct tls *tls = NULL;
    enum err err = OK;
    for (size_t i = 0; i < countof(values) && !err; i++)
        if (values[i][1])
            err = config_set(&config, str_of(values[i][0]), str_of(values[i][1]), why);
    if (!err)
        err = tls_open(&config, NULL, TLS_CLIENT, &owner, &tls, why);
    config_free(&config);
    if (err)
        return NULL;
    struct client_tls *client = mem_alloc(sizeof *client);
    client->tls = tls;
    return client;
}

void shell_close_tls(struct env *env, struct client_tls *client)
{
    (void)env;
    tls_free(client->tls);
    mem_free(client);
}

struct socket *shell_connect_tls(struct env *env, const char *host, int port, struct client_tls *client)
{
    return tls_connect_on(client->tls, shell_connect(env, host, port, REMOTE_SOURCE), host,
                          ((struct shell *)(void *)env)->base);
}
