/* dev.c - `cairn dev`: a whole cluster on one machine, each node a process of its own (local.h). */
#define _GNU_SOURCE
#include "broker/cli/cli.h"
#include "broker/cli/connect.h"
#include "broker/cli/demo.h"
#include "broker/cli/dev_registry.h"
#include "broker/cli/dev_voters.h"
#include "broker/cli/local.h"
#include "broker/cli/table.h"
#include "broker/client/cluster.h"
#include "broker/net/listeners.h"
#include "broker/shell/file_modes.h"
#include "broker/shell/shell.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* What is added to a broker's port: the first one of 9092 has its console at 9644. */
enum { CONTROLLER_PORT = 100, ADMIN_PORT = 552 };
enum { DEFAULT_NODES = 3, START_MS = 30000, STOP_MS = 15000, LAST_LINES = 5, UPLOAD_MS = 2000 };

struct dev {
    const struct args *args;
    int nodes, port;
    const char *host, *dir;
    bool tiered;
    bool is_first_start; /* The directory had no node before this command. */
    /* By node id, of those that this command has started: */
    pid_t children[LOCAL_NODES_MAX + 1];
    off_t log_sizes[LOCAL_NODES_MAX + 1]; /* Before that. */
};

/* ---- starting ---- */

static struct dev_voters voters_of(const struct dev *dev)
{
    return (struct dev_voters){dev->dir, dev->host, dev->port + CONTROLLER_PORT, dev->nodes};
}

static bool write_properties(const struct dev *dev, int id, const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file_mode_for(path));
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
    if (!file)
        return errno == EEXIST; /* Somebody may have changed it: it stays. */
    char data[LOCAL_PATH];
    local_full_path(dev->dir, id, "data", data);
    fprintf(file,
            "# Node %d of a cluster created by `cairn dev`.\n"
            "node.id=%d\n"
            "process.roles=broker,controller\n",
            id, id);
    fprintf(file, "listeners=PLAINTEXT://%s:%d,CONTROLLER://%s:%d", dev->host, dev->port + id - 1, dev->host,
            dev->port + CONTROLLER_PORT + id - 1);
    struct dev_voters voters = voters_of(dev);
    struct buf line = {0};
    dev_voters_line(&voters, dev->nodes, &line);
    fputs((char *)line.data, file);
    buf_free(&line);
    fprintf(file, "admin.listeners=http://%s:%d\nadmin.access=full\n", dev->host,
            dev->port + ADMIN_PORT + id - 1);
    fprintf(file, "schema.registry.listeners=http://%s:%d\n", dev->host,
            dev_registry_choose_port(dev->host, dev->port + id - 1));
    fprintf(file, "log.dirs=%s\n", data);
    struct buf replication = {0};
    dev_replication_lines(dev_replication_nodes(&voters), &replication);
    fprintf(file, "%sgroup.initial.rebalance.delay.ms=0\n", (char *)replication.data);
    buf_free(&replication);
    if (dev->tiered) {
        local_store_url(dev->dir, data);
        fprintf(file, "remote.log.storage.system.enable=true\nremote.log.storage.url=%s\n", data);
        fprintf(file, "remote.log.upload.interval.ms=%d\n", UPLOAD_MS);
    }
    return fclose(file) == 0;
}

static bool is_new(const struct dev *dev, int id)
{
    char path[LOCAL_PATH];
    local_path(dev->dir, id, "server.properties", path);
    return access(path, F_OK) != 0;
}

/* Without --nodes, a directory keeps the nodes that it has. */
static int default_nodes(const struct dev *dev)
{
    int count = 0;
    while (count < LOCAL_NODES_MAX && !is_new(dev, count + 1))
        count++;
    return count ? count : DEFAULT_NODES;
}

static bool has_no_nodes(const struct dev *dev)
{
    for (int id = 1; id <= LOCAL_NODES_MAX; id++)
        if (!is_new(dev, id))
            return false;
    return true;
}

/* Of the address in a node's file. NULL: it is new, or listens on all addresses. */
static const char *known_host(const struct dev *dev, int id, char host[HOST_MAX])
{
    struct buf address = {0};
    bool known = !is_new(dev, id) && local_address(dev->dir, id, &address);
    buf_put_u8(&address, 0);
    const char *text = (char *)address.data;
    snprintf(host, HOST_MAX, "%.*s", known ? (int)(strrchr(text, ':') - text) : 0, text);
    buf_free(&address);
    return *host && strcmp(host, "0.0.0.0") != 0 ? host : NULL;
}

