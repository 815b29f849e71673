/* drill.c - `cairn drill`: breaks a cluster, or lets somebody else do it, while workload.h counts. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/dev/local.h"
#include "broker/tools/cli/dev/pause.h"
#include "broker/tools/cli/dev/workload.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "common/shell_word.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { STEADY_MS = 300 };

enum target { TARGET_LEADER, TARGET_CONTROLLER, TARGET_EACH_NODE, TARGET_RACK };

static const struct fault {
    const char *name;
    enum target target;
    int signal;
} faults[] = {
    {"kill-leader", TARGET_LEADER, SIGKILL}, {"kill-controller", TARGET_CONTROLLER, SIGKILL},
    {"kill-rack", TARGET_RACK, SIGKILL},     {"pause", TARGET_LEADER, SIGSTOP},
    {"pause-rack", TARGET_RACK, SIGSTOP}, /* A zone that is lost closes no sockets. */
    {"roll", TARGET_EACH_NODE, SIGTERM},
};

struct drill {
    const char *dir;
    int nodes[LOCAL_NODES_MAX], node_count;
    bool has_rack_fault;
    struct str node_racks[LOCAL_NODES_MAX]; /* In the order of `nodes`. */
    struct str racks[LOCAL_NODES_MAX];      /* Each rack once. */
    int rack_count;
    struct arena arena; /* It holds the names of the racks. */
    struct workload workload;
    const struct fault *fault; /* The next one, and how many of its kind came before. */
    int64_t round;
    int victims[LOCAL_NODES_MAX], victim_count;
    struct table table;
};

/* NULL: there is no such fault. */
static const struct fault *fault_named(const char *name)
{
    for (size_t i = 0; i < countof(faults); i++)
        if (strcmp(name, faults[i].name) == 0)
            return &faults[i];
    return NULL;
}

/* ---- racks ---- */

/* Returns how many nodes the rack has, and writes their ids to `ids`. */
static int nodes_in(const struct drill *drill, struct str rack, int ids[LOCAL_NODES_MAX])
{
    int count = 0;
    for (int i = 0; i < drill->node_count; i++)
        if (str_eq(drill->node_racks[i], rack))
            ids[count++] = drill->nodes[i];
    return count;
}

static struct str rack_of_round(const struct drill *drill)
{
    return drill->racks[drill->round % drill->rack_count];
}

/* Every node is a voter, so the quorum survives only the loss of fewer than half of them. */
static bool find_racks(struct drill *drill, struct client *client)
{
    const struct describe_cluster_response *cluster = cluster_brokers(client, true, &drill->arena);
    for (int i = 0; i < drill->node_count; i++) {
        const struct describe_cluster_response_broker *broker = cluster_broker(cluster, drill->nodes[i]);
        if (!broker || str_empty(broker->rack)) {
            fprintf(stderr,
                    "cairn: node %d of the cluster in %s has no rack. Start a cluster with `cairn dev "
                    "--racks 3` in another --dir.\n",
                    drill->nodes[i], drill->dir);
            return false;
        }
        drill->node_racks[i] = broker->rack;
    }

    for (int i = 0; i < drill->node_count; i++) {
        int ids[LOCAL_NODES_MAX] = {0}, count = nodes_in(drill, drill->node_racks[i], ids);
        if (2 * count >= drill->node_count) {
            fprintf(stderr,
                    "cairn: rack %.*s has %d of the %d running nodes, so its loss would stop the metadata "
                    "quorum. Use --racks 3 with 3 or 6 nodes.\n",
                    STR_ARG(drill->node_racks[i]), count, drill->node_count);
            return false;
        }
        if (ids[0] == drill->nodes[i])
            drill->racks[drill->rack_count++] = drill->node_racks[i];
    }
    return true;
}

/* ---- waiting ---- */

static bool has_ended(void *context)
{
    const struct drill *drill = context;
    for (int i = 0; i < drill->victim_count; i++)
        if (local_pid(drill->dir, drill->victims[i]))
            return false;
    return true;
}

