/* dev_registry.c - see dev_registry.h. */
#include "broker/tools/cli/dev/dev_registry.h"

#include "broker/base/net/listeners.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/dev/dev_ports.h"
#include "broker/tools/cli/dev/local.h"

#include <stdio.h>
#include <unistd.h>

enum {
    PORT_BELOW = 9092 - 8081,
    PORT_ABOVE = 200, /* Where a port below the broker's would need privileges. */
    PORT_LOWEST = 1024,
    PORT_STEP = 10,
    PORT_TRIES = 10,
};

_Static_assert((int)PORT_STEP > (int)LOCAL_NODES_MAX, "two nodes never choose the same port");

int dev_registry_choose_port(const char *host, int broker_port)
{
    int first = broker_port - PORT_BELOW >= PORT_LOWEST ? broker_port - PORT_BELOW : broker_port + PORT_ABOVE;

    for (int i = 0; i < PORT_TRIES; i++)
        if (dev_port_is_free(host, first + i * PORT_STEP, NULL))
            return first + i * PORT_STEP;
    return first;
}

/* A file that cannot be read has none; the node reports that itself. */
static void read_listeners(const char *path, struct admin_listeners *listeners)
{
    struct config config = {0};
    struct buf why = {0};

    if (shell_read_config(&config, path, &why) || !roles_parse(&config).broker ||
        http_listeners_parse(&config, "schema.registry.listeners", listeners, &why))
        listeners->count = 0;
    buf_free(&why);
    config_free(&config);
}

const char *dev_registry_override(const char *dir, int id)
{
    char path[LOCAL_PATH];
    struct admin_listeners listeners;
    local_path(dir, id, "server.properties", path);
    read_listeners(path, &listeners);

    for (int i = 0; i < listeners.count; i++) {
        struct buf why = {0};
        if (dev_port_is_free(listeners.list[i].host, listeners.list[i].port, &why))
            continue;

        fprintf(
            stderr,
            "cairn: node %d starts without its schema registry port: %s The address is configured in %s.\n",
            id, (char *)why.data, path);
        buf_free(&why);
        return DEV_REGISTRY_OFF;
    }
    return "";
}

static bool was_started_without(pid_t pid)
{
    char path[64], word[sizeof DEV_REGISTRY_OFF];
    size_t size = 0;
    bool found = false;

    snprintf(path, sizeof path, "/proc/%d/cmdline", (int)pid);
    FILE *file = fopen(path, "re");
    if (!file)
        return false;

    for (int byte; !found && (byte = fgetc(file)) != EOF;) {
        if (size < sizeof word)
            word[size] = (char)byte;
        size++;
        found = size == sizeof word && memcmp(word, DEV_REGISTRY_OFF, sizeof word) == 0;
        if (byte == '\0')
            size = 0;
    }
    fclose(file);
    return found;
}

bool dev_registry_url(const char *dir, int id, struct buf *out)
{
    char path[LOCAL_PATH];
    struct admin_listeners listeners;
    local_path(dir, id, "server.properties", path);
    read_listeners(path, &listeners);
    if (listeners.count == 0 || was_started_without(local_pid(dir, id)))
        return false;

    const char *host = *listeners.list[0].host ? listeners.list[0].host : "localhost";
    buf_printf(out, "http%s://%s:%d", listeners.list[0].tls ? "s" : "", host, listeners.list[0].port);
    return true;
}