/* Its file stays, so it listens where it did when the directory was new. */
static bool is_where_asked(const struct dev *dev, int id)
{
    char port[16], text[HOST_MAX];
    struct buf address = {0};
    if (is_new(dev, id))
        return true;
    bool good = local_address(dev->dir, id, &address);
    const char *host = good && arg_text(dev->args, "--host", NULL) ? known_host(dev, id, text) : NULL;
    bool any_port = arg_flag(dev->args, "--stop") && !arg_text(dev->args, "--port", NULL);
    buf_put_u8(&address, 0);
    snprintf(port, sizeof port, ":%d", dev->port + id - 1);
    if (good && ((host && strcmp(host, dev->host) != 0) ||
                 !(any_port || text_ends_with((char *)address.data, port)))) {
        fprintf(stderr,
                "cairn: %s already contains a cluster whose node %d is at %s. Use the same --host and "
                "--port, or another --dir.\n",
                dev->dir, id, (char *)address.data);
        good = false;
    }
    buf_free(&address);
    return good;
}

static bool is_tiered_as_asked(const struct dev *dev, int id)
{
    char url[LOCAL_PATH];
    if (!dev->tiered || is_new(dev, id) || local_is_tiered(dev->dir, id))
        return true;
    local_store_url(dev->dir, url);
    fprintf(
        stderr,
        "cairn: %s already contains a cluster without tiered storage. Use another --dir, or stop it and add "
        "remote.log.storage.system.enable=true and remote.log.storage.url=%s to each server.properties.\n",
        dev->dir, url);
    return false;
}

/* Whoever else answers there would be taken for this cluster. */
static bool is_free(const struct dev *dev, int port)
{
    int fd = shell_bind(dev->host, port);
    if (fd < 0)
        fprintf(stderr,
                "cairn: cannot listen on %s:%d: %s. Choose other ports with --port (in a checkout, make "
                "cluster PORT=...).\n",
                dev->host, port, strerror(errno));
    else
        close(fd);
    return fd >= 0;
}

static bool can_listen(const struct dev *dev, int id)
{
    int port = dev->port + id - 1;
    if (!is_new(dev, id))
        return local_can_listen(dev->dir, id);
    return is_free(dev, port) && is_free(dev, port + CONTROLLER_PORT) && is_free(dev, port + ADMIN_PORT);
}

static bool start_node(struct dev *dev, int id)
{
    char path[LOCAL_PATH];
    struct stat log;
    mkdir(dev->dir, 0777);
    local_path(dev->dir, id, "", path);
    mkdir(path, 0777);
    local_path(dev->dir, id, "log", path);
    dev->log_sizes[id] = stat(path, &log) ? 0 : log.st_size;
    local_path(dev->dir, id, "server.properties", path);
    if (write_properties(dev, id, path))
        dev->children[id] = dev->is_first_start ? local_start_first(dev->dir, id) : local_start(dev->dir, id);
    else
        fprintf(stderr, "cairn: %s: %s\n", path, strerror(errno));
    return dev->children[id] > 0;
}

/* ---- stopping ---- */

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/*
 * A node gives up its lock a moment before its ports, so the processes themselves are waited for. `pids` are
 * by node id; those that have ended become 0.
 */
static void end_processes(pid_t pids[LOCAL_NODES_MAX + 1], int signal)
{
    struct pollfd ends[LOCAL_NODES_MAX + 1];
    int left = 0;
    int64_t end_ms = now_ms() + STOP_MS, wait;
    for (int id = 0; id <= LOCAL_NODES_MAX; id++) {
        /* glibc has pidfd_open() from 2.36 on, and musl not at all. */
        ends[id] = (struct pollfd){pids[id] > 0 ? (int)syscall(SYS_pidfd_open, pids[id], 0) : -1, POLLIN, 0};
        if (pids[id] > 0 && kill(pids[id], signal) == 0 && ends[id].fd < 0)
            pids[id] = 0; /* This kernel cannot tell more. */
        left += ends[id].fd >= 0;
    }
    while (left && (wait = end_ms - now_ms()) > 0 && poll(ends, countof(ends), (int)wait) > 0)
        for (int id = 1; id <= LOCAL_NODES_MAX; id++)
            if (ends[id].revents) {
                close(ends[id].fd);
                ends[id] = (struct pollfd){.fd = -1};
                pids[id] = 0;
                left--;
            }
}

