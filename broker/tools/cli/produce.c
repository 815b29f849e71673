/* produce.c - `cairn produce`: each line of the standard input becomes a record. */
#define _GNU_SOURCE
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/encoder.h"
#include "broker/tools/cli/feed.h"
#include "broker/tools/cli/produce_json.h"
#include "broker/tools/cli/record_format.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/cli/topic_times.h"

#include <stdio.h>
#include <string.h>

struct shape {            /* What a line is made into. */
    const char *option;   /* --key-separator as it was given; NULL: there are no keys. */
    struct buf separator; /* The bytes between key and value. */
    bool has_split;       /* Some line had the separator. */
    VEC(struct record_header) headers;
    int32_t partition;
    bool has_timestamp;
    struct moment timestamp;
    struct feed *feed;
    struct encoder *encoder; /* NULL without a subject. */
    bool has_warned_of_nul;
    int64_t seen_count, keyless_count; /* Lines, and those of them that lacked the separator. */
};

static bool read_shape(const struct args *args, struct shape *shape)
{
    const char *text;
    *shape = (struct shape){.option = arg_text(args, "--key-separator", NULL)};
    shape->partition = (int32_t)arg_int(args, "--partition", ANY_PARTITION, 0, INT32_MAX);
    shape->has_timestamp = (text = arg_text(args, "--timestamp", NULL)) != NULL;
    if (shape->has_timestamp)
        shape->timestamp = moment_parse("--timestamp", text);
    if (shape->option && !*shape->option) {
        fprintf(stderr,
                "cairn: --key-separator is empty; give one such as : or '\\t', or leave the option out\n");
        return false;
    }
    for (int at = 0; (text = arg_next(args, "--header", &at));) {
        const char *equals = strchr(text, '=');
        if (!equals) {
            fprintf(stderr, "cairn: --header must be NAME=VALUE, not %s\n", text);
            return false;
        }
        vec_push(&shape->headers,
                 ((struct record_header){{text, (int32_t)(equals - text)},
                                         {(const uint8_t *)equals + 1, (int32_t)strlen(equals + 1)}}));
    }
    escapes_put(&shape->separator, shape->option ? shape->option : "");
    return true;
}

/* The first line with a separator decides whether the input has the escape's byte or its backslash and
 * letter. */
static const char *find_separator(struct shape *shape, struct str line)
{
    const char *found = memmem(line.data, (size_t)line.size, shape->separator.data, shape->separator.size);
    if (shape->has_split)
        return found;

    size_t size = strlen(shape->option);
    const char *literal = memmem(line.data, (size_t)line.size, shape->option, size);
    if (literal && size != shape->separator.size && (!found || literal == found)) {
        fprintf(stderr,
                "cairn: warning: line %lld has the characters %s themselves, so they are the key separator; "
                "double each backslash in --key-separator to say so\n",
                (long long)shape->feed->count + 1, shape->option);
        shape->separator.size = 0;
        buf_put(&shape->separator, shape->option, size);
        found = literal;
    }
    shape->has_split = found != NULL;
    return found;
}

static void warn_of_line(struct shape *shape, struct str line, bool has_key)
{
    if (shape->seen_count > shape->feed->count) /* It comes again because there was no room. */
        return;

    bool is_text = !shape->feed->lines.raw;
    if (++shape->seen_count == 1 && is_text && memchr(line.data, '\r', (size_t)line.size))
        fprintf(stderr, "cairn: warning: line 1 has a CR without LF, which is not a line end; convert such "
                        "line ends with tr '\\r' '\\n', or use --raw for binary data\n");
    if (is_text && !shape->has_warned_of_nul && str_has_nul(line) &&
        !str_has_nul(buf_text(&shape->separator))) {
        shape->has_warned_of_nul = true;
        fprintf(stderr,
                "cairn: warning: line %lld has a NUL byte, as UTF-16 without a byte order mark has, and is "
                "produced as it is; save text as UTF-8, or use --raw for binary data\n",
                (long long)shape->seen_count);
    }
    if (shape->option && !has_key && ++shape->keyless_count == 1)
        fprintf(stderr, "cairn: warning: line %lld has no key separator '%s', so its record has no key\n",
                (long long)shape->seen_count, shape->option);
}

/* Whether the text ends inside a JSON object or array, as the first line of an indented record does. */
static bool is_unfinished(struct str text)
{
    int32_t depth = 0;
    bool is_in_string = false;
    for (int32_t i = 0; i < text.size; i++) {
        char c = text.data[i];
        if (c == '"')
            is_in_string = !is_in_string;
        else if (is_in_string)
            i += c == '\\';
        else
            depth += (c == '{' || c == '[') - (c == '}' || c == ']');
    }
    return depth > 0;
}

static bool encode_record(struct shape *shape, struct str line, struct record_data *record)
{
    struct str value = {(const char *)record->value.data, record->value.size};
    if (encoder_run(shape->encoder, record, &shape->feed->error))
        return true;

    if (is_unfinished(line) || is_unfinished(value))
        buf_printf(&shape->feed->error,
                   " Each record needs one line: jq -c . FILE joins the lines of a record, "
                   "and jq -c '.[]' FILE splits a list of records.");
    return false;
}

