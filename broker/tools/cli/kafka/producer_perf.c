/* producer_perf.c - `kafka-producer-perf-test`: writes many records, and says how fast they were safe. */
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/perf_metrics.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/writer.h"
#include "common/murmur2.h"
#include "common/prng.h"
#include "common/sort.h"

#include <stdlib.h>
#include <unistd.h>

enum { STICKY_BYTES = 64 * 1024, SAMPLES_MAX = 500000 };

static const struct flag flags[] = {
    {"bootstrap-server", "HOST:PORT,...", "The cluster"},
    {"topic", "TOPIC", "Where the records go"},
    {"num-records", "N", "How many"},
    {"record-size", "BYTES", "Random letters, so many in each"},
    {"payload-file", "FILE", "Or pieces of this file, drawn at random"},
    {"payload-delimiter", "TEXT", "What stands between them; \\n"},
    {"payload-monotonic", NULL, "Or the numbers 0, 1, 2 ..."},
    {"key-distribution", "HOW", "Keys: none (the default), range for 0, 1, 2 ... in turn, or random"},
    {"record-key-range", "N", "Those keys are the numbers below N"},
    {"random-seed", "N", "For random keys and payloads; 0"},
    {"throughput", "N", "Records in a second; -1: as many as possible"},
    {"command-property", "NAME=VALUE ...", "Settings of the producer: acks, compression.type, client.id"},
    {"producer-props", "NAME=VALUE ...", "The old name of --command-property"},
    FLAG_CONFIG("command-config"),
    {"producer.config", "FILE", "The old name of --command-config"},
    {"warmup-records", "N", "Count apart from the rest what comes after so many"},
    {"reporting-interval", "MS", "How often to say how it goes; 5000"},
    {"print-metrics", NULL, "In the end, those of the Java client's metrics that are measured here"},
    {"transactional-id", "ID", "Write in transactions, under this id"},
    {"transaction-duration-ms", "MS", "How long each of them is open; 3000"},
    {0}};

/* ---- how fast it was ---- */

struct stats {
    int64_t start_ms, window_ms, interval_ms;
    int64_t count, bytes, latency, latency_max;
    int64_t window_count, window_bytes, window_latency, window_max;
    int64_t sampling;
    VEC(int32_t) samples;
    bool steady, silent;
};

static void stats_begin(struct stats *stats, int64_t records, int64_t interval_ms, int64_t now)
{
    *stats = (struct stats){.start_ms = now, .window_ms = now, .interval_ms = interval_ms};
    stats->sampling = records > SAMPLES_MAX ? records / SAMPLES_MAX : 1;
}

static void stats_add(struct stats *stats, int64_t latency, int64_t bytes, int64_t now)
{
    if (stats->count++ % stats->sampling == 0)
        vec_push(&stats->samples, (int32_t)latency);
    stats->bytes += bytes;
    stats->latency += latency;
    stats->latency_max = latency > stats->latency_max ? latency : stats->latency_max;
    stats->window_count++;
    stats->window_bytes += bytes;
    stats->window_latency += latency;
    stats->window_max = latency > stats->window_max ? latency : stats->window_max;
    int64_t elapsed = now - stats->window_ms;
    if (elapsed < stats->interval_ms)
        return;
    if (stats->steady && stats->count == stats->window_count)
        puts("In steady state.");
    if (!stats->silent)
        printf(
            "%lld records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n",
            (long long)stats->window_count, 1000.0 * (double)stats->window_count / (double)elapsed,
            1000.0 * (double)stats->window_bytes / (double)elapsed / (1024.0 * 1024.0),
            (double)stats->window_latency / (double)stats->window_count, (double)stats->window_max);
    fflush(stdout);
    stats->window_ms = now;
    stats->window_count = stats->window_bytes = stats->window_latency = stats->window_max = 0;
}

static void stats_print(struct stats *stats, int64_t now)
{
    static const double shares[] = {0.5, 0.95, 0.99, 0.999};
    double elapsed = (double)(now - stats->start_ms);
    size_t count = stats->samples.count;
    if (count)
        qsort(stats->samples.items, count, sizeof *stats->samples.items, sort_by_int32);
    printf("%lld%s records sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency",
           (long long)stats->count, stats->steady ? " steady state" : "",
           1000.0 * (double)stats->count / elapsed,
           1000.0 * (double)stats->bytes / elapsed / (1024.0 * 1024.0),
           (double)stats->latency / (double)stats->count, (double)stats->latency_max);
    for (size_t i = 0; i < countof(shares); i++)
        printf(", %d ms %gth", count ? stats->samples.items[(size_t)(shares[i] * (double)count)] : 0,
               shares[i] * 100);
    puts(".");
    vec_free(&stats->samples);
}

