/*
 * reader.c - reads every partition from the beginning and follows it; now and then it starts over.
 *
 * The end that it is told must never fall.
 */
#include "tests/sim/api/closer.h"
#include "tests/sim/api/feed.h"
#include "tests/sim/api/searcher.h"
#include "tests/sim/api/throttles.h"
#include "tests/sim/excuses.h"

enum { CALL_MS = 5000 };

struct book {         /* A partition. */
    struct lane lane; /* First. */
    int64_t latest;   /* The largest end that it was told. */
};

struct reader {
    struct client client; /* First. */
    struct feed feed;
    struct searcher searcher;
    struct closer closer;
    struct timer restart, ask;
    int64_t rot_us; /* Of the last damage that it went back to. */
};

/* By chance it would hardly be there before the scrubber. */
static void go_back_to_rot(struct reader *reader)
{
    const struct world *world = reader->client.process.world;
    const struct spot *rot = &world->truth->rot;
    if (!world->plan.proves_all || !rot->file || rot->at_us == reader->rot_us)
        return;
    struct lane *lane = feed_find(&reader->client, rot->place.topic_id, rot->place.index);
    int64_t offset = (int64_t)get_be64(rot->header);
    reader->rot_us = rot->at_us;
    if (lane && lane->next > offset)
        lane->next = offset;
}

static void turn(struct client *client)
{
    go_back_to_rot((struct reader *)(void *)client);
    feed_turn(&((struct reader *)(void *)client)->feed);
}

/* ---- the end of a partition (P5) ---- */

struct question {
    struct reader *reader;
    struct place place;
    int64_t latest; /* Known when it was asked. */
};

static void on_latest(void *context, enum err err, void *body, struct arena *arena)
{
    struct question *question = context;
    struct reader *reader = question->reader;
    struct world *world = reader->client.process.world;
    const struct list_offsets_response *response = body;
    (void)arena;
    struct lane *lane = feed_find(&reader->client, question->place.topic_id, question->place.index);
    struct book *book = (struct book *)(void *)lane;
    int64_t known = question->latest;
    mem_free(question);
    if (err || !lane || truth_is_deleted(world, lane->known->place) || response->topics.count != 1 ||
        response->topics.items[0].partitions.items[0].error_code)
        return;
    int64_t latest = response->topics.items[0].partitions.items[0].offset;
    truth_told(world, lane->known->place, latest, reader->client.process.machine->host);
    if (latest < known)
        world_fail(world, "P5", "%s is told that a partition ends at %lld, and it was at %lld when he asked",
                   reader->client.process.machine->host, (long long)latest, (long long)known);
    if (latest > book->latest)
        book->latest = latest;
}

static void on_ask(struct timer *timer)
{
    struct reader *reader = container_of(timer, struct reader, ask);
    struct client *client = &reader->client;
    struct world *world = client->process.world;
    const struct known *known = client->partitions.count
                                    ? client->partitions.items[world_draw(world, client->partitions.count)]
                                    : NULL;
    const char *name = known && known->leader > 0 ? truth_topic(world, known->place) : NULL;
    if (name) {
        struct arena arena = {0};
        struct list_offsets_request *request = wire_new(&arena, list_offsets_request);
        request->replica_id = -1;
        wire_array(&arena, &request->topics, list_offsets_request_topic, 1);
        request->topics.items[0].name = str_of(name);
        wire_array(&arena, &request->topics.items[0].partitions, list_offsets_request_partition, 1);
        request->topics.items[0].partitions.items[0] = (struct list_offsets_request_partition){
            .partition_index = known->place.index, .current_leader_epoch = known->epoch, .timestamp = -1};
        struct question *question = mem_alloc(sizeof *question);
        *question = (struct question){reader, known->place, ((const struct book *)known->state)->latest};
        peer_call(client_peer(client, known->leader),
                  &(struct call){on_latest, question, API_LIST_OFFSETS, 7, CALL_MS}, request);
        arena_free(&arena);
    }
    timer_set(&client->timers, timer, client_now(client) + 1 + (int64_t)world_draw(world, 1000));
}

/* ---- life ---- */

static void on_restart(struct timer *timer)
{
    struct reader *reader = container_of(timer, struct reader, restart);
    struct client *client = &reader->client;
    struct world *world = client->process.world;
    if (client->partitions.count && !world->quiet) {
        struct lane *lane = client->partitions.items[world_draw(world, client->partitions.count)]->state;
        lane->next = 0;
    }
    timer_set(&client->timers, timer, client_now(client) + 1000 + (int64_t)world_draw(world, 20000));
}

static void *meet(struct client *client, struct known *known)
{
    struct book *book = mem_zalloc(sizeof *book);
    (void)client;
    book->lane.known = known;
    return book;
}

static void leave(struct client *client, struct known *known)
{
    (void)client;
    mem_free(known->state);
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct client *client = (const struct client *)(const void *)machine->process;
    for (size_t i = 0; i < client->partitions.count; i++) {
        const struct lane *lane = client->partitions.items[i]->state;
        int64_t end = truth_end(machine->world, lane->known->place);
        if (lane->next < end && !rot_is_final(machine->world, lane->known->place, lane->next)) {
            buf_printf(why, "the reader %s stands at %lld of %lld", machine->host, (long long)lane->next,
                       (long long)end);
            return false;
        }
    }
    return true;
}

int64_t readers_offset_sum(const struct world *world)
{
    int64_t sum = 0;
    for (int i = 1; i <= world->plan.clients; i++) {
        const struct machine *machine = &world->machines[world->plan.nodes + i];
        const struct client *client = (const struct client *)(const void *)machine->process;
        for (size_t p = 0; client_role(machine) == &reader_role && p < client->partitions.count; p++)
            sum += ((const struct lane *)client->partitions.items[p]->state)->next;
    }
    return sum;
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {meet, leave, turn, NULL};
    struct reader *reader = mem_zalloc(sizeof *reader);
    client_start(&reader->client, machine, &ops);
    reader->feed = (struct feed){.client = &reader->client};
    reader->feed.committed_only = world_draw(machine->world, 2);
    reader->restart.fire = on_restart;
    reader->ask.fire = on_ask;
    timer_set(&reader->client.timers, &reader->restart, client_now(&reader->client) + 10000);
    timer_set(&reader->client.timers, &reader->ask, client_now(&reader->client) + 100);
    throttles_start(&reader->client);
    searcher_start(&reader->searcher, &reader->client);
    closer_start(&reader->closer, &reader->client);
}

const struct role reader_role = {start, is_done, false};
