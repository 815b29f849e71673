/* dev.c - `cairn dev`: a whole cluster on one machine, each node a process of its own (local.h). */
#define _GNU_SOURCE
#include "broker/base/net/listeners.h"
#include "broker/shell/file_modes.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/dev/demo.h"
#include "broker/tools/cli/dev/dev_ports.h"
#include "broker/tools/cli/dev/dev_racks.h"
#include "broker/tools/cli/dev/dev_registry.h"
#include "broker/tools/cli/dev/dev_running.h"
#include "broker/tools/cli/dev/dev_status.h"
#include "broker/tools/cli/dev/dev_voters.h"
#include "broker/tools/cli/dev/local.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { DEFAULT_NODES = 3, DEFAULT_PORT = 9092, START_MS = 30000, LAST_LINES = 5, UPLOAD_MS = 2000 };

struct dev {
    const struct args *args;
    int nodes, port;
    int racks; /* 0: new nodes get no rack. */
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
    return (struct dev_voters){dev->dir, dev->host, dev->port + DEV_CONTROLLER_PORT, dev->nodes};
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
            dev->port + DEV_CONTROLLER_PORT + id - 1);
    struct dev_voters voters = voters_of(dev);
    struct buf line = {0};
    dev_voters_line(&voters, dev->nodes, &line);
    fputs((char *)line.data, file);
    buf_free(&line);
    fprintf(file, "admin.listeners=http://%s:%d\nadmin.access=full\n", dev->host,
            dev->port + DEV_ADMIN_PORT + id - 1);
    fprintf(file, "schema.registry.listeners=http://%s:%d\n", dev->host,
            dev_registry_choose_port(dev->host, dev->port + id - 1));
    fprintf(file, "log.dirs=%s\n", data);
    if (dev->racks)
        fprintf(file, "broker.rack=%c\n", dev_rack_of(id, dev->racks));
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

/* The address in a node's file. The port is 0 if the node is new, and the host empty if it is any. */
static int known_address(const struct dev *dev, int id, char host[HOST_MAX])
{
    struct buf address = {0};
    bool known = !is_new(dev, id) && local_address(dev->dir, id, &address);
    buf_put_u8(&address, 0);
    const char *text = (char *)address.data, *colon = known ? strrchr(text, ':') : text;
    snprintf(host, HOST_MAX, "%.*s", (int)(colon - text), text);
    if (strcmp(host, "0.0.0.0") == 0)
        *host = '\0';
    int port = known ? atoi(colon + 1) : 0;
    buf_free(&address);
    return port;
}

