/* transactions.c - `kafka-transactions`: transactions, and how to end those that hang. */
#include "broker/tools/cli/kafka/places.h"
#include "broker/tools/cli/kafka/tabbed.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/routes.h"

#include <stdlib.h>

enum { PATIENCE_MS = 30000, PAUSE_MS = 50 };

#define MORE ". Enable debug logging for additional detail."

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"transactional-id", "ID", "Which one to describe"},
    {"transactionalId", "ID", "Which one to terminate"},
    {"topic", "TOPIC", "Which topic"},
    {"partition", "N", "Which partition of it"},
    {"broker-id", "ID", "Ask this replica instead of the leader"},
    {"duration-filter", "MS", "List only what has been open for longer"},
    {"transactional-id-pattern", "REGEX", "List only ids that match"},
    {"max-transaction-timeout", "MINUTES", "What is open for longer may hang; 15"},
    {"start-offset", "N", "Abort the transaction that began there"},
    {"producer-id", "ID", "Or that of this producer"},
    {"producer-epoch", "N", "With this epoch"},
    {"coordinator-epoch", "N", "And this epoch of its coordinator"},
    {0}};

typedef struct describe_producers_response_active_producer producer_view;
typedef struct describe_producers_response_partition producers_view;

/* ---- transactional ids ---- */

/* Asks the coordinator of an id until it can answer. */
static int32_t find_coordinator(struct admin *admin, const char *id)
{
    int64_t until = client_now(admin->client) + PATIENCE_MS;
    int32_t broker;
    int16_t error;
    while ((error = cluster_coordinator(admin->client, COORDINATOR_OF_TRANSACTIONS, id, &broker))) {
        if (error == KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED || client_now(admin->client) > until)
            opts_refuse(admin->opts, error, STR_NULL);
        cluster_pause(admin->client, PAUSE_MS);
    }
    return broker;
}

static const struct describe_transactions_response_transaction_state *look_at(struct admin *admin,
                                                                              struct str id, int32_t *broker)
{
    int64_t until = client_now(admin->client) + PATIENCE_MS;
    for (;; cluster_pause(admin->client, PAUSE_MS)) {
        struct describe_transactions_request *request =
            wire_new(&admin->arena, describe_transactions_request);
        request->transactional_ids.items = &id;
        request->transactional_ids.count = 1;
        *broker = find_coordinator(admin, arena_str(&admin->arena, id).data);
        const struct describe_transactions_response *response =
            admin_ask(admin, *broker, API_DESCRIBE_TRANSACTIONS, 0, request);
        const struct describe_transactions_response_transaction_state *state =
            client_first(response->transaction_states);
        if (!routes_heal(state->error_code) || client_now(admin->client) > until)
            return state;
    }
}

static void describe(struct admin *admin)
{
    opts_need(admin->opts, "transactional-id");
    const char *id = opts_text(admin->opts, "transactional-id");
    struct buf partitions = {0};
    int32_t broker;
    const struct describe_transactions_response_transaction_state *state =
        look_at(admin, str_of(id), &broker);
    if (state->error_code == KE_TRANSACTIONAL_ID_NOT_FOUND)
        opts_fail(
            admin->opts,
            "Failed to describe transaction state of transactional-id `%s`: DescribeTransactions request "
            "for transactionalId `%s` failed because the ID could not be found" MORE,
            id, id);
    if (state->error_code)
        opts_fail(admin->opts, "Failed to describe transaction state of transactional-id `%s`: %s" MORE, id,
                  kafka_error_name(state->error_code));
    for (int32_t t = 0; t < state->topics.count; t++)
        for (int32_t p = 0; p < state->topics.items[t].partitions.count; p++)
            buf_printf(&partitions, "%s%.*s-%d", partitions.size ? "," : "",
                       STR_ARG(state->topics.items[t].topic), state->topics.items[t].partitions.items[p]);
    struct tabbed table = {"CoordinatorId TransactionalId ProducerId ProducerEpoch TransactionState "
                           "TransactionTimeoutMs CurrentTransactionStartTimeMs TransactionDurationMs "
                           "TopicPartitions",
                           {0},
                           {0}};
    tabbed_put(&table, "%d", broker);
    tabbed_put(&table, "%s", id);
    tabbed_put(&table, "%lld", (long long)state->producer_id);
    tabbed_put(&table, "%d", state->producer_epoch);
    tabbed_put(&table, "%.*s", STR_ARG(state->transaction_state));
    tabbed_put(&table, "%d", state->transaction_timeout_ms);
    if (state->transaction_start_time_ms < 0) {
        tabbed_put(&table, "None");
        tabbed_put(&table, "None");
    } else {
        tabbed_put(&table, "%lld", (long long)state->transaction_start_time_ms);
        tabbed_put(&table, "%lld",
                   (long long)(env_wall(&admin->client->shell.env) - state->transaction_start_time_ms));
    }
    tabbed_put(&table, "%.*s", (int)partitions.size, partitions.data ? (char *)partitions.data : "");
    tabbed_print(&table);
    buf_free(&partitions);
}

