/* console_producer.c - `kafka-console-producer`: each line of the standard input becomes a record. */
#define _GNU_SOURCE
#include "broker/tools/cli/feed.h"
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/kafka/tools.h"

#include <ctype.h>
#include <unistd.h>

#define TUNES_ITSELF "~the producer tunes itself"
#define LINE_READER "org.apache.kafka.tools.LineMessageReader"

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    {"topic", "NAME", "Where the records go"},
    {"sync", NULL, "Wait for each record before the next"},
    {"compression-codec", "[CODEC]", "none, gzip (without a value), snappy, lz4 or zstd"},
    {"request-required-acks", "WHICH", "-1 or all; 1; 0 is taken as 1"},
    {"reader-property", "NAME=VALUE",
     "parse.key, key.separator, parse.headers, headers.delimiter, headers.separator, headers.key.separator, "
     "ignore.error, null.marker"},
    {"reader-config", "FILE", "The same from a properties file"},
    {"property", "NAME=VALUE", "The old name of --reader-property"},
    {"command-property", "NAME=VALUE", "A setting of the producer: acks or client.id"},
    FLAG_CONFIG("command-config"),
    {"producer-property", "NAME=VALUE", "The old name of --command-property"},
    {"producer.config", "FILE", "The old name of --command-config"},
    {"line-reader", "CLASS", "Only " LINE_READER},
    {"batch-size", "BYTES", TUNES_ITSELF},
    {"timeout", "MS", TUNES_ITSELF},
    {"max-partition-memory-bytes", "BYTES", TUNES_ITSELF},
    {"max-memory-bytes", "BYTES", TUNES_ITSELF},
    {"socket-buffer-size", "BYTES", TUNES_ITSELF},
    {"message-send-max-retries", "N", "~it tries again for two minutes"},
    {"retry-backoff-ms", "MS", "~it tries again as soon as it can work"},
    {"request-timeout-ms", "MS", "~it looks for another leader after a second"},
    {"max-block-ms", "MS", "~it waits as long as the input does"},
    {"metadata-expiry-ms", "MS", "~it asks when it has to"},
    {0}};

/* ---- a line ---- */

struct shape {
    const char *key, *headers, *header, *header_key, *null; /* What separates; NULL: there is no such part. */
    bool lenient;
    const struct feed *feed; /* Counts the lines. */
    VEC(struct record_header) parts;
    struct buf failure;
};

/* It is a regular expression to Kafka, so scripts write \| for a bar. */
static const char *plain_separator(const struct opts *opts, const char *pattern, struct arena *arena)
{
    char *text = arena_zalloc(arena, strlen(pattern) + 1), *to = text;
    for (const char *at = pattern; *at; at++) {
        bool escaped = *at == '\\' && (at[1] == 't' || ispunct((unsigned char)at[1]));
        if (!escaped && strchr("\\^$.|?*+()[]{}", *at))
            opts_fail(opts,
                      "headers.separator is a regular expression, which is not served here; \\%c is the sign "
                      "itself",
                      *at);
        at += escaped;
        *to++ = escaped && *at == 't' ? '\t' : *at;
    }
    return text;
}

static void read_shape(struct shape *shape, const struct props *props, const struct opts *opts,
                       struct arena *arena)
{
    const char *class = opts_text(opts, "line-reader");
    if (class && strcmp(class, LINE_READER) != 0)
        opts_fail(opts, "The line reader %s cannot be loaded without a JVM; there is " LINE_READER, class);
    const char *key = props_get(props, "key.separator", "\t"),
               *headers = props_get(props, "headers.delimiter", "\t");
    *shape = (struct shape){.key = props_is_true(props, "parse.key", false) ? key : NULL,
                            .headers = props_is_true(props, "parse.headers", false) ? headers : NULL,
                            .header = props_get(props, "headers.separator", ","),
                            .header_key = props_get(props, "headers.key.separator", ":"),
                            .null = props_get(props, "null.marker", NULL),
                            .lenient = props_is_true(props, "ignore.error", false)};
    enum { KEY, NULL_MARKER = 4 };
    const struct prop parts[] = {{"key.separator", key},
                                 {"headers.delimiter", headers},
                                 {"headers.separator", shape->header},
                                 {"headers.key.separator", shape->header_key},
                                 {"null.marker", shape->null}};
    for (int a = KEY; a < NULL_MARKER; a++) /* The key may end like the headers, which come first. */
        for (int b = a == KEY ? NULL_MARKER : a + 1; b <= NULL_MARKER; b++)
            if (parts[b].value && strcmp(parts[a].value, parts[b].value) == 0)
                opts_fail(opts, "org.apache.kafka.common.KafkaException: %s and %s may not be equal",
                          parts[b].name, parts[a].name);
    if (!*key || !*headers || !*shape->header || !*shape->header_key)
        opts_fail(opts, "A separator is empty");
    shape->header = plain_separator(opts, shape->header, arena);
}

/* Takes the part before `separator` off. false: it is missing, and that is an error. */
static bool take_part(struct shape *shape, struct str *rest, const char *separator, const char *name,
                      struct str *part, struct str line)
{
    *part = STR_NULL;
    if (!separator)
        return true;
    const char *end =
        rest->size > 0 ? memmem(rest->data, (size_t)rest->size, separator, strlen(separator)) : NULL;
    if (!end && !shape->lenient)
        buf_printf(&shape->failure, "No %s found on line number %lld: '%.*s'", name,
                   (long long)shape->feed->count + 1, STR_ARG(line));
    if (!end)
        return shape->lenient;
    *part = (struct str){rest->data, (int32_t)(end - rest->data)};
    int32_t taken = part->size + (int32_t)strlen(separator);
    *rest = (struct str){rest->data + taken, rest->size - taken};
    return true;
}