/* ---- what is written ---- */

struct sent {   /* One record that is not acknowledged yet. */
    int32_t ms; /* After the start. */
    int32_t size;
    bool steady; /* After the warm-up. */
};

struct queue { /* Of one partition. */
    VEC(struct sent) items;
    int64_t first; /* Number of the first item among all that went there. */
};

struct load {
    const struct opts *opts;
    struct writer *writer;
    struct queue *queues;
    struct prng prng;
    struct buf text;           /* The record, or the file. */
    VEC(struct str) parts;     /* Of the file. */
    int32_t size;              /* Of random records; 0: numbers. */
    int32_t partition, sticky; /* Where records go at the moment, and how many bytes went there. */
    int32_t key_count;         /* 0: records have no key. */
    bool has_random_keys;
    int64_t start_ms, warmup;
    struct client_txn *txn;            /* NULL: there are none... */
    int64_t txn_start_ms, txn_open_ms; /* ...or since when one is open, and how long each is. */
    struct stats all, steady;
};

static int64_t now_of(const struct load *load)
{
    return client_now(load->writer->routes->client);
}

static void on_acked(void *context, const struct writer_ack *ack)
{
    struct load *load = context;
    struct queue *queue = &load->queues[ack->partition];
    int64_t now = now_of(load);
    for (int32_t i = 0; i < ack->count; i++) {
        struct sent sent = queue->items.items[ack->first - queue->first + i];
        stats_add(&load->all, now - load->start_ms - sent.ms, sent.size, now);
        if (sent.steady)
            stats_add(&load->steady, now - load->start_ms - sent.ms, sent.size, now);
    }
    size_t gone = (size_t)(ack->first + ack->count - queue->first);
    if (gone * 2 < queue->items.count)
        return;
    queue->items.count -= gone;
    memmove(queue->items.items, queue->items.items + gone, queue->items.count * sizeof *queue->items.items);
    queue->first += (int64_t)gone;
}

static void read_parts(struct load *load, const char *path)
{
    const char *end = opts_text(load->opts, "payload-delimiter");
    struct buf why = {0};
    end = !end || strcmp(end, "\\n") == 0 ? "\n" : end;
    printf("Reading payloads from: %s\n", path);
    if (shell_read_text(path, &load->text, &why) || !load->text.size || !*end)
        opts_fail(load->opts, "File does not exist or empty file provided.");
    buf_put_u8(&load->text, '\0');
    for (char *at = (char *)load->text.data, *next; *at; at = next) {
        next = strstr(at, end);
        next = next ? next : at + strlen(at);
        vec_push(&load->parts, ((struct str){at, (int32_t)(next - at)}));
        next += *next ? strlen(end) : 0;
    }
    printf("Number of records read: %zu\n", load->parts.count);
}

static void read_payload(struct load *load)
{
    const struct opts *opts = load->opts;
    const char *path = opts_text(opts, "payload-file");
    if (!!path + opts_has(opts, "record-size") + opts_has(opts, "payload-monotonic") != 1)
        opts_usage(opts, "one of the arguments --record-size --payload-file --payload-monotonic is required");
    int64_t size = opts_int(opts, "record-size", 0);
    if (opts_has(opts, "record-size") && (size <= 0 || size > WRITER_BYTES))
        opts_fail(opts, "--record-size should be greater than zero.");
    load->size = (int32_t)size;
    if (path)
        read_parts(load, path);
    else
        buf_reserve(&load->text, (size_t)size + 32);
}

static void read_keys(struct load *load)
{
    const struct opts *opts = load->opts;
    const char *how = opts_text(opts, "key-distribution");
    bool has_keys = how && strcmp(how, "none") != 0, has_range = opts_has(opts, "record-key-range");
    load->has_random_keys = has_keys && strcmp(how, "random") == 0;
    load->key_count = opts_int32(opts, "record-key-range", 0);

    if (has_keys && !load->has_random_keys && strcmp(how, "range") != 0)
        opts_usage(opts, "--key-distribution must be 'none', 'range' or 'random'.");
    if (has_range && load->key_count <= 0)
        opts_usage(opts, "--record-key-range should be greater than zero.");
    if (has_keys && !has_range)
        opts_usage(opts, "--record-key-range is required when --key-distribution is 'range' or 'random'.");
    if (has_range && !has_keys)
        opts_usage(opts,
                   "--key-distribution must be 'range' or 'random' when --record-key-range is specified.");
}

