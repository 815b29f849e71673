/* clients_requests.c - the requests that several workloads of clients.c send. */
#include "protocol/record_batch.h"
#include "tests/bench/clients.h"

#include <fcntl.h>
#include <time.h>
#include <unistd.h>

enum {
    READ_SIZE = 64 * 1024,
    VALUE_SIZE = 100,
    RETRY_US = 1000,
    START_RETRY_US = 50000, /* Before the first step the broker may still be creating its internal topics. */
    RETRY_S_MAX = 120,
};

void expect_equal(const struct client *client, const char *what, int64_t found, int64_t wanted)
{
    if (found != wanted)
        wire_fail("%.*s: %s is %lld, expected %lld", STR_ARG(client->topic), what, (long long)found,
                  (long long)wanted);
}

void expect_success(const struct client *client, const char *what, int16_t error)
{
    if (error)
        wire_fail("%.*s: %s failed with %s", STR_ARG(client->topic), what, kafka_error_name(error));
}

static bool is_retriable(int16_t error)
{
    return error == KE_CONCURRENT_TRANSACTIONS || error == KE_COORDINATOR_LOAD_IN_PROGRESS ||
           error == KE_COORDINATOR_NOT_AVAILABLE || error == KE_NOT_COORDINATOR ||
           error == KE_UNSTABLE_OFFSET_COMMIT || error == KE_OFFSET_NOT_AVAILABLE ||
           error == KE_UNKNOWN_TOPIC_OR_PARTITION || error == KE_NOT_LEADER_OR_FOLLOWER;
}

bool must_retry(struct client *client, const char *what, int16_t error)
{
    if (!is_retriable(error) || now_ns() - client->timed_from_ns > RETRY_S_MAX * INT64_C(1000000000)) {
        expect_success(client, what, error);
        return false;
    }

    client->retry_count++;
    usleep(client->step_count ? RETRY_US : START_RETRY_US);
    return true;
}

struct client_socket connection_open(const char *address, SSL_CTX *tls)
{
    struct client_socket socket = client_socket_open(address, tls);

    /* Reads block from now on, and keep the timeout of the handshake. */
    fcntl(socket.fd, F_SETFL, 0);
    return socket;
}

static void exchange(struct client *client, struct client_socket *socket, const char *name)
{
    struct buf *in = &client->in, *out = &client->out;

    for (size_t pos = 0; pos < out->size;)
        pos += client_socket_write(socket, out->data + pos, out->size - pos);

    in->size = 0;
    while (in->size < 4 || in->size < wire_frame_size(in->data)) {
        buf_reserve(in, READ_SIZE);

        size_t size = client_socket_read(socket, in->data + in->size, READ_SIZE);

        if (!size)
            wire_fail("%s did not answer %s in time; see the broker's log", socket->address, name);
        in->size += size;
    }
}

const void *call(struct client *client, struct client_socket *socket, int16_t key, int16_t version,
                 const void *request)
{
    const struct wire_api *api = &wire_apis[key];
    bool flexible = version >= api->request->flexible_version;
    struct buf *out = &client->out;

    out->size = 0;
    buf_put_u32(out, 0);
    buf_put_u16(out, key);
    buf_put_u16(out, version);
    buf_put_u32(out, ++client->correlation_id);
    buf_put_u16(out, (uint16_t)client->topic.size); /* The topic's name is also the client id. */
    buf_put(out, client->topic.data, client->topic.size);
    if (flexible)
        buf_put_u8(out, 0);
    wire_encode(api->request, version, request, out, NULL);
    put_be32(out->data, (uint32_t)out->size - 4);

    exchange(client, socket, api->name);

    struct cursor in = cursor_of(client->in.data + 4, client->in.size - 4);
    void *response;

    expect_equal(client, "the correlation id", cursor_u32(&in), client->correlation_id);
    if (flexible && key != API_API_VERSIONS)
        expect_equal(client, "the number of tagged header fields", cursor_u8(&in), 0);
    if (wire_decode(api->response, version, &in, &client->arena, &response))
        wire_fail("%s sent a malformed response to %s", socket->address, api->name);
    return response;
}