static bool goes_on(void *context)
{
    return workload_goes_on(context);
}

static bool is_in_sync(void *context)
{
    struct drill *drill = context;
    struct client *client = drill->workload.client;
    struct arena arena = {0};
    struct describe_topic_partitions_request *request = wire_new(&arena, describe_topic_partitions_request);
    void *body;
    wire_array(&arena, &request->topics, describe_topic_partitions_request_topic, 1);
    request->topics.items[0].name = str_of(drill->workload.name);
    bool good = !cluster_lacks(client, drill->node_count) &&
                !client_ask(client, ANY_BROKER, API_DESCRIBE_TOPIC_PARTITIONS, 0, request, &arena, &body);
    const struct describe_topic_partitions_response *response = good ? body : NULL;
    good = good && response->topics.count == 1 &&
           response->topics.items[0].partitions.count == WORKLOAD_PARTITIONS;
    for (int32_t i = 0; good && i < WORKLOAD_PARTITIONS; i++)
        good = response->topics.items[0].partitions.items[i].isr_nodes.count == WORKLOAD_REPLICAS;
    arena_free(&arena);
    return good;
}

/* ---- faults ---- */

/* false: there is nobody to strike for the moment, between one leader and the next. */
static bool pick(void *context)
{
    struct drill *drill = context;
    struct workload *workload = &drill->workload;
    enum target target = drill->fault->target;
    if (target == TARGET_RACK) {
        drill->victim_count = nodes_in(drill, rack_of_round(drill), drill->victims);
        return true;
    }

    drill->victim_count = 1;
    if (target == TARGET_EACH_NODE)
        drill->victims[0] = drill->nodes[drill->round % drill->node_count];
    else if (target == TARGET_CONTROLLER)
        drill->victims[0] = cluster_controller(workload->client);
    else
        drill->victims[0] = workload->topic->partitions[drill->round % WORKLOAD_PARTITIONS].leader;
    return drill->victims[0] > 0;
}

static void report(struct drill *drill, bool controller)
{
    bool is_rack = drill->fault->target == TARGET_RACK;
    int64_t write_gap, read_gap;
    workload_gaps(&drill->workload, &write_gap, &read_gap);

    table_text(&drill->table, str_of(drill->fault->name));
    if (is_rack)
        table_text(&drill->table, STR_NULL);
    else
        table_int(&drill->table, drill->victims[0]);
    if (drill->has_rack_fault)
        table_text(&drill->table, is_rack ? rack_of_round(drill) : STR_NULL);
    table_bool(&drill->table, controller);
    table_int(&drill->table, write_gap);
    table_int(&drill->table, read_gap);
}

static void report_failure(const struct drill *drill)
{
    if (drill->fault->target == TARGET_RACK)
        fprintf(stderr, "cairn: %s of rack %.*s: the cluster did not recover\n", drill->fault->name,
                STR_ARG(rack_of_round(drill)));
    else
        fprintf(stderr, "cairn: %s of node %d: the cluster did not recover\n", drill->fault->name,
                drill->victims[0]);
}

static void signal_victims(struct drill *drill, const pid_t *pids)
{
    workload_begin(&drill->workload);
    for (int i = 0; i < drill->victim_count; i++)
        kill(pids[i], drill->fault->signal);
}

/* The victims are stopped until all partitions take writes without them. */
static bool pause_victims(struct drill *drill, const pid_t *pids)
{
    struct pause pause;
    if (!pause_prepare(&pause, pids, drill->victim_count))
        return false;

    signal_victims(drill, pids);
    workload_mark(&drill->workload);
    bool good = workload_wait(&drill->workload, goes_on, &drill->workload);
    pause_end(&pause);
    return good;
}

