/* calls.c - see calls.h. */
#include "tests/sim/calls.h"

#include "broker/base/net/local_call.h"
#include "broker/front/api/common/envelope.h"
#include "tests/sim/aimed/aimed.h"
#include "tests/sim/api/node_acks.h"
#include "tests/sim/api/throttles.h"
#include "tests/sim/broker.h"
#include "tests/sim/loops.h"
#include "tests/sim/ordinary/ordinary.h"
#include "tests/sim/replica/fetch_offsets.h"
#include "tests/sim/replica/proposals.h"
#include "tests/sim/script/script.h"
#include "tests/sim/txn/markers.h"

struct watched_call {
    struct seen_call seen;
    struct call original;
    bool is_ack;
    struct buf bytes;
    struct arena arena;
};

static void on_reply(void *context, enum err err, void *response, struct arena *arena)
{
    struct watched_call *watched = context;
    const struct process *process = watched->seen.world->machines[watched->seen.from].process;
    if (!err && !process->dead && watched->is_ack)
        node_acks_check(&watched->seen, response);
    else if (!err && !process->dead)
        throttles_check(&watched->seen, response);

    watched->original.on_reply(watched->original.context, err, response, arena);
    arena_free(&watched->arena);
    buf_free(&watched->bytes);
    mem_free(watched);
}

/* The broker recognizes a forwarded request by its callback. */
static bool is_wanted(const struct call *call)
{
    return forward_is_wanted(
        call->on_reply == on_reply ? &((const struct watched_call *)call->context)->original : call);
}

static int find_node(const struct world *world, const char *host)
{
    for (int i = 1; i <= world->plan.nodes; i++)
        if (strcmp(world->machines[i].host, host) == 0)
            return i;
    return 0;
}

static void keep_request(struct watched_call *watched, const void *request)
{
    const struct wire_message *message = wire_apis[watched->original.key].request;
    wire_encode(message, watched->original.version, request, &watched->bytes, NULL);
    watched->seen.request_size = watched->bytes.size;
    if (!watched->is_ack)
        return;

    void *copy;
    struct cursor in = cursor_of(watched->bytes.data, watched->bytes.size);
    enum err err = wire_decode(message, watched->original.version, &in, &watched->arena, &copy);
    verify(!err);
    watched->seen.request = copy;
}

struct call calls_watch(struct peer *peer, const struct call *call, const void *request)
{
    const struct process *process = process_of(peer->env);
    struct world *world = process->world;
    bool of_node = process->machine->number <= world->plan.nodes;
    if (process->dead)
        return *call;

    if (world->aimed && peer->port && call->key != API_FETCH)
        aimed_on_call(world, process->machine->number, find_node(world, peer->host), call->key);
    if (world->interruptions && peer->port && call->key != API_FETCH)
        interruptions_on_call(world, process->machine->number, find_node(world, peer->host), call->key);
    if (world->isolates_markers && call->key == API_WRITE_TXN_MARKERS &&
        strcmp(peer->host, process->machine->host) != 0) {
        world->isolates_markers = false;
        script_isolate(process->machine);
    }
    if (!of_node) {
        aimed_moves_on_request(world, call->key);
        alarms_check_request(process->machine, call->key, request);
    }

    bool of_replica =
        call->key == API_FETCH && ((const struct fetch_request *)request)->replica_state.replica_id >= 0;
    if (of_node && of_replica)
        fetch_offsets_check(process->machine, request);
    if (of_node && call->key == API_ALTER_PARTITION)
        proposals_on_request(process->machine, request);

    bool is_ack = of_node && node_acks_cover(call->key);
    bool has_rate = of_node ? of_replica : call->key == API_FETCH || call->key == API_PRODUCE;
    if (!is_ack && !(has_rate && plan_has(&world->plan, WITH_THROTTLES)))
        return *call;

    struct watched_call *watched = mem_alloc(sizeof *watched);
    *watched = (struct watched_call){.seen = {.world = world,
                                              .from = process->machine->number,
                                              .to = peer->port ? find_node(world, peer->host) : 0,
                                              .key = call->key,
                                              .sent_us = world->now_us},
                                     .original = *call,
                                     .is_ack = is_ack};
    if (call->key != API_FETCH)
        keep_request(watched, request);
    if (peer->is_wanted == forward_is_wanted)
        peer->is_wanted = is_wanted;
    return (struct call){on_reply, watched, call->key, call->version, call->timeout_ms};
}

/* Records may be appended, committed and acknowledged within one iteration, before the checkers have run. */
static void watch_now(struct process *process)
{
    int loop = process->current_loop;
    process->current_loop = ENV_NO_LOOP;
    if (!process->dead)
        truth_watch(process->world, process->machine);
    process->current_loop = loop;
}

static void on_local_reply(void *context, enum err err, void *response, struct arena *arena)
{
    const struct watched_call *watched = context;
    if (!err)
        watch_now(watched->seen.world->machines[watched->seen.from].process);
    on_reply(context, err, response, arena);
}

bool __real_local_calls_deliver(struct server *server);
bool __wrap_local_calls_deliver(struct server *server);

/* The checkers have to see a decision before its markers. */
bool __wrap_local_calls_deliver(struct server *server)
{
    if (!list_empty(&server->local.own))
        watch_now(process_of(server->env));
    return __real_local_calls_deliver(server);
}

void __real_local_call(struct server *from, const struct local_target *target, const struct call *call,
                       const void *request);
void __wrap_local_call(struct server *from, const struct local_target *target, const struct call *call,
                       const void *request);

/* A node's requests to itself are checked like those to others. */
void __wrap_local_call(struct server *from, const struct local_target *target, const struct call *call,
                       const void *request)
{
    const struct process *process = process_of(from->env);
    if (process->dead || target->client || target->handle) {
        __real_local_call(from, target, call, request);
        return;
    }

    if (call->key == API_WRITE_TXN_MARKERS)
        markers_sent(process->machine, request);
    struct peer self = {.env = from->env, .host = process->machine->host, .port = BROKER_PORT};
    struct call watched = calls_watch(&self, call, request);
    if (watched.on_reply == on_reply)
        watched.on_reply = on_local_reply;
    __real_local_call(from, target, &watched, request);
}