static void list(struct admin *admin)
{
    struct tabbed table = {"TransactionalId Coordinator ProducerId TransactionState", {0}, {0}};
    struct list_transactions_request *request = wire_new(&admin->arena, list_transactions_request);
    request->duration_filter = opts_int(admin->opts, "duration-filter", -1);
    request->transactional_id_pattern = str_of(opts_text(admin->opts, "transactional-id-pattern"));
    for (int32_t b = 0; b < admin->cluster->brokers.count; b++) {
        int32_t broker = admin->cluster->brokers.items[b].broker_id;
        const struct list_transactions_response *response =
            admin_ask(admin, broker, API_LIST_TRANSACTIONS, 2, request);
        if (response->error_code)
            opts_fail(
                admin->opts,
                "Failed to list transactions: ListTransactions request sent to broker %d failed with an "
                "unexpected exception" MORE,
                broker);
        for (int32_t i = 0; i < response->transaction_states.count; i++) {
            const struct list_transactions_response_transaction_state *state =
                &response->transaction_states.items[i];
            tabbed_put(&table, "%.*s", STR_ARG(state->transactional_id));
            tabbed_put(&table, "%d", broker);
            tabbed_put(&table, "%lld", (long long)state->producer_id);
            tabbed_put(&table, "%.*s", STR_ARG(state->transaction_state));
        }
    }
    tabbed_print(&table);
}

/* A new epoch for the id: its transaction is aborted, and its producer can do nothing more. */
static void terminate(struct admin *admin)
{
    opts_need(admin->opts, "transactionalId");
    const char *id = opts_text(admin->opts, "transactionalId");
    int64_t until = client_now(admin->client) + PATIENCE_MS;
    struct init_producer_id_request *request = wire_new(&admin->arena, init_producer_id_request);
    request->transactional_id = str_of(id);
    request->transaction_timeout_ms = PATIENCE_MS;
    for (;; cluster_pause(admin->client, PAUSE_MS)) {
        const struct init_producer_id_response *response =
            admin_ask(admin, find_coordinator(admin, id), API_INIT_PRODUCER_ID, 4, request);
        int16_t error = response->error_code;
        if (!error)
            return;
        if ((error != KE_CONCURRENT_TRANSACTIONS && !routes_heal(error)) || client_now(admin->client) > until)
            opts_fail(admin->opts, "Failed to force terminate transactionalId `%s`: %s" MORE, id,
                      kafka_error_name(error));
    }
}

/* ---- producers of partitions ---- */

static const producers_view *ask_producers(struct admin *admin, struct place *place, int32_t broker)
{
    struct describe_producers_request *request = wire_new(&admin->arena, describe_producers_request);
    wire_array(&admin->arena, &request->topics, describe_producers_request_topic, 1);
    request->topics.items[0].name = place->topic;
    request->topics.items[0].partition_indexes.items = &place->partition;
    request->topics.items[0].partition_indexes.count = 1;
    const struct describe_producers_response *response =
        admin_ask(admin, broker, API_DESCRIBE_PRODUCERS, 0, request);
    return client_first(client_first(response->topics)->partitions);
}

/* The partition of --topic and --partition, as its leader or --broker-id knows it. */
static const producers_view *find_producers(struct admin *admin, struct places *places, const char *complaint)
{
    opts_need(admin->opts, "topic");
    opts_need(admin->opts, "partition");
    struct place *place =
        places_add(places, str_of(opts_text(admin->opts, "topic")), opts_int32(admin->opts, "partition", 0));
    int32_t broker = opts_int32(admin->opts, "broker-id", -1);
    places_lead(admin, places);
    const producers_view *found = NULL;
    if (broker >= 0 && !client_peer(admin->client, broker))
        opts_fail(admin->opts, "There is no broker %d", broker);
    if (!place->error)
        found = ask_producers(admin, place, broker >= 0 ? broker : place->leader);
    int16_t error = found ? found->error_code : place->error;
    if (error)
        opts_fail(admin->opts, "%s %.*s-%d%s: %s" MORE, complaint, STR_ARG(place->topic), place->partition,
                  broker >= 0 ? arena_printf(&admin->arena, " on broker %d", broker).data : " on leader",
                  kafka_error_name(error));
    return found;
}

