/* quorum.c - `cairn quorum`: who votes, and how voters come, move and go (KIP-853). */
#include "broker/base/metadata/image.h"
#include "broker/base/metadata/kraft_records.h"
#include "broker/base/net/listeners.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"

#include <stdio.h>
#include <stdlib.h>

struct place {
    int32_t id;
    struct str host;
    uint16_t port; /* 0: not known. */
};

/* ID@HOST:PORT. Anything else ends the command. */
static struct place parse_place(const char *text)
{
    const char *at = strchr(text, '@'), *colon = strrchr(text, ':');
    char *id_end, *port_end = NULL;
    long id = strtol(text, &id_end, 10), port = colon ? strtol(colon + 1, &port_end, 10) : 0;
    if (!at || id_end != at || at == text || id < 0 || id > INT32_MAX || !colon || colon <= at + 1 ||
        *port_end || port <= 0 || port > UINT16_MAX) {
        fprintf(stderr, "cairn: '%s' is not ID@HOST:PORT\n", text);
        exit(2);
    }
    struct str host = {at + 1, (int32_t)(colon - at - 1)};
    if (host.size > 2 && host.data[0] == '[' && host.data[host.size - 1] == ']') /* A number of IPv6. */
        host = (struct str){host.data + 1, host.size - 2};
    return (struct place){(int32_t)id, host, (uint16_t)port};
}

static struct str place_address(struct place place, struct arena *arena)
{
    return place.port ? arena_printf(arena, "%.*s:%d", STR_ARG(place.host), place.port) : STR_NULL;
}

static struct place voter_place(const struct describe_quorum_response *response, int32_t id)
{
    for (int32_t i = 0; i < response->nodes.count; i++) {
        const struct describe_quorum_response_node *node = &response->nodes.items[i];
        if (node->node_id == id && node->listeners.count > 0)
            return (struct place){id, node->listeners.items[0].host, node->listeners.items[0].port};
    }
    return (struct place){id, STR(""), 0};
}

/* Ends the command if there is none. */
static const struct describe_quorum_response_current_voter *
find_voter(const struct describe_quorum_response_partition *quorum, int32_t id)
{
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        if (quorum->current_voters.items[i].replica_id == id)
            return &quorum->current_voters.items[i];
    fprintf(stderr, "cairn: node %d is not a voter; `cairn quorum describe` lists the voters\n", id);
    exit(1);
}

int cli_quorum_describe(const struct args *args)
{
    struct arena arena = {0};
    struct client *client = client_open(args);
    const struct describe_quorum_response *response =
        client_must_ask(client, ANY_BROKER, API_DESCRIBE_QUORUM, 2, quorum_request(&arena), &arena);
    const struct describe_quorum_response_partition *quorum = quorum_partition(response);
    client_close(client);
    if (!quorum) {
        fprintf(stderr, "cairn: the metadata quorum has no leader at the moment\n");
        return 1;
    }
    struct table table = table_of(args, "node role epoch end lag directory address");
    for (int32_t i = 0; i < quorum->current_voters.count; i++) {
        const struct describe_quorum_response_current_voter *voter = &quorum->current_voters.items[i];
        char id[UUID_TEXT];
        table_int(&table, voter->replica_id);
        table_text(&table, voter->replica_id == quorum->leader_id ? STR("leader") : STR("voter"));
        table_int(&table, quorum->leader_epoch);
        table_int(&table, voter->log_end_offset);
        table_int(&table, quorum->high_watermark > voter->log_end_offset
                              ? quorum->high_watermark - voter->log_end_offset
                              : 0);
        table_text(&table, str_of(uuid_print(voter->replica_directory_id, id)));
        table_text(&table, place_address(voter_place(response, voter->replica_id), &arena));
    }
    for (int32_t i = 0; i < quorum->observers.count; i++) {
        const struct describe_quorum_response_observer *observer = &quorum->observers.items[i];
        char id[UUID_TEXT];
        table_int(&table, observer->replica_id);
        table_text(&table, STR("observer"));
        table_int(&table, quorum->leader_epoch);
        table_int(&table, observer->log_end_offset);
        table_int(&table, quorum->high_watermark > observer->log_end_offset
                              ? quorum->high_watermark - observer->log_end_offset
                              : 0);
        table_text(&table, str_of(uuid_print(observer->replica_directory_id, id)));
        table_text(&table, STR_NULL);
    }
    table_print(&table);
    arena_free(&arena);
    return 0;
}