static struct buf build_batch(const struct client *client, int record_count)
{
    static const uint8_t value[VALUE_SIZE];
    struct record_data record = {
        .timestamp = (int64_t)time(NULL) * 1000, .key = {NULL, -1}, .value = {value, VALUE_SIZE}};
    struct batch_meta meta = BATCH_META_NONE;
    struct batch_writer writer = {0};
    struct buf batch = {0};

    /* Each transaction has a new producer epoch (KIP-890), so its sequences start at 0. */
    if (client->producer_id >= 0)
        meta = (struct batch_meta){.attributes = BATCH_TRANSACTIONAL,
                                   .producer_id = client->producer_id,
                                   .producer_epoch = client->producer_epoch};

    for (int i = 0; i < record_count; i++)
        batch_add(&writer, &record);
    batch_finish(&writer, &meta, &batch);
    buf_free(&writer.records);
    return batch;
}

/* Removes the acknowledged partitions from `what`, and returns the error of one that remains. */
static int16_t produce_once(struct client *client, struct produce *what, const struct buf *batch)
{
    struct produce_request_partition partitions[WIRE_PARTITIONS_MAX];
    struct produce_request_topic topic = {.name = client->topic, .partitions = {partitions, 0}};
    struct produce_request request = {.transactional_id = client->transactional_id,
                                      .acks = -1,
                                      .timeout_ms = REQUEST_TIMEOUT_MS,
                                      .topics = {&topic, 1}};

    for (int i = 0; i < WIRE_PARTITIONS_MAX; i++)
        if (what->partitions >> i & 1)
            partitions[topic.partitions.count++] = (struct produce_request_partition){
                .index = i, .records = {.data = batch->data, .size = (int32_t)batch->size}};

    const struct produce_response *response =
        call(client, &client->producer, API_PRODUCE, what->version, &request);
    const struct produce_response_topic *results = only_item(client, response->topics);
    int16_t error = KE_NONE;

    for (int i = 0; i < results->partitions.count; i++) {
        const struct produce_response_partition *result = &results->partitions.items[i];

        if (result->error_code) {
            error = result->error_code;
            continue;
        }
        expect_equal(client, "the base offset", result->base_offset, what->base_offset);
        what->partitions &= ~(UINT64_C(1) << result->index);
    }
    return error;
}

void produce(struct client *client, struct produce what)
{
    struct buf batch = build_batch(client, what.record_count);

    while (must_retry(client, "Produce", produce_once(client, &what, &batch)))
        continue;
    expect_equal(client, "the set of unacknowledged partitions", (int64_t)what.partitions, 0);
    buf_free(&batch);
}

void expect_end_offset(struct client *client, int32_t partition, int64_t offset)
{
    struct list_offsets_request_partition latest = {.partition_index = partition, .timestamp = -1};
    struct list_offsets_request_topic topic = {.name = client->topic, .partitions = {&latest, 1}};
    struct list_offsets_request request = {.replica_id = -1, .isolation_level = 1, .topics = {&topic, 1}};
    int16_t version = client->producer_id >= 0 ? 2 : 1; /* Version 1 has no isolation level. */
    const struct list_offsets_response_partition *result;
    int16_t error;

    do {
        const struct list_offsets_response *response =
            call(client, &client->producer, API_LIST_OFFSETS, version, &request);
        const struct list_offsets_response_topic *results = only_item(client, response->topics);

        result = only_item(client, results->partitions);
        error = result->error_code;
        if (!error && result->offset < offset)
            error = KE_OFFSET_NOT_AVAILABLE;
    } while (must_retry(client, "waiting for the end offset", error));

    expect_equal(client, "the end offset", result->offset, offset);
}

void fetch_metadata(struct client *client, struct client_socket *socket)
{
    struct metadata_request_topic topic = {.name = client->topic};
    struct metadata_request request = {.topics = {&topic, 1}};
    const struct metadata_response_topic *result;

    do {
        const struct metadata_response *response = call(client, socket, API_METADATA, 12, &request);

        result = only_item(client, response->topics);
    } while (must_retry(client, "Metadata", result->error_code));

    expect_equal(client, "the number of partitions", result->partitions.count, PARTITION_COUNT);
    client->topic_id = result->topic_id;
}
