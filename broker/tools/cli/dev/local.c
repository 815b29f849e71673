/* local.c - see local.h. */
#include "broker/tools/cli/dev/local.h"

#include "broker/base/net/listeners.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/dev/dev_ports.h"
#include "broker/tools/cli/dev/dev_registry.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

extern char **environ;

void local_path(const char *dir, int id, const char *name, char path[LOCAL_PATH])
{
    snprintf(path, LOCAL_PATH, "%s/%d/%s", dir, id, name);
}

void local_full_path(const char *dir, int id, const char *name, char path[LOCAL_PATH])
{
    char full[PATH_MAX];
    /* A comma would cut it in two where settings are lists. */
    if (!realpath(dir, full) || strchr(full, ',') ||
        snprintf(path, LOCAL_PATH, "%s/%d/%s", full, id, name) >= LOCAL_PATH)
        local_path(dir, id, name, path);
}

void local_store_url(const char *dir, char url[LOCAL_PATH])
{
    char full[PATH_MAX];
    if (!realpath(dir, full) || snprintf(url, LOCAL_PATH, "file://%s/store", full) >= LOCAL_PATH)
        snprintf(url, LOCAL_PATH, "file://%s/store", dir);
}

/* A node that had to create the directory would sync the whole file system. */
static void make_table_store(const char *dir, char url[LOCAL_PATH])
{
    char full[PATH_MAX];
    if (!realpath(dir, full) || snprintf(url, LOCAL_PATH, "file://%s/tables", full) >= LOCAL_PATH)
        snprintf(url, LOCAL_PATH, "file://%s/tables", dir);
    mkdir(url + strlen("file://"), S_IRWXU);
}

bool local_is_tiered(const char *dir, int id)
{
    char path[LOCAL_PATH];
    struct config config = {0};
    struct buf why = {0};
    local_path(dir, id, "server.properties", path);
    bool tiered =
        !shell_read_config(&config, path, &why) && config_bool(&config, "remote.log.storage.system.enable");
    buf_free(&why);
    config_free(&config);
    return tiered;
}

bool local_is_plaintext(const char *dir, int id)
{
    char path[LOCAL_PATH];
    struct config config = {0};
    struct listeners listeners;
    struct buf why = {0};
    local_path(dir, id, "server.properties", path);

    bool is_read = !shell_read_config(&config, path, &why) &&
                   !listeners_parse(&config, roles_parse(&config), &listeners, &why) &&
                   listeners.inter_broker >= 0;
    bool is_plaintext = is_read && listeners.list[listeners.inter_broker].security == SECURITY_PLAINTEXT;

    buf_free(&why);
    config_free(&config);
    return is_plaintext;
}

pid_t local_pid(const char *dir, int id)
{
    char path[LOCAL_PATH];
    local_path(dir, id, "data/.lock", path);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    bool held = flock(fd, LOCK_SH | LOCK_NB) != 0;
    char text[32] = "";
    if (held && read(fd, text, sizeof text - 1) < 0)
        text[0] = '\0';
    close(fd);
    return held ? (pid_t)atoi(text) : 0;
}

/* What the node's file says must not be something else because of where it is started: all would get it. */
static void forget_others(const char *path)
{
    struct config config = {0};
    struct buf why = {0};
    if (shell_read_config(&config, path, &why))
        return; /* The node will say so. */
    for (char **at = environ; *at;) {
        char name[OPTION_NAME_MAX], variable[OPTION_NAME_MAX];
        snprintf(variable, sizeof variable, "%.*s", (int)strcspn(*at, "="), *at);
        if (config_env_name(*at, name, sizeof name) &&
            (config_given(&config, name) || strcmp(name, "broker.id") == 0 ||
             strcmp(name, "advertised.listeners") == 0))
            unsetenv(variable); /* Those behind it move up. */
        else
            at++;
    }
}

