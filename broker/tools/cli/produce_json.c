/* produce_json.c - see produce_json.h. */
#include "broker/tools/cli/produce_json.h"

#include "broker/tools/cli/encoder.h"
#include "broker/tools/cli/topic_times.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

/* A typing error in a partition's number must not create more partitions than this. */
enum { CREATED_PARTITIONS_MAX = 1000 };
enum { TOPIC_RESOURCE = 2, REFRESH_MS = 1000 };

struct json_load {
    const struct produce_json *options;
    struct feed *feed;
    struct routes *routes;
    struct routed_topic *topic;
    bool keeps_partitions;
    bool may_grow; /* The topic is new, and no key has chosen a partition, which growing would change. */

    bool knows_source;     /* The topic that the input names has been looked up. */
    bool count_is_guessed; /* That has not shown how many partitions the source has. */

    struct json_line line;
    int64_t line_number; /* The line that `line` holds. It comes again when the writer has no room. */

    int64_t retention_ms;  /* It is -1 if the topic keeps old records, and after the warning. */
    bool uses_append_time; /* It is false after the warning. */
};

/* ---- the topic ---- */

/* Returns NULL if the cluster does not respond. */
static const struct metadata_response_topic *describe(struct client *client, const char *topic,
                                                      struct arena *arena)
{
    struct metadata_request *request = wire_new(arena, metadata_request);
    request->allow_auto_topic_creation = false;
    wire_array(arena, &request->topics, metadata_request_topic, 1);
    request->topics.items[0].name = str_of(topic);

    void *body;
    if (client_ask(client, ANY_BROKER, API_METADATA, 12, request, arena, &body))
        return NULL;
    const struct metadata_response *response = body;
    return client_first(response->topics);
}

static bool could_be_created(struct client *client, const char *topic, struct arena *arena)
{
    struct create_topics_request *request = wire_new(arena, create_topics_request);
    request->validate_only = true;
    wire_array(arena, &request->topics, create_topics_request_topic, 1);
    request->topics.items[0].name = str_of(topic);
    request->topics.items[0].num_partitions = -1;
    request->topics.items[0].replication_factor = -1;

    void *body;
    if (client_ask(client, ANY_BROKER, API_CREATE_TOPICS, 7, request, arena, &body))
        return false;
    const struct create_topics_response *response = body;
    return client_first(response->topics)->error_code == KE_NONE;
}

/* A broker may not know yet of a topic that was just created, so the controller has to confirm it. */
bool produce_json_topic_is_missing(struct client *client, const char *topic)
{
    struct arena arena = {0};
    const struct metadata_response_topic *found = describe(client, topic, &arena);
    bool is_missing = found && found->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION &&
                      could_be_created(client, topic, &arena);
    arena_free(&arena);
    return is_missing;
}

bool produce_json_pipe_is_empty(void)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    return poll(&input, 1, -1) == 1 && input.revents == POLLHUP;
}

static void read_configs(struct json_load *load)
{
    struct topic_times times = topic_times_read(load->routes->client, load->topic->name);
    load->uses_append_time = times.uses_append_time;
    load->retention_ms = load->feed->timestamp ? -1 : times.retention_ms;
}

/* ---- partitions ---- */

/* Returns Kafka's error. */
static int16_t add_partitions(struct json_load *load, int32_t count)
{
    struct arena arena = {0};
    struct create_partitions_request *request = wire_new(&arena, create_partitions_request);
    request->timeout_ms = CALL_MS;
    wire_array(&arena, &request->topics, create_partitions_request_topic, 1);
    request->topics.items[0].name = str_of(load->topic->name);
    request->topics.items[0].count = count;
    request->topics.items[0].assignments.count = -1;

    void *body;
    int16_t error = KE_REQUEST_TIMED_OUT;
    if (!client_ask(load->routes->client, ANY_BROKER, API_CREATE_PARTITIONS, 3, request, &arena, &body))
        error = client_first(((const struct create_partitions_response *)body)->results)->error_code;
    arena_free(&arena);
    return error;
}

/* Returns false if the topic lacks the partition, and the feed's error says what to do. */
static bool require_partition(struct json_load *load, int32_t partition)
{
    const struct routed_topic *topic = load->topic;
    if (partition < topic->known)
        return true;

    bool grows = load->may_grow && partition < CREATED_PARTITIONS_MAX;
    int16_t error = KE_NONE;
    if (grows)
        error = add_partitions(load, partition + 1);

    /* Somebody else may have added partitions too, and brokers learn of them a moment later. */
    struct client *client = load->routes->client;
    int64_t until_ms = client_now(client) + (grows && !error ? CALL_MS : REFRESH_MS);
    while (partition >= topic->known && client_now(client) < until_ms)
        routes_await(load->routes, until_ms);
    if (partition < topic->known)
        return true;

    struct buf *out = &load->feed->error;
    buf_printf(out, "the record is for partition %d, but topic %s has partitions 0 to %d", partition,
               topic->name, topic->known - 1);
    if (error)
        buf_printf(out, ", and adding more failed with %s", kafka_error_name(error));
    buf_printf(out,
               "; add partitions with `cairn topic add-partitions %s --count %d`, or use --repartition to "
               "choose them by key",
               topic->name, partition - topic->known + 1);
    return false;
}