/* The victims exit, and start again when all partitions take writes without them. */
static bool restart_victims(struct drill *drill, const pid_t *pids)
{
    struct workload *workload = &drill->workload;
    signal_victims(drill, pids);
    bool good = workload_wait(workload, has_ended, drill);
    while (workload_interrupted() && !has_ended(drill))
        cluster_pause(workload->client, 10); /* They have to be started again all the same. */

    workload_mark(workload);
    good = good && workload_wait(workload, goes_on, workload);

    for (int i = 0; i < drill->victim_count; i++)
        if (!local_pid(drill->dir, drill->victims[i]))
            good &= local_start(drill->dir, drill->victims[i]) > 0;
    return good;
}

/* One node or rack goes and comes back. false: the cluster did not get over it. */
static bool strike(struct drill *drill)
{
    struct workload *workload = &drill->workload;
    bool found = workload_wait(workload, pick, drill);
    if (workload_interrupted())
        return false;

    int32_t controller = cluster_controller(workload->client);
    bool has_controller = false;
    pid_t pids[LOCAL_NODES_MAX] = {0};
    for (int i = 0; i < drill->victim_count; i++) {
        int id = drill->victims[i];
        has_controller |= id == controller;
        pids[i] = found ? local_pid(drill->dir, id) : 0;
        if (!pids[i]) {
            fprintf(stderr, "cairn: node %d of the cluster in %s is not running\n", id, drill->dir);
            return false;
        }
    }

    bool good = drill->fault->signal == SIGSTOP ? pause_victims(drill, pids) : restart_victims(drill, pids);
    good = good && workload_wait(workload, is_in_sync, drill);
    if (good)
        report(drill, has_controller);
    else if (!workload_interrupted())
        report_failure(drill);
    return good;
}

static bool run(struct drill *drill, const struct args *args)
{
    int64_t times = arg_int(args, "--times", 1, 1, 100000);
    const char *name;
    bool good = true;
    for (int at = 0; (name = arg_operand(args, &at));) {
        drill->fault = fault_named(name);
        int64_t rounds = drill->fault->target == TARGET_EACH_NODE ? times * drill->node_count : times;
        for (drill->round = 0; drill->round < rounds && good; drill->round++) {
            cluster_pause(drill->workload.client, STEADY_MS);
            good = strike(drill);
        }
    }
    return good;
}

/* ---- beginning and end ---- */

static bool find_nodes(struct drill *drill, struct buf *servers)
{
    if (strchr(drill->dir, ',')) {
        fprintf(stderr,
                "cairn: --dir %s has a comma, which would split log.dirs. Run the drill from the directory "
                "above the cluster's.\n",
                drill->dir);
        return false;
    }
    for (int id = 1; id <= LOCAL_NODES_MAX; id++) {
        if (!local_pid(drill->dir, id))
            continue;
        buf_printf(servers, drill->node_count ? "," : "");
        if (!local_address(drill->dir, id, servers))
            return false;
        drill->nodes[drill->node_count++] = id;
    }
    if (drill->node_count >= WORKLOAD_REPLICAS)
        return true;
    char last[LOCAL_PATH];
    local_path(drill->dir, WORKLOAD_REPLICAS, "server.properties", last);
    bool has_enough = access(last, F_OK) == 0;
    struct arena arena = {0};
    fprintf(stderr,
            "cairn: a drill needs %d nodes, but the cluster in %s has %d running. Start them: cairn dev "
            "--detach --dir %s%s\n",
            WORKLOAD_REPLICAS, drill->dir, drill->node_count, shell_word(&arena, str_of(drill->dir)),
            has_enough ? "" : " --nodes 3");
    arena_free(&arena);
    return false;
}

static void conclude(const struct workload *workload, bool json)
{
    printf(json ? "\"acknowledged\":%lld,\"lost\":%lld,\"duplicated\":%lld,\"reordered\":%lld}\n"
                : "%lld records acknowledged: %lld lost, %lld duplicated, %lld out of order\n",
           (long long)workload->acknowledged, (long long)workload->lost, (long long)workload->duplicated,
           (long long)workload->reordered);
}

