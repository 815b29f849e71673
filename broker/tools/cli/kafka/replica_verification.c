/*
 * replica_verification.c - `kafka-replica-verification`: reads all replicas side by side, and compares what
 * is committed batch by batch. It goes on until it is stopped.
 */
#include "broker/tools/cli/kafka/places.h"
#include "broker/tools/cli/kafka/tools.h"
#include "protocol/record_batch.h"

#include <stdlib.h>
#include <time.h>

enum { DEBUGGING_CONSUMER = -2, ANSWER_BYTES = 50 * 1024 * 1024 };

static const struct flag flags[] = {
    {"broker-list", "HOST:PORT,...", "The cluster"},
    {"topics-include", "REGEX", "Which topics; without it, all"},
    {"time", "WHEN",
     "Where to begin: milliseconds since 1970, -2 at the start, or -1 at the end, as without it"},
    {"fetch-size", "BYTES", "Of each partition at a time; 1048576 without it"},
    {"max-wait-ms", "MS", "The pause when there is nothing new; 1000 without it"},
    {"report-interval-ms", "MS", "How often it tells how far behind it is; 30000 without it"},
    {0}};

struct copy { /* What one broker has said of a partition in this round. */
    int32_t broker;
    struct records rest; /* Not compared yet. */
    int64_t watermark;   /* -1: nothing. */
};

struct watched {
    struct place *place; /* Its offset is the first that is not compared. */
    struct copy *copies;
    int32_t count;
    int16_t error,
        told; /* Why a replica has said nothing in this round, and what was last printed of that. */
};

struct verification {
    struct admin admin;
    struct places places;
    struct watched *all; /* In the order of the places. */
    int32_t fetch_size;
};

static void say(struct verification *verification, const char *format, ...) PRINTF(2, 3);
static void say(struct verification *verification, const char *format, ...)
{
    int64_t wall_ms = env_wall(&verification->admin.client->shell.env);
    time_t seconds = wall_ms / 1000;
    struct tm local;
    char text[32];
    va_list arguments;
    strftime(text, sizeof text, "%F %T", localtime_r(&seconds, &local));
    printf("%s,%03d: ", text, (int)(wall_ms % 1000));
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    putchar('\n');
    fflush(stdout);
}

/* ---- reading ---- */

static struct copy *copy_at(const struct watched *watched, int32_t broker)
{
    for (int32_t i = 0; i < watched->count; i++)
        if (watched->copies[i].broker == broker)
            return &watched->copies[i];
    return NULL;
}

static void take(struct verification *verification, int32_t broker, const struct fetch_response_topic *topic)
{
    for (int32_t p = 0; p < topic->partitions.count; p++) {
        const struct fetch_response_partition *said = &topic->partitions.items[p];
        const struct place *place = places_find(&verification->places, topic->topic, said->partition_index);
        struct watched *watched = place ? &verification->all[place - verification->places.items.items] : NULL;
        struct copy *copy = watched ? copy_at(watched, broker) : NULL;
        if (copy && said->error_code)
            watched->error = said->error_code;
        else if (copy)
            *copy = (struct copy){broker, said->records, said->high_watermark};
    }
}

/* One that is down holds up its partitions until it is back. */
static void ask(struct verification *verification, int32_t broker, struct arena *arena)
{
    struct fetch_request *request = wire_new(arena, fetch_request);
    struct fetch_response *response;
    int32_t count = 0;
    request->replica_id = DEBUGGING_CONSUMER;
    request->max_bytes = ANSWER_BYTES;
    wire_array(arena, &request->topics, fetch_request_topic, (int32_t)verification->places.items.count);
    for (size_t i = 0; i < verification->places.items.count; i++) {
        const struct place *place = verification->all[i].place;
        struct copy *copy = copy_at(&verification->all[i], broker);
        if (!copy)
            continue;
        *copy = (struct copy){.broker = broker, .watermark = -1};
        struct fetch_request_topic *topic = &request->topics.items[count++];
        topic->topic = place->topic;
        wire_array(arena, &topic->partitions, fetch_request_partition, 1);
        topic->partitions.items[0].partition = place->partition;
        topic->partitions.items[0].fetch_offset = place->offset;
        topic->partitions.items[0].partition_max_bytes = verification->fetch_size;
    }
    request->topics.count = count;
    if (!count ||
        client_ask(verification->admin.client, broker, API_FETCH, 12, request, arena, (void **)&response))
        return;
    for (int32_t t = 0; t < response->topics.count; t++)
        take(verification, broker, &response->topics.items[t]);
}

/* ---- comparing ---- */

/* false: it has no more that is committed. */
static bool next_batch(struct copy *copy, struct record_batch *batch)
{
    if (copy->rest.size <= 0 || batch_view(copy->rest.data, (size_t)copy->rest.size, batch))
        return false;
    copy->rest.data += batch->size;
    copy->rest.size -= batch->size;
    return batch_last_offset(batch) < copy->watermark;
}

/* The next batch of each replica. false: one of them has none. */
static bool compare(struct verification *verification, struct watched *watched)
{
    struct place *place = watched->place;
    struct record_batch first, other;
    if (!watched->count || !next_batch(&watched->copies[0], &first))
        return false;
    for (int32_t i = 1; i < watched->count; i++) {
        int32_t one = watched->copies[0].broker, two = watched->copies[i].broker;
        if (!next_batch(&watched->copies[i], &other))
            return false;
        if (batch_last_offset(&other) != batch_last_offset(&first)) {
            say(verification,
                "partition %.*s-%d: replica %d's offset %lld doesn't match replica %d's offset %lld",
                STR_ARG(place->topic), place->partition, one, (long long)batch_last_offset(&first), two,
                (long long)batch_last_offset(&other));
            exit(1);
        }
        if (other.crc != first.crc)
            say(verification,
                "partition %.*s-%d has unmatched checksum at offset %lld; replica %d's checksum %u; replica "
                "%d's checksum %u",
                STR_ARG(place->topic), place->partition, (long long)batch_last_offset(&first), one, first.crc,
                two, other.crc);
    }
    place->offset = batch_next_offset(&first);
    return true;
}