/*
 * The last partitions of the source may be empty, and with fewer of them keys would hash to other partitions.
 * So a new topic gets as many as the topic that the first line names, if this cluster has that.
 */
static bool match_source(struct json_load *load)
{
    bool is_wanted = load->may_grow && !load->knows_source;
    const char *name = is_wanted ? doc_string(doc_get(load->line.tree, "topic")).data : NULL;
    if (!name)
        return true;

    struct arena arena = {0};
    const struct metadata_response_topic *source = describe(load->routes->client, name, &arena);
    int32_t count = source && !source->error_code ? source->partitions.count : 0;
    arena_free(&arena);

    load->knows_source = true;
    load->count_is_guessed =
        count == 0 || count > CREATED_PARTITIONS_MAX || strcmp(name, load->topic->name) == 0;
    return load->count_is_guessed || require_partition(load, count - 1);
}

static bool choose_partition(struct json_load *load)
{
    if (!load->keeps_partitions)
        return true;
    if (load->line.partition >= 0) {
        load->feed->partition = load->line.partition;
        return match_source(load) && require_partition(load, load->line.partition);
    }

    load->feed->partition = ANY_PARTITION;
    load->may_grow &= load->line.record.key.size < 0;
    return true;
}

/* ---- records ---- */

static void warn_of_timestamp(struct json_load *load, int64_t now_ms)
{
    int64_t timestamp = load->line.record.timestamp;
    if (load->uses_append_time && timestamp != now_ms) {
        fprintf(
            stderr,
            "cairn: warning: topic %s has message.timestamp.type=LogAppendTime, so the broker replaces the "
            "timestamps of the input\n",
            load->topic->name);
        load->uses_append_time = false;
    }

    if (load->retention_ms >= 0 && timestamp >= 0 && timestamp < now_ms - load->retention_ms) {
        fprintf(stderr,
                "cairn: warning: line %lld has the timestamp %lld (in milliseconds), which is older than the "
                "retention of topic %s, so the record may soon be deleted; to keep it, run: cairn config set "
                "retention.ms=-1 --topic %s\n",
                (long long)load->line_number, (long long)timestamp, load->topic->name, load->topic->name);
        load->retention_ms = -1;
    }
}

static void append_headers(struct json_line *line, const struct produce_json *options)
{
    struct record_data *record = &line->record;
    int32_t count = record->header_count + options->header_count;
    struct record_header *all = arena_alloc(&line->arena, (size_t)count * sizeof *all);
    for (int32_t i = 0; i < count; i++)
        all[i] = i < record->header_count ? record->headers[i] : options->headers[i - record->header_count];

    record->headers = all;
    record->header_count = count;
}

static bool read_line(struct json_load *load, struct str text, int64_t now_ms)
{
    struct encoder *encoder = load->options->encoder;
    if (encoder)
        return encoder_read_line(encoder, &load->line, text, now_ms, &load->feed->error);
    return json_line_read(&load->line, text, now_ms, &load->feed->error);
}

static bool make_record(void *context, struct str text, struct record_data *record)
{
    struct json_load *load = context;
    if (load->line_number <= load->feed->count) {
        load->line_number = load->feed->count + 1;
        if (!read_line(load, text, record->timestamp) || !choose_partition(load))
            return false;

        warn_of_timestamp(load, record->timestamp);
        if (load->options->header_count)
            append_headers(&load->line, load->options);
    }

    *record = load->line.record;
    return true;
}

bool produce_json_run(struct feed *feed, const struct produce_json *options)
{
    struct json_load load = {.options = options,
                             .feed = feed,
                             .routes = feed->writer->routes,
                             .topic = feed->writer->topic,
                             .keeps_partitions = feed->partition == ANY_PARTITION && !options->repartitions,
                             .may_grow = options->is_new_topic,
                             .retention_ms = -1};
    read_configs(&load);

    feed->make = make_record;
    feed->context = &load;
    feed->skips_blank_lines = true;
    feed->shows_progress = isatty(STDERR_FILENO) && !isatty(STDIN_FILENO);
    bool is_complete = feed_run(feed);
    feed->context = NULL;
    json_line_free(&load.line);

    const char *advice = is_complete ? "" : "; another run adds none, unless you delete the topic first";
    if (options->is_new_topic)
        fprintf(stderr, "cairn: created topic %s with %d partition%s%s\n", load.topic->name,
                load.topic->known, load.topic->known == 1 ? "" : "s", advice);
    if (load.count_is_guessed)
        fprintf(stderr,
                "cairn: warning: if the source has more partitions, producers will hash its keys "
                "differently here; add each of the others with `cairn topic add-partitions %s`\n",
                load.topic->name);
    return is_complete;
}