static struct bytes make_key(struct load *load, int64_t number, char text[static 16])
{
    if (!load->key_count)
        return (struct bytes){NULL, -1};

    int64_t key = load->has_random_keys ? (int64_t)prng_below(&load->prng, (uint64_t)load->key_count)
                                        : number % load->key_count;
    return (struct bytes){(const uint8_t *)text, snprintf(text, 16, "%d", (int)key)};
}

static struct bytes make_record(struct load *load, int64_t number)
{
    uint8_t *text = load->text.data;
    if (load->parts.count) {
        struct str part = load->parts.items[prng_below(&load->prng, load->parts.count)];
        return (struct bytes){(const uint8_t *)part.data, part.size};
    }
    if (!load->size)
        return (struct bytes){text, snprintf((char *)text, 32, "%lld", (long long)number)};
    for (int32_t i = 0; i < load->size; i += 8) { /* Eight letters from one draw; there is room for them. */
        uint64_t draw = prng_next(&load->prng);
        for (int32_t c = i; c < i + 8; c++, draw >>= 8)
            text[c] = (uint8_t)('A' + (draw & 255) * 26 / 256);
    }
    return (struct bytes){text, load->size};
}

/* Goes on with another partition after a while, so that batches fill. */
static int32_t choose(struct load *load, int32_t size)
{
    int32_t count = load->writer->topic->count;
    load->sticky += size;
    if (load->sticky > STICKY_BYTES) {
        load->sticky = 0;
        load->partition = (load->partition + 1) % count;
    }
    return load->partition;
}

static void put(struct load *load, int64_t number)
{
    struct client *client = load->writer->routes->client;
    struct bytes value = make_record(load, number);
    char key[16];
    struct record_data record = {
        .timestamp = env_wall(&client->shell.env), .key = make_key(load, number, key), .value = value};
    int32_t partition = choose(load, value.size);
    if (load->key_count)
        partition = murmur2_partition(record.key, load->writer->topic->count);
    struct sent sent = {(int32_t)(now_of(load) - load->start_ms), value.size, load->steady.start_ms > 0};
    if (load->txn)
        client_txn_add(load->txn, partition);
    while (!load->writer->failure.size && !writer_put(load->writer, partition, &record)) {
        writer_flush(load->writer);
        client_turn(client, INT64_MAX);
    }
    vec_push(&load->queues[partition].items, sent);
    if (load->sticky == 0)
        client_turn(client, 0);
}

static void finish(struct load *load)
{
    while (!writer_idle(load->writer)) {
        writer_flush(load->writer);
        client_turn(load->writer->routes->client, INT64_MAX);
    }
    if (load->txn && !load->writer->failure.size)
        client_txn_commit(load->txn);
    load->txn_start_ms = now_of(load);
}

static void write_all(struct load *load, int64_t count, double rate)
{
    struct client *client = load->writer->routes->client;
    int64_t interval = opts_int(load->opts, "reporting-interval", 5000);
    load->start_ms = load->txn_start_ms = now_of(load);
    stats_begin(&load->all, count, interval, load->start_ms);
    for (int64_t i = 0; i < count && !load->writer->failure.size; i++) {
        if (load->warmup && i == load->warmup) {
            stats_begin(&load->steady, count - load->warmup, interval, now_of(load));
            load->steady.steady = true;
            load->all.silent = true;
        }
        int64_t due = rate > 0 ? load->start_ms + (int64_t)((double)i * 1000 / rate) : 0;
        while (due > now_of(load) && !load->writer->failure.size) {
            writer_flush(load->writer);
            client_turn(client, due);
        }
        put(load, i);
        if (load->txn && now_of(load) - load->txn_start_ms >= load->txn_open_ms)
            finish(load);
    }
    finish(load);
}

/* ---- the command ---- */

