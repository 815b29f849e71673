/* client_txn.c - see client_txn.h. */
#include "broker/tools/client/client_txn.h"

#include "broker/tools/client/cluster.h"
#include "broker/tools/client/routes.h"

#include <stdlib.h>

enum { TIMEOUT_MS = 60000, RETRY_MS = 20 };

static int16_t error_in(int16_t key, const void *response)
{
    const struct init_producer_id_response *begun = response;
    const struct add_partitions_to_txn_response *added = response;
    const struct end_txn_response *ended = response;
    if (key == API_INIT_PRODUCER_ID)
        return begun->error_code;
    if (key == API_END_TXN)
        return ended->error_code;
    client_expect(added->results_by_topic_v3_and_below.count == 1);
    return client_first(added->results_by_topic_v3_and_below.items[0].results_by_partition)
        ->partition_error_code;
}

/* Asks the coordinator until it does it. */
static void *ask(struct client_txn *txn, int16_t key, int16_t version, const void *request,
                 struct arena *arena)
{
    int64_t until = client_now(txn->client) + TIMEOUT_MS;
    void *response = NULL;
    for (;; cluster_pause(txn->client, RETRY_MS)) {
        int16_t error = txn->coordinator >= 0 ? KE_NONE
                                              : cluster_coordinator(txn->client, COORDINATOR_OF_TRANSACTIONS,
                                                                    txn->id, &txn->coordinator);
        if (!error)
            error = client_ask(txn->client, txn->coordinator, key, version, request, arena, &response)
                        ? KE_NETWORK_EXCEPTION
                        : error_in(key, response);
        if (!error)
            return response;
        if (error == KE_CONCURRENT_TRANSACTIONS) /* The one before is about to end. */
            continue;
        txn->coordinator = -1;
        if ((!routes_heal(error) && error != KE_NOT_COORDINATOR) || client_now(txn->client) > until)
            exit(client_complain("transaction", str_of(txn->id), error, STR_NULL));
    }
}

void client_txn_init(struct client_txn *txn, struct client *client, const char *id, const char *topic)
{
    struct arena arena = {0};
    struct init_producer_id_request *request = wire_new(&arena, init_producer_id_request);
    *txn = (struct client_txn){.client = client, .id = id, .topic = topic, .coordinator = -1};
    request->transactional_id = str_of(id);
    request->transaction_timeout_ms = TIMEOUT_MS;
    const struct init_producer_id_response *response = ask(txn, API_INIT_PRODUCER_ID, 4, request, &arena);
    txn->producer_id = response->producer_id;
    txn->producer_epoch = response->producer_epoch;
    arena_free(&arena);
}

void client_txn_add(struct client_txn *txn, int32_t partition)
{
    for (size_t i = 0; i < txn->partitions.count; i++)
        if (txn->partitions.items[i] == partition)
            return;
    struct arena arena = {0};
    struct add_partitions_to_txn_request *request = wire_new(&arena, add_partitions_to_txn_request);
    request->v3_and_below_transactional_id = str_of(txn->id);
    request->v3_and_below_producer_id = txn->producer_id;
    request->v3_and_below_producer_epoch = txn->producer_epoch;
    wire_array(&arena, &request->v3_and_below_topics, add_partitions_to_txn_request_v3_and_below_topic, 1);
    request->v3_and_below_topics.items[0].name = str_of(txn->topic);
    request->v3_and_below_topics.items[0].partitions.items = &partition;
    request->v3_and_below_topics.items[0].partitions.count = 1;
    ask(txn, API_ADD_PARTITIONS_TO_TXN, 3, request, &arena);
    vec_push(&txn->partitions, partition);
    arena_free(&arena);
}

void client_txn_commit(struct client_txn *txn)
{
    struct arena arena = {0};
    struct end_txn_request *request = wire_new(&arena, end_txn_request);
    if (txn->partitions.count == 0)
        return;
    request->transactional_id = str_of(txn->id);
    request->producer_id = txn->producer_id;
    request->producer_epoch = txn->producer_epoch;
    request->committed = true;
    ask(txn, API_END_TXN, 4, request, &arena);
    txn->partitions.count = 0;
    arena_free(&arena);
}

void client_txn_free(struct client_txn *txn)
{
    vec_free(&txn->partitions);
}
