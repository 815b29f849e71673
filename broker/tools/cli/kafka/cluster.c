/* cluster.c - `kafka-cluster`: the cluster's id and its brokers. */
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/tools.h"

static const struct flag flags[] = {{"bootstrap-server|b", "HOST:PORT,...", "The cluster"},
                                    FLAG_CONTROLLER,
                                    FLAG_CONFIG("command-config|c"),
                                    {"config", "FILE", "The old name of --command-config"},
                                    {"id|i", "ID", "Which broker or controller to unregister"},
                                    {"include-fenced-brokers", NULL, "List also brokers that do not serve"},
                                    {0}};

static void unregister(struct admin *admin)
{
    struct unregister_broker_request *request = wire_new(&admin->arena, unregister_broker_request);
    opts_need(admin->opts, "id");
    request->broker_id = opts_int32(admin->opts, "id", 0);
    const struct unregister_broker_response *response =
        admin_ask(admin, ANY_BROKER, API_UNREGISTER_BROKER, 0, request);
    if (response->error_code)
        opts_refuse(admin->opts, response->error_code, response->error_message);
    printf("Broker %d is no longer registered.\n", request->broker_id);
}

static void unregister_controller(struct admin *admin)
{
    struct unregister_controller_request *request = wire_new(&admin->arena, unregister_controller_request);
    opts_need(admin->opts, "id");
    request->controller_id = opts_int32(admin->opts, "id", 0);

    const struct unregister_controller_response *response =
        admin_ask(admin, ANY_BROKER, API_UNREGISTER_CONTROLLER, 0, request);
    if (response->error_code)
        opts_refuse(admin->opts, response->error_code, response->error_message);
    printf("Controller %d is no longer registered.\n", request->controller_id);
}

static void list_api_versions(struct admin *admin)
{
    cluster_sort_brokers(admin->cluster);
    api_versions_print(admin);
}

/* Controllers are in or out of service for nobody to say: there is no column for that. */
static void list(struct admin *admin)
{
    struct describe_cluster_request *request = wire_new(&admin->arena, describe_cluster_request);
    const struct describe_cluster_response *cluster = admin->cluster;
    bool controllers = opts_has(admin->opts, "bootstrap-controller");
    request->include_fenced_brokers = opts_has(admin->opts, "include-fenced-brokers");
    if (controllers && request->include_fenced_brokers)
        opts_fail(admin->opts,
                  "The option --include-fenced-brokers is only supported with --bootstrap-server option");
    if (!controllers)
        cluster = admin_ask(admin, ANY_BROKER, API_DESCRIBE_CLUSTER, 2, request);
    int host = 0, rack = 0;
    cluster_sort_brokers(cluster);
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        host = widest(host, cluster->brokers.items[i].host);
        rack = widest(rack, cluster->brokers.items[i].rack);
    }
    rack = rack ? rack : 10;
    printf("%-10s %-*s %-10s %-*s %s%-15s\n", "ID", host, "HOST", "PORT", rack, "RACK",
           controllers ? "" : "STATE      ", "ENDPOINT_TYPE");
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        const struct describe_cluster_response_broker *broker = &cluster->brokers.items[i];
        struct str name = broker->rack.size < 0 ? STR("null") : broker->rack;
        const char *state = broker->is_fenced ? "fenced     " : "unfenced   ";
        printf("%-10d %-*.*s %-10d %-*.*s %s%-15s\n", broker->broker_id, host, STR_ARG(broker->host),
               broker->port, rack, STR_ARG(name), controllers ? "" : state,
               controllers ? "controller" : "broker");
    }
}

static int run(struct opts *opts)
{
    struct admin admin;
    admin_open_by(&admin, opts, opts_renamed(opts, "command-config", "config", "Option"));
    if (strcmp(opts->action, "cluster-id") == 0)
        printf("Cluster ID: %.*s\n", STR_ARG(admin.cluster->cluster_id));
    else if (strcmp(opts->action, "unregister") == 0)
        unregister(&admin);
    else if (strcmp(opts->action, "unregister-controller") == 0)
        unregister_controller(&admin);
    else if (strcmp(opts->action, "api-versions") == 0)
        list_api_versions(&admin);
    else
        list(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_cluster = {
    .name = "kafka-cluster",
    .run = run,
    .help = "Show the cluster's id and its brokers.",
    .flags = flags,
    .actions = "cluster-id unregister unregister-controller list-endpoints api-versions",
    .long_way = true,
    .names_errors = true};
