/* e2e_latency.c - `kafka-e2e-latency`: how long one record needs from a producer to a consumer. */
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/reader.h"
#include "broker/tools/client/writer.h"
#include "common/prng.h"
#include "common/sort.h"
#include "protocol/list_offsets.h"

#include <stdlib.h>

enum { PATIENCE_MS = 60000 };

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    {"topic", "TOPIC", "Where records go; it is created if it is missing"},
    {"num-records", "N", "How many, one after the other"},
    {"producer-acks", "ACKS", "1: the leader has it; all: all in-sync replicas have it"},
    {"record-size", "BYTES", "Of a value"},
    {"record-key-size", "BYTES", "Of a key; 0"},
    {"num-headers", "N", "How many headers each record has; 0"},
    {"record-header-key-size", "BYTES", "Of the name of each header; 0"},
    {"record-header-size", "BYTES", "Of its value; 0; -1: none"},
    FLAG_CONFIG("command-config"),
    {0}};

struct trip {
    struct reader reader;
    struct routes routes;
    struct writer *writer;
    struct buf text; /* As long as the longest part of a record: all of them consist of one letter. */
    struct record_header *headers;
    struct record_data record;
    bool acked, seen;
    const char *fault; /* What came is not what went. */
};

static void on_acked(void *context, const struct writer_ack *ack)
{
    (void)ack;
    ((struct trip *)context)->acked = true;
}

static bool same(struct bytes a, struct bytes b)
{
    return a.size == b.size && (a.size <= 0 || memcmp(a.data, b.data, (size_t)a.size) == 0);
}

static void on_record(void *context, const struct reading *from, struct record *record)
{
    struct trip *trip = context;
    const struct record_data *sent = &trip->record;
    (void)from;
    if (trip->seen)
        trip->fault =
            "Only one result was expected during this test. Does another client write to the topic?";
    else if (!same(record->value, sent->value))
        trip->fault = "The message value read did not match the message value sent";
    else if (!same(record->key, sent->key))
        trip->fault = "The message key read did not match the message key sent";
    else if (record->header_count != sent->header_count)
        trip->fault = "Header count mismatch between sent and received messages";
    trip->seen = true;
}

static int32_t read_size(const struct opts *opts, const char *name, int32_t least)
{
    int64_t size = opts_int(opts, name, 0);
    if (size < least)
        opts_usage(opts, "Value for --%s must be a non-negative integer%s.", name,
                   least < 0 ? " or -1 for null header value" : "");
    if (size > WRITER_BYTES)
        opts_usage(opts, "Value for --%s must be at most %d.", name, WRITER_BYTES);
    return (int32_t)size;
}

static void make_record(struct trip *trip, const struct opts *opts)
{
    int32_t value = read_size(opts, "record-size", 0), key = read_size(opts, "record-key-size", 0);
    int32_t name = read_size(opts, "record-header-key-size", 0),
            header = read_size(opts, "record-header-size", -1);
    int32_t count = read_size(opts, "num-headers", 0), most = value > key ? value : key;
    most = most > name ? most : name;
    most = most > header ? most : header;
    buf_put_zero(&trip->text, (size_t)most + 1);
    const uint8_t *text = trip->text.data;
    trip->headers = mem_zalloc(((size_t)count + 1) * sizeof *trip->headers);
    for (int32_t i = 0; i < count; i++)
        trip->headers[i] =
            (struct record_header){{(const char *)text, name}, {header < 0 ? NULL : text, header}};
    trip->record = (struct record_data){
        .key = {text, key}, .value = {text, value}, .headers = trip->headers, .header_count = count};
}

static void find_topic(struct admin *admin, const char *name)
{
    verify(name);
    struct names all = admin_select(admin, admin_topics(admin), NULL, true);
    if (names_have(&all, str_of(name)))
        return;
    printf("Topic \"%s\" does not exist. Will create topic with 1 partition(s) and replication factor = 1\n",
           name);
    struct create_topics_request *request = wire_new(&admin->arena, create_topics_request);
    wire_array(&admin->arena, &request->topics, create_topics_request_topic, 1);
    request->topics.items[0].name = str_of(name);
    request->topics.items[0].num_partitions = request->topics.items[0].replication_factor = 1;
    request->timeout_ms = CALL_MS;
    const struct create_topics_response *response =
        admin_ask(admin, ANY_BROKER, API_CREATE_TOPICS, 7, request);
    const struct create_topics_response_topic *topic = client_first(response->topics);
    if (topic->error_code) {
        printf("Creation of topic %s failed\n", name);
        opts_refuse(admin->opts, topic->error_code, topic->error_message);
    }
}

