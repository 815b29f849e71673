/*
 * load.c - the client of `make bench`: librdkafka driven as hard, or as steadily, as wanted.
 *
 *   load produce BROKERS TOPIC COUNT SIZE RATE            acknowledged records, and how long each took
 *   load consume BROKERS TOPIC COUNT                      all partitions from their beginning
 *   load travel  BROKERS TOPIC COUNT SIZE RATE READERS    from the producer's hand to each consumer's
 *   load both    BROKERS TOPIC COUNT SIZE RATE READERS    the object of `produce`, and then that of `travel`
 *   load commit  BROKERS TOPIC COUNT SIZE RECORDS         COUNT transactions, and how long each commit took
 *
 * Settings of the client may follow as NAME=VALUE; p:NAME and c:NAME are for producers or consumers alone.
 * With schema.id=N, the records of `produce` begin as those of Confluent's serializers.
 * RATE is records a second, 0 as fast as possible. Times count from when a record was due, not from when the
 * client got round to it, so that a stall is not hidden by what it held up. Prints one JSON object. An error
 * of any record ends it with status 1.
 */
#include <errno.h>
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

struct run {
    const char *topic;
    long count, size, rate;
    long schema_id;     /* 0: none. */
    uint32_t *times_us; /* One for each record. */
    long timed, failed;
    bool reports_acks;
    rd_kafka_t *client;
    pthread_t listener; /* Who sleeps until a record is due would hear of earlier ones too late. */
    int64_t start_ns, end_ns;
};

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static _Noreturn void fail(const char *what, const char *why)
{
    fprintf(stderr, "load: %s: %s\n", what, why);
    exit(1);
}

static void note_time(struct run *run, int64_t due_ns)
{
    run->end_ns = now_ns();
    int64_t us = (run->end_ns - due_ns) / 1000;
    if (run->timed < run->count)
        run->times_us[run->timed++] = us > UINT32_MAX ? UINT32_MAX : (uint32_t)us;
}

static void on_delivered(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque)
{
    struct run *run = opaque;
    (void)client;
    if (message->err) {
        if (run->failed++ == 0)
            fprintf(stderr, "load: a record failed: %s\n", rd_kafka_err2str(message->err));
        return;
    }
    if (message->_private)
        note_time(run, (int64_t)(intptr_t)message->_private);
}

static rd_kafka_t *client_of(rd_kafka_type_t type, const char *brokers, char **settings, int setting_count,
                             struct run *run)
{
    char why[512];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set(conf, "bootstrap.servers", brokers, why, sizeof why);
    rd_kafka_conf_set_opaque(conf, run);
    /* Brokers die here on purpose. What becomes of a record is told in any case. */
    rd_kafka_conf_set(conf, "log_level", "2", why, sizeof why);
    if (type == RD_KAFKA_PRODUCER)
        rd_kafka_conf_set_dr_msg_cb(conf, on_delivered);
    else
        rd_kafka_conf_set(conf, "group.id", "load", why, sizeof why);
    if (type == RD_KAFKA_CONSUMER) /* Unlike Java's it would take any bytes for records. */
        rd_kafka_conf_set(conf, "check.crcs", "true", why, sizeof why);
    for (int i = 0; i < setting_count; i++) {
        char name[128];
        const char *value = strchr(settings[i], '=');
        if (!value)
            fail(settings[i], "not NAME=VALUE");
        snprintf(name, sizeof name, "%.*s", (int)(value - settings[i]), settings[i]);
        if (strcmp(name, "schema.id") == 0) {
            run->schema_id = atol(value + 1);
            continue;
        }
        bool other = strncmp(name, "c:", 2) == 0 ? type == RD_KAFKA_PRODUCER
                                                 : strncmp(name, "p:", 2) == 0 && type == RD_KAFKA_CONSUMER;
        const char *plain = name[0] && name[1] == ':' ? name + 2 : name;
        if (!other && rd_kafka_conf_set(conf, plain, value + 1, why, sizeof why) != RD_KAFKA_CONF_OK)
            fail(plain, why);
    }
    rd_kafka_t *client = rd_kafka_new(type, conf, why, sizeof why);
    if (!client)
        fail("client", why);
    return client;
}

/* `polls`: no other thread takes the acknowledgements. */
static void send_one(rd_kafka_t *producer, const struct run *run, const char *payload, int64_t due_ns,
                     bool polls)
{
    rd_kafka_resp_err_t err;
    while ((err = rd_kafka_producev(producer, RD_KAFKA_V_TOPIC(run->topic),
                                    RD_KAFKA_V_VALUE((void *)(uintptr_t)payload, (size_t)run->size),
                                    RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                                    RD_KAFKA_V_OPAQUE((void *)(intptr_t)due_ns), RD_KAFKA_V_END)) ==
           RD_KAFKA_RESP_ERR__QUEUE_FULL)
        if (polls)
            rd_kafka_poll(producer, 10);
        else
            usleep(1000);
    if (err)
        fail("produce", rd_kafka_err2str(err));
}

