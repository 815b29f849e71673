/*
 * clients_groups.c - the workloads of clients.c that use a coordinator: commit, txn and share.
 *
 * Each client is the only member of its group, and is assigned all partitions of its topic.
 *
 * SPEC: KIP-848 (consumer groups), KIP-890 (transactions, version 2), KIP-932 (share groups).
 */
#include "protocol/record_batch.h"
#include "tests/bench/clients.h"

enum { KEY_GROUP = 0, KEY_TRANSACTION = 1 };
enum { EPOCH_JOIN = 0, EPOCH_LEAVE = -1 };
enum { SHARE_BATCH_RECORDS = 10, ACKNOWLEDGE_ACCEPT = 1, NS_PER_MS = 1000000 };

/* ---- membership ---- */

/* Returns the coordinator's address, which lasts as long as the process. */
static const char *find_coordinator(struct client *client, int8_t key_type, struct str key)
{
    struct find_coordinator_request request = {.key = key, .key_type = key_type};
    const struct find_coordinator_response *response;

    do
        response = call(client, &client->producer, API_FIND_COORDINATOR, 3, &request);
    while (must_retry(client, "FindCoordinator", response->error_code));

    struct buf address = {0};

    buf_printf(&address, "%.*s:%d", STR_ARG(response->host), response->port);
    buf_put_u8(&address, 0);
    return (const char *)address.data;
}

static struct client_socket producer_connection_to(const struct client *client, const char *address)
{
    return strcmp(address, client->address) == 0 ? client->producer : connection_open(address, NULL);
}

/* Returns whether the response assigns partitions. */
static bool consumer_heartbeat(struct client *client)
{
    struct consumer_group_heartbeat_request *request =
        wire_new(&client->arena, consumer_group_heartbeat_request);
    const struct consumer_group_heartbeat_response *response;

    request->group_id = client->group;
    request->member_id = client->member_id;
    request->member_epoch = client->member_epoch;
    if (client->member_epoch == EPOCH_JOIN) {
        request->rebalance_timeout_ms = 300000;
        request->subscribed_topic_names.items = &client->topic;
        request->subscribed_topic_names.count = 1;
        request->topic_partitions.count = 0;
    }

    do
        response = call(client, &client->coordinator, API_CONSUMER_GROUP_HEARTBEAT, 1, request);
    while (must_retry(client, "ConsumerGroupHeartbeat", response->error_code));

    client->member_epoch = response->member_epoch;
    client->heartbeat_due_ns = now_ns() + (int64_t)response->heartbeat_interval_ms * NS_PER_MS;
    return response->assignment && response->assignment->topic_partitions.count > 0;
}

/* Returns whether the response assigns partitions. */
static bool share_heartbeat(struct client *client)
{
    struct share_group_heartbeat_request request = {
        .group_id = client->group,
        .member_id = client->member_id,
        .member_epoch = client->member_epoch,
        .rack_id = STR_NULL,
        .subscribed_topic_names = {&client->topic, client->member_epoch == EPOCH_JOIN ? 1 : -1},
    };
    const struct share_group_heartbeat_response *response;

    do
        response = call(client, &client->coordinator, API_SHARE_GROUP_HEARTBEAT, 1, &request);
    while (must_retry(client, "ShareGroupHeartbeat", response->error_code));

    client->member_epoch = response->member_epoch;
    client->heartbeat_due_ns = now_ns() + (int64_t)response->heartbeat_interval_ms * NS_PER_MS;
    return response->assignment && response->assignment->topic_partitions.count > 0;
}

static void expect_end_offsets(struct client *client, int64_t offset)
{
    for (int i = 0; i < PARTITION_COUNT; i++)
        expect_end_offset(client, i, offset);
}

