/* consume.c - `cairn consume`: records from partitions to the standard output. */
#define _GNU_SOURCE
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/decoder.h"
#include "broker/tools/cli/json_line.h"
#include "broker/tools/cli/record_format.h"
#include "broker/tools/cli/sink.h"
#include "broker/tools/client/member.h"
#include "broker/tools/client/searcher.h"
#include "broker/tools/client/when.h"
#include "protocol/list_offsets.h"

#include <stdio.h>
#include <stdlib.h>

struct output {
    struct sink sink; /* First. */
    struct record_format format;
    int64_t left;             /* Records that are still wanted. */
    struct searcher searcher; /* Has the filter. */
    struct decoder *decoder;  /* NULL without --decode. */
};

/* Options that are needed for each topic. To look one up takes as long as the list of topics is. */
struct scope {
    const struct args *args;
    bool until_end, has_count, has_partitions, decodes;
};

static struct scope scope_of(const struct args *args)
{
    return (struct scope){.args = args,
                          .until_end = arg_flag(args, "--until-end"),
                          .has_count = arg_text(args, "--count", NULL) != NULL,
                          .has_partitions = arg_text(args, "--partition", NULL) != NULL,
                          .decodes = arg_flag(args, "--decode")};
}

static bool wants_partition(const struct scope *scope, int32_t partition)
{
    return !scope->has_partitions || arg_wants_partition(scope->args, partition);
}

/* Whether the output has one of these fields of a record. The format must be valid. */
static bool shows_any(const struct output *output, const char *letters)
{
    for (const char *at = strchr(output->format.text, '%'); at; at = strchr(at + 2, '%'))
        if (strchr(letters, at[1]))
            return true;
    return output->format.json;
}

static struct decoder *open_decoder(const struct args *args, struct output *output)
{
    return decoder_new(args, (struct decoder_output){.flush = sink_flush,
                                                     .context = &output->sink,
                                                     .shows_key = shows_any(output, "kK"),
                                                     .shows_value = shows_any(output, "sS")});
}

/* ---- reading ---- */

static void on_record(void *context, const struct reading *from, struct record *record)
{
    struct output *output = context;
    struct record decoded;
    const struct record *shown = record;
    if (output->decoder) {
        decoded = decoder_run(output->decoder, from->topic->name, record);
        shown = &decoded;
    }
    if (output->decoder && !output->format.json)
        decoder_warn(output->decoder, from->topic->name, from->partition, record->offset);

    if (output->searcher.filter.contains.size > 0 && !record_filter_passes(&output->searcher.filter, shown))
        return;

    if (output->format.json)
        json_line_put(&output->sink.data, from->topic->name, from->partition, record);
    else
        record_format_put(&output->sink.data, &output->format,
                          (struct record_origin){from->topic->name, from->partition}, shown);
    if (output->decoder && output->format.json)
        decoder_extend_line(output->decoder, &output->sink.data);

    sink_filled(&output->sink);
    if (--output->left == 0)
        output->sink.reader->stopped = true;
}

/* With read_committed, the output stops before an open transaction, and would seem to have everything. */
static void warn_of_open_transactions(const struct scope *scope, struct routes *routes,
                                      struct routed_topic *topic)
{
    bool has_end = scope->until_end || scope->has_count;
    if (!routes->committed || !has_end)
        return;

    /* In this order, a record that arrives between the two requests causes no warning. */
    int64_t *ends = mem_alloc((size_t)topic->count * sizeof *ends);
    int64_t *stable = mem_alloc((size_t)topic->count * sizeof *stable);
    routes->committed = false;
    routes_offsets(routes, topic, OFFSET_LATEST, ends);
    routes->committed = true;
    routes_offsets(routes, topic, OFFSET_LATEST, stable);

    for (int32_t i = 0; i < topic->count; i++)
        if (wants_partition(scope, i) && stable[i] >= 0 && stable[i] < ends[i])
            fprintf(
                stderr,
                "cairn: warning: %s-%d: an open transaction holds back the records from offset %lld on; see "
                "`cairn txn describe %s`, or add --isolation read_uncommitted\n",
                topic->name, i, (long long)stable[i], topic->name);
    mem_free(ends);
    mem_free(stable);
}