/* Its file stays, so it listens where it did when the directory was new. */
static bool is_where_asked(const struct dev *dev, int id)
{
    char port[16], text[HOST_MAX];
    struct buf address = {0};
    if (is_new(dev, id))
        return true;
    bool good = local_address(dev->dir, id, &address);
    bool has_host = good && arg_text(dev->args, "--host", NULL) && known_address(dev, id, text) && *text;
    buf_put_u8(&address, 0);
    snprintf(port, sizeof port, ":%d", dev->port + id - 1);
    if (good && ((has_host && strcmp(text, dev->host) != 0) || !text_ends_with((char *)address.data, port))) {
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

static bool is_as_asked(const struct dev *dev, int id)
{
    bool must_check_rack = arg_text(dev->args, "--racks", NULL) && !is_new(dev, id);
    return is_where_asked(dev, id) && is_tiered_as_asked(dev, id) &&
           (!must_check_rack || dev_rack_is_as_asked(dev->dir, id, dev->racks));
}

/* Whoever else answers there would be taken for this cluster. */
static bool is_free(const struct dev *dev, int port)
{
    struct buf why = {0};
    bool can_listen = dev_port_is_free(dev->host, port, &why);
    if (!can_listen)
        fprintf(stderr, "cairn: %s Choose other ports with --port (in a checkout, make cluster PORT=...).\n",
                (char *)why.data);
    buf_free(&why);
    return can_listen;
}

static bool can_listen(const struct dev *dev, int id)
{
    int port = dev->port + id - 1;
    if (!is_new(dev, id))
        return local_can_listen(dev->dir, id);
    return is_free(dev, port) && is_free(dev, port + DEV_CONTROLLER_PORT) &&
           is_free(dev, port + DEV_ADMIN_PORT);
}

/* A voter that is left out would be waited for in vain. */
static bool has_all_voters(const struct dev *dev)
{
    struct dev_voters voters = voters_of(dev);
    int count = dev_voters_listed(&voters, 1);
    if (count <= dev->nodes || is_new(dev, dev->nodes + 1))
        return true;

    fprintf(stderr,
            "cairn: %s already contains a cluster of %d nodes, which cannot start with --nodes %d. Leave out "
            "--nodes, or use another --dir.\n",
            dev->dir, count, dev->nodes);
    return false;
}

static bool has_usable_name(const struct dev *dev)
{
    if (!strchr(dev->dir, ','))
        return true;

    fprintf(stderr, "cairn: --dir %s has a comma, which would split log.dirs. Choose another directory.\n",
            dev->dir);
    return false;
}

/* `path` ends with a slash. Its parents are created too. */
static bool make_directory(char *path)
{
    int error = 0;
    for (char *slash = strchr(path + 1, '/'); slash && !error; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (access(path, F_OK) != 0 && mkdir(path, file_mode_for_dir(path)) != 0 && errno != EEXIST)
            error = errno;
        *slash = '/';
    }

    if (!error && access(path, W_OK) != 0)
        error = errno;
    if (error)
        fprintf(stderr, "cairn: cannot write to %s: %s. Choose another directory with --dir.\n", path,
                strerror(error));
    return !error;
}

static bool start_node(struct dev *dev, int id)
{
    char path[LOCAL_PATH];
    struct stat log;
    local_path(dev->dir, id, "", path);
    if (!make_directory(path))
        return false;
    local_path(dev->dir, id, "log", path);
    dev->log_sizes[id] = stat(path, &log) ? 0 : log.st_size;
    local_path(dev->dir, id, "server.properties", path);
    if (write_properties(dev, id, path))
        dev->children[id] = dev->is_first_start ? local_start_first(dev->dir, id) : local_start(dev->dir, id);
    else
        fprintf(stderr, "cairn: %s: %s\n", path, strerror(errno));
    return dev->children[id] > 0;
}

/* Half a cluster would only hold ports. Those that ran before this command are not its business. */
static int give_up(struct dev *dev)
{
    dev_end_processes(dev->children, SIGTERM);
    dev_end_processes(dev->children, SIGKILL);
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
    dev_end_processes(pids, SIGTERM);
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
    printf(DEMO_SHIPMENTS " has Avro records, if the schema registry is on:\n"
                          "  %s consume " DEMO_SHIPMENTS " --decode --bootstrap-server %s:%d\n",
           program_invocation_name, dev->host, dev->port);
}

static void explain(const struct dev *dev, bool was_there)
{
    const char *host = dev->host;
    struct buf servers = {0};
    for (int i = 0; i < dev->nodes; i++)
        buf_printf(&servers, "%s%s:%d", i ? "," : "", host, dev->port + i);

    printf("%s: %d broker%s at %s\n", was_there ? "Already running" : "Ready", dev->nodes,
           dev->nodes == 1 ? "" : "s", (char *)servers.data);
    dev_print_urls(dev->dir, dev->nodes);
    printf("\nTry:\n  export CAIRN_BOOTSTRAP=%s\n  echo hello | %s produce greetings\n"
           "  %s consume greetings --until-end\n\nData and logs: %s\n",
           (char *)servers.data, program_invocation_name, program_invocation_name, dev->dir);
    buf_free(&servers);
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
    struct table table = table_of(dev->args, DEV_NODE_COLUMNS);
    for (int id = 1; id <= dev->nodes; id++)
        dev_add_node_row(&table, dev->dir,
                         (struct dev_node_row){id, local_pid(dev->dir, id), dev->children[id] > 0});
    table_print(&table);
}

/* A signal that is ignored, as SIGHUP is under nohup, stops nothing. */
static sigset_t stop_signals(void)
{
    sigset_t signals;
    struct sigaction hangup;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGQUIT);
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN)
        sigaddset(&signals, SIGHUP);
    return signals;
}

