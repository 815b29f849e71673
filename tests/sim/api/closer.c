/* closer.c - see closer.h. */
#include "tests/sim/api/closer.h"

#include "broker/front/operations/connections.h"

enum { CALL_MS = 5000, PAUSE_MS = 2000 };

typedef void reply_handler(void *context, enum err err, void *body, struct arena *arena);

static void ask(struct closer *closer, struct connections query, bool by_ids, reply_handler *on_reply)
{
    struct arena arena = {0};
    struct connection_filter *filter = wire_new(&arena, connection_filter);
    struct str ids[CLOSER_IDS_MAX];

    filter->broker_id = closer->broker;
    filter->ids.items = ids;
    filter->ids.count = by_ids ? closer->id_count : 0;
    for (int i = 0; i < closer->id_count; i++)
        ids[i] = str_of(closer->ids[i]);

    query.arena = &arena;
    query.filter = filter;
    query.max_rows = CONNECTION_ROWS_MAX;
    peer_call(client_peer(closer->client, closer->broker),
              &(struct call){on_reply, closer, connections_key(&query), 0, CALL_MS},
              connections_request(&query));
    arena_free(&arena);
}

static void rest(struct closer *closer)
{
    struct client *client = closer->client;
    if (!client->process.dead)
        timer_set(&client->timers, &closer->next,
                  client_now(client) + 1 + (int64_t)world_draw(client->process.world, PAUSE_MS));
}

static void on_listed_again(void *context, enum err err, void *body, struct arena *arena)
{
    const struct describe_connections_response *response = body;
    (void)arena;

    verify(err || response->matched == 0);
    rest(context);
}

static void on_closed(void *context, enum err err, void *body, struct arena *arena)
{
    struct closer *closer = context;
    const struct close_connections_response *response = body;
    (void)arena;
    if (err || response->error_code || response->stalled_loops.count > 0) {
        rest(closer);
        return;
    }

    if (response->matched > 0)
        world_exercise(closer->client->process.world, WITH_CLOSED_CONNECTIONS);
    ask(closer, (struct connections){.action = CONNECTIONS_LIST}, true, on_listed_again);
}

static void on_listed(void *context, enum err err, void *body, struct arena *arena)
{
    struct closer *closer = context;
    struct world *world = closer->client->process.world;
    const struct describe_connections_response *response = body;
    struct map seen = {0};
    (void)arena;

    closer->id_count = 0;
    for (int32_t i = 0; !err && i < response->connections.count; i++) {
        const connection_row *row = &response->connections.items[i];
        verify(!map_put_str(&seen, row->id, closer));
        if (row->closed_ms < 0 && closer->id_count < CLOSER_IDS_MAX && world_draw(world, 2))
            text_join(closer->ids[closer->id_count++], CLOSER_ID_TEXT, row->id, "");
    }
    map_free(&seen);

    if (closer->id_count == 0 || world->mended)
        rest(closer);
    else
        ask(closer, (struct connections){.action = CONNECTIONS_CLOSE}, world_draw(world, 4) > 0, on_closed);
}

static void on_next(struct timer *timer)
{
    struct closer *closer = container_of(timer, struct closer, next);
    struct world *world = closer->client->process.world;
    if (world->mended)
        return;

    closer->broker = client_any_node(closer->client);
    ask(closer, (struct connections){.with_closed = world_draw(world, 2)}, false, on_listed);
}

void closer_start(struct closer *closer, struct client *client)
{
    *closer = (struct closer){.client = client, .next.fire = on_next};
    if (plan_has(&client->process.world->plan, WITH_CLOSED_CONNECTIONS))
        rest(closer);
}
