/* metadata_quorum.c - `kafka-metadata-quorum`: the controllers and how far each one is. */
#include "broker/base/net/listeners.h"
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/kafka/tabbed.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/secure.h"

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONTROLLER,
    {"command-config", "FILE", "Settings of the client; to add a controller, its server.properties"},
    {"status", NULL, "Describe the quorum as a whole"},
    {"replication", NULL, "Describe each controller"},
    {"human-readable", NULL, "With times as people say them"},
    {"controller-id|i", "ID", "Which controller to remove"},
    {"controller-directory-id|d", "ID", "The id of its directory; --replication shows it"},
    {"unregister", NULL, "Also unregister the removed controller"},
    {"dry-run", NULL, "Only say what would be done"},
    {0}};

typedef struct describe_quorum_response_current_voter replica_view;
typedef struct describe_quorum_response_partition quorum_view;

static void put_time(struct admin *admin, struct tabbed *table, int64_t time)
{
    if (time < 0 || !opts_has(admin->opts, "human-readable"))
        tabbed_put(table, "%lld", (long long)time);
    else
        tabbed_put(table, "%lld ms ago", (long long)(env_wall(&admin->client->shell.env) - time));
}

static void put_replica(struct admin *admin, struct tabbed *table, const replica_view *replica, int64_t end,
                        const char *role)
{
    char id[UUID_TEXT];
    tabbed_put(table, "%d", replica->replica_id);
    tabbed_put(table, "%s", uuid_print(replica->replica_directory_id, id));
    tabbed_put(table, "%lld", (long long)replica->log_end_offset);
    tabbed_put(table, "%lld", (long long)(end - replica->log_end_offset));
    put_time(admin, table, replica->last_fetch_timestamp);
    put_time(admin, table, replica->last_caught_up_timestamp);
    tabbed_put(table, "%s", role);
}

static void describe_replication(struct admin *admin, const quorum_view *quorum)
{
    struct tabbed table = {
        "NodeId DirectoryId LogEndOffset Lag LastFetchTimestamp LastCaughtUpTimestamp Status", {0}, {0}};
    int64_t end = 0;
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        if (quorum->current_voters.items[i].replica_id == quorum->leader_id)
            end = quorum->current_voters.items[i].log_end_offset;
    for (int leads = 1; leads >= 0; leads--)
        for (int32_t i = 0; i < quorum->current_voters.count; i++)
            if ((quorum->current_voters.items[i].replica_id == quorum->leader_id) == leads)
                put_replica(admin, &table, &quorum->current_voters.items[i], end,
                            leads ? "Leader" : "Follower");
    for (int32_t i = 0; i < quorum->observers.count; i++) /* They have the same fields. */
        put_replica(admin, &table, (const void *)&quorum->observers.items[i], end, "Observer");
    tabbed_print(&table);
}

static void print_replicas(const struct describe_quorum_response *response, const replica_view *replicas,
                           int32_t count)
{
    char id[UUID_TEXT];
    printf("[");
    for (int32_t i = 0; i < count; i++) {
        printf("%s{\"id\": %d", i ? ", " : "", replicas[i].replica_id);
        if (!uuid_is_zero(replicas[i].replica_directory_id))
            printf(", \"directoryId\": \"%s\"", uuid_print(replicas[i].replica_directory_id, id));
        for (int32_t n = 0; n < response->nodes.count; n++) {
            const struct describe_quorum_response_node *node = &response->nodes.items[n];
            for (int32_t l = 0; node->node_id == replicas[i].replica_id && l < node->listeners.count; l++) {
                const struct describe_quorum_response_listener *listener = &node->listeners.items[l];
                bool v6 = memchr(listener->host.data, ':', (size_t)listener->host.size);
                printf("%s\"%.*s://%s%.*s%s:%d\"%s", l ? ", " : ", \"endpoints\": [", STR_ARG(listener->name),
                       v6 ? "[" : "", STR_ARG(listener->host), v6 ? "]" : "", listener->port,
                       l + 1 == node->listeners.count ? "]" : "");
            }
        }
        printf("}");
    }
    printf("]\n");
}