static int stop_nodes(const struct dev *dev)
{
    struct table table = table_of(dev->args, "node pid stopped");
    pid_t pids[LOCAL_NODES_MAX + 1] = {0}, living[LOCAL_NODES_MAX + 1] = {0};
    int count = 0, left = 0;
    demo_stop(dev->dir); /* Its consumers need the brokers to leave their groups. */
    for (int id = 1; id <= LOCAL_NODES_MAX; id++)
        living[id] = pids[id] = local_pid(dev->dir, id);
    end_processes(living, SIGTERM);
    for (int id = 1; id <= LOCAL_NODES_MAX; id++) {
        if (pids[id] <= 0)
            continue;
        bool runs = living[id] && local_pid(dev->dir, id);
        if (runs)
            fprintf(stderr, "cairn: node %d is still running after %d s; see %s/%d/log\n", id, STOP_MS / 1000,
                    dev->dir, id);
        count++;
        left += runs;
        table_int(&table, id);
        table_int(&table, pids[id]);
        table_bool(&table, !runs);
    }
    if (!table.json)
        printf(count ? "Stopped %d node%s.\n" : "Nothing was running.\n", count - left,
               count - left == 1 ? "" : "s");
    table_print_if_json(&table);
    return left ? 1 : 0;
}

/* Half a cluster would only hold ports. Those that ran before this command are not its business. */
static int give_up(struct dev *dev)
{
    end_processes(dev->children, SIGTERM);
    end_processes(dev->children, SIGKILL);
    return 1;
}

/* ---- waiting ---- */

/* Of this start, not of earlier ones. */
static void tell_last_lines(const struct dev *dev, int id)
{
    char path[LOCAL_PATH], lines[LAST_LINES][1024];
    int count = 0;
    local_path(dev->dir, id, "log", path);
    FILE *file = fopen(path, "re");
    if (!file)
        return;
    fseeko(file, dev->log_sizes[id], SEEK_SET);
    while (fgets(lines[count % LAST_LINES], sizeof lines[0], file))
        count++;
    fclose(file);
    for (int i = count > LAST_LINES ? count - LAST_LINES : 0; i < count; i++)
        fprintf(stderr, "  %.*s\n", (int)strcspn(lines[i % LAST_LINES], "\n"), lines[i % LAST_LINES]);
}

/* false: one has ended, and stderr says why. */
static bool children_live(struct dev *dev)
{
    for (int id = 1; id <= dev->nodes; id++) {
        int status = 0;
        if (!dev->children[id] || waitpid(dev->children[id], &status, WNOHANG) == 0)
            continue;
        dev->children[id] = 0;
        fprintf(stderr, "cairn: node %d exited with %s %d. Last lines of %s/%d/log:\n", id,
                WIFSIGNALED(status) ? "signal" : "status",
                WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status), dev->dir, id);
        tell_last_lines(dev, id);
        return false;
    }
    return true;
}

static struct client *open_client(const struct dev *dev)
{
    char address[300];
    snprintf(address, sizeof address, "%s:%d", dev->host, dev->port);
    char *words[] = {(char *)(uintptr_t) "--bootstrap-server", address};
    return client_open(&(struct args){"", (int)countof(words), words});
}

static bool wait_ready(struct dev *dev)
{
    struct client *client = open_client(dev);
    int64_t until = client_now(client) + START_MS;
    const char *lack = NULL;
    bool live;
    while ((live = children_live(dev)) && (lack = cluster_lacks(client, dev->nodes)) &&
           client_now(client) < until)
        cluster_pause(client, 20);
    if (live && lack)
        fprintf(stderr, "cairn: not ready after %d s: %s. See the logs in %s.\n", START_MS / 1000, lack,
                dev->dir);
    client_close(client);
    return live && !lack;
}

/* ---- growing ---- */