static bool make_record(void *context, struct str line, struct record_data *record)
{
    struct shape *shape = context;
    const char *found = shape->option ? find_separator(shape, line) : NULL;
    int32_t skip = found ? (int32_t)(found - line.data) + (int32_t)shape->separator.size : 0;
    warn_of_line(shape, line, found != NULL);

    record->headers = shape->headers.items;
    record->header_count = (int32_t)shape->headers.count;
    record->key = found ? (struct bytes){(const uint8_t *)line.data, (int32_t)(found - line.data)}
                        : (struct bytes){NULL, -1};
    record->value = (struct bytes){(const uint8_t *)line.data + skip, line.size - skip};
    return !shape->encoder || encode_record(shape, line, record);
}

/* Returns false after it has printed which options do not go together. */
static bool read_input_format(const struct args *args, bool *is_json)
{
    const char *format = arg_text(args, "--input", "text"), *conflict = NULL;
    *is_json = strcmp(format, "json") == 0;
    if (!*is_json && strcmp(format, "text") != 0) {
        fprintf(stderr, "cairn: --input must be text or json, not %s\n", format);
        return false;
    }

    if (*is_json && arg_text(args, "--key-separator", NULL))
        conflict = "use either --input json or --key-separator, not both: a JSON line has its key in \"key\"";
    else if (*is_json && arg_flag(args, "--raw"))
        conflict =
            "use either --input json or --raw, not both: a JSON line has binary data in \"value_base64\"";
    else if (!*is_json && arg_flag(args, "--repartition"))
        conflict = "--repartition needs --input json: lines of text name no partitions";
    else if (arg_flag(args, "--repartition") && arg_text(args, "--partition", NULL))
        conflict = "use either --partition or --repartition, not both";

    if (conflict)
        fprintf(stderr, "cairn: %s\n", conflict);
    return !conflict;
}

static bool read_how(const struct args *args, struct writer_how *how)
{
    const char *acks = arg_text(args, "--acks", "all"), *codec = arg_text(args, "--compression", "none");
    *how = (struct writer_how){.all = strcmp(acks, "all") == 0,
                               .give_up_ms = arg_int(args, "--timeout", 120, 1, 1 << 30) * 1000};
    if (!how->all && strcmp(acks, "1") != 0) {
        fprintf(stderr, "cairn: --acks must be all or 1, not %s\n", acks);
        return false;
    }
    if (!codec_parse(str_of(codec), &how->codec)) {
        fprintf(stderr, "cairn: --compression must be none, gzip, snappy, lz4 or zstd, not %s\n", codec);
        return false;
    }
    return true;
}

static bool suits_topic(const struct shape *shape, struct client *client, const struct routed_topic *topic)
{
    if (shape->partition >= topic->count) {
        fprintf(stderr, "cairn: invalid --partition: topic %s has partitions 0 to %d\n", topic->name,
                topic->count - 1);
        return false;
    }
    return !shape->has_timestamp ||
           topic_times_accept(client, topic->name, moment_at(shape->timestamp, env_wall(&client->shell.env)));
}

int cli_produce(const struct args *args)
{
    struct shape shape;
    struct writer_how how;
    bool is_json;
    if (!read_how(args, &how) || !read_input_format(args, &is_json) || !read_shape(args, &shape))
        return 2;

    int at = 0;
    const char *name = arg_operand(args, &at);
    struct table table = table_of(args, "topic records");
    shape.encoder = encoder_new(args);
    struct client *client = client_open(args);
    struct produce_json json = {.encoder = shape.encoder,
                                .repartitions = arg_flag(args, "--repartition"),
                                .is_new_topic = is_json && produce_json_topic_is_missing(client, name),
                                .headers = shape.headers.items,
                                .header_count = (int32_t)shape.headers.count};

    /* The command before the pipe may have failed, and its next run should find no topic with one partition.
     */
    if (json.is_new_topic && produce_json_pipe_is_empty()) {
        fprintf(stderr, "cairn: the input is empty, so the topic was not created\n");
        return 1;
    }

    struct routes routes;
    routes_init(&routes, client);
    routes.writing = true;
    routes.find_ms = how.give_up_ms < CALL_MS ? how.give_up_ms : CALL_MS;
    struct routed_topic *topic = routes_find(&routes, name, true);
    if (!suits_topic(&shape, client, topic))
        return 1;

    struct writer *writer = writer_new(&routes, topic, &how);
    struct feed feed = {.writer = writer,
                        .partition = shape.partition,
                        .make = make_record,
                        .context = &shape,
                        .timestamp = shape.has_timestamp ? &shape.timestamp : NULL,
                        .failure_prefix = "cairn: failed to produce some records",
                        .skips_blank_lines = shape.encoder != NULL,
                        .lines = {.raw = arg_flag(args, "--raw")}};
    shape.feed = &feed;
    bool failed = is_json ? !produce_json_run(&feed, &json) : !feed_run(&feed);

    if (shape.keyless_count > 1 && !failed)
        fprintf(stderr, "cairn: warning: %lld of %lld records have no key\n", (long long)shape.keyless_count,
                (long long)feed.count);
    if (table.json && !failed) {
        table_text(&table, str_of(topic->name));
        table_int(&table, writer->acked_count);
        table_print(&table);
    }

    writer_free(writer);
    routes_free(&routes);
    client_close(client);
    encoder_free(shape.encoder);
    vec_free(&shape.headers);
    buf_free(&shape.separator);
    return failed;
}