static void begin(struct trip *trip, struct admin *admin)
{
    const char *name = opts_text(admin->opts, "topic");
    find_topic(admin, name);
    routes_init(&trip->routes, admin->client);
    reader_init(&trip->reader, &trip->routes);
    trip->reader.on_record = on_record;
    trip->reader.context = trip;
    struct routed_topic *topic = routes_find(&trip->routes, name, false);
    int64_t *ends = mem_alloc((size_t)topic->count * sizeof *ends);
    routes_offsets(&trip->routes, topic, OFFSET_LATEST, ends);
    for (int32_t i = 0; i < topic->count; i++)
        reader_add(&trip->reader, topic, i, ends[i], INT64_MAX);
    mem_free(ends);
    reader_start(&trip->reader);
    struct writer_how how = {.all = strcmp(opts_text(admin->opts, "producer-acks"), "all") == 0,
                             .give_up_ms = PATIENCE_MS,
                             .acked = on_acked,
                             .context = trip};
    trip->writer = writer_new(&trip->routes, topic, &how);
}

/* In nanoseconds, until the record is both acknowledged and read. */
static int64_t travel(struct trip *trip, const struct opts *opts, struct prng *prng)
{
    struct client *client = trip->routes.client;
    struct env *env = &client->shell.env;
    memset(trip->text.data, 'A' + (int)prng_below(prng, 26), trip->text.size);
    trip->record.timestamp = env_wall(env);
    trip->acked = trip->seen = false;
    int64_t begun = env_now_ns(env), until = client_now(client) + PATIENCE_MS;
    if (!writer_put(trip->writer, ANY_PARTITION, &trip->record))
        opts_fail(opts, "The record is too large");
    writer_flush(trip->writer);
    while (!(trip->acked && trip->seen)) {
        const struct buf *failure =
            trip->writer->failure.size ? &trip->writer->failure : &trip->reader.failure;
        if (failure->size)
            opts_fail(opts, "%.*s", (int)failure->size, (char *)failure->data);
        if (client_now(client) >= until)
            opts_fail(opts, "poll() timed out before finding a result (timeout:[%dms])", PATIENCE_MS);
        client_turn(client, until);
    }
    if (trip->fault)
        opts_fail(opts, "%s", trip->fault);
    return env_now_ns(env) - begun;
}

static void measure(struct trip *trip, const struct opts *opts, int64_t count)
{
    struct prng prng = {1};
    double total = 0;
    int64_t *taken = mem_alloc((size_t)count * sizeof *taken);
    for (int64_t i = 0; i < count; i++) {
        taken[i] = travel(trip, opts, &prng);
        total += (double)taken[i] / 1e6;
        if (i % 1000 == 0) {
            printf("%lld\t%g\n", (long long)i, (double)taken[i] / 1e6);
            fflush(stdout);
        }
    }
    qsort(taken, (size_t)count, sizeof *taken, sort_by_int64);
    printf("Avg latency: %.4f ms\n", total / (double)count);
    printf("Percentiles: 50th = %lld, 99th = %lld, 99.9th = %lld\n", (long long)taken[count / 2] / 1000000,
           (long long)taken[(int64_t)((double)count * 0.99)] / 1000000,
           (long long)taken[(int64_t)((double)count * 0.999)] / 1000000);
    mem_free(taken);
}

static int run(struct opts *opts)
{
    enum { RECORDS_MAX = 100000000 };
    struct admin admin = {0};
    struct trip trip = {0};
    struct props props;
    static const char *const needed[] = {"bootstrap-server", "topic", "num-records", "producer-acks",
                                         "record-size"};
    for (size_t i = 0; i < countof(needed); i++)
        opts_need(opts, needed[i]);
    const char *acks = opts_text(opts, "producer-acks");
    if (strcmp(acks, "1") != 0 && strcmp(acks, "all") != 0)
        opts_usage(opts,
                   "Invalid value for --producer-acks. Latency testing requires synchronous acknowledgement. "
                   "Please use '1' or 'all'.");
    int64_t count = opts_int(opts, "num-records", 0);
    if (count <= 0 || count > RECORDS_MAX)
        opts_usage(opts, "Value for --num-records must be a positive integer.");
    make_record(&trip, opts);
    props_read(&props, opts, "command-config", NULL, &admin.arena);
    props_check(&props, opts, "client.id");
    admin_open_as(&admin, opts, props_get(&props, "client.id", "e2e-latency"));
    begin(&trip, &admin);
    measure(&trip, opts, count);
    writer_free(trip.writer);
    reader_free(&trip.reader);
    routes_free(&trip.routes);
    mem_free(trip.headers);
    buf_free(&trip.text);
    props_free(&props);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_e2e_latency = {.name = "kafka-e2e-latency",
                                       .run = run,
                                       .help = "Measure how long records are under way.",
                                       .flags = flags};