static bool follows_partitions(const struct scope *scope)
{
    return !scope->until_end && !scope->has_partitions;
}

/* NULL: it does not exist yet, and the user was told that the command waits for it. */
static struct routed_topic *look_for_topic(struct routes *routes, const char *name)
{
    struct routed_topic *topic = routes_find(routes, name, false);
    if (!topic)
        fprintf(stderr, "cairn: topic %s does not exist yet; waiting for it. Press Ctrl-C to stop\n", name);
    return topic;
}

static struct routed_topic *await_topic(struct routes *routes, const char *name)
{
    struct routed_topic *topic = NULL;
    while (!topic)
        topic = routes_find(routes, name, false);
    return topic;
}

static bool lacks_topic(const struct routes *routes)
{
    const struct routed_topic *topic;
    for (size_t at = 0; map_next(&routes->topics, &at, &topic);)
        if (topic->count == 0)
            return true;
    return false;
}

/* `whole` becomes false when it lacks a partition that was wanted. */
static void add_topic(const struct scope *scope, struct searcher *searcher, const char *name,
                      struct when when, bool *whole)
{
    struct reader *reader = searcher->reader;
    struct routed_topic *topic = look_for_topic(reader->routes, name);
    if (!topic && follows_partitions(scope))
        return; /* reader_follow() reads it from its beginning, and the other topics meanwhile. */
    if (!topic) {
        topic = await_topic(reader->routes, name);
        when = (struct when){WHEN_EARLIEST, 0};
    }

    int32_t count = topic->count, wanted = 0;
    int64_t *starts = mem_alloc((size_t)count * sizeof *starts),
            *ends = mem_alloc((size_t)count * sizeof *ends);
    bool until_end = scope->until_end;
    warn_of_open_transactions(scope, reader->routes, topic);
    routes_places(reader->routes, topic, when, starts);
    if (until_end)
        routes_offsets(reader->routes, topic, OFFSET_LATEST, ends);
    for (int32_t i = 0; i < count; i++) {
        if (!wants_partition(scope, i))
            continue;
        wanted++;
        if (starts[i] < 0 || (until_end && ends[i] < 0)) {
            fprintf(stderr, "cairn: skipping %s-%d: its offsets are not available\n", name, i);
            *whole = false;
            continue;
        }
        struct reading rest = {
            .topic = topic, .partition = i, .next = starts[i], .until = until_end ? ends[i] : INT64_MAX};
        if (searcher->filter.contains.size > 0 && !scope->decodes) /* Brokers search raw bytes. */
            searcher_run(searcher, &rest);
        reader_add(reader, topic, i, rest.next, rest.until);
    }
    if (!wanted) {
        fprintf(stderr, "cairn: invalid --partition: topic %s has partitions 0 to %d\n", name, count - 1);
        exit(1);
    }
    mem_free(starts);
    mem_free(ends);
}

/* false: there were partitions that nobody can read now. */
static bool read_alone(const struct scope *scope, struct output *output, struct when when)
{
    const char *name;
    bool whole = true;
    output->sink.reader->routes->partial = true;
    struct map named = {0};
    for (int at = 0; (name = arg_operand(scope->args, &at));)
        if (!map_put_str(&named, str_of(name), &named))
            add_topic(scope, &output->searcher, name, when, &whole);
    map_free(&named);
    reader_start(output->sink.reader);
    struct reader *reader = output->sink.reader;
    bool is_waiting = lacks_topic(reader->routes);
    while (!reader_done(reader) || (is_waiting && !reader->stopped && !reader->failure.size)) {
        if (follows_partitions(scope))
            reader_follow(reader);
        is_waiting = is_waiting && lacks_topic(reader->routes);
        if (is_waiting)
            routes_doubt(reader->routes);
        client_turn(reader->routes->client, INT64_MAX);
        sink_flush(&output->sink);
    }
    sink_flush(&output->sink); /* All may have come while the last topic was looked up. */
    return whole;
}