static void print_voter(const struct args *args, bool changed, int32_t id, struct uuid directory)
{
    struct table table = table_of(args, "node directory");
    char text[UUID_TEXT];
    if (changed) {
        table_int(&table, id);
        table_text(&table, str_of(uuid_print(directory, text)));
    }
    table_print_if_json(&table);
}

int cli_quorum_add(const struct args *args)
{
    struct arena arena = {0};
    const char *who = arg_operand(args, &(int){0});
    struct place place = parse_place(who);
    struct client *client = client_open(args);
    struct add_raft_voter_request *request = wire_new(&arena, add_raft_voter_request);
    request->cluster_id = STR_NULL;
    request->timeout_ms = 30000;
    request->ack_when_committed = true;
    request->voter_id = place.id;
    const struct describe_quorum_response_partition *quorum = quorum_partition(
        client_must_ask(client, ANY_BROKER, API_DESCRIBE_QUORUM, 2, quorum_request(&arena), &arena));
    request->voter_directory_id = quorum_observer_directory(quorum, request->voter_id);
    if (uuid_is_zero(request->voter_directory_id)) {
        fprintf(stderr,
                "cairn: cannot add %s: controller %d is not an observer of the metadata quorum. Start it "
                "first, unless it is a voter already; check with `cairn quorum describe`\n",
                who, place.id);
        exit(1);
    }
    wire_array(&arena, &request->listeners, add_raft_voter_request_listener, 1);
    request->listeners.items[0] =
        (struct add_raft_voter_request_listener){STR("CONTROLLER"), place.host, place.port};
    const struct add_raft_voter_response *response =
        client_must_ask(client, ANY_BROKER, API_ADD_RAFT_VOTER, 1, request, &arena);
    int status =
        client_complain("cannot add the voter", str_of(who), response->error_code, response->error_message);
    print_voter(args, !status, request->voter_id, request->voter_directory_id);
    client_close(client);
    arena_free(&arena);
    return status;
}

int cli_quorum_remove(const struct args *args)
{
    struct arena arena = {0};
    const char *id = arg_operand(args, &(int){0});
    int32_t number = (int32_t)arg_number("ID", id, 0, INT32_MAX);
    struct client *client = client_open(args);
    struct remove_raft_voter_request *request = wire_new(&arena, remove_raft_voter_request);
    const struct describe_quorum_response_partition *quorum = quorum_partition(
        client_must_ask(client, ANY_BROKER, API_DESCRIBE_QUORUM, 2, quorum_request(&arena), &arena));
    request->cluster_id = STR_NULL;
    request->voter_id = number;
    if (quorum)
        request->voter_directory_id = find_voter(quorum, number)->replica_directory_id;
    const struct remove_raft_voter_response *response =
        client_must_ask(client, ANY_BROKER, API_REMOVE_RAFT_VOTER, 0, request, &arena);
    int status =
        client_complain("cannot remove the voter", str_of(id), response->error_code, response->error_message);
    print_voter(args, !status, request->voter_id, request->voter_directory_id);
    client_close(client);
    arena_free(&arena);
    return status;
}

/* ---- update ---- */

/*
 * A voter whose settings name its address reports it by itself (quorum/voters_ask.c); this is for one that
 * listens on all addresses. UpdateRaftVoter is made for voters: no broker forwards it, the leader believes
 * it, and answers before it is committed. So the command goes to the controllers, and looks for itself before
 * and after.
 */
