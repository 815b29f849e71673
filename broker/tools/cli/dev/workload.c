/* workload.c - see workload.h. */
#include "broker/tools/cli/dev/workload.h"

#include "protocol/list_offsets.h"

#include <signal.h>
#include <stdio.h>

enum { VALUE_SIZE = 100, GUARD_MS = 60000 };

static volatile sig_atomic_t interrupted;

static void on_signal(int number)
{
    (void)number;
    interrupted = 1;
}

bool workload_interrupted(void)
{
    return interrupted;
}

/* ---- writing and reading ---- */

static void write_all(struct timer *timer)
{
    struct workload *workload = container_of(timer, struct workload, clock);
    char value[VALUE_SIZE + 1];
    for (int32_t i = 0; i < WORKLOAD_PARTITIONS; i++) {
        snprintf(value, sizeof value, "%-*lld", VALUE_SIZE, (long long)workload->tracks[i].put);
        struct record_data record = {.timestamp = env_wall(&workload->client->shell.env),
                                     .key = {NULL, -1},
                                     .value = {(const uint8_t *)value, VALUE_SIZE}};
        workload->tracks[i].put += writer_put(workload->writer, i, &record);
    }
    writer_flush(workload->writer);
    timer_set(&workload->client->timers, timer, client_now(workload->client) + 1);
}

static void note_gap(int64_t *last_ms, int64_t *gap, int64_t now)
{
    *gap = now - *last_ms > *gap ? now - *last_ms : *gap;
    *last_ms = now;
}

static void on_acked(void *context, const struct writer_ack *ack)
{
    struct workload *workload = context;
    struct track *track = &workload->tracks[ack->partition];
    track->acked = ack->first + ack->count > track->acked ? ack->first + ack->count : track->acked;
    note_gap(&track->acked_ms, &track->write_gap, client_now(workload->client));
}

static void note(struct workload *workload, struct ledger *ledger, const struct record *record, int64_t put)
{
    int64_t number = 0;
    for (int32_t i = 0; i < record->value.size && record->value.data[i] != ' ' && number < put; i++)
        number = number * 10 + (record->value.data[i] - '0');
    if (number < 0 || number >= put)
        return; /* Nothing of ours: what should be in its place will be missed. */
    while ((int64_t)ledger->seen.count <= number)
        vec_push(&ledger->seen, 0);
    workload->duplicated += ledger->seen.items[number];
    workload->reordered += !ledger->seen.items[number] && number < ledger->next;
    ledger->seen.items[number] = 1;
    ledger->next = number >= ledger->next ? number + 1 : ledger->next;
}

static void on_live(void *context, const struct reading *from, struct record *record)
{
    struct workload *workload = context;
    struct track *track = &workload->tracks[from->partition];
    note_gap(&track->read_ms, &track->read_gap, client_now(workload->client));
    note(workload, &track->live, record, track->put);
}

static void on_final(void *context, const struct reading *from, struct record *record)
{
    struct workload *workload = context;
    note(workload, &workload->tracks[from->partition].final, record, workload->tracks[from->partition].put);
}

/* ---- rounds ---- */

void workload_begin(struct workload *workload)
{
    int64_t now = client_now(workload->client);
    for (int32_t i = 0; i < WORKLOAD_PARTITIONS; i++) {
        struct track *track = &workload->tracks[i];
        track->write_gap = track->read_gap = 0;
        track->acked_ms = track->read_ms = now;
    }
}

void workload_mark(struct workload *workload)
{
    for (int32_t i = 0; i < WORKLOAD_PARTITIONS; i++)
        workload->tracks[i].mark = workload->tracks[i].put;
}

bool workload_goes_on(const struct workload *workload)
{
    for (int32_t i = 0; i < WORKLOAD_PARTITIONS; i++)
        if (workload->tracks[i].acked <= workload->tracks[i].mark)
            return false;
    return true;
}

void workload_gaps(const struct workload *workload, int64_t *write_ms, int64_t *read_ms)
{
    *write_ms = *read_ms = 0;
    for (int32_t i = 0; i < WORKLOAD_PARTITIONS; i++) {
        const struct track *track = &workload->tracks[i];
        *write_ms = track->write_gap > *write_ms ? track->write_gap : *write_ms;
        *read_ms = track->read_gap > *read_ms ? track->read_gap : *read_ms;
    }
}

bool workload_wait(struct workload *workload, workload_test *done, void *context)
{
    int64_t until = client_now(workload->client) + GUARD_MS;
    while (!done(context)) {
        if (interrupted || client_now(workload->client) > until || workload->writer->failure.size)
            return false;
        client_turn(workload->client, client_now(workload->client) + 5);
    }
    return true;
}

/* ---- beginning and end ---- */