/* Kafka's command says nothing, and stops comparing. */
static void note_error(struct verification *verification, struct watched *watched)
{
    struct place *place = watched->place;
    if (watched->error && watched->error != watched->told)
        say(verification, "partition %.*s-%d cannot be compared at offset %lld: %s", STR_ARG(place->topic),
            place->partition, (long long)place->offset, kafka_error_name(watched->error));
    if (watched->error == KE_OFFSET_OUT_OF_RANGE) {
        struct places one = {0};
        const struct place *start = places_add(&one, place->topic, place->partition);
        places_ask(&verification->admin, &one, -2, false);
        place->offset = start->offset > place->offset ? start->offset : place->offset;
        places_free(&one);
    }
    watched->told = watched->error;
    watched->error = KE_NONE;
}

static void report(struct verification *verification)
{
    const struct place *last = verification->all[0].place;
    int64_t most = -1;
    for (size_t i = 0; i < verification->places.items.count; i++) {
        const struct watched *watched = &verification->all[i];
        for (int32_t c = 0; c < watched->count; c++)
            if (watched->copies[c].watermark >= 0 &&
                watched->copies[c].watermark - watched->place->offset > most) {
                last = watched->place;
                most = watched->copies[c].watermark - last->offset;
            }
    }
    say(verification, "max lag is %lld for partition %.*s-%d at offset %lld among %zu partitions",
        (long long)most, STR_ARG(last->topic), last->partition, (long long)last->offset,
        verification->places.items.count);
}

/* true: there may be more at once. */
static bool go_round(struct verification *verification)
{
    const struct describe_cluster_response *cluster = verification->admin.cluster;
    struct arena arena = {0};
    bool moved = false;
    for (int32_t i = 0; i < cluster->brokers.count; i++)
        ask(verification, cluster->brokers.items[i].broker_id, &arena);
    for (size_t i = 0; i < verification->places.items.count; i++) {
        while (compare(verification, &verification->all[i]))
            moved = true;
        note_error(verification, &verification->all[i]);
    }
    arena_free(&arena);
    return moved;
}

/* ---- the beginning ---- */

static void watch(struct verification *verification, struct str topic,
                  const struct metadata_response_partition *partition)
{
    struct admin *admin = &verification->admin;
    struct place *place = places_find(&verification->places, topic, partition->partition_index);
    int32_t count = partition->replica_nodes.count;
    struct copy *copies = arena_zalloc(&admin->arena, (size_t)count * sizeof *copies);
    if (place->error || place->offset < 0)
        opts_fail(admin->opts, "Cannot tell where to begin in %.*s-%d: %s", STR_ARG(topic), place->partition,
                  place->error ? kafka_error_name(place->error) : "it has no record of that time");
    for (int32_t i = 0; i < count; i++) {
        copies[i].broker = partition->replica_nodes.items[i];
        if (!client_peer(admin->client, copies[i].broker))
            opts_fail(admin->opts, "Broker %d has a replica, and is not there", copies[i].broker);
    }
    verification->all[place - verification->places.items.items] =
        (struct watched){.place = place, .copies = copies, .count = count};
}

static void choose(struct verification *verification)
{
    struct admin *admin = &verification->admin;
    struct places *places = &verification->places;
    const struct metadata_response *known = admin_topics(admin);
    struct names names = admin_select(admin, known, opts_text(admin->opts, "topics-include"), true);
    for (int32_t t = 0; t < names.count; t++)
        places_add_topic(places, admin_find_topic(known, names.items[t]));
    if (!places->items.count)
        opts_fail(admin->opts, "No topics found. [topics-include] if specified, is either filtering out all "
                               "topics or there is no topic.");
    places_ask(admin, places, opts_int(admin->opts, "time", -1), false);
    verification->all = arena_zalloc(&admin->arena, places->items.count * sizeof *verification->all);
    for (size_t i = 0; i < places->items.count; i++)
        verification->all[i].place = &places->items.items[i];
    for (int32_t t = 0; t < names.count; t++) {
        const struct metadata_response_topic *topic = admin_find_topic(known, names.items[t]);
        for (int32_t p = 0; p < topic->partitions.count; p++)
            watch(verification, topic->name, &topic->partitions.items[p]);
    }
}

static int run(struct opts *opts)
{
    struct verification verification = {.fetch_size = opts_int32(opts, "fetch-size", 1024 * 1024)};
    int64_t pause_ms = opts_int(opts, "max-wait-ms", 1000),
            every_ms = opts_int(opts, "report-interval-ms", 30000);
    opts_need(opts, "broker-list");
    admin_open_at(&verification.admin, opts, opts_text(opts, "broker-list"), false, "ReplicaVerification");
    choose(&verification);
    struct client *client = verification.admin.client;
    say(&verification, "verification process is started");
    for (int64_t told_ms = client_now(client);;) {
        if (!go_round(&verification))
            cluster_pause(client, span_of(pause_ms));
        if (client_now(client) - told_ms > every_ms) {
            report(&verification);
            told_ms = client_now(client);
        }
    }
    return 0;
}

const struct tool kafka_replica_verification = {
    .name = "kafka-replica-verification",
    .run = run,
    .help = "Check that all replicas of some topics have the same records.",
    .flags = flags};
