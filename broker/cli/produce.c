/* produce.c - `cairn produce`: each line of the standard input becomes a record. */
#define _GNU_SOURCE
#include "broker/cli/cli.h"
#include "broker/cli/connect.h"
#include "broker/cli/feed.h"
#include "broker/cli/table.h"

#include <stdio.h>
#include <string.h>

struct shape {             /* What a line is made into. */
    const char *separator; /* Between key and value; NULL: there are no keys. */
    VEC(struct record_header) headers;
    int32_t partition;
};

static bool read_shape(const struct args *args, struct shape *shape)
{
    const char *text;
    *shape = (struct shape){.separator = arg_text(args, "--key-separator", NULL)};
    shape->partition = (int32_t)arg_int(args, "--partition", ANY_PARTITION, 0, INT32_MAX);
    if (shape->separator && !*shape->separator) {
        fprintf(stderr, "cairn: --key-separator is empty\n");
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
    return true;
}

static bool make_record(void *context, struct str line, struct record_data *record)
{
    const struct shape *shape = context;
    const char *found = shape->separator && line.size
                            ? memmem(line.data, (size_t)line.size, shape->separator, strlen(shape->separator))
                            : NULL;
    int32_t skip = found ? (int32_t)(found - line.data) + (int32_t)strlen(shape->separator) : 0;
    record->headers = shape->headers.items;
    record->header_count = (int32_t)shape->headers.count;
    record->key = found ? (struct bytes){(const uint8_t *)line.data, (int32_t)(found - line.data)}
                        : (struct bytes){NULL, -1};
    record->value = (struct bytes){(const uint8_t *)line.data + skip, line.size - skip};
    return true;
}

int cli_produce(const struct args *args)
{
    struct shape shape;
    struct writer_how how = {.give_up_ms = arg_int(args, "--timeout", 120, 1, 1 << 30) * 1000};
    const char *acks = arg_text(args, "--acks", "all"), *codec = arg_text(args, "--compression", "none");
    int at = 0;
    how.all = strcmp(acks, "all") == 0;
    if (!how.all && strcmp(acks, "1") != 0) {
        fprintf(stderr, "cairn: --acks must be all or 1, not %s\n", acks);
        return 2;
    }
    if (!codec_parse(str_of(codec), &how.codec)) {
        fprintf(stderr, "cairn: --compression must be none, gzip, snappy, lz4 or zstd, not %s\n", codec);
        return 2;
    }
    if (!read_shape(args, &shape))
        return 2;
    struct table table = table_of(args, "topic records");
    struct client *client = client_open(args);
    struct routes routes;
    routes_init(&routes, client);
    routes.writing = true;
    routes.find_ms = how.give_up_ms < CALL_MS ? how.give_up_ms : CALL_MS;
    struct routed_topic *topic = routes_find(&routes, arg_operand(args, &at), true);
    if (shape.partition >= topic->count) {
        fprintf(stderr, "cairn: invalid --partition: topic %s has partitions 0 to %d\n", topic->name,
                topic->count - 1);
        return 1;
    }
    struct writer *writer = writer_new(&routes, topic, &how);
    struct feed feed = {
        .writer = writer, .partition = shape.partition, .make = make_record, .context = &shape};
    feed_run(&feed);
    bool failed = writer->failure.size;
    if (failed)
        fprintf(stderr, "cairn: failed to produce some records: %.*s\n", (int)writer->failure.size,
                writer->failure.data);
    if (table.json && !failed) {
        table_text(&table, str_of(topic->name));
        table_int(&table, feed.count);
        table_print(&table);
    }
    writer_free(writer);
    routes_free(&routes);
    client_close(client);
    vec_free(&shape.headers);
    return failed;
}
