/* txns.c - `cairn txn list|describe|abort`: transactions, and those that hang. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/routes.h"

#include <stdio.h>

int cli_txn_list(const struct args *args)
{
    struct arena arena = {0};
    struct client *client = client_open(args);
    struct table table = table_of(args, "id state producer coordinator");
    const struct describe_cluster_response *cluster = cluster_brokers(client, false, &arena);
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        int32_t id = cluster->brokers.items[i].broker_id;
        const struct list_transactions_response *response = client_must_ask(
            client, id, API_LIST_TRANSACTIONS, 1, wire_new(&arena, list_transactions_request), &arena);
        for (int32_t t = 0; t < response->transaction_states.count; t++) {
            table_text(&table, response->transaction_states.items[t].transactional_id);
            table_text(&table, response->transaction_states.items[t].transaction_state);
            table_int(&table, response->transaction_states.items[t].producer_id);
            table_int(&table, id);
        }
    }
    table_print(&table);
    client_close(client);
    arena_free(&arena);
    return 0;
}

/* The producers of a topic's partitions: an open transaction shows where it holds up readers. */
int cli_txn_describe(const struct args *args)
{
    struct arena arena = {0};
    struct client *client = client_open(args);
    struct routes routes;
    struct table table =
        table_of(args, "topic partition producer epoch coordinator_epoch last_ms open_since");
    routes_init(&routes, client);
    const struct routed_topic *topic = routes_find(&routes, arg_operand(args, &(int){0}), false);
    int status = 0;
    for (int32_t p = 0; p < topic->count; p++) {
        struct describe_producers_request *request = wire_new(&arena, describe_producers_request);
        wire_array(&arena, &request->topics, describe_producers_request_topic, 1);
        request->topics.items[0].name = str_of(topic->name);
        request->topics.items[0].partition_indexes.items = &p;
        request->topics.items[0].partition_indexes.count = 1;
        const struct describe_producers_response *response =
            client_must_ask(client, topic->partitions[p].leader, API_DESCRIBE_PRODUCERS, 0, request, &arena);
        const struct describe_producers_response_partition *partition =
            client_first(client_first(response->topics)->partitions);
        status |= client_complain("cannot describe the producers of", str_of(topic->name),
                                  partition->error_code, partition->error_message);
        for (int32_t i = 0; i < partition->active_producers.count; i++) {
            const struct describe_producers_response_active_producer *producer =
                &partition->active_producers.items[i];
            table_text(&table, str_of(topic->name));
            table_int(&table, p);
            table_int(&table, producer->producer_id);
            table_int(&table, producer->producer_epoch);
            table_int(&table, producer->coordinator_epoch);
            table_int(&table, producer->last_timestamp);
            table_int(&table, producer->current_txn_start_offset);
        }
    }
    table_print(&table);
    routes_free(&routes);
    client_close(client);
    arena_free(&arena);
    return status;
}

/* For a transaction that no coordinator knows any more: writes its end marker by hand (KIP-664). */
int cli_txn_abort(const struct args *args)
{
    struct arena arena = {0};
    struct client *client = client_open(args);
    struct routes routes;
    routes_init(&routes, client);
    const struct routed_topic *topic = routes_find(&routes, arg_operand(args, &(int){0}), false);
    int32_t partition = (int32_t)arg_int(args, "--partition", 0, 0, topic->count - 1);
    struct write_txn_markers_request *request = wire_new(&arena, write_txn_markers_request);
    wire_array(&arena, &request->markers, write_txn_markers_request_marker, 1);
    struct write_txn_markers_request_marker *marker = &request->markers.items[0];
    marker->producer_id = arg_int(args, "--producer", -1, 0, INT64_MAX);
    marker->producer_epoch = (int16_t)arg_int(args, "--epoch", -1, 0, INT16_MAX);
    marker->coordinator_epoch = (int32_t)arg_int(args, "--coordinator-epoch", 0, -1, INT32_MAX);
    wire_array(&arena, &marker->topics, write_txn_markers_request_topic, 1);
    marker->topics.items[0].name = str_of(topic->name);
    marker->topics.items[0].partition_indexes.items = &partition;
    marker->topics.items[0].partition_indexes.count = 1;
    if (marker->producer_id < 0 || marker->producer_epoch < 0) {
        fprintf(stderr, "cairn: --producer and --epoch are required; `cairn txn describe %s` shows them\n",
                topic->name);
        return 2;
    }
    const struct write_txn_markers_response *response = client_must_ask(
        client, topic->partitions[partition].leader, API_WRITE_TXN_MARKERS, 1, request, &arena);
    int status = client_complain(
        "cannot abort the transaction in", str_of(topic->name),
        client_first(client_first(client_first(response->markers)->topics)->partitions)->error_code,
        STR_NULL);
    struct table table = table_of(args, "topic partition producer epoch");
    if (!status) {
        table_text(&table, str_of(topic->name));
        table_int(&table, partition);
        table_int(&table, marker->producer_id);
        table_int(&table, marker->producer_epoch);
    }
    table_print_if_json(&table);
    routes_free(&routes);
    client_close(client);
    arena_free(&arena);
    return status;
}
