/*
 * schema_client.c - a client of the schema registry; see schemas.h.
 *
 * Whenever the run waits for the cluster to recover, it makes a final round: it registers a schema, and reads
 * an id and a latest version from each broker (Y4).
 */
#include "tests/sim/registry/schemas.h"

#include "broker/services/registry/registry.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

enum { CALL_MS = REGISTRY_TIMEOUT_MS + 3000, RETRY_MS = 200, CALLS_PER_RUN = 100 };
enum { SUSPECT_US = 10000000, PATIENCE_US = 60000000, POLL_US = 1000000 };

struct schema_client {
    struct client client; /* First. */
    struct timer next;
    bool is_calling;
    struct schema_ask ask;
    bool reads_back;         /* The last call has registered a schema. */
    enum schema_op own_step; /* What comes next in its own subject. */

    int calls_left;        /* Of the final round; 0: none is in progress. */
    uint64_t round_nodes;  /* See nodes_now(), as of the last round; 0: another one is due. */
    int64_t round_us;      /* When that round began. */
    int64_t well_since_us; /* The cluster was well at each poll since then. */
    int64_t polled_us;
};

static struct world *world_of(const struct schema_client *self)
{
    return self->client.process.world;
}

static void call_in(struct schema_client *self, int64_t ms)
{
    timer_set(&self->client.timers, &self->next, client_now(&self->client) + ms);
}

static int64_t pause_ms(struct world *world)
{
    return (int64_t)world_draw(world, (uint64_t)(2 * world->plan.chaos_ms / CALLS_PER_RUN));
}

/* ---- calls ---- */

static void note_success(struct schema_client *self)
{
    const struct schema_ask *ask = &self->ask;

    self->reads_back = ask->op == SCHEMA_REGISTER && ask->subject != OWN_SUBJECT;
    if (ask->subject != OWN_SUBJECT)
        return;

    if (ask->op == SCHEMA_HARD_DELETE)
        self->own_step = SCHEMA_REGISTER;
    else
        self->own_step = ask->op == SCHEMA_REGISTER ? SCHEMA_SOFT_DELETE : SCHEMA_HARD_DELETE;
}

static void on_response(void *context, enum err err, void *response, struct arena *arena)
{
    struct schema_client *self = context;
    (void)arena;

    self->is_calling = false;
    if (self->client.process.dead)
        return;

    bool is_answered = !err && schemas_told(world_of(self), &self->ask, response);
    self->reads_back = false;
    if (is_answered)
        note_success(self);

    if (self->calls_left && self->ask.is_final) {
        self->calls_left -= is_answered;
        call_in(self, is_answered ? 0 : RETRY_MS);
    } else {
        call_in(self, self->reads_back ? 0 : pause_ms(world_of(self)));
    }
}

static void describe(const struct client *client, const struct schema_ask *ask, struct arena *arena,
                     struct schema_registry_request *request)
{
    const char *subject = ask->subject == OWN_SUBJECT ? client->process.machine->host
                                                      : arena_printf(arena, "s%d", ask->subject).data;
    struct str body = arena_printf(arena,
                                   "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"r\\\","
                                   "\\\"doc\\\":\\\"%d\\\",\\\"fields\\\":[]}\"}",
                                   ask->number);

    request->method = STR("GET");
    if (ask->op == SCHEMA_REGISTER) {
        request->method = STR("POST");
        request->target = arena_printf(arena, "/subjects/%s/versions", subject);
        request->body = (struct bytes){(const uint8_t *)body.data, body.size};
    } else if (ask->op == SCHEMA_BY_ID) {
        request->target = arena_printf(arena, "/schemas/ids/%d", ask->id);
    } else if (ask->op == SCHEMA_LATEST) {
        request->target = arena_printf(arena, "/subjects/%s/versions/latest", subject);
    } else {
        request->method = STR("DELETE");
        request->target = arena_printf(arena, "/subjects/%s?permanent=%s", subject,
                                       ask->op == SCHEMA_HARD_DELETE ? "true" : "false");
    }
}