struct update {
    struct client *client;
    struct arena arena;
    const char *who;
    struct place place;
    struct str cluster_id;
    int32_t leader_id, epoch;
    struct uuid directory;
};

static _Noreturn void give_up(const struct update *update, const char *why)
{
    fprintf(stderr, "cairn: cannot update the voter %s: %s\n", update->who, why);
    exit(1);
}

/* A quorum that needs this very voter may never get so far. */
static _Noreturn void give_up_for_now(struct update *update, const char *why)
{
    give_up(update, arena_printf(&update->arena,
                                 "%s; try again. If the error persists, set the address in the voter's "
                                 "advertised.listeners and restart it",
                                 why)
                        .data);
}

static void give_up_on(const struct update *update, int16_t error, struct str message)
{
    if (client_complain("cannot update the voter", str_of(update->who), error, message))
        exit(1);
}

static const void *ask(struct update *update, int32_t node, int16_t key, int16_t version, const void *request)
{
    return client_must_ask(update->client, node, key, version, request, &update->arena);
}

static const struct describe_cluster_response *controllers_by(struct update *update, int32_t node)
{
    enum { CONTROLLERS = 2 };
    return ask(update, node, API_DESCRIBE_CLUSTER, 2,
               &(struct describe_cluster_request){.endpoint_type = CONTROLLERS});
}

static struct place controller_place(const struct describe_cluster_response *cluster, int32_t id)
{
    const struct describe_cluster_response_broker *found = cluster_broker(cluster, id);
    return found ? (struct place){id, found->host, (uint16_t)found->port} : (struct place){id, STR(""), 0};
}

/* No answer says who gives it. But a node describes no settings other than its own. */
static void check_node_id(struct update *update)
{
    struct describe_configs_request_resource own = {.resource_type = RESOURCE_BROKER,
                                                    .resource_name =
                                                        arena_printf(&update->arena, "%d", update->place.id)};
    struct describe_configs_request request = {.resources = {.items = &own, .count = 1}};
    const struct describe_configs_response *response =
        ask(update, update->place.id, API_DESCRIBE_CONFIGS, 4, &request);
    const struct describe_configs_response_result *result = client_first(response->results);
    if (result->error_code == KE_INVALID_REQUEST)
        give_up(update, "a node with a different node.id listens at that address");
    give_up_on(update, result->error_code, result->error_message);
}

/* At a wrong address it could not be asked for its vote. Yields whom it follows. */
static struct place visit_voter(struct update *update)
{
    const struct describe_cluster_response *meant = controllers_by(update, ANY_BROKER);
    if (meant->error_code != KE_MISMATCHED_ENDPOINT_TYPE) /* A broker names its cluster all the same. */
        give_up_on(update, meant->error_code, meant->error_message);
    update->cluster_id = meant->cluster_id;
    client_learn(update->client, update->place.id, update->place.host, update->place.port);
    const struct describe_cluster_response *found = controllers_by(update, update->place.id);
    give_up_on(update, found->error_code, found->error_message);
    if (!str_eq(found->cluster_id, meant->cluster_id))
        give_up(update, "a node of another cluster listens at that address");
    check_node_id(update);
    if (found->controller_id < 0)
        give_up_for_now(update, "it does not know the quorum leader at the moment");
    return controller_place(found, found->controller_id);
}

/* It answers here. But on other machines some addresses mean those machines. */
static void check_reach(struct update *update, const struct describe_quorum_response *response)
{
    const char *host = arena_str(&update->arena, update->place.host).data;
    bool apart = false;
    for (int32_t i = 0; i < response->nodes.count; i++) {
        struct place other = voter_place(response, response->nodes.items[i].node_id);
        apart |=
            other.id != update->place.id && !host_is_loopback(arena_str(&update->arena, other.host).data);
    }
    if (host_is_everywhere(host) || (apart && host_is_loopback(host)))
        give_up(update, "use an address that other machines can reach, not a wildcard or loopback address");
}

