/* server.c - `cairn server`: one node with its listeners, from start to end. */
#define _GNU_SOURCE

#include "broker/node/server/server.h"
#include "broker/front/http/access.h"
#include "broker/front/http/registry/listener.h"
#include "broker/node/node.h"
#include "broker/node/server/container.h"
#include "broker/node/server/keys.h"
#include "broker/node/server/live_listeners.h"
#include "broker/node/server/server_parts.h"
#include "broker/node/server/settings.h"
#include "broker/shell/event_table.h"
#include "broker/shell/file_cache.h"
#include "broker/shell/http_parser.h"
#include "broker/shell/locks.h"
#include "broker/shell/log_output.h"
#include "broker/shell/process_memory.h"
#include "broker/shell/store/store.h"
#include "broker/shell/tcp.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

enum { PAUSE_MS = 100 };

struct process;

struct door {
    struct process *process;
    int number, fd; /* The former in the node's list of listeners, or an enum http_listener. */
    struct event event;
    bool shut;                      /* Whoever comes waits outside... */
    int64_t shut_ms;                /* ...at least until then. */
    struct tls *tls;                /* NULL: this listener has none. */
    struct http_acceptor *acceptor; /* Of an HTTP listener, in the place of `event`. */
};

struct process {
    struct shell shell;
    struct node *node;
    struct keys *keys;
    struct hosts *hosts;
    struct live_listeners *live;
    struct registry_listener *registry; /* NULL: this node has none. */
    struct door doors[LISTENERS_MAX], admin_doors[ADMIN_LISTENERS_MAX], registry_doors[ADMIN_LISTENERS_MAX];
    struct event term, interrupt, hangup;
    bool open;      /* Clients may come in. */
    int client_fds; /* Descriptors from there on are not for clients: files and other nodes need some. */
    int spare_fd;   /* Given up for a moment when there are no descriptors left. */
    int status;
};

/* ---- settings ---- */

/* ---- doors ---- */

static int port_of(const struct sockaddr_storage *address)
{
    return ntohs(address->ss_family == AF_INET ? ((const struct sockaddr_in *)address)->sin_port
                                               : ((const struct sockaddr_in6 *)address)->sin6_port);
}

static void shut(struct door *door, int64_t ms)
{
    door->shut = true;
    door->shut_ms = env_now(&door->process->shell.env) + ms;
    if (door->acceptor)
        http_acceptor_pause(door->acceptor, true);
    else
        event_del(&door->event);
}

static void complain(struct process *process, const char *visitor)
{
    struct node *node = process->node;
    if (server_drops(&node->server, DROPPED_CROWD))
        log_event(&node->runtime.logger, LOG_WARN, "net",
                  "rejected a connection: too many open files; raise the file descriptor limit (ulimit -n)",
                  "peer=%s limit=%d", visitor, process->client_fds);
}

/* Without a descriptor for it the visitor would stand at the door for ever, and keep the loop awake. */
static void turn_away(struct door *door)
{
    struct process *process = door->process;
    complain(process, "?");
    if (process->spare_fd >= 0) {
        close(process->spare_fd);
        close(accept(door->fd, NULL, NULL));
    }
    process->spare_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (process->spare_fd < 0)
        shut(door, PAUSE_MS);
}

/* The lowest free number is the next one, so this says how many there are. */
static bool is_for_others(const struct door *door, int fd)
{
    const struct process *process = door->process;
    return fd >= process->client_fds && door->number >= 0 &&
           !process->node->view.listeners.list[door->number].controller &&
           door->number != process->node->server.admission.reserved;
}

static void on_http_door(void *context, int fd, struct http_parser *parser)
{
    struct door *door = context;
    struct process *process = door->process;
    struct sockaddr_storage peer = {0};
    socklen_t peer_size = sizeof peer;
    char peer_text[64];
    if (fd < 0) {
        if (errno == EMFILE || errno == ENFILE)
            turn_away(door);
        else
            shut(door, PAUSE_MS);
        return;
    }
    getpeername(fd, (struct sockaddr *)&peer, &peer_size);
    shell_print_address(&peer, peer_text);

    /* Applications use the registry, so its connections leave the last descriptors to the node. */
    bool is_registry = door->number == REGISTRY_LISTENER;
    if (is_registry && fd >= process->client_fds)
        fd = file_cache_yield_to(fd);
    if (is_registry && fd >= process->client_fds) {
        complain(process, peer_text);
        close(fd);
        parser->free(parser);
        return;
    }

    struct socket *socket = shell_adopt(&process->shell, fd);
    if (door->tls) {
        http_certificates_prepare(process->keys, process->node->admin, door->number);
        socket = tls_accept_on(door->tls, socket, &process->shell, true);
    }
    http_accept(is_registry ? registry_listener_http(process->registry) : &process->node->admin->http, socket,
                parser, peer_text);
}