/* A short timeout leaves a batch in the log that nobody waits for. */
static void send(struct schema_client *self)
{
    struct world *world = world_of(self);
    struct arena arena = {0};
    struct schema_registry_request *request = wire_new(&arena, schema_registry_request);

    describe(&self->client, &self->ask, &arena, request);
    if (!self->ask.is_final && world_draw(world, 3) == 0)
        request->timeout_ms = (int32_t)world_between(world, 1, world_draw(world, 2) ? 20 : 1000);
    world_say(world, "%s asks n%d: %.*s %.*s, schema %d", self->client.process.machine->host, self->ask.node,
              STR_ARG(request->method), STR_ARG(request->target), self->ask.number);

    self->is_calling = true;
    peer_call(client_peer(&self->client, self->ask.node),
              &(struct call){on_response, self, API_SCHEMA_REGISTRY, 0, CALL_MS}, request);
    arena_free(&arena);
}

static struct schema_ask draw_ask(struct schema_client *self)
{
    struct world *world = world_of(self);
    struct schema_ask ask = {.node = client_any_node(&self->client),
                             .subject = (int)world_draw(world, SHARED_SUBJECTS)};
    uint64_t choice = world_draw(world, 10);

    if (self->reads_back || choice < 4) {
        ask.op = choice % 2 ? SCHEMA_BY_ID : SCHEMA_LATEST;
        ask.subject = self->reads_back ? self->ask.subject : ask.subject;
    } else if (choice < 7) {
        ask.op = SCHEMA_REGISTER;
        ask.is_new = world_draw(world, 4) > 0;
    } else {
        ask.op = self->own_step;
        ask.subject = OWN_SUBJECT;
        ask.is_new = true;
    }
    return ask;
}

/* The last broker has the listener, and so can create the topic. */
static struct schema_ask final_ask(const struct schema_client *self)
{
    const struct plan *plan = &world_of(self)->plan;
    int left = self->calls_left - 1;

    if (left == 2 * plan->brokers)
        return (struct schema_ask){SCHEMA_REGISTER, plan->nodes, .is_new = true, .is_final = true};
    return (struct schema_ask){left % 2 ? SCHEMA_BY_ID : SCHEMA_LATEST, plan->nodes - left / 2,
                               .is_final = true};
}

/* ---- reads for another client ---- */

struct reading {
    struct world *world;
    struct schema_ask ask;
};

static void on_read(void *context, enum err err, void *response, struct arena *arena)
{
    struct reading *reading = context;
    (void)arena;

    if (!err)
        schemas_told(reading->world, &reading->ask, response);
    mem_free(reading);
}

void schema_client_read(struct client *client, int32_t node)
{
    enum { TIMEOUT_MS = 500 };
    struct world *world = client->process.world;
    struct reading reading = {world,
                              {.op = world_draw(world, 3) ? SCHEMA_LATEST : SCHEMA_BY_ID, .node = node}};

    reading.ask.subject = (int)world_draw(world, SHARED_SUBJECTS);
    if (!schemas_prepare(world, &reading.ask))
        return;

    struct arena arena = {0};
    struct schema_registry_request *request = wire_new(&arena, schema_registry_request);
    describe(client, &reading.ask, &arena, request);
    request->timeout_ms = TIMEOUT_MS;
    peer_call(client_peer(client, node),
              &(struct call){on_read, mem_copy(&reading, sizeof reading), API_SCHEMA_REGISTRY, 0, CALL_MS},
              request);
    arena_free(&arena);
}

/* ---- the topic ---- */

static void on_altered(void *context, enum err err, void *response, struct arena *arena)
{
    struct schema_client *self = context;
    (void)err;
    (void)response;
    (void)arena;

    self->is_calling = false;
    if (!self->client.process.dead)
        call_in(self, RETRY_MS);
}

static void alter(struct schema_client *self, int16_t key, const void *request)
{
    self->is_calling = true;
    peer_call(client_peer(&self->client, client_any_node(&self->client)),
              &(struct call){on_altered, self, key, 0, CALL_MS}, request);
}

static void shrink_segments(struct schema_client *self)
{
    struct incremental_alter_configs_request_config config = {.name = STR("segment.bytes"),
                                                              .value = STR("2000")};
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_TOPIC, .resource_name = STR(REGISTRY_TOPIC), .configs = {&config, 1}};

    alter(self, API_INCREMENTAL_ALTER_CONFIGS,
          &(struct incremental_alter_configs_request){.resources = {&resource, 1}});
}