/* The first node's file changes last, so a command that was interrupted is completed by the next. */
static int count_old_voters(const struct dev *dev)
{
    struct dev_voters voters = voters_of(dev);
    int count = dev_voters_listed(&voters, 1);
    if (count)
        return count;

    while (count < dev->nodes && !is_new(dev, count + 1))
        count++;
    return count ? count : dev->nodes;
}

static bool add_voters(struct dev *dev, int old_count)
{
    struct dev_voters voters = voters_of(dev);
    struct client *client = open_client(dev);
    bool good = true;
    for (int id = old_count + 1; good && id <= dev->nodes; id++)
        good = dev_voters_add(&voters, client, id);
    client_close(client);

    for (int id = dev->nodes; good && id >= 1; id--)
        good = dev_voters_rewrite(&voters, id);
    if (!good || old_count > 1)
        return good;

    /* Node 1 still runs with a config that names only itself, which `cairn doctor` would report. */
    pid_t pids[LOCAL_NODES_MAX + 1] = {[1] = local_pid(dev->dir, 1)};
    end_processes(pids, SIGTERM);
    return start_node(dev, 1);
}

/* ---- the command ---- */

static void explain_demo(const struct dev *dev)
{
    printf("\nDemo: a shop writes to " DEMO_ORDERS ", " DEMO_PAYMENTS " and the compacted " DEMO_STOCK ".\n"
           "The group " DEMO_HEALTHY_GROUP " keeps up, and " DEMO_LAGGING_GROUP " lags:\n");
    printf("  %s consume " DEMO_ORDERS " --from latest --bootstrap-server %s:%d\n", program_invocation_name,
           dev->host, dev->port);
    printf("  %s group describe " DEMO_LAGGING_GROUP " --bootstrap-server %s:%d\n", program_invocation_name,
           dev->host, dev->port);
}

static void explain_registry(const struct dev *dev)
{
    struct buf url = {0};

    for (int id = 1; id <= dev->nodes && url.size == 0; id++)
        if (dev_registry_url(dev->dir, id, &url))
            printf("\nSchema registry: %.*s", (int)url.size, (char *)url.data);
    buf_free(&url);
}

static void explain(const struct dev *dev, bool was_there)
{
    const char *host = dev->host;
    printf("%s: %d broker%s at %s:%d", was_there ? "Already running" : "Ready", dev->nodes,
           dev->nodes == 1 ? "" : "s", host, dev->port);
    for (int i = 1; i < dev->nodes; i++)
        printf(",%s:%d", host, dev->port + i);
    struct buf console = {0};
    if (local_console(dev->dir, 1, &console))
        printf("\nConsole: %.*s", (int)console.size, (char *)console.data);
    buf_free(&console);
    explain_registry(dev);
    printf("\n\nTry:\n  export CAIRN_BOOTSTRAP=%s:%d\n  echo hello | %s produce greetings\n"
           "  %s consume greetings --until-end\n\nData and logs: %s\n",
           host, dev->port, program_invocation_name, program_invocation_name, dev->dir);
    if (dev->tiered)
        printf(
            "Remote store: %s/store\n\nA topic whose records move there after 10 seconds:\n"
            "  %s topic create archive --config remote.storage.enable=true --config local.retention.ms=10000 "
            "--bootstrap-server %s:%d\n",
            dev->dir, program_invocation_name, host, dev->port);
    if (arg_flag(dev->args, "--demo"))
        explain_demo(dev);
}

static void print_nodes(const struct dev *dev)
{
    struct table table = table_of(dev->args, "node pid started address console directory schema_registry");
    for (int id = 1; id <= dev->nodes; id++) {
        struct buf address = {0}, console = {0}, registry = {0};
        char path[LOCAL_PATH];
        bool is_broker = local_address(dev->dir, id, &address),
             has_console = local_console(dev->dir, id, &console);
        local_full_path(dev->dir, id, "", path);
        table_int(&table, id);
        table_int(&table, local_pid(dev->dir, id));
        table_bool(&table, dev->children[id] > 0);
        table_text(&table, is_broker ? (struct str){(char *)address.data, (int32_t)address.size} : STR_NULL);
        table_text(&table,
                   has_console ? (struct str){(char *)console.data, (int32_t)console.size} : STR_NULL);
        table_text(&table, str_of(path));
        bool has_registry = dev_registry_url(dev->dir, id, &registry);
        table_text(&table,
                   has_registry ? (struct str){(char *)registry.data, (int32_t)registry.size} : STR_NULL);
        buf_free(&registry);
        buf_free(&address);
        buf_free(&console);
    }
    table_print(&table);
}