static bool create_topic(struct workload *workload)
{
    struct arena arena = {0};
    struct create_topics_request *request = wire_new(&arena, create_topics_request);
    wire_array(&arena, &request->topics, create_topics_request_topic, 1);
    struct create_topics_request_topic *topic = &request->topics.items[0];
    topic->name = str_of(workload->name);
    topic->num_partitions = WORKLOAD_PARTITIONS;
    topic->replication_factor = WORKLOAD_REPLICAS;
    wire_array(&arena, &topic->configs, create_topics_request_config, 1);
    topic->configs.items[0] = (struct create_topics_request_config){STR("min.insync.replicas"), STR("2")};
    const struct create_topics_response *response =
        client_must_ask(workload->client, ANY_BROKER, API_CREATE_TOPICS, 7, request, &arena);
    const struct create_topics_response_topic *made = client_first(response->topics);
    int status =
        client_complain("cannot create", str_of(workload->name), made->error_code, made->error_message);
    arena_free(&arena);
    return status == 0;
}

static void delete_topic(struct workload *workload)
{
    struct arena arena = {0};
    struct delete_topics_request *request = wire_new(&arena, delete_topics_request);
    void *response;
    wire_array(&arena, &request->topics, delete_topics_request_topic, 1);
    request->topics.items[0].name = str_of(workload->name);
    request->timeout_ms = CALL_MS;
    if (client_ask(workload->client, ANY_BROKER, API_DELETE_TOPICS, 6, request, &arena, &response))
        fprintf(stderr, "cairn: cannot delete the test topic %s; delete it with `cairn topic delete %s`\n",
                workload->name, workload->name);
    arena_free(&arena);
}

bool workload_start(struct workload *workload, struct client *client)
{
    *workload = (struct workload){.client = client};
    snprintf(workload->name, sizeof workload->name, "cairn-drill-%lld",
             (long long)env_wall(&client->shell.env));
    routes_init(&workload->routes, client);
    signal(SIGINT, on_signal);
    if (signal(SIGHUP, on_signal) == SIG_IGN)
        signal(SIGHUP, SIG_IGN);
    signal(SIGTERM, on_signal);
    if (!create_topic(workload))
        return false;
    workload->topic = routes_find(&workload->routes, workload->name, false);
    workload->writer = writer_new(
        &workload->routes, workload->topic,
        &(struct writer_how){.all = true, .give_up_ms = GUARD_MS, .acked = on_acked, .context = workload});
    reader_init(&workload->reader, &workload->routes);
    workload->reader.on_record = on_live;
    workload->reader.context = workload;
    for (int32_t i = 0; i < WORKLOAD_PARTITIONS; i++)
        reader_add(&workload->reader, workload->topic, i, 0, INT64_MAX);
    reader_start(&workload->reader);
    workload->clock.fire = write_all;
    write_all(&workload->clock);
    workload_begin(workload);
    return true;
}

static bool is_idle(void *context)
{
    struct workload *workload = context;
    writer_flush(workload->writer);
    return writer_idle(workload->writer);
}

/* Reads everything that is there now. */
static bool read_back(struct workload *workload)
{
    int64_t ends[WORKLOAD_PARTITIONS];
    struct reader reader;
    routes_offsets(&workload->routes, workload->topic, OFFSET_LATEST, ends);
    reader_init(&reader, &workload->routes);
    reader.on_record = on_final;
    reader.context = workload;
    for (int32_t i = 0; i < WORKLOAD_PARTITIONS; i++)
        reader_add(&reader, workload->topic, i, 0, ends[i]);
    reader_start(&reader);
    while (!reader_done(&reader))
        client_turn(workload->client, INT64_MAX);
    bool good = !reader.failure.size;
    if (!good)
        fprintf(stderr, "cairn: %.*s\n", (int)reader.failure.size, reader.failure.data);
    reader_free(&reader);
    return good;
}

static void add_up(struct workload *workload)
{
    for (int32_t i = 0; i < WORKLOAD_PARTITIONS; i++) {
        const struct track *track = &workload->tracks[i];
        workload->acknowledged += track->acked;
        for (int64_t number = 0; number < track->acked; number++)
            workload->lost += number >= (int64_t)track->final.seen.count || !track->final.seen.items[number];
    }
}

bool workload_end(struct workload *workload)
{
    /* Whoever pressed Ctrl-C wants to know as well. If he does it again, he does not: the cluster may be
     * gone. */
    interrupted = 0;
    signal(SIGINT, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    timer_cancel(&workload->client->timers, &workload->clock);
    bool good = workload_wait(workload, is_idle, workload) && !workload->writer->failure.size;
    if (workload->writer->failure.size)
        fprintf(stderr, "cairn: %.*s\n", (int)workload->writer->failure.size, workload->writer->failure.data);
    /* One that has given up may still get answers, for records behind the ends up to which is read. */
    writer_free(workload->writer);
    reader_free(&workload->reader);
    bool all = read_back(workload);
    if (all)
        add_up(workload);
    good = good && all && !workload->lost && !workload->duplicated && !workload->reordered;
    if (good)
        delete_topic(workload);
    else
        fprintf(stderr, "cairn: keeping the test topic %s for inspection\n", workload->name);
    return good;
}

void workload_free(struct workload *workload)
{
    for (int32_t i = 0; i < WORKLOAD_PARTITIONS; i++) {
        vec_free(&workload->tracks[i].final.seen);
        vec_free(&workload->tracks[i].live.seen);
    }
    routes_free(&workload->routes);
}