static void move_replicas(struct schema_client *self)
{
    struct world *world = world_of(self);
    int32_t replicas[REPLICAS_MAX], first = (int32_t)world_draw(world, (uint64_t)world->plan.brokers);
    struct alter_partition_reassignments_request_partition partition = {0, {replicas, world->plan.replicas}};
    struct alter_partition_reassignments_request_topic topic = {STR(REGISTRY_TOPIC), {&partition, 1}};

    for (int32_t i = 0; i < world->plan.replicas; i++)
        replicas[i] = world->plan.nodes - (first + i) % world->plan.brokers;
    alter(self, API_ALTER_PARTITION_REASSIGNMENTS,
          &(struct alter_partition_reassignments_request){.timeout_ms = CALL_MS, .topics = {&topic, 1}});
}

/* false: it has sent nothing. */
static bool alter_topic_by_chance(struct schema_client *self)
{
    struct world *world = world_of(self);
    const struct image *image = brokers_image(world);
    if (self->reads_back || world_draw(world, 10) || !image_topic(image, STR(REGISTRY_TOPIC)))
        return false;

    if (world->plan.compact && !image_config(image, RESOURCE_TOPIC, STR(REGISTRY_TOPIC), "segment.bytes"))
        shrink_segments(self);
    else if (plan_has(&world->plan, WITH_REASSIGNMENT) && world_draw(world, 3) == 0)
        move_replicas(self);
    return self->is_calling;
}

/* ---- life ---- */

static void on_next(struct timer *timer)
{
    struct schema_client *self = container_of(timer, struct schema_client, next);
    struct world *world = world_of(self);
    if (self->is_calling)
        return;

    if (!world->quiet) {
        self->calls_left = 0;
        self->round_nodes = 0;
        if (alter_topic_by_chance(self))
            return;
    }

    if (!world->quiet || self->calls_left) {
        self->ask = self->calls_left ? final_ask(self) : draw_ask(self);
        if (schemas_prepare(world, &self->ask)) {
            send(self);
            return;
        }
    }
    call_in(self, RETRY_MS);
}

/* It changes when a node restarts. 0: some node does not run. */
static uint64_t nodes_now(const struct world *world)
{
    uint64_t sum = 1;

    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        if (!node)
            return 0;
        sum = sum * 31 + get_be64(node->runtime.incarnation.bytes);
    }
    return sum;
}

static void check_patience(struct schema_client *self)
{
    struct world *world = world_of(self);
    struct buf why = {0};
    bool is_suspect =
        world->now_us - self->round_us > SUSPECT_US && world->now_us - self->polled_us <= POLL_US;

    if (!is_suspect ||
        excused(!truth_is_well(world, &why), "Y4: the registry got more time while the cluster recovered"))
        self->well_since_us = world->now_us;
    self->polled_us = world->now_us;
    buf_free(&why);

    if (world->now_us - self->well_since_us > PATIENCE_US)
        world_fail(world, "Y4", "the cluster is well, and n%d does not serve the schema registry",
                   self->ask.node);
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    struct schema_client *self = (struct schema_client *)(void *)machine->process;
    struct world *world = machine->world;
    uint64_t nodes = nodes_now(world);

    if (nodes && nodes != self->round_nodes && !self->calls_left) {
        self->calls_left = 2 * world->plan.brokers + 1;
        self->round_nodes = nodes;
        self->round_us = world->now_us;
    }
    if (nodes && !self->calls_left && !self->is_calling)
        return true;

    check_patience(self);
    buf_printf(why, "%s waits for the schema registry of n%d", machine->host, self->ask.node);
    return false;
}

static void turn(struct client *client)
{
    (void)client;
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {.turn = turn};
    struct schema_client *self = mem_zalloc(sizeof *self);

    client_start(&self->client, machine, &ops);
    self->next.fire = on_next;
    call_in(self, pause_ms(machine->world));
}

const struct role schema_client_role = {start, is_done, false};