static int supervise(const struct dev *dev)
{
    sigset_t wanted;
    int which;
    sigemptyset(&wanted);
    sigaddset(&wanted, SIGINT);
    sigaddset(&wanted, SIGTERM);
    if (!arg_json(dev->args))
        printf("\nPress Ctrl-C to stop the cluster.\n");
    fflush(stdout);
    sigwait(&wanted, &which);
    return stop_nodes(dev);
}

/* The directory says which cluster stops. Who describes another one has forgotten to name it. */
static int stop_asked(const struct dev *dev)
{
    bool placed = arg_text(dev->args, "--host", NULL) || arg_text(dev->args, "--port", NULL);
    bool counted = arg_text(dev->args, "--nodes", NULL);
    if (arg_flag(dev->args, "--tiered")) {
        fprintf(stderr, "cairn: --stop stops all nodes in %s; leave out --tiered\n", dev->dir);
        return 2;
    }
    if (arg_flag(dev->args, "--demo")) {
        fprintf(stderr, "cairn: --stop stops all nodes in %s and their demo; leave out --demo\n", dev->dir);
        return 2;
    }
    if (arg_flag(dev->args, "--detach") || (counted && local_pid(dev->dir, dev->nodes + 1))) {
        fprintf(stderr,
                "cairn: --stop stops all nodes in %s and waits for them to exit; leave out --nodes and "
                "--detach\n",
                dev->dir);
        return 2;
    }
    return placed && !is_where_asked(dev, 1) ? 1 : stop_nodes(dev);
}

int cli_dev(const struct args *args)
{
    struct dev dev = {.args = args,
                      .port = (int)arg_int(args, "--port", 9092, 1, 64900),
                      .host = arg_text(args, "--host", "127.0.0.1"),
                      .dir = arg_text(args, "--dir", "cairn-dev")};
    dev.nodes = (int)arg_int(args, "--nodes", default_nodes(&dev), 1, LOCAL_NODES_MAX);
    if (arg_flag(args, "--stop"))
        return stop_asked(&dev);
    if (is_new(&dev, 1) || local_is_plaintext(dev.dir, 1))
        unsetenv("CAIRN_CONFIG"); /* It is meant for another cluster. */
    dev.tiered = arg_flag(args, "--tiered") || local_is_tiered(dev.dir, 1);
    dev.is_first_start = has_no_nodes(&dev);
    char host[HOST_MAX];
    if (!arg_text(args, "--host", NULL) && known_host(&dev, 1, host))
        dev.host = host;
    sigset_t held;
    sigemptyset(&held);
    sigaddset(&held, SIGINT);
    sigaddset(&held, SIGTERM);
    int alive = 0, old_voters = count_old_voters(&dev);
    for (int id = 1; id <= dev.nodes; id++) {
        bool runs = local_pid(dev.dir, id) > 0;
        alive += runs;
        if (!is_where_asked(&dev, id) || !is_tiered_as_asked(&dev, id) || (!runs && !can_listen(&dev, id)))
            return 1;
    }
    for (int id = 1; id <= dev.nodes; id++)
        if (!local_pid(dev.dir, id) && !start_node(&dev, id))
            return give_up(&dev);
    if (old_voters < dev.nodes && !wait_ready(&dev))
        return give_up(&dev);
    if (old_voters < dev.nodes && !add_voters(&dev, old_voters))
        return 1; /* The new nodes keep running, because the quorum may need their votes. */
    if (!arg_flag(args, "--detach"))
        sigprocmask(SIG_BLOCK, &held, NULL);
    if (!wait_ready(&dev) || (arg_flag(args, "--demo") && !demo_start(dev.dir)))
        return give_up(&dev);
    if (arg_json(args))
        print_nodes(&dev);
    else
        explain(&dev, alive == dev.nodes);
    return arg_flag(args, "--detach") ? 0 : supervise(&dev);
}