int cli_drill(const struct args *args)
{
    struct drill drill = {.dir = arg_text(args, "--dir", "cairn-dev")};
    struct buf servers = {0};
    const char *name;
    for (int at = 0; (name = arg_operand(args, &at));) {
        const struct fault *fault = fault_named(name);
        if (!fault) {
            fprintf(stderr,
                    "cairn: FAULT must be kill-leader, kill-controller, kill-rack, pause, pause-rack or "
                    "roll, not %s\n",
                    name);
            return 2;
        }
        drill.has_rack_fault |= fault->target == TARGET_RACK;
    }
    drill.table = table_of(args, drill.has_rack_fault ? "fault node rack controller write_gap_ms read_gap_ms"
                                                      : "fault node controller write_gap_ms read_gap_ms");
    const char *named = getenv("CAIRN_BOOTSTRAP");
    if (named && *named && !arg_text(args, "--dir", NULL)) {
        fprintf(stderr, "cairn: a drill does not use CAIRN_BOOTSTRAP; use --dir to select the local cluster "
                        "whose processes it kills\n");
        return 2;
    }
    if (!find_nodes(&drill, &servers))
        return 1;
    buf_put_u8(&servers, 0);
    struct client *client = client_of((char *)servers.data);
    if ((drill.has_rack_fault && !find_racks(&drill, client)) || !workload_start(&drill.workload, client))
        return 1;
    bool good = run(&drill, args), json = drill.table.json;
    good &= workload_end(&drill.workload);
    printf(json ? "{\"faults\":" : "");
    table_print(&drill.table);
    printf(json ? "," : "\n");
    conclude(&drill.workload, json);
    workload_free(&drill.workload);
    client_close(client);
    buf_free(&servers);
    arena_free(&drill.arena);
    return !good;
}

/* ---- somebody else breaks it ---- */

/* How many lines have come, or -1 at the end of the input. */
static int lines_typed(void)
{
    struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};
    char text[256];
    int lines = 0;
    if (poll(&in, 1, 0) <= 0)
        return 0;
    ssize_t got = read(STDIN_FILENO, text, sizeof text);
    if (got <= 0)
        return got < 0 && errno == EINTR ? 0 : -1;
    for (ssize_t i = 0; i < got; i++)
        lines += text[i] == '\n';
    return lines;
}

/* A line ends a round: as soon as all partitions go on, its gaps are told. */
static bool end_round(struct workload *workload, bool json)
{
    int64_t write_gap, read_gap;
    workload_mark(workload);
    if (!workload_wait(workload, goes_on, workload))
        return false;
    workload_gaps(workload, &write_gap, &read_gap);
    workload_begin(workload);
    printf(json ? "{\"write_gap_ms\":%lld,\"read_gap_ms\":%lld}\n"
                : "Longest gaps: produce %lld ms, consume %lld ms\n",
           (long long)write_gap, (long long)read_gap);
    fflush(stdout);
    return true;
}

/* What cannot be written can hardly be read: the counting waits for whoever has broken it. */
static void await_mending(struct workload *workload, bool json)
{
    fprintf(stderr, "cairn: producing to a partition has failed. Restore the cluster, then press Ctrl-D to "
                    "count lost records\n");
    printf(json ? "{\"stuck\":true}\n" : "");
    fflush(stdout);
    while (lines_typed() >= 0 && !workload_interrupted())
        client_turn(workload->client, INT64_MAX);
}

int cli_drill_watch(const struct args *args)
{
    struct client *client = client_open(args);
    struct workload workload;
    bool json = arg_json(args), good = true;
    int lines = 1; /* Said at once: it has begun. */
    if (!workload_start(&workload, client))
        return 1;
    while (good && lines >= 0 && !workload_interrupted()) {
        for (; lines > 0 && good; lines--)
            good = end_round(&workload, json);
        client_turn(client, INT64_MAX);
        lines = lines_typed();
    }
    if (!good && !workload_interrupted())
        await_mending(&workload, json);
    good &= workload_end(&workload);
    printf(json ? "{" : "");
    conclude(&workload, json);
    workload_free(&workload);
    client_close(client);
    return !good;
}