static struct socket *adopt_client(struct process *process, struct door *door, int fd)
{
    bool controller = process->node->view.listeners.list[door->number].controller;
    bool internal = controller || door->number == process->node->server.admission.reserved;
    if (controller) {
        fd = shell_prefer(fd, false);
        tcp_tune_for_node(fd);
    }
    struct socket *socket = shell_adopt(&process->shell, fd);
    return door->tls ? tls_accept_on(door->tls, socket, &process->shell, internal) : socket;
}

static void on_door(evutil_socket_t fd, short what, void *context)
{
    struct door *door = context;
    struct process *process = door->process;
    (void)what;
    bool controller = process->node->view.listeners.list[door->number].controller;
    /* A voter has to be heard before those behind him have pushed him out. */
    for (int i = 0; i < (controller ? 2 : 64); i++) {
        if (!server_lets_in(&process->node->server, door->number)) {
            shut(door, 0);
            return;
        }
        struct sockaddr_storage peer = {0}, local = {0};
        socklen_t peer_size = sizeof peer, local_size = sizeof local;
        char peer_text[64], local_text[64];
        int accepted = accept4((int)fd, (struct sockaddr *)&peer, &peer_size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (accepted < 0) {
            if (errno == EMFILE || errno == ENFILE)
                turn_away(door);
            else if (errno == ENOMEM || errno == ENOBUFS) /* He still stands there. */
                shut(door, PAUSE_MS);
            return;
        }
        getsockname(accepted, (struct sockaddr *)&local, &local_size);
        shell_print_address(&peer, peer_text);
        if (is_for_others(door, accepted))
            accepted = file_cache_yield_to(accepted);
        if (is_for_others(door, accepted)) {
            complain(process, peer_text);
            close(accepted);
            continue;
        }
        shell_print_address(&local, local_text);
        struct socket *socket = adopt_client(process, door, accepted);
        socket->port = port_of(&peer);
        server_accept(&process->node->server, socket, door->number, controller, peer_text, local_text);
    }
}

static bool is_well(bool good, const char *host, int port)
{
    if (!good)
        fprintf(stderr, "cairn: cannot listen on %s:%d: %s\n", *host ? host : "*", port, strerror(errno));
    return good;
}

/* All have their places before the loop begins: the names of some may take a while to look up. */
static bool place_door(struct process *process, struct door *door, const char *host, int port)
{
    door->process = process;
    /* Whoever looks whether the process has ended must not find its door open. */
    door->fd = shell_prefer(shell_bind(host, port), true);
    return is_well(door->fd >= 0, host, port);
}

static bool open_door(struct door *door, const char *host, int port)
{
    struct process *process = door->process;
    int backlog = (int)config_int(process->node->runtime.config, "socket.listen.backlog.size");
    if (!is_well(listen(door->fd, backlog) == 0, host, port))
        return false;
    event_table_reserve(process->shell.base, door->fd);
    if (door->number < 0) {
        door->acceptor = http_acceptor_new(process->shell.base, door->fd, on_http_door, door);
        return true;
    }
    event_assign(&door->event, process->shell.base, door->fd, EV_READ | EV_PERSIST, on_door, door);
    event_add(&door->event, NULL);
    return true;
}

static void store_chosen_port(const struct door *door, struct listener *listener)
{
    struct sockaddr_storage local = {0};
    socklen_t size = sizeof local;
    getsockname(door->fd, (struct sockaddr *)&local, &size);
    listener->port = port_of(&local);
    if (listener->advertised_port == 0)
        listener->advertised_port = listener->port;
    log_event(&door->process->node->runtime.logger, LOG_INFO, "config", "bound a listener to a free port",
              "listener=%s port=%d", listener->name, listener->port);
}

static bool place_doors(struct process *process)
{
    struct listeners *listeners = &process->node->view.listeners;
    for (int i = 0; i < listeners->count; i++) {
        if (!place_door(process, &process->doors[i], listeners->list[i].host, listeners->list[i].port))
            return false;
        if (listeners->list[i].port == 0)
            store_chosen_port(&process->doors[i], &listeners->list[i]);
    }
    return true;
}

static bool open_doors(struct process *process, bool controllers)
{
    const struct listeners *listeners = &process->node->view.listeners;
    for (int i = 0; i < listeners->count; i++) {
        const struct listener *listener = &listeners->list[i];
        process->doors[i].number = i;
        process->doors[i].tls = keys_of_listener(process->keys, i);
        if (listener->controller == controllers && !listener->removed &&
            !open_door(&process->doors[i], listener->host, listener->port))
            return false;
    }
    return true;
}

static int get_socket(void *owner, int index)
{
    return ((struct process *)owner)->doors[index].fd;
}

/* `fd` is listening already. Before the node serves clients, open_doors() adds it to the loop. */
static void set_socket(void *owner, int index, int fd)
{
    struct process *process = owner;
    struct door *door = &process->doors[index];
    if (event_initialized(&door->event))
        event_del(&door->event);
    if (door->process && door->fd >= 0)
        close(door->fd);
    *door = (struct door){.process = process, .number = index, .fd = fd};
    if (fd < 0 || !process->open)
        return;
    door->tls = keys_of_listener(process->keys, index);
    event_assign(&door->event, process->shell.base, fd, EV_READ | EV_PERSIST, on_door, door);
    event_table_add(&door->event, NULL);
}

/* These answer from the beginning: whoever waits for the node wants to know what it waits for. */
static bool open_http_doors(struct process *process, enum http_listener http,
                            const struct admin_listeners *listeners)
{
    struct door *doors = http == ADMIN_LISTENER ? process->admin_doors : process->registry_doors;
    for (int i = 0; i < listeners->count; i++) {
        doors[i].number = http;
        doors[i].tls = listeners->list[i].tls ? keys_of_https(process->keys, http) : NULL;
        if (!place_door(process, &doors[i], listeners->list[i].host, listeners->list[i].port) ||
            !open_door(&doors[i], listeners->list[i].host, listeners->list[i].port))
            return false;
    }
    return true;
}

static void look_after(struct door *door)
{
    struct process *process = door->process;
    if (env_now(&process->shell.env) < door->shut_ms ||
        (door->number >= 0 && !server_lets_in(&process->node->server, door->number)))
        return;
    door->shut = false;
    if (door->acceptor)
        http_acceptor_pause(door->acceptor, false);
    else
        event_add(&door->event, NULL);
}

static void look_after_doors(struct process *process)
{
    for (int i = 0; i < LISTENERS_MAX; i++)
        if (process->doors[i].shut)
            look_after(&process->doors[i]);
    for (int i = 0; i < ADMIN_LISTENERS_MAX; i++) {
        if (process->admin_doors[i].shut)
            look_after(&process->admin_doors[i]);
        if (process->registry_doors[i].shut)
            look_after(&process->registry_doors[i]);
    }
}

/* ---- the loop ---- */

static void on_signal(evutil_socket_t fd, short what, void *context)
{
    struct process *process = context;
    (void)fd;
    (void)what;
    node_stop(process->node);
}

/* A terminal that closes sends it, and so do log rotation and `systemctl reload` by habit. */
static void on_hangup(evutil_socket_t fd, short what, void *context)
{
    const struct process *process = context;
    (void)fd;
    (void)what;
    log_event(&process->node->runtime.logger, LOG_INFO, "broker",
              "ignoring SIGHUP: restart the node to read its config file again, or send SIGTERM to stop it",
              "signal=%d", SIGHUP);
}

static void run(struct process *process)
{
    struct node *node = process->node;
    int64_t end_ms = INT64_MAX;
    while (!node->runtime.failed && (end_ms == INT64_MAX || env_now(&process->shell.env) < end_ms)) {
        node_settle(node);
        keys_settle(process->keys);
        if (live_listeners_settle(process->live))
            node_settle(node);
        hosts_settle(process->hosts);
        if (process->registry)
            registry_listener_settle(process->registry);
        look_after_doors(process);
        if (!process->open && node_serves_clients(node) && live_listeners_are_ready(process->live)) {
            process->open = true;
            node->admin->health.awaits_listeners = false;
            if (!open_doors(process, false)) {
                process->status = 1;
                return;
            }
            loader_tables_release();
        }
        /* The last words, to the voters, still have to get out. */
        if (node->runtime.state == NODE_STOPPED && end_ms == INT64_MAX)
            end_ms = env_now(&process->shell.env) + 50;
        loops_resume(&node->loops);
        int64_t next_ms = node_next_ms(node);
        shell_turn(&process->shell, end_ms == INT64_MAX ? next_ms : 0);
        int64_t now = env_now(&process->shell.env);
        if (next_ms <= now)
            timers_fire(&node->runtime.timers, now);
    }
    if (!node->runtime.failed)
        node_save(node);
    process->status = node->runtime.failed;
}

static void look_for_descriptors(struct process *process)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
    process->client_fds = shell_client_fds();
    bool is_known = getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur <= INT_MAX;
    file_cache_start(file_cache_limits_for(is_known ? (int)limit.rlim_cur : INT_MAX, process->client_fds));
    /* The table of descriptors grows while there is only one thread: later all would have to wait for that.
     */
    process->spare_fd = shell_prefer(process->spare_fd, true);
}

