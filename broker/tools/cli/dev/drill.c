/* drill.c - `cairn drill`: breaks a cluster, or lets somebody else do it, while workload.h counts. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/dev/local.h"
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

enum fault { KILL_LEADER, KILL_CONTROLLER, PAUSE, ROLL, FAULTS };
static const char *const fault_names[] = {"kill-leader", "kill-controller", "pause", "roll"};

struct drill {
    const char *dir;
    int nodes[LOCAL_NODES_MAX], node_count;
    struct workload workload;
    enum fault fault; /* The next one, and how many of its kind came before. */
    int64_t round;
    int victim;
    struct table table;
};

/* ---- waiting ---- */

static bool has_ended(void *context)
{
    const struct drill *drill = context;
    return local_pid(drill->dir, drill->victim) == 0;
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
    drill->victim = drill->fault == ROLL ? drill->nodes[drill->round % drill->node_count]
                    : drill->fault == KILL_CONTROLLER
                        ? cluster_controller(workload->client)
                        : workload->topic->partitions[drill->round % WORKLOAD_PARTITIONS].leader;
    return drill->victim > 0;
}

static void report(struct drill *drill, bool controller)
{
    int64_t write_gap, read_gap;
    workload_gaps(&drill->workload, &write_gap, &read_gap);
    table_text(&drill->table, str_of(fault_names[drill->fault]));
    table_int(&drill->table, drill->victim);
    table_bool(&drill->table, controller);
    table_int(&drill->table, write_gap);
    table_int(&drill->table, read_gap);
}

/* One node goes and comes back. false: the cluster did not get over it. */
static bool strike(struct drill *drill)
{
    static const int signals[] = {SIGKILL, SIGKILL, SIGSTOP, SIGTERM};
    struct workload *workload = &drill->workload;
    enum fault fault = drill->fault;
    bool found = workload_wait(workload, pick, drill);
    if (workload_interrupted())
        return false;
    bool controller = cluster_controller(workload->client) == drill->victim;
    pid_t pid = found ? local_pid(drill->dir, drill->victim) : 0;
    if (!pid) {
        fprintf(stderr, "cairn: node %d of the cluster in %s is not running\n", drill->victim, drill->dir);
        return false;
    }
    workload_begin(workload);
    kill(pid, signals[fault]);
    bool good = fault == PAUSE || workload_wait(workload, has_ended, drill);
    while (fault != PAUSE && workload_interrupted() && !has_ended(drill))
        cluster_pause(workload->client, 10); /* It has to be started again all the same. */
    workload_mark(workload);
    good = good && workload_wait(workload, goes_on, workload);
    if (fault == PAUSE)
        kill(pid, SIGCONT);
    else if (!local_pid(drill->dir, drill->victim))
        good &= local_start(drill->dir, drill->victim) > 0;
    good = good && workload_wait(workload, is_in_sync, drill);
    if (good)
        report(drill, controller);
    else if (!workload_interrupted())
        fprintf(stderr, "cairn: %s of node %d: the cluster did not recover\n", fault_names[fault],
                drill->victim);
    return good;
}

static bool run(struct drill *drill, const struct args *args)
{
    int64_t times = arg_int(args, "--times", 1, 1, 100000);
    const char *name;
    bool good = true;
    for (int at = 0; (name = arg_operand(args, &at));) {
        drill->fault = KILL_LEADER;
        while (strcmp(name, fault_names[drill->fault]) != 0)
            drill->fault++;
        int64_t rounds = drill->fault == ROLL ? times * drill->node_count : times;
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
    struct drill drill = {.dir = arg_text(args, "--dir", "cairn-dev"),
                          .table = table_of(args, "fault node controller write_gap_ms read_gap_ms")};
    struct buf servers = {0};
    const char *name;
    for (int at = 0; (name = arg_operand(args, &at));) {
        int known = 0;
        while (known < FAULTS && strcmp(name, fault_names[known]) != 0)
            known++;
        if (known == FAULTS) {
            fprintf(stderr, "cairn: FAULT must be kill-leader, kill-controller, pause or roll, not %s\n",
                    name);
            return 2;
        }
    }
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
    if (!workload_start(&drill.workload, client))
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