/* What stood for "DIR/N/" when these log.dirs were written. Empty: the first is none that we have made. */
static struct str former_home(const char *dirs, int id)
{
    char first[LOCAL_PATH] = "", ending[32];
    struct str item;
    if (list_next(&dirs, &item))
        snprintf(first, sizeof first, "%.*s", STR_ARG(item));
    snprintf(ending, sizeof ending, "/%d/data", id);
    return text_ends_with(first, ending) ? (struct str){item.data, item.size - STR("data").size} : STR("");
}

/* A node that has data only where its file says must not begin anew beside the file. */
static bool has_left_nothing(struct str former, const char *home)
{
    char there[LOCAL_PATH + 8], here[LOCAL_PATH + 8];
    snprintf(there, sizeof there, "%.*sdata", STR_ARG(former));
    snprintf(here, sizeof here, "%sdata", home);
    if (access(here, F_OK) == 0 || access(there, F_OK) != 0)
        return true;
    fprintf(stderr,
            "cairn: log.dirs in %sserver.properties is %s, but the node's data must be in %s. Move or link "
            "the data there, or create that directory to start with no data.\n",
            home, there, here);
    return false;
}

struct moved_stores { /* Each is "KEY=URL", or empty. */
    struct buf remote, tables;
};

static bool was_beside(const char *given, struct str former)
{
    char url[LOCAL_PATH];
    int32_t size = former.size - STR("/N/").size;
    snprintf(url, sizeof url, "file://%.*s/store", size > 0 ? size : 0, former.data);
    return size > 0 && given && strcmp(given, url) == 0;
}

/*
 * A store that was beside the nodes has moved with them. A copy of a cluster must not use the original's.
 * Tables are beside the nodes unless the file names a store for them.
 */
static void find_stores(const char *dir, const struct config *config, struct str former,
                        struct moved_stores *stores)
{
    char url[LOCAL_PATH];
    if (was_beside(config_given(config, "remote.log.storage.url"), former)) {
        local_store_url(dir, url);
        buf_printf(&stores->remote, "remote.log.storage.url=%s", url);
    }
    if (!config_given(config, "iceberg.url")) {
        make_table_store(dir, url);
        buf_printf(&stores->tables, "iceberg.url=%s", url);
    }

    buf_put_u8(&stores->remote, 0);
    buf_put_u8(&stores->tables, 0);
}

/* "log.dirs=..." for where the node is now, or nothing if the file is to decide. false: stderr says why. */
static bool find_data(const char *dir, int id, struct buf *setting, struct moved_stores *stores)
{
    char path[LOCAL_PATH], home[LOCAL_PATH];
    struct config config = {0};
    struct buf why = {0};
    local_path(dir, id, "server.properties", path);
    local_full_path(dir, id, "", home);
    const char *dirs = shell_read_config(&config, path, &why) ? NULL : config_given(&config, "log.dirs");
    struct str former = former_home(dirs, id), item;
    while (former.size && list_next(&dirs, &item)) {
        bool moved = item.size > former.size && str_eq((struct str){item.data, former.size}, former);
        int32_t skip = moved ? former.size : 0;
        buf_printf(setting, "%s%s%.*s", setting->size ? "," : "log.dirs=", moved ? home : "",
                   item.size - skip, item.data + skip);
    }
    buf_put_u8(setting, 0);
    find_stores(dir, &config, former, stores);
    bool good = !former.size || has_left_nothing(former, home);
    buf_free(&why);
    config_free(&config);
    return good;
}

enum { OVERRIDES = 5 };

/* An empty override is left out. */
static _Noreturn void become_node(const char *dir, int id, const char *const overrides[OVERRIDES])
{
    char path[LOCAL_PATH], log[LOCAL_PATH];
    local_full_path(dir, id, "server.properties", path);
    local_path(dir, id, "log", log);
    int out = open(log, O_WRONLY | O_CREAT | O_APPEND, 0666), in = open("/dev/null", O_RDONLY);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    setsid(); /* Ctrl-C is for us alone: we end the nodes in good order. */
    if (out < 0 || in < 0 || dup2(in, 0) < 0 || dup2(out, 1) < 0 || dup2(out, 2) < 0)
        _exit(127);
    forget_others(path);
    const char *words[3 + 2 * OVERRIDES + 1] = {"cairn", "server", path};
    for (int i = 0, count = 3; i < OVERRIDES; i++)
        if (*overrides[i]) {
            words[count++] = "--override";
            words[count++] = overrides[i];
        }
    execv("/proc/self/exe", (char **)(uintptr_t)words);
    _exit(127);
}