static void watch(struct process *process)
{
    struct event_base *base = process->shell.base;
    event_assign(&process->term, base, SIGTERM, EV_SIGNAL | EV_PERSIST, on_signal, process);
    event_assign(&process->interrupt, base, SIGINT, EV_SIGNAL | EV_PERSIST, on_signal, process);
    event_assign(&process->hangup, base, SIGHUP, EV_SIGNAL | EV_PERSIST, on_hangup, process);
    event_add(&process->hangup, NULL);
    event_add(&process->term, NULL);
    event_add(&process->interrupt, NULL);
    heap_raise_thresholds();
    loader_tables_release();
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN); /* A write beyond `ulimit -f` fails then, and that is told. */
    process->spare_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    look_for_descriptors(process);
}

/* NULL: it has been removed, or its path is too long. */
static char *working_dir(void)
{
    char path[PATH_MAX];
    return getcwd(path, sizeof path) ? mem_copy_text(path, strlen(path)) : NULL;
}

int cli_server(int argc, char **argv)
{
    struct config config = {0};
    struct buf why = {0};
    struct process process = {0};
    struct admin_listeners admin_listeners, registry_listeners;
    prctl(PR_SET_NAME, "cairn"); /* `cairn dev` starts it by /proc/self/exe, and top would show "exe". */
    signal(SIGHUP, SIG_IGN);     /* Until there is a log to report it in. */
    enum err err = read_settings(&config, argc, argv, &why);
    if (!err)
        err = config_report_rejected(&config, &why);
    if (!err)
        err = admin_listeners_parse(&config, &admin_listeners, &why);
    if (!err)
        err = access_parse_addresses(&config, REGISTRY_LISTENER, &registry_listeners, &why);
    if (!err)
        err = access_check_config(&config, &why);
    if (!err)
        err = lock_dirs(&config, &why);
    if (!err) {
        shell_init(&process.shell);
        process.shell.env.identify_file = file_identity;
        watch(&process);
        err = keys_open(&process.shell, &config, &process.keys, &why);
    }
    if (!err)
        err = shell_store_for_node(&config, &process.shell.env.store, &why);
    if (!err)
        err = shell_store_for_tables(&config, &process.shell.env.table_store, &why);
    if (!err)
        err = node_create(&process.shell.env, &config, &process.node, &why);
    if (err) {
        config_report_print(&config);
        fprintf(stderr, "cairn: %.*s\n", (int)why.size, why.data ? (char *)why.data : err_text(err));
        server_exit(1); /* Half a node is left to the kernel. */
    }
    process.node->log_dirs.working_dir = working_dir();
    if (process.node->server.budget.most == BUDGET_NONE)
        process.node->server.budget.most = shell_memory_size("") / 4;
    process.node->server.admission.most_apart = process.client_fds / 4;
    log4j_set_loggers(&process.node->runtime.logger, getenv("KAFKA_LOG4J_LOGGERS"));
    process.shell.logger = &process.node->runtime.logger;
    log_output_attach(process.shell.logger, process.node->log_dirs.metadata_dir->path);
    process.hosts = hosts_new(&process.shell, &process.node->server.admission);
    keys_serve(process.keys, process.node);
    process.live = live_listeners_new(&process.shell, process.node, process.keys,
                                      (struct listener_sockets){&process, get_socket, set_socket});
    process.node->admin->certificates = http_certificates_of(process.keys);
    process.node->admin->health.awaits_listeners = process.node->runtime.roles.broker;
    private_files_restrict(&process.node->log_dirs);
    private_files_log_warnings(&process.node->runtime, argc > 0 && *argv[0] != '-' ? argv[0] : NULL);
    settings_log_warnings(&process.node->runtime.logger);
    container_log_warnings(&process.node->log_dirs, settings_has_own_listeners());
    access_log_warnings(process.node->admin, &admin_listeners);
    if (registry_listeners.count > 0)
        process.registry =
            registry_listener_new(process.node->admin, process.node->registry, process.client_fds);
    registry_listener_log_warnings(process.node->admin, &registry_listeners);
    config_report_log(&config, &process.node->runtime.logger);
    if (!place_doors(&process) || !open_doors(&process, true) ||
        !open_http_doors(&process, ADMIN_LISTENER, &admin_listeners) ||
        !open_http_doors(&process, REGISTRY_LISTENER, &registry_listeners))
        server_exit(1);
    run(&process);
    server_exit(process.status);
}
