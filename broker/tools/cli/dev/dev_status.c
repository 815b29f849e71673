/* dev_status.c - see dev_status.h. */
#include "broker/tools/cli/dev/dev_status.h"

#include "broker/tools/cli/dev/dev_registry.h"
#include "common/shell_word.h"

#include <unistd.h>

enum { PORT_MAX = 65535 };

static struct str text_of(const struct buf *text)
{
    return text->size ? (struct str){(char *)text->data, (int32_t)text->size} : STR_NULL;
}

/* The directory of a running node may have been moved or deleted. */
static bool put_address(const char *dir, int id, struct buf *out)
{
    char path[LOCAL_PATH];
    local_path(dir, id, "server.properties", path);
    return access(path, R_OK) == 0 && local_address(dir, id, out);
}

void dev_add_node_row(struct table *table, const char *dir, struct dev_node_row row)
{
    struct buf address = {0}, console = {0}, registry = {0};
    char path[LOCAL_PATH];
    put_address(dir, row.id, &address);
    local_console(dir, row.id, &console);
    dev_registry_url(dir, row.id, &registry);
    local_full_path(dir, row.id, "", path);

    table_int(table, row.id);
    table_int(table, row.pid);
    table_bool(table, row.is_started);
    table_text(table, text_of(&address));
    table_text(table, text_of(&console));
    table_text(table, str_of(path));
    table_text(table, text_of(&registry));

    buf_free(&registry);
    buf_free(&address);
    buf_free(&console);
}

void dev_print_urls(const char *dir, int nodes)
{
    struct buf console = {0}, registry = {0};
    for (int id = 1; id <= nodes; id++) {
        if (!console.size && local_pid(dir, id))
            local_console(dir, id, &console);
        if (!registry.size && local_pid(dir, id))
            dev_registry_url(dir, id, &registry);
    }

    if (console.size)
        printf("Console: %.*s\n", STR_ARG(text_of(&console)));
    if (registry.size)
        printf("Schema registry: %.*s\n", STR_ARG(text_of(&registry)));
    buf_free(&console);
    buf_free(&registry);
}

void dev_put_stop_command(struct buf *out, const char *dir)
{
    struct arena arena = {0};
    buf_printf(out, "cairn dev --stop --dir %s", shell_word(&arena, str_of(dir)));
    arena_free(&arena);
}

void dev_print_stop_command(FILE *to, const char *dir)
{
    struct buf command = {0};
    dev_put_stop_command(&command, dir);
    fprintf(to, "  %.*s\n", STR_ARG(text_of(&command)));
    buf_free(&command);
}

void dev_mention_running(void)
{
    dev_clusters running = dev_clusters_running();
    if (running.count > 0 && isatty(STDERR_FILENO))
        fprintf(stderr, "cairn: a cluster is running elsewhere; see `cairn dev --status`\n");
    vec_free(&running);
}

/* ---- --status ---- */

static bool is_at(const struct args *args, const struct dev_cluster *cluster)
{
    const char *host = arg_text(args, "--host", NULL);
    int port = (int)arg_int(args, "--port", 0, 0, PORT_MAX);
    struct buf address = {0}, start = {0}, ending = {0};
    bool is_found = !host && !port;

    buf_printf(&start, "%s:", host ? host : "");
    buf_printf(&ending, ":%d", port);
    for (int id = 1; id <= LOCAL_NODES_MAX && !is_found; id++) {
        address.size = 0;
        is_found = put_address(cluster->dir, id, &address) &&
                   (!host || strncmp((char *)address.data, (char *)start.data, start.size) == 0) &&
                   (!port || text_ends_with((char *)address.data, (char *)ending.data));
    }

    buf_free(&address);
    buf_free(&start);
    buf_free(&ending);
    return is_found;
}

static int count_running(const struct dev_cluster *cluster)
{
    int count = 0;
    for (int id = 1; id <= LOCAL_NODES_MAX; id++)
        count += cluster->pids[id] > 0;
    return count;
}

dev_clusters dev_clusters_matching(const struct args *args)
{
    const char *dir = arg_text(args, "--dir", NULL);
    dev_clusters found = {0};
    if (dir)
        vec_push(&found, dev_cluster_in(dir));
    else
        found = dev_clusters_running();

    size_t kept = 0;
    for (size_t i = 0; i < found.count; i++)
        if (count_running(&found.items[i]) > 0 && is_at(args, &found.items[i]))
            found.items[kept++] = found.items[i];
    found.count = kept;
    return found;
}

static void print_cluster(const struct dev_cluster *cluster)
{
    struct buf servers = {0};
    int nodes = 0, running = count_running(cluster);
    for (int id = 1; id <= LOCAL_NODES_MAX; id++) {
        struct buf address = {0};
        bool has_address = put_address(cluster->dir, id, &address);
        nodes += has_address || cluster->pids[id] > 0;
        if (has_address)
            buf_printf(&servers, "%s%s", servers.size ? "," : " at ", (char *)address.data);
        buf_free(&address);
    }

    printf("Running: %d of %d node%s%s\n", running, nodes, nodes == 1 ? "" : "s",
           servers.size ? (char *)servers.data : ", whose directory was moved or deleted");
    dev_print_urls(cluster->dir, LOCAL_NODES_MAX);
    printf("Data and logs: %s\nStop it with:\n", cluster->dir);
    dev_print_stop_command(stdout, cluster->dir);
    buf_free(&servers);
}

static void print_none(void)
{
    dev_clusters running = dev_clusters_running();
    if (running.count > 0)
        printf("No such cluster is running. `cairn dev --status` without options shows the others.\n");
    else
        printf("No cluster is running. Start one with `cairn dev`.\n");
    vec_free(&running);
}

static bool takes_options(const struct args *args)
{
    static const char *const flags[] = {"--stop", "--detach", "--demo", "--tiered"};
    const char *extra = arg_text(args, "--nodes", NULL) ? "--nodes" : NULL;
    for (size_t i = 0; i < countof(flags); i++)
        extra = arg_flag(args, flags[i]) ? flags[i] : extra;

    if (extra)
        fprintf(stderr, "cairn: --status only shows the clusters that are running; leave out %s\n", extra);
    return !extra;
}

int dev_status(const struct args *args)
{
    if (!takes_options(args))
        return 2;

    dev_clusters found = dev_clusters_matching(args);
    struct table table = table_of(args, DEV_NODE_COLUMNS);
    for (size_t i = 0; i < found.count; i++) {
        const struct dev_cluster *cluster = &found.items[i];
        for (int id = 1; table.json && id <= LOCAL_NODES_MAX; id++)
            if (cluster->pids[id] > 0)
                dev_add_node_row(&table, cluster->dir, (struct dev_node_row){id, cluster->pids[id], false});

        if (!table.json && i > 0)
            putchar('\n');
        if (!table.json)
            print_cluster(cluster);
    }

    if (!table.json && found.count == 0)
        print_none();
    table_print_if_json(&table);
    int status = found.count == 0;
    vec_free(&found);
    return status;
}