static pid_t start_with(const char *dir, int id, const char *override)
{
    struct buf setting = {0};
    struct moved_stores stores = {0};
    const char *registry = dev_registry_override(dir, id);
    pid_t child = 0;
    if (find_data(dir, id, &setting, &stores) && (child = fork()) == 0)
        become_node(dir, id,
                    (const char *[]){(char *)setting.data, (char *)stores.remote.data,
                                     (char *)stores.tables.data, registry, override});
    if (child < 0)
        fprintf(stderr, "cairn: cannot start node %d: %s\n", id, strerror(errno));
    buf_free(&setting);
    buf_free(&stores.remote);
    buf_free(&stores.tables);
    return child > 0 ? child : 0;
}

pid_t local_start(const char *dir, int id)
{
    return start_with(dir, id, "");
}

pid_t local_start_first(const char *dir, int id)
{
    return start_with(dir, id, "controller.quorum.formation.wait.ms=0");
}

bool local_address(const char *dir, int id, struct buf *out)
{
    char path[LOCAL_PATH];
    struct config config = {0};
    struct listeners listeners;
    struct buf why = {0};
    local_path(dir, id, "server.properties", path);
    enum err err = shell_read_config(&config, path, &why);
    if (!err)
        err = listeners_parse(&config, roles_parse(&config), &listeners, &why);
    if (!err && listeners.inter_broker < 0)
        err = ERR_MISSING;
    if (err)
        fprintf(stderr, "cairn: %s: %.*s\n", path, (int)why.size, why.data ? (char *)why.data : "");
    else
        buf_printf(out, "%s:%d", listeners.list[listeners.inter_broker].host,
                   listeners.list[listeners.inter_broker].port);
    buf_free(&why);
    config_free(&config);
    return !err;
}

static bool is_free(const char *path, const char *host, int port)
{
    struct buf why = {0};
    bool can_listen = dev_port_is_free(host, port, &why);
    if (!can_listen)
        fprintf(stderr, "cairn: %s The address is configured in %s.\n", (char *)why.data, path);
    buf_free(&why);
    return can_listen;
}

bool local_can_listen(const char *dir, int id)
{
    char path[LOCAL_PATH];
    struct config config = {0};
    struct listeners listeners;
    struct admin_listeners admin;
    struct buf why = {0};
    local_path(dir, id, "server.properties", path);
    bool good = true, known = !shell_read_config(&config, path, &why) && /* Or else the node will say why. */
                              !listeners_parse(&config, roles_parse(&config), &listeners, &why) &&
                              !admin_listeners_parse(&config, &admin, &why);
    for (int i = 0; known && good && i < listeners.count; i++)
        good = is_free(path, listeners.list[i].host, listeners.list[i].port);
    for (int i = 0; known && good && i < admin.count; i++)
        good = is_free(path, admin.list[i].host, admin.list[i].port);
    buf_free(&why);
    config_free(&config);
    return good;
}

bool local_console(const char *dir, int id, struct buf *out)
{
    char path[LOCAL_PATH];
    struct config config = {0};
    struct admin_listeners listeners = {0};
    struct buf why = {0};
    local_path(dir, id, "server.properties", path);
    bool found = !shell_read_config(&config, path, &why) &&
                 !admin_listeners_parse(&config, &listeners, &why) && listeners.count > 0;
    if (found)
        buf_printf(out, "http%s://%s:%d", listeners.list[0].tls ? "s" : "",
                   *listeners.list[0].host ? listeners.list[0].host : "localhost", listeners.list[0].port);
    buf_free(&why);
    config_free(&config);
    return found;
}