static void join_group(struct client *client, bool (*heartbeat)(struct client *))
{
    client->producer = connection_open(client->address, NULL);
    fetch_metadata(client, &client->producer);
    expect_end_offsets(client, 0);
    client->coordinator = connection_open(find_coordinator(client, KEY_GROUP, client->group), NULL);

    while (!heartbeat(client))
        must_retry(client, "waiting for an assignment", KE_COORDINATOR_LOAD_IN_PROGRESS);
}

/* ---- commit: one OffsetCommit for one partition ---- */

static void commit_start(struct client *client)
{
    join_group(client, consumer_heartbeat);
}

static void commit_step(struct client *client)
{
    if (now_ns() > client->heartbeat_due_ns)
        consumer_heartbeat(client);

    struct offset_commit_request_partition partition = {.committed_offset = client->step_count + 1,
                                                        .committed_leader_epoch = -1,
                                                        .committed_metadata = STR("")};
    struct offset_commit_request_topic topic = {.name = client->topic, .partitions = {&partition, 1}};
    struct offset_commit_request request = {
        .group_id = client->group,
        .generation_id_or_member_epoch = client->member_epoch,
        .member_id = client->member_id,
        .group_instance_id = STR_NULL,
        .topics = {&topic, 1},
    };
    const struct offset_commit_response *response =
        call(client, &client->coordinator, API_OFFSET_COMMIT, 9, &request);
    const struct offset_commit_response_topic *results = only_item(client, response->topics);

    expect_success(client, "OffsetCommit", only_item(client, results->partitions)->error_code);
}

static void commit_finish(struct client *client)
{
    int32_t partition = 0;
    struct offset_fetch_request_topic topic = {.name = client->topic, .partition_indexes = {&partition, 1}};
    struct offset_fetch_request request = {
        .group_id = client->group, .topics = {&topic, 1}, .require_stable = true};
    const struct offset_fetch_response_partition *result;

    do {
        const struct offset_fetch_response *response =
            call(client, &client->coordinator, API_OFFSET_FETCH, 7, &request);
        const struct offset_fetch_response_topic *results = only_item(client, response->topics);

        result = only_item(client, results->partitions);
    } while (must_retry(client, "OffsetFetch", result->error_code));
    expect_equal(client, "the committed offset", result->committed_offset, client->step_count);

    client->member_epoch = EPOCH_LEAVE;
    consumer_heartbeat(client);
}

const struct workload commit_workload = {"commit", 1, commit_start, commit_step, commit_finish};

/* ---- txn: Produce to each partition, TxnOffsetCommit and EndTxn, of which the last is timed ---- */

static void txn_start(struct client *client)
{
    struct init_producer_id_request *request = wire_new(&client->arena, init_producer_id_request);
    const struct init_producer_id_response *response;

    client->transactional_id = client->topic;
    join_group(client, consumer_heartbeat);
    client->txn_group_coordinator = producer_connection_to(client, client->coordinator.address);
    client->txn_coordinator =
        producer_connection_to(client, find_coordinator(client, KEY_TRANSACTION, client->transactional_id));

    request->transactional_id = client->transactional_id;
    request->transaction_timeout_ms = 60000;
    do
        response = call(client, &client->txn_coordinator, API_INIT_PRODUCER_ID, 5, request);
    while (must_retry(client, "InitProducerId", response->error_code));

    client->producer_id = response->producer_id;
    client->producer_epoch = response->producer_epoch;
}

static void txn_send_offset(struct client *client)
{
    struct txn_offset_commit_request_partition partition = {.committed_offset = client->step_count + 1,
                                                            .committed_leader_epoch = -1,
                                                            .committed_metadata = STR("")};
    struct txn_offset_commit_request_topic topic = {.name = client->topic, .partitions = {&partition, 1}};
    struct txn_offset_commit_request request = {
        .transactional_id = client->transactional_id,
        .group_id = client->group,
        .producer_id = client->producer_id,
        .producer_epoch = client->producer_epoch,
        .generation_id = client->member_epoch,
        .member_id = client->member_id,
        .group_instance_id = STR_NULL,
        .topics = {&topic, 1},
    };
    const struct txn_offset_commit_response_topic *results;

    do {
        const struct txn_offset_commit_response *response =
            call(client, &client->txn_group_coordinator, API_TXN_OFFSET_COMMIT, 5, &request);

        results = only_item(client, response->topics);
    } while (must_retry(client, "TxnOffsetCommit", only_item(client, results->partitions)->error_code));
}