static void visit_leader(struct update *update, struct place leader)
{
    if (leader.id != update->place.id)
        client_learn(update->client, leader.id, leader.host, leader.port);
    const struct describe_quorum_response *response =
        ask(update, leader.id, API_DESCRIBE_QUORUM, 2, quorum_request(&update->arena));
    const struct describe_quorum_response_partition *quorum = quorum_partition(response);
    if (!quorum)
        give_up_for_now(update, "the quorum leader has changed");
    if (voter_place(response, leader.id).port != leader.port) /* Each listener tells of those of its name. */
        give_up(update, "the address must belong to the first listener in its controller.listener.names, "
                        "which the quorum uses");
    check_reach(update, response);
    update->leader_id = leader.id;
    update->epoch = quorum->leader_epoch;
    update->directory = find_voter(quorum, update->place.id)->replica_directory_id;
}

static void tell_leader(struct update *update)
{
    struct update_raft_voter_request_listener listener = {STR("CONTROLLER"), update->place.host,
                                                          update->place.port};
    struct update_raft_voter_request request = {
        .cluster_id = update->cluster_id,
        .current_leader_epoch = update->epoch,
        .voter_id = update->place.id,
        .voter_directory_id = update->directory,
        .listeners = {.items = &listener, .count = 1},
        .kraft_version_feature.max_supported_version = KRAFT_VERSION,
    };
    const struct update_raft_voter_response *response =
        ask(update, update->leader_id, API_UPDATE_RAFT_VOTER, 0, &request);
    int16_t error = response->error_code;
    if (error == KE_REQUEST_TIMED_OUT || error == KE_NOT_LEADER_OR_FOLLOWER ||
        error == KE_FENCED_LEADER_EPOCH)
        give_up_for_now(update, "a leader election or another voter change is in progress");
    give_up_on(update, error, STR_NULL);
}

/* Until all that the leader has by now is committed, and the voter has it too. */
static void await_commit(struct update *update)
{
    int64_t end = -1, until = client_now(update->client) + CALL_MS;
    for (; client_now(update->client) < until; cluster_pause(update->client, LOOK_MS)) {
        const struct describe_quorum_response_partition *quorum = quorum_partition(
            ask(update, update->leader_id, API_DESCRIBE_QUORUM, 2, quorum_request(&update->arena)));
        if (!quorum || quorum->leader_epoch != update->epoch)
            break;
        if (end < 0)
            end = find_voter(quorum, update->leader_id)->log_end_offset;
        if (quorum->high_watermark >= end && find_voter(quorum, update->place.id)->log_end_offset >= end)
            return;
    }
    give_up_for_now(update, "the change was not confirmed and may or may not have been committed");
}

/* Having read of the change, it goes by it, or else by its settings. */
static void check_consent(struct update *update)
{
    const struct describe_cluster_response *cluster = controllers_by(update, update->place.id);
    give_up_on(update, cluster->error_code, cluster->error_message);
    struct place own = controller_place(cluster, update->place.id);
    if (own.port != update->place.port || !str_eq(own.host, update->place.host))
        give_up(update, arena_printf(&update->arena,
                                     "its own config advertises %.*s:%d, so it reverts the change. Update "
                                     "its config and restart it",
                                     STR_ARG(own.host), own.port)
                            .data);
}

int cli_quorum_update(const struct args *args)
{
    struct update update = {.who = arg_operand(args, &(int){0})};
    update.place = parse_place(update.who);
    update.client = client_open(args);
    visit_leader(&update, visit_voter(&update));
    tell_leader(&update);
    await_commit(&update);
    check_consent(&update);
    print_voter(args, true, update.place.id, update.directory);
    client_close(update.client);
    arena_free(&update.arena);
    return 0;
}
