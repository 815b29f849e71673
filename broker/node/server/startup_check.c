/*
 * startup_check.c - whether `cairn server` would accept a node's configs, without starting the node.
 *
 * It runs the node's own checks, so the two cannot disagree. It opens no log directory and binds no port.
 */
#include "broker/node/server/server.h"

#include "broker/base/config/config_sources.h"
#include "broker/front/http/access.h"
#include "broker/node/server/keys.h"
#include "broker/shell/kerberos.h"
#include "broker/shell/lookup.h"
#include "broker/shell/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

extern char **environ;

static enum err run_checks(struct config *config, struct shell *shell, struct buf *why)
{
    struct config_sources sources = {.world = &lookup_world, .environment = environ};
    struct quorum_server servers[QUORUM_SERVERS_MAX] = {0};
    struct keys *keys;
    int count = 0;

    enum err err = jaas_configure_node(&sources, config, why);
    if (err)
        return err;
    shell_kerberos_use_config(jaas_kerberos_config(&sources));

    err = keys_open(shell, config, &keys, why);
    if (!err)
        err = access_check_config(config, why);
    if (!err && roles_parse(config).broker && config_bool(config, "remote.log.storage.system.enable"))
        err = shell_store_open(config, &shell->env.store, why);
    if (!err)
        err = quorum_servers_parse(config, servers, &count, why);
    return err ? err : node_check_config(&shell->env, config, why);
}

/* The checks log as a node does, and free nothing, so they get a process of their own. */
static _Noreturn void run_child(struct config *config, int out)
{
    struct shell shell = {0};
    struct buf why = {0};
    int nowhere = open("/dev/null", O_WRONLY);

    if (nowhere >= 0) {
        dup2(nowhere, STDOUT_FILENO);
        dup2(nowhere, STDERR_FILENO);
    }
    shell_init(&shell);

    if (!run_checks(config, &shell, &why))
        _exit(0);
    _exit(write(out, why.data, why.size) < 0 ? 2 : 1);
}

bool startup_check(struct config *config, struct buf *why)
{
    char text[512];
    int ends[2], status = -1;

    if (pipe(ends) != 0) {
        buf_printf(why, "cannot check the configs: %s", strerror(errno));
        return false;
    }

    pid_t child = fork();
    if (child == 0)
        run_child(config, ends[1]);
    if (child < 0)
        buf_printf(why, "cannot start a process to check the configs: %s", strerror(errno));
    close(ends[1]);

    for (ssize_t got; (got = read(ends[0], text, sizeof text)) > 0;)
        buf_put(why, text, (size_t)got);
    close(ends[0]);

    if (child > 0)
        waitpid(child, &status, 0);
    if (status != 0 && why->size == 0)
        buf_printf(why, "the check of the configs ended with status %d", status);
    return status == 0;
}