static void txn_commit(struct client *client)
{
    struct end_txn_request request = {.transactional_id = client->transactional_id,
                                      .producer_id = client->producer_id,
                                      .producer_epoch = client->producer_epoch,
                                      .committed = true};
    const struct end_txn_response *response;

    do
        response = call(client, &client->txn_coordinator, API_END_TXN, 5, &request);
    while (must_retry(client, "EndTxn", response->error_code));

    client->producer_id = response->producer_id;
    client->producer_epoch = response->producer_epoch;
}

/* Each transaction leaves a record and a marker in each partition. */
static int64_t txn_end_offset(const struct client *client)
{
    return 2 * client->step_count;
}

static void txn_step(struct client *client)
{
    if (now_ns() > client->heartbeat_due_ns)
        consumer_heartbeat(client);

    produce(client, (struct produce){.version = 12,
                                     .partitions = ALL_PARTITIONS,
                                     .record_count = 1,
                                     .base_offset = txn_end_offset(client)});
    txn_send_offset(client);

    client->timed_from_ns = now_ns();
    txn_commit(client);
}

static void txn_finish(struct client *client)
{
    expect_end_offsets(client, txn_end_offset(client));
    commit_finish(client);
}

const struct workload txn_workload = {"txn", 1, txn_start, txn_step, txn_finish};

/* ---- share: Produce to each partition, ShareFetch until all has arrived, and ShareAcknowledge ---- */

static int64_t share_start_offset(const struct client *client)
{
    return SHARE_BATCH_RECORDS * client->step_count;
}

static void share_start(struct client *client)
{
    join_group(client, share_heartbeat);
    client->consumer = connection_open(client->address, NULL);
}

static void share_check_records(const struct client *client,
                                const struct share_fetch_response_partition *result)
{
    const struct share_fetch_response_acquired_record *acquired = only_item(client, result->acquired_records);
    int64_t offset = share_start_offset(client);
    struct record_batch batch;

    expect_equal(client, "the first acquired offset", acquired->first_offset, offset);
    expect_equal(client, "the last acquired offset", acquired->last_offset, offset + SHARE_BATCH_RECORDS - 1);
    expect_equal(client, "the delivery count", acquired->delivery_count, 1);

    if (batch_view(result->records.data, result->records.size, &batch) || !batch_crc_ok(&batch))
        wire_fail("%.*s: ShareFetch returned no valid batch", STR_ARG(client->topic));
    expect_equal(client, "the offset of the fetched batch", batch.base_offset, offset);
}

/* Returns the partitions whose batch it acquired, one bit for each. */
static int share_fetch(struct client *client)
{
    struct share_fetch_request_partition partitions[PARTITION_COUNT] = {0};
    struct share_fetch_request_topic topic = {.topic_id = client->topic_id,
                                              .partitions = {partitions, PARTITION_COUNT}};
    struct share_fetch_request request = {
        .group_id = client->group,
        .member_id = client->member_id,
        .share_session_epoch = client->share_session_epoch,
        .max_wait_ms = 500,
        .min_bytes = 1,
        .max_bytes = 50 << 20,
        .max_records = 500,
        .batch_size = 500,
        .topics = {&topic, client->share_session_epoch == 0}, /* The session remembers the partitions. */
    };

    for (int i = 0; i < PARTITION_COUNT; i++)
        partitions[i].partition_index = i;

    const struct share_fetch_response *response =
        call(client, &client->consumer, API_SHARE_FETCH, 1, &request);

    expect_success(client, "ShareFetch", response->error_code);
    client->share_session_epoch++;
    if (response->responses.count == 0)
        return 0;

    const struct share_fetch_response_response *results = only_item(client, response->responses);
    int acquired = 0;

    for (int i = 0; i < results->partitions.count; i++) {
        const struct share_fetch_response_partition *result = &results->partitions.items[i];

        if (must_retry(client, "ShareFetch", result->error_code) || result->acquired_records.count == 0)
            continue;
        share_check_records(client, result);
        acquired |= 1 << result->partition_index;
    }
    return acquired;
}