/* A cluster that was running before belongs to another terminal, or to none. */
static int supervise(const struct dev *dev, bool was_there)
{
    sigset_t wanted = stop_signals();
    int received;
    struct dev_cluster own = dev_cluster_in(dev->dir);
    if (!arg_json(dev->args))
        printf("\nPress Ctrl-C to stop the cluster.\n");
    fflush(stdout);

    while ((received = sigtimedwait(&wanted, NULL, &(struct timespec){.tv_sec = 1})) < 0) {
        while (waitpid(-1, NULL, WNOHANG) > 0)
            continue;
        if (!dev_cluster_refresh(&own)) {
            fprintf(stderr, "cairn: no node in %s is running any more\n", dev->dir);
            return 0;
        }
    }

    dev_cluster_refresh(&own);
    return received == SIGHUP && was_there ? 0 : dev_stop(dev->args, &own, false);
}

/* A directory with nodes says which cluster stops. Who describes another one has forgotten to name it. */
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
    if (!arg_text(dev->args, "--dir", NULL) && has_no_nodes(dev))
        return dev_stop_elsewhere(dev->args);

    struct dev_cluster own = dev_cluster_in(dev->dir);
    return placed && !is_where_asked(dev, 1) ? 1 : dev_stop(dev->args, &own, false);
}

/* Without --port and --host, or with --port 0, a directory keeps the address that it has. */
static void take_address(struct dev *dev, char host[HOST_MAX])
{
    int known_port = known_address(dev, 1, host);
    if (!arg_text(dev->args, "--host", NULL) && *host)
        dev->host = host;

    dev->port = (int)arg_int(dev->args, "--port", known_port ? known_port : DEFAULT_PORT, 0, 64900);
    if (dev->port == 0)
        dev->port = known_port;
}

int cli_dev(const struct args *args)
{
    char host[HOST_MAX];
    struct dev dev = {.args = args,
                      .host = arg_text(args, "--host", "127.0.0.1"),
                      .dir = arg_text(args, "--dir", "cairn-dev")};
    if (arg_flag(args, "--status"))
        return dev_status(args);
    dev.nodes = (int)arg_int(args, "--nodes", default_nodes(&dev), 1, LOCAL_NODES_MAX);
    take_address(&dev, host);
    if (arg_flag(args, "--stop"))
        return stop_asked(&dev);
    dev.racks = (int)arg_int(args, "--racks", dev_racks_in(dev.dir), 1, dev.nodes);
    if (dev.port == 0)
        dev.port = dev_ports_reserve(dev.host, dev.nodes);
    if (dev.port == 0 || !has_all_voters(&dev) || !has_usable_name(&dev))
        return 1;
    if (is_new(&dev, 1) || local_is_plaintext(dev.dir, 1))
        unsetenv("CAIRN_CONFIG"); /* It is meant for another cluster. */
    dev.tiered = arg_flag(args, "--tiered") || local_is_tiered(dev.dir, 1);
    dev.is_first_start = has_no_nodes(&dev);
    int alive = 0, old_voters = count_old_voters(&dev);
    for (int id = 1; id <= dev.nodes; id++) {
        bool runs = local_pid(dev.dir, id) > 0;
        alive += runs;
        if (!is_as_asked(&dev, id) || (!runs && !can_listen(&dev, id)))
            return 1;
    }

    /* From its first node on, a cluster in the foreground does not outlive its terminal. */
    sigset_t held = stop_signals();
    sigaddset(&held, SIGPIPE);
    if (!arg_flag(args, "--detach"))
        sigprocmask(SIG_BLOCK, &held, NULL);
    for (int id = 1; id <= dev.nodes; id++)
        if (!local_pid(dev.dir, id) && !start_node(&dev, id))
            return give_up(&dev);
    if (old_voters < dev.nodes && !wait_ready(&dev))
        return give_up(&dev);
    if (old_voters < dev.nodes && !add_voters(&dev, old_voters))
        return 1; /* The new nodes keep running, because the quorum may need their votes. */
    if (!wait_ready(&dev) || (arg_flag(args, "--demo") && !demo_start(dev.dir)))
        return give_up(&dev);
    if (arg_json(args))
        print_nodes(&dev);
    else
        explain(&dev, alive == dev.nodes);
    return arg_flag(args, "--detach") ? 0 : supervise(&dev, alive == dev.nodes);
}