static void describe_producers(struct admin *admin)
{
    struct places places = {0};
    const producers_view *partition =
        find_producers(admin, &places, "Failed to describe producers for partition");
    struct tabbed table = {"ProducerId ProducerEpoch LatestCoordinatorEpoch LastSequence LastTimestamp "
                           "CurrentTransactionStartOffset",
                           {0},
                           {0}};
    for (int32_t i = 0; i < partition->active_producers.count; i++) {
        const producer_view *producer = &partition->active_producers.items[i];
        tabbed_put(&table, "%lld", (long long)producer->producer_id);
        tabbed_put(&table, "%d", producer->producer_epoch);
        tabbed_put(&table, "%d", producer->coordinator_epoch);
        tabbed_put(&table, "%d", producer->last_sequence);
        tabbed_put(&table, "%lld", (long long)producer->last_timestamp);
        if (producer->current_txn_start_offset < 0)
            tabbed_put(&table, "None");
        else
            tabbed_put(&table, "%lld", (long long)producer->current_txn_start_offset);
    }
    tabbed_print(&table);
    places_free(&places);
}

/* ---- abort ---- */

/* The producer whose transaction is meant: by where it began, or by its numbers. */
static producer_view find_open(struct admin *admin, struct places *places)
{
    const struct opts *opts = admin->opts;
    const producers_view *partition =
        find_producers(admin, places, "Failed to validate producer state for partition");
    if (!opts_has(opts, "start-offset")) {
        if (!opts_has(opts, "producer-epoch") || !opts_has(opts, "coordinator-epoch"))
            opts_fail(opts, "Missing required argument --%s",
                      opts_has(opts, "producer-epoch") ? "coordinator-epoch" : "producer-epoch");
        return (producer_view){.producer_id = opts_int(opts, "producer-id", -1),
                               .producer_epoch = opts_int32(opts, "producer-epoch", -1),
                               .coordinator_epoch = opts_int32(opts, "coordinator-epoch", 0)};
    }
    int64_t start = opts_int(opts, "start-offset", -1);
    for (int32_t i = 0; i < partition->active_producers.count; i++)
        if (partition->active_producers.items[i].current_txn_start_offset == start && start >= 0)
            return partition->active_producers.items[i];
    opts_fail(opts, "Could not find any open transactions starting at offset %lld on partition %.*s-%d",
              (long long)start, STR_ARG(places->items.items[0].topic), places->items.items[0].partition);
}

static void abort_one(struct admin *admin)
{
    struct places places = {0};
    if (!opts_has(admin->opts, "start-offset") && !opts_has(admin->opts, "producer-id"))
        opts_fail(admin->opts, "The transaction to abort must be identified either with --start-offset (for "
                               "brokers on 3.0 or above) or with --producer-id, --producer-epoch, and "
                               "--coordinator-epoch (for older brokers)");
    const producer_view producer = find_open(admin, &places);
    struct place *place = &places.items.items[0];
    struct write_txn_markers_request *request = wire_new(&admin->arena, write_txn_markers_request);
    wire_array(&admin->arena, &request->markers, write_txn_markers_request_marker, 1);
    struct write_txn_markers_request_marker *marker = &request->markers.items[0];
    marker->producer_id = producer.producer_id;
    if (producer.producer_epoch < INT16_MIN || producer.producer_epoch > INT16_MAX)
        opts_fail(admin->opts, "Cannot parse argument '%d' of option producer-epoch",
                  producer.producer_epoch);
    marker->producer_epoch = (int16_t)producer.producer_epoch;
    marker->coordinator_epoch = producer.coordinator_epoch > 0 ? producer.coordinator_epoch : 0;
    wire_array(&admin->arena, &marker->topics, write_txn_markers_request_topic, 1);
    marker->topics.items[0].name = place->topic;
    marker->topics.items[0].partition_indexes.items = &place->partition;
    marker->topics.items[0].partition_indexes.count = 1;
    const struct write_txn_markers_response *response =
        admin_ask(admin, place->leader, API_WRITE_TXN_MARKERS, 1, request);
    int16_t error =
        client_first(client_first(client_first(response->markers)->topics)->partitions)->error_code;
    if (error)
        opts_fail(admin->opts, "Failed to abort transaction of producer %lld in %.*s-%d: %s" MORE,
                  (long long)producer.producer_id, STR_ARG(place->topic), place->partition,
                  kafka_error_name(error));
    places_free(&places);
}

/* ---- find-hanging ---- */