static struct writer_how read_how(const struct opts *opts, const struct props *props, struct load *load)
{
    struct writer_how how = {.give_up_ms = 120000, .acked = on_acked, .context = load};
    const char *acks = props_get(props, "acks", "all"), *codec = props_get(props, "compression.type", "none");
    how.all = strcmp(acks, "all") == 0 || strcmp(acks, "-1") == 0;
    if ((!how.all && strcmp(acks, "1") != 0 && strcmp(acks, "0") != 0) ||
        !codec_parse(str_of(codec), &how.codec))
        opts_fail(opts, "acks=%s compression.type=%s: no such value", acks, codec);
    if (strcmp(acks, "0") == 0)
        fprintf(stderr, "%s: acks=0 is taken as 1 here\n", opts->tool->name);
    return how;
}

/* NULL: without transactions. */
static const char *read_txn_id(struct load *load, const struct props *props, struct arena *arena)
{
    const char *id = opts_text(load->opts, "transactional-id");
    id = id ? id : props_get(props, "transactional.id", NULL);
    load->txn_open_ms = opts_int(load->opts, "transaction-duration-ms", 3000);
    if (load->txn_open_ms <= 0)
        opts_usage(load->opts, "--transaction-duration-ms should be greater than zero.");
    if (id || !opts_has(load->opts, "transaction-duration-ms"))
        return id;
    return arena_printf(arena, "performance-producer-%lld", (long long)getpid()).data;
}

static int run(struct opts *opts)
{
    struct admin admin = {0};
    struct client_txn txn = {0};
    struct load load = {.opts = opts, .warmup = opts_int(opts, "warmup-records", 0)};
    struct props props;
    struct routes routes;
    char *end = "";
    opts_need(opts, "topic");
    opts_need(opts, "num-records");
    opts_need(opts, "throughput");
    int64_t count = opts_int(opts, "num-records", 0);
    double rate = strtod(opts_text(opts, "throughput"), &end);
    if (count <= 0 || *end)
        opts_usage(opts,
                   count <= 0 ? "--num-records should be greater than zero" : "--throughput is no number");
    props_read(&props, opts, opts_renamed(opts, "command-config", "producer.config", "Option"),
               opts_renamed(opts, "command-property", "producer-props", "Option"), &admin.arena);
    props_check(&props, opts, "acks bootstrap.servers compression.type client.id transactional.id");
    const char *txn_id = read_txn_id(&load, &props, &admin.arena);
    read_payload(&load);
    read_keys(&load);
    load.prng.state = (uint64_t)opts_int(opts, "random-seed", 0);
    struct writer_how how = read_how(opts, &props, &load);
    const char *client_id = props_get(&props, "client.id", "perf-producer-client");
    const char *servers = props_get(&props, "bootstrap.servers", NULL);
    if (servers && (opts->has_default_servers || !opts_has(opts, "bootstrap-server")))
        admin_open_at(&admin, opts, servers, false, client_id);
    else
        admin_open_as(&admin, opts, client_id);
    routes_init(&routes, admin.client);
    routes.writing = true;
    struct routed_topic *topic = routes_find(&routes, opts_text(opts, "topic"), true);
    load.queues = mem_zalloc((size_t)topic->count * sizeof *load.queues);
    if (txn_id) {
        client_txn_init(&txn, admin.client, txn_id, topic->name);
        how.txn = load.txn = &txn;
        how.all = true;
    }
    load.writer = writer_new(&routes, topic, &how);
    if (load.warmup > 0)
        printf(
            "Warmup first %lld records. Steady state results will print after the complete test summary.\n",
            (long long)load.warmup);
    write_all(&load, count, rate);
    int64_t elapsed_ms = now_of(&load) - load.start_ms;
    bool failed = load.writer->failure.size;
    if (failed)
        fprintf(stderr, "%.*s\n", (int)load.writer->failure.size, (char *)load.writer->failure.data);
    stats_print(&load.all, now_of(&load));
    if (load.steady.start_ms)
        stats_print(&load.steady, now_of(&load));
    if (opts_has(opts, "print-metrics"))
        perf_metrics_print_writer(load.writer, client_id, elapsed_ms);
    writer_free(load.writer);
    client_txn_free(&txn);
    for (int32_t i = 0; i < topic->count; i++)
        vec_free(&load.queues[i].items);
    mem_free(load.queues);
    vec_free(&load.parts);
    buf_free(&load.text);
    routes_free(&routes);
    props_free(&props);
    admin_close(&admin);
    return failed;
}

const struct tool kafka_producer_perf = {.name = "kafka-producer-perf-test",
                                         .run = run,
                                         .help = "Write many records and measure it.",
                                         .flags = flags,
                                         .long_way = true};