static int by_size(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a, right = *(const uint32_t *)b;
    return (left > right) - (left < right);
}

static int report(struct run *run)
{
    static const struct {
        const char *name;
        double part;
    } parts[] = {{"p50_ms", 0.5}, {"p90_ms", 0.9}, {"p99_ms", 0.99}, {"p999_ms", 0.999}, {"max_ms", 1}};
    double seconds = (double)(run->end_ns - run->start_ns) / 1e9;
    printf("{\"records\":%ld,\"failed\":%ld,\"seconds\":%.3f,\"records_s\":%.0f,\"mb_s\":%.2f", run->timed,
           run->failed, seconds, (double)run->timed / seconds,
           (double)run->timed * (double)run->size / 1e6 / seconds);
    qsort(run->times_us, (size_t)run->timed, sizeof run->times_us[0], by_size);
    for (size_t i = 0; run->timed && i < sizeof parts / sizeof parts[0]; i++) {
        long at = (long)((double)run->timed * parts[i].part);
        printf(",\"%s\":%.3f", parts[i].name, run->times_us[at < run->timed ? at : run->timed - 1] / 1000.0);
    }
    printf("}\n");
    return run->failed || run->timed != run->count;
}

static void *hear_acks(void *context)
{
    struct run *run = context;
    while (run->timed + run->failed < run->count)
        rd_kafka_poll(run->client, 100);
    return NULL;
}

static void produce(struct run *run)
{
    rd_kafka_t *producer = run->client;
    char *payload = calloc(1, (size_t)run->size + 8);
    uint64_t state = 88172645463325252ULL;
    for (long i = 8; i < run->size; i++) { /* Half random: neither trivial nor impossible to compress. */
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        payload[i] = (char)(i % 2 ? 'a' : 'a' + state % 26);
    }
    for (int i = 1; i <= 4; i++)
        payload[i] = (char)(run->schema_id >> (32 - 8 * i));
    send_one(producer, run, payload, 0, true); /* Finds the leader and connects; is not counted. */
    rd_kafka_flush(producer, 60000);
    run->start_ns = now_ns();
    if (run->rate)
        pthread_create(&run->listener, NULL, hear_acks, run);
    prctl(PR_SET_TIMERSLACK, 1); /* Or each record would be 50 microseconds late before it is sent. */
    for (long i = 0; i < run->count; i++) {
        int64_t due = run->rate ? run->start_ns + i * 1000000000 / run->rate : now_ns();
        if (run->rate && due > now_ns())
            clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME,
                            &(struct timespec){due / 1000000000, due % 1000000000}, NULL);
        memcpy(payload, &due, run->size >= 8 && !run->schema_id ? 8 : 0);
        send_one(producer, run, payload, due, !run->rate);
        if (!run->rate && i % 64 == 0)
            rd_kafka_poll(producer, 0);
    }
    free(payload);
    if (run->rate)
        pthread_join(run->listener, NULL);
    else if (rd_kafka_flush(producer, 120000))
        fail("flush", "records are still on their way");
}

static rd_kafka_topic_partition_list_t *all_partitions(rd_kafka_t *client, const char *name, int64_t offset)
{
    const rd_kafka_metadata_t *metadata;
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, name, NULL);
    rd_kafka_resp_err_t err = rd_kafka_metadata(client, 0, topic, &metadata, 30000);
    if (err || metadata->topic_cnt != 1)
        fail("metadata", rd_kafka_err2str(err));
    rd_kafka_topic_partition_list_t *list =
        rd_kafka_topic_partition_list_new(metadata->topics[0].partition_cnt);
    for (int i = 0; i < metadata->topics[0].partition_cnt; i++)
        rd_kafka_topic_partition_list_add(list, name, i)->offset = offset;
    rd_kafka_metadata_destroy(metadata);
    rd_kafka_topic_destroy(topic);
    return list;
}

static void take_one(rd_kafka_t *consumer, struct run *run, int wait_ms)
{
    rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, wait_ms);
    if (!message)
        return;
    if (message->err)
        fail("consume", rd_kafka_message_errstr(message));
    int64_t due;
    memcpy(&due, message->payload, sizeof due);
    if (due)
        note_time(run, due);
    rd_kafka_message_destroy(message);
}

static void *take_all(void *context)
{
    struct run *run = context;
    while (run->timed < run->count)
        take_one(run->client, run, 1000);
    return NULL;
}