/* Does a coordinator still mean to end this producer's transaction in this partition? */
static bool is_known(struct admin *admin, const struct place *place, int64_t producer)
{
    struct list_transactions_request *request = wire_new(&admin->arena, list_transactions_request);
    request->producer_id_filters.items = &producer;
    request->producer_id_filters.count = 1;
    for (int32_t b = 0; b < admin->cluster->brokers.count; b++) {
        const struct list_transactions_response *response =
            admin_ask(admin, admin->cluster->brokers.items[b].broker_id, API_LIST_TRANSACTIONS, 1, request);
        if (response->error_code) /* Or a living one would be taken for hanging, and be aborted. */
            opts_refuse(admin->opts, response->error_code, STR_NULL);
        for (int32_t i = 0; i < response->transaction_states.count; i++) {
            int32_t broker;
            const struct describe_transactions_response_transaction_state *state =
                look_at(admin, response->transaction_states.items[i].transactional_id, &broker);
            if (state->error_code && state->error_code != KE_TRANSACTIONAL_ID_NOT_FOUND)
                opts_refuse(admin->opts, state->error_code, STR_NULL);
            for (int32_t t = 0; t < state->topics.count; t++)
                for (int32_t p = 0; p < state->topics.items[t].partitions.count; p++)
                    if (str_eq(state->topics.items[t].topic, place->topic) &&
                        state->topics.items[t].partitions.items[p] == place->partition)
                        return true;
        }
    }
    return false;
}

static bool has_replica(const struct metadata_response_partition *partition, int32_t broker)
{
    for (int32_t i = 0; i < partition->replica_nodes.count; i++)
        if (partition->replica_nodes.items[i] == broker)
            return true;
    return broker < 0;
}

static void select_partitions(struct admin *admin, struct places *places, int32_t broker)
{
    const char *topic = opts_text(admin->opts, "topic");
    const struct metadata_response *all = admin_topics(admin);
    int64_t only = opts_int(admin->opts, "partition", -1);
    for (int32_t t = 0; t < all->topics.count; t++)
        for (int32_t p = 0; p < all->topics.items[t].partitions.count; p++) {
            const struct metadata_response_partition *partition = &all->topics.items[t].partitions.items[p];
            if ((!topic || str_is(all->topics.items[t].name, topic)) && has_replica(partition, broker) &&
                (only < 0 || only == partition->partition_index))
                places_add(places, all->topics.items[t].name, partition->partition_index);
        }
    places_lead(admin, places);
}

static void find_hanging(struct admin *admin)
{
    const struct opts *opts = admin->opts;
    int32_t broker = opts_int32(opts, "broker-id", -1);
    int64_t now = env_wall(&admin->client->shell.env),
            limit = opts_int32(opts, "max-transaction-timeout", 15) * 60000LL;
    struct places places = {0};
    if (!opts_has(opts, "topic") && broker < 0)
        opts_fail(opts,
                  "The `find-hanging` command requires either --topic or --broker-id to limit the scope "
                  "of the search");
    if (opts_has(opts, "partition") && !opts_has(opts, "topic"))
        opts_fail(opts, "The --partition argument requires --topic to be provided");
    struct tabbed table = {
        "Topic Partition ProducerId ProducerEpoch CoordinatorEpoch StartOffset LastTimestamp "
        "Duration(min)",
        {0},
        {0}};
    select_partitions(admin, &places, broker);
    for (size_t i = 0; i < places.items.count; i++) {
        struct place *place = &places.items.items[i];
        if (place->error)
            continue;
        const producers_view *partition = ask_producers(admin, place, broker >= 0 ? broker : place->leader);
        if (partition->error_code)
            opts_refuse(admin->opts, partition->error_code, STR_NULL);
        for (int32_t p = 0; p < partition->active_producers.count; p++) {
            const producer_view *producer = &partition->active_producers.items[p];
            if (producer->current_txn_start_offset < 0 || now - producer->last_timestamp <= limit ||
                is_known(admin, place, producer->producer_id))
                continue;
            tabbed_put(&table, "%.*s", STR_ARG(place->topic));
            tabbed_put(&table, "%d", place->partition);
            tabbed_put(&table, "%lld", (long long)producer->producer_id);
            tabbed_put(&table, "%d", producer->producer_epoch);
            tabbed_put(&table, "%d", producer->coordinator_epoch);
            tabbed_put(&table, "%lld", (long long)producer->current_txn_start_offset);
            tabbed_put(&table, "%lld", (long long)producer->last_timestamp);
            tabbed_put(&table, "%lld", (long long)((now - producer->last_timestamp) / 60000));
        }
    }
    tabbed_print(&table);
    places_free(&places);
}

static int run(struct opts *opts)
{
    static const struct {
        const char *name;
        void (*run)(struct admin *admin);
    } actions[] = {
        {"list", list},       {"describe", describe},         {"describe-producers", describe_producers},
        {"abort", abort_one}, {"find-hanging", find_hanging}, {"forceTerminateTransaction", terminate}};
    struct admin admin;
    admin_open(&admin, opts);
    for (size_t i = 0; i < countof(actions); i++)
        if (strcmp(actions[i].name, opts->action) == 0)
            actions[i].run(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_transactions = {
    .name = "kafka-transactions",
    .run = run,
    .help = "Show transactions, and end those that hang.",
    .flags = flags,
    .actions = "list describe describe-producers abort find-hanging forceTerminateTransaction",
    .long_way = true};