static void describe_status(struct admin *admin, const struct describe_quorum_response *response,
                            const quorum_view *quorum)
{
    const replica_view *leader = NULL, *last = NULL;
    for (int32_t i = 0; i < quorum->current_voters.count; i++) {
        const replica_view *voter = &quorum->current_voters.items[i];
        leader = voter->replica_id == quorum->leader_id ? voter : leader;
        last = !last || voter->log_end_offset < last->log_end_offset ? voter : last;
    }
    if (!leader)
        opts_fail(admin->opts, "The quorum has no leader at the moment");
    int64_t behind = leader == last ? 0
                     : leader->last_caught_up_timestamp >= 0 && last->last_caught_up_timestamp >= 0
                         ? leader->last_caught_up_timestamp - last->last_caught_up_timestamp
                         : -1;
    printf("ClusterId:              %.*s\nLeaderId:               %d\nLeaderEpoch:            %d\n"
           "HighWatermark:          %lld\nMaxFollowerLag:         %lld\nMaxFollowerLagTimeMs:   %lld\n",
           STR_ARG(admin->cluster->cluster_id), quorum->leader_id, quorum->leader_epoch,
           (long long)quorum->high_watermark, (long long)(leader->log_end_offset - last->log_end_offset),
           (long long)behind);
    printf("CurrentVoters:          ");
    print_replicas(response, quorum->current_voters.items, quorum->current_voters.count);
    printf("CurrentObservers:       ");
    print_replicas(response, (const void *)quorum->observers.items, quorum->observers.count);
}

static void describe(struct admin *admin)
{
    bool status = opts_has(admin->opts, "status"), replication = opts_has(admin->opts, "replication");
    if (status && replication)
        opts_fail(admin->opts, "Only one of --status or --replication should be specified with describe "
                               "sub-command");
    if (!status && !replication)
        opts_fail(admin->opts,
                  "One of --status or --replication must be specified with describe sub-command");
    if (status && opts_has(admin->opts, "human-readable"))
        opts_fail(admin->opts, "The option --human-readable is only supported along with --replication");
    struct describe_quorum_request *request = wire_new(&admin->arena, describe_quorum_request);
    wire_array(&admin->arena, &request->topics, describe_quorum_request_topic, 1);
    request->topics.items[0].topic_name = STR("__cluster_metadata");
    wire_array(&admin->arena, &request->topics.items[0].partitions, describe_quorum_request_partition, 1);
    const struct describe_quorum_response *response =
        admin_ask(admin, ANY_BROKER, API_DESCRIBE_QUORUM, 2, request);
    if (response->error_code)
        opts_refuse(admin->opts, response->error_code, response->error_message);
    const quorum_view *quorum = client_first(client_first(response->topics)->partitions);
    if (quorum->error_code)
        opts_refuse(admin->opts, quorum->error_code, quorum->error_message);
    if (status)
        describe_status(admin, response, quorum);
    else
        describe_replication(admin, quorum);
}

static void unregister_controller(struct admin *admin, int32_t id)
{
    if (opts_has(admin->opts, "dry-run")) {
        printf("DRY RUN of unregistering KRaft controller %d\n", id);
        return;
    }

    const struct unregister_controller_response *response = admin_ask(
        admin, ANY_BROKER, API_UNREGISTER_CONTROLLER, 0, &(struct unregister_controller_request){id});
    /* A voter that is also a broker may have had no registration besides its vote. */
    if (response->error_code && response->error_code != KE_CONTROLLER_ID_NOT_REGISTERED)
        opts_refuse(admin->opts, response->error_code, response->error_message);
    printf("Unregistered KRaft controller %d\n", id);
}

static void remove_controller(struct admin *admin)
{
    const struct opts *opts = admin->opts;
    struct remove_raft_voter_request *request = wire_new(&admin->arena, remove_raft_voter_request);
    opts_need(opts, "controller-id");
    opts_need(opts, "controller-directory-id");
    const char *directory = opts_text(opts, "controller-directory-id");
    request->voter_id = opts_int32(opts, "controller-id", 0);
    request->cluster_id = STR_NULL;
    if (request->voter_id < 0)
        opts_fail(opts, "Invalid negative --controller-id: %d", request->voter_id);
    if (!uuid_parse(str_of(directory), &request->voter_directory_id))
        opts_fail(opts, "Failed to parse --controller-directory-id: %s is not an id", directory);
    if (!opts_has(opts, "dry-run")) {
        const struct remove_raft_voter_response *response =
            admin_ask(admin, ANY_BROKER, API_REMOVE_RAFT_VOTER, 0, request);
        if (response->error_code)
            opts_refuse(opts, response->error_code, response->error_message);
    }
    printf("%sKRaft controller %d with directory id %s\n",
           opts_has(opts, "dry-run") ? "DRY RUN of removing " : "Removed ", request->voter_id, directory);
    if (opts_has(opts, "unregister"))
        unregister_controller(admin, request->voter_id);
}

/* The id of the directory in which its metadata stands. */
static struct uuid find_directory(struct admin *admin, const struct config *config)
{
    const char *dirs = config_text(config, "metadata.log.dir");
    struct str dir = STR_NULL;
    struct props props;
    struct uuid id;
    dirs = dirs && *dirs ? dirs : config_text(config, "log.dirs");
    if (!dirs || !list_next(&dirs, &dir))
        opts_fail(admin->opts, "Neither metadata.log.dir nor log.dirs were found. Is this a valid controller "
                               "configuration file?");
    props_read_file(&props, admin->opts,
                    arena_printf(&admin->arena, "%.*s/meta.properties", STR_ARG(dir)).data, &admin->arena);
    if (!uuid_parse(str_of(props_get(&props, "directory.id", "")), &id))
        opts_fail(admin->opts, "No directory id found in %.*s", STR_ARG(dir));
    props_free(&props);
    return id;
}