/* The times of all readers stand one behind the other. */
static int travel(const char *brokers, struct run *run, long count, char **settings, int setting_count)
{
    struct run *readers = calloc((size_t)count, sizeof *readers);
    struct run all = *run;
    all.count *= count;
    all.times_us = malloc((size_t)all.count * sizeof all.times_us[0]);
    for (long i = 0; i < count; i++) {
        struct run *reader = &readers[i];
        *reader = *run;
        reader->times_us = all.times_us + i * run->count;
        reader->client = client_of(RD_KAFKA_CONSUMER, brokers, settings, setting_count, reader);
        int64_t start, end; /* Named, the end is where they begin however late they get there. */
        if (rd_kafka_query_watermark_offsets(reader->client, run->topic, 0, &start, &end, 60000))
            fail(run->topic, "nobody tells where it ends");
        rd_kafka_assign(reader->client, all_partitions(reader->client, run->topic, end));
        pthread_create(&reader->listener, NULL, take_all, reader);
    }
    sleep(2); /* Their first fetch is not what is measured. */
    run->client = client_of(RD_KAFKA_PRODUCER, brokers, settings, setting_count, run);
    produce(run);
    if (run->failed)
        return report(run);
    if (run->reports_acks)
        report(run);
    for (long i = 0; i < count; i++) {
        pthread_join(readers[i].listener, NULL);
        all.timed += readers[i].timed;
    }
    all.start_ns = run->start_ns;
    all.end_ns = now_ns();
    return report(&all);
}

static int consume(const char *brokers, struct run *run, char **settings, int setting_count)
{
    rd_kafka_t *consumer = client_of(RD_KAFKA_CONSUMER, brokers, settings, setting_count, run);
    rd_kafka_topic_partition_list_t *list = all_partitions(consumer, run->topic, RD_KAFKA_OFFSET_BEGINNING);
    rd_kafka_queue_t *queue = rd_kafka_queue_get_consumer(consumer);
    rd_kafka_message_t **batch = malloc(10000 * sizeof *batch);
    run->start_ns = now_ns();
    rd_kafka_assign(consumer, list);
    while (run->timed < run->count) {
        ssize_t got = rd_kafka_consume_batch_queue(queue, 1000, batch, 10000);
        for (ssize_t i = 0; i < got; i++) {
            if (batch[i]->err)
                fail("consume", rd_kafka_message_errstr(batch[i]));
            run->size = (long)batch[i]->len;
            run->timed++;
            rd_kafka_message_destroy(batch[i]);
        }
    }
    run->end_ns = now_ns();
    double seconds = (double)(run->end_ns - run->start_ns) / 1e9;
    printf("{\"records\":%ld,\"seconds\":%.3f,\"records_s\":%.0f,\"mb_s\":%.2f}\n", run->timed, seconds,
           (double)run->timed / seconds, (double)run->timed * (double)run->size / 1e6 / seconds);
    return 0;
}

static void must(rd_kafka_error_t *error, const char *what)
{
    if (error)
        fail(what, rd_kafka_error_string(error));
}

/* Transactions of run->rate records, one after the other. */
static int commit(const char *brokers, struct run *run, char **settings, int setting_count)
{
    char *payload = calloc(1, (size_t)run->size + 8);
    static struct run acks; /* The client outlives this function. */
    rd_kafka_t *producer = client_of(RD_KAFKA_PRODUCER, brokers, settings, setting_count, &acks);
    must(rd_kafka_init_transactions(producer, 60000), "init_transactions");
    run->start_ns = now_ns();
    for (long i = 0; i < run->count; i++) {
        must(rd_kafka_begin_transaction(producer), "begin_transaction");
        for (long r = 0; r < run->rate; r++)
            send_one(producer, run, payload, 0, true);
        rd_kafka_flush(producer, 60000);
        int64_t begin = now_ns();
        must(rd_kafka_commit_transaction(producer, 60000), "commit_transaction");
        note_time(run, begin);
    }
    run->failed = acks.failed;
    return report(run);
}

int main(int argc, char **argv)
{
    const char *mode = argc > 1 ? argv[1] : "";
    bool both = strcmp(mode, "both") == 0;
    bool reads = strcmp(mode, "consume") == 0, travels = both || strcmp(mode, "travel") == 0;
    bool commits = strcmp(mode, "commit") == 0;
    int fixed = reads ? 5 : travels ? 8 : 7, status;
    if (argc < fixed || (!reads && !travels && !commits && strcmp(mode, "produce") != 0)) {
        fprintf(stderr, "usage: see the head of load.c\n");
        return 2;
    }
    struct run run = {.topic = argv[3],
                      .reports_acks = both,
                      .count = atol(argv[4]),
                      .size = reads ? 1 : atol(argv[5]),
                      .rate = reads ? 0 : atol(argv[6])};
    run.times_us = malloc((size_t)run.count * sizeof run.times_us[0]);
    if (commits) {
        status = commit(argv[2], &run, argv + fixed, argc - fixed);
    } else if (reads) {
        status = consume(argv[2], &run, argv + fixed, argc - fixed);
    } else if (travels) {
        status = travel(argv[2], &run, atol(argv[7]), argv + fixed, argc - fixed);
    } else {
        run.client = client_of(RD_KAFKA_PRODUCER, argv[2], argv + fixed, argc - fixed, &run);
        produce(&run);
        status = report(&run);
    }
    fflush(stdout);
    _exit(status); /* Nobody waits for a client to say good-bye. */
}