static void share_acknowledge(struct client *client)
{
    int8_t type = ACKNOWLEDGE_ACCEPT;
    struct share_acknowledge_request_acknowledgement_batche batch = {
        .first_offset = share_start_offset(client),
        .last_offset = share_start_offset(client) + SHARE_BATCH_RECORDS - 1,
        .acknowledge_types = {&type, 1},
    };
    struct share_acknowledge_request_partition partitions[PARTITION_COUNT];
    struct share_acknowledge_request_topic topic = {.topic_id = client->topic_id,
                                                    .partitions = {partitions, PARTITION_COUNT}};
    struct share_acknowledge_request request = {.group_id = client->group,
                                                .member_id = client->member_id,
                                                .share_session_epoch = client->share_session_epoch++,
                                                .topics = {&topic, 1}};

    for (int i = 0; i < PARTITION_COUNT; i++)
        partitions[i] = (struct share_acknowledge_request_partition){i, {&batch, 1}};

    const struct share_acknowledge_response *response =
        call(client, &client->consumer, API_SHARE_ACKNOWLEDGE, 1, &request);

    expect_success(client, "ShareAcknowledge", response->error_code);

    const struct share_acknowledge_response_response *results = only_item(client, response->responses);

    expect_equal(client, "the number of acknowledged partitions", results->partitions.count, PARTITION_COUNT);
    for (int i = 0; i < PARTITION_COUNT; i++)
        expect_success(client, "ShareAcknowledge", results->partitions.items[i].error_code);
}

static void share_step(struct client *client)
{
    if (now_ns() > client->heartbeat_due_ns)
        share_heartbeat(client);

    produce(client, (struct produce){.version = 12,
                                     .partitions = ALL_PARTITIONS,
                                     .record_count = SHARE_BATCH_RECORDS,
                                     .base_offset = share_start_offset(client)});

    for (int acquired = share_fetch(client); acquired != ALL_PARTITIONS; acquired |= share_fetch(client)) {
        if (now_ns() - client->timed_from_ns > (int64_t)REQUEST_TIMEOUT_MS * NS_PER_MS)
            wire_fail("%.*s: ShareFetch does not return the produced records", STR_ARG(client->topic));
        client->retry_count++;
    }
    share_acknowledge(client);
}

static void share_finish(struct client *client)
{
    struct describe_share_group_offsets_request_group all_topics = {.group_id = client->group,
                                                                    .topics = {NULL, -1}};
    struct describe_share_group_offsets_request request = {.groups = {&all_topics, 1}};
    const struct describe_share_group_offsets_response *response =
        call(client, &client->coordinator, API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, &request);
    const struct describe_share_group_offsets_response_group *group = only_item(client, response->groups);
    const struct describe_share_group_offsets_response_topic *topic = only_item(client, group->topics);

    expect_equal(client, "the number of share-partitions", topic->partitions.count, PARTITION_COUNT);
    for (int i = 0; i < PARTITION_COUNT; i++)
        expect_equal(client, "the share-partition's lag", topic->partitions.items[i].lag, 0);
    expect_end_offsets(client, share_start_offset(client));

    client->member_epoch = EPOCH_LEAVE;
    share_heartbeat(client);
}

const struct workload share_workload = {"share", (PARTITION_COUNT * SHARE_BATCH_RECORDS), share_start,
                                        share_step, share_finish};