static struct bytes value_of(const struct shape *shape, struct str text)
{
    bool null = text.size < 0 || (shape->null && str_is(text, shape->null));
    return null ? (struct bytes){NULL, -1} : (struct bytes){(const uint8_t *)text.data, text.size};
}

static bool split_headers(struct shape *shape, struct str text)
{
    shape->parts.count = 0;
    do {
        const char *end = memmem(text.data, (size_t)text.size, shape->header, strlen(shape->header));
        struct str pair = {text.data, end ? (int32_t)(end - text.data) : text.size};
        int32_t taken = end ? pair.size + (int32_t)strlen(shape->header) : text.size;
        const char *colon =
            memmem(pair.data, (size_t)pair.size, shape->header_key, strlen(shape->header_key));
        struct record_header header = {pair, {NULL, -1}};
        if (colon) {
            const char *value = colon + strlen(shape->header_key);
            header.key.size = (int32_t)(colon - pair.data);
            header.value = value_of(shape, (struct str){value, (int32_t)(pair.data + pair.size - value)});
        } else if (!shape->lenient) {
            buf_printf(&shape->failure, "No header key separator found in pair '%.*s' on line number %lld",
                       STR_ARG(pair), (long long)shape->feed->count + 1);
            return false;
        }
        if (shape->null && str_is(header.key, shape->null)) {
            buf_printf(&shape->failure,
                       "Header keys should not be equal to the null marker '%s' as they can't be null",
                       shape->null);
            return false;
        }
        vec_push(&shape->parts, header);
        text = (struct str){text.data + taken, text.size - taken};
    } while (text.size > 0);
    return true;
}

static bool make_record(void *context, struct str line, struct record_data *record)
{
    struct shape *shape = context;
    struct str headers, key;
    if (line.size && line.data[line.size - 1] == '\r')
        line.size--;
    struct str rest = line;
    if (!take_part(shape, &rest, shape->headers, "headers delimiter", &headers, line) ||
        !take_part(shape, &rest, shape->key, "key separator", &key, line))
        return false;
    record->key = value_of(shape, key);
    record->value = value_of(shape, rest);
    if (headers.size >= 0 && !(shape->null && str_is(headers, shape->null))) {
        if (!split_headers(shape, headers))
            return false;
        record->headers = shape->parts.items;
        record->header_count = (int32_t)shape->parts.count;
    }
    return true;
}

/* ---- the command ---- */

static struct writer_how read_how(const struct opts *opts, const struct props *props)
{
    struct writer_how how = {.give_up_ms = 120000};
    const char *codec = opts_has(opts, "compression-codec") ? opts_text(opts, "compression-codec") : "none",
               *acks = opts_text(opts, "request-required-acks");
    acks = acks ? acks : props_get(props, "acks", "-1");
    how.all = strcmp(acks, "-1") == 0 || strcmp(acks, "all") == 0;
    if (!how.all && strcmp(acks, "1") != 0 && strcmp(acks, "0") != 0)
        opts_fail(opts,
                  "org.apache.kafka.common.config.ConfigException: Invalid value %s for configuration "
                  "acks: String must be one of: all, -1, 0, 1",
                  acks);
    if (!codec_parse(str_of(codec && *codec ? codec : "gzip"), &how.codec))
        opts_fail(opts,
                  "org.apache.kafka.common.config.ConfigException: Invalid value %s for configuration "
                  "compression.type: String must be one of: none, gzip, snappy, lz4, zstd",
                  codec);
    return how;
}

static int run(struct opts *opts)
{
    struct arena arena = {0};
    struct props props, reader;
    struct shape shape;
    opts_need(opts, "topic");
    const char *file = opts_renamed(opts, "command-config", "producer.config", "Warning:"),
               *single = opts_renamed(opts, "command-property", "producer-property", "Warning:"),
               *property = opts_renamed(opts, "reader-property", "property", "Warning:"),
               *servers = opts_text(opts, "bootstrap-server");
    if (!servers || !servers_valid(servers))
        opts_usage(opts, servers ? "Please provide valid host:port like host1:9091,host2:9092"
                                 : "Error while validating the bootstrap address");
    props_read(&props, opts, file, single, &arena);
    props_check(&props, opts, "acks client.id");
    props_read(&reader, opts, "reader-config", property, &arena);
    read_shape(&shape, &reader, opts, &arena);
    struct writer_how how = read_how(opts, &props);
    struct client *client = client_of(servers);
    struct routes routes;
    client_rename(client, props_get(&props, "client.id", "console-producer"));
    routes_init(&routes, client);
    routes.writing = true;
    struct feed feed = {.partition = ANY_PARTITION,
                        .make = make_record,
                        .context = &shape,
                        .prompt = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) ? ">" : NULL,
                        .failure_prefix = "Not everything was written",
                        .lines = {.raw = true}, /* Kafka's tool converts nothing. */
                        .one_by_one = opts_has(opts, "sync")};
    shape.feed = &feed;
    feed.writer = writer_new(&routes, routes_find(&routes, opts_text(opts, "topic"), true), &how);
    bool failed = !feed_run(&feed) || shape.failure.size;
    if (shape.failure.size)
        fprintf(stderr, "org.apache.kafka.common.KafkaException: %.*s\n", (int)shape.failure.size,
                (char *)shape.failure.data);
    writer_free(feed.writer);
    routes_free(&routes);
    client_close(client);
    vec_free(&shape.parts);
    buf_free(&shape.failure);
    props_free(&props);
    props_free(&reader);
    arena_free(&arena);
    return failed;
}

const struct tool kafka_console_producer = {
    .name = "kafka-console-producer", .run = run, .help = "Write lines as records.", .flags = flags};