/* Fills in where the controller listens. */
static void read_listeners(struct admin *admin, const struct config *config,
                           struct add_raft_voter_request *request)
{
    struct listeners *listeners = arena_zalloc(&admin->arena, sizeof *listeners);
    struct buf why = {0};
    if (listeners_parse(config, roles_parse(config), listeners, &why))
        opts_fail(admin->opts, "%.*s", (int)why.size, (char *)why.data);
    wire_array(&admin->arena, &request->listeners, add_raft_voter_request_listener, listeners->count);
    request->listeners.count = 0;
    for (int i = 0; i < listeners->count; i++) {
        const struct listener *from = &listeners->list[i];
        if (!from->controller)
            continue;
        struct add_raft_voter_request_listener *to = &request->listeners.items[request->listeners.count++];
        to->name = str_of(from->name);
        to->host = str_of(*from->advertised ? from->advertised : *from->host ? from->host : "localhost");
        to->port = (uint16_t)(from->advertised_port ? from->advertised_port : from->port);
    }
}

static void add_controller(struct admin *admin)
{
    const struct opts *opts = admin->opts;
    struct config config = {0};
    struct buf why = {0};
    char id[UUID_TEXT];
    struct props props;
    props_read(&props, opts, "command-config", NULL, &admin->arena);
    props_expand(&props, "node.id process.roles listeners advertised.listeners controller.listener.names "
                         "listener.security.protocol.map log.dirs metadata.log.dir");
    for (size_t i = 0; i < props.items.count; i++) {
        struct str name = str_of(props.items.items[i].name);
        if (broker_option(name) && config_set(&config, name, str_of(props.items.items[i].value), &why))
            opts_fail(opts, "%.*s", (int)why.size, (char *)why.data);
    }
    props_free(&props);
    if (!config_given(&config, "node.id") || !roles_parse(&config).controller)
        opts_fail(opts, "process.roles did not contain 'controller' in configuration file. Is this a valid "
                        "controller configuration file?");
    struct add_raft_voter_request *request = wire_new(&admin->arena, add_raft_voter_request);
    request->cluster_id = STR_NULL;
    request->timeout_ms = CALL_MS;
    request->voter_id = (int32_t)config_int(&config, "node.id");
    request->voter_directory_id = find_directory(admin, &config);
    read_listeners(admin, &config, request);
    if (!opts_has(opts, "dry-run")) {
        const struct add_raft_voter_response *response =
            admin_ask(admin, ANY_BROKER, API_ADD_RAFT_VOTER, 1, request);
        if (response->error_code)
            opts_refuse(opts, response->error_code, response->error_message);
    }
    printf("%s controller %d with directory id %s and endpoints: ",
           opts_has(opts, "dry-run") ? "DRY RUN of adding" : "Added", request->voter_id,
           uuid_print(request->voter_directory_id, id));
    for (int32_t i = 0; i < request->listeners.count; i++)
        printf("%s%.*s://%.*s:%d", i ? ", " : "", STR_ARG(request->listeners.items[i].name),
               STR_ARG(request->listeners.items[i].host), request->listeners.items[i].port);
    putchar('\n');
    config_free(&config);
}

/* The file is a controller's. Of all that it says only how to log in is about this client, too. */
static void open_as_controller(struct admin *admin, const struct opts *opts)
{
    struct props props;
    props_read(&props, opts, "command-config", NULL, &admin->arena);
    if (props_get(&props, "security.protocol", NULL))
        props_expand(&props, "");
    for (size_t i = 0; props_get(&props, "security.protocol", NULL) && i < props.items.count; i++)
        secure_take(props.items.items[i].name, props.items.items[i].value);
    props_free(&props);
    admin_open_as(admin, opts, "adminclient-1");
}

static int run(struct opts *opts)
{
    struct admin admin = {0};
    bool add = strcmp(opts->action, "add-controller") == 0;
    if (add && !opts_has(opts, "command-config"))
        opts_fail(opts, "You must supply the configuration file of the controller you are adding when using "
                        "add-controller.");
    if (add)
        open_as_controller(&admin, opts);
    else
        admin_open(&admin, opts);
    if (add)
        add_controller(&admin);
    else if (strcmp(opts->action, "describe") == 0)
        describe(&admin);
    else
        remove_controller(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_metadata_quorum = {.name = "kafka-metadata-quorum",
                                           .run = run,
                                           .help = "Show the controllers, or remove one.",
                                           .flags = flags,
                                           .actions = "describe add-controller remove-controller",
                                           .long_way = true,
                                           .names_errors = true};