/* Ends in an orderly way also by Ctrl-C or when the reader of a pipe has gone: others shall go on at once. */
static bool read_as_member(const struct scope *scope, struct output *output, struct when when)
{
    const struct args *args = scope->args;
    struct routes *routes = output->sink.reader->routes;
    struct client *client = routes->client;
    struct member member;
    const char *name;
    bool are_all_new = routes->awaits_topics;
    for (int at = 0; routes->awaits_topics && (name = arg_operand(args, &at));)
        are_all_new &= !look_for_topic(routes, name);
    if (are_all_new)
        when = (struct when){WHEN_EARLIEST, 0};

    member_init(&member, output->sink.reader, arg_text(args, "--group", NULL), when);
    member.flush = sink_flush;
    for (int at = 0; (name = arg_operand(args, &at));) {
        struct routed_topic *topic = await_topic(routes, name);
        warn_of_open_transactions(scope, member.reader->routes, topic);
        member_subscribe(&member, topic, scope->until_end);
    }
    sink_catch_signals(&output->sink);
    while (!output->sink.reader->stopped && !output->sink.reader->failure.size && !member.finished) {
        member_turn(&member);
        client_turn(client, member_due_ms(&member));
        sink_flush(&output->sink);
    }
    return member_leave(&member);
}

static bool wants_committed(const struct args *args)
{
    const char *level = arg_text(args, "--isolation", "read_committed");
    if (strcmp(level, "read_committed") != 0 && strcmp(level, "read_uncommitted") != 0) {
        fprintf(stderr, "cairn: --isolation must be read_committed or read_uncommitted, not %s\n", level);
        exit(2);
    }
    return strcmp(level, "read_committed") == 0;
}

int cli_consume(const struct args *args)
{
    struct output output = {.format = record_format_of(args)};
    bool alone = !arg_text(args, "--group", NULL), committed = wants_committed(args), failed = false;
    output.sink.escaped = true;
    output.left = arg_int(args, "--count", INT64_MAX, 1, INT64_MAX);
    if (!alone && arg_text(args, "--partition", NULL)) {
        fprintf(
            stderr,
            "cairn: use either --group or --partition, not both: a consumer group assigns the partitions\n");
        return 2;
    }
    struct client *client = client_open(args);
    struct when when =
        when_parse("--from", arg_text(args, "--from", "earliest"), env_wall(&client->shell.env));
    struct routes routes;
    struct reader reader;
    routes_init(&routes, client);
    reader_init(&reader, &routes);
    reader.committed = routes.committed = committed;
    routes.awaits_topics = output.format.terminal && !arg_flag(args, "--until-end");
    reader.on_record = on_record;
    reader.context = &output;
    output.sink.reader = &reader;
    struct str contains = str_of(arg_text(args, "--contains", NULL));
    output.searcher = (struct searcher){.reader = &reader, .filter = RECORD_FILTER_ALL, .flush = sink_flush};
    output.searcher.filter.contains = (struct bytes){(const uint8_t *)contains.data, contains.size};
    if (arg_flag(args, "--decode"))
        output.decoder = open_decoder(args, &output);
    struct scope scope = scope_of(args);
    const char *name;
    for (int at = 0; (name = arg_operand(args, &at));)
        routes_add(&routes, str_of(name));
    if (alone)
        failed = !read_alone(&scope, &output, when);
    else
        failed = !read_as_member(&scope, &output, when);
    failed |= reader.failure.size || output.sink.closed;
    if (reader.failure.size)
        fprintf(stderr, "cairn: %.*s\n", (int)reader.failure.size, reader.failure.data);
    decoder_free(output.decoder);
    searcher_free(&output.searcher);
    sink_free(&output.sink);
    reader_free(&reader);
    routes_free(&routes);
    client_close(client);
    return failed;
}
