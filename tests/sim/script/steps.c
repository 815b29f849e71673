/* steps.c - what scripts are made of; see script.h. */
#include "tests/sim/script/script.h"

#include "tests/sim/aimed/aimed.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/faults.h"

enum { CALL_MS = 15000, RETRY_MS = 50, POLL_US = 200, SCRIPT_US_MAX = 120000000 };

/* ---- time ---- */

void script_pause(struct script_run *run, int64_t ms)
{
    world_run(run->world, run->world->now_us + ms * 1000);
}

void script_retry(struct script_run *run, const char *what)
{
    if (run->world->now_us > SCRIPT_US_MAX)
        world_fail(run->world, "P15", "the script waits in vain for %s", what);
    script_pause(run, RETRY_MS);
}

void script_write(struct script_run *run, int64_t ms)
{
    run->world->quiet = false;
    script_pause(run, ms);
    run->world->quiet = true;
}

/* ---- requests ---- */

void *script_keep(struct script_run *run, struct script_api api, const void *response)
{
    const struct wire_message *message = wire_apis[api.key].response;
    struct buf bytes = {0};
    void *copy;

    wire_encode(message, api.version, response, &bytes, NULL);
    struct str kept = arena_str(&run->arena, (struct str){(char *)bytes.data, (int32_t)bytes.size});
    struct cursor in = cursor_of(kept.data, bytes.size);
    verify(wire_decode(message, api.version, &in, &run->arena, &copy) == OK);
    buf_free(&bytes);
    return copy;
}

static void on_response(void *context, enum err err, void *response, struct arena *arena)
{
    struct script_call *call = context;
    (void)arena;

    call->is_done = true;
    if (!err)
        call->response =
            script_keep(call->run, (struct script_api){call->call.key, call->call.version}, response);
}

struct script_call *script_send(struct script_run *run, int32_t node, struct script_api api,
                                const void *request)
{
    struct client *client = client_admin(run->world);
    struct script_call *call = arena_zalloc(&run->arena, sizeof *call);
    call->run = run;
    call->call = (struct call){on_response, call, api.key, api.version, CALL_MS};
    vec_push(&run->calls, call);

    world_say(run->world, "--- the script sends %s to n%d", wire_apis[api.key].name, node);
    peer_init(&call->peer, &client->process.env, &client->timers, &client->scratch,
              run->world->machines[node].host, BROKER_PORT, "script");
    peer_call(&call->peer, &call->call, request);
    process_wake(&client->process, 1);
    return call;
}

const void *script_await(struct script_call *call)
{
    struct world *world = call->run->world;
    while (!call->is_done)
        world_run(world, world->now_us + POLL_US);
    return call->response;
}

const void *script_ask(struct script_run *run, int32_t node, struct script_api api, const void *request)
{
    return script_await(script_send(run, node, api, request));
}

const void *script_ask_leader(struct script_run *run, const char *topic, struct script_api api,
                              const void *request)
{
    for (;;) {
        const void *response = script_ask(run, script_leader(run, topic)->number, api, request);
        if (response)
            return response;
        script_retry(run, wire_apis[api.key].name);
    }
}

void script_end_calls(struct script_run *run)
{
    for (size_t i = 0; i < run->calls.count; i++)
        peer_free(&run->calls.items[i]->peer);
    vec_free(&run->calls);
}

void script_configure(struct script_run *run, enum resource_type type, const char *name, const char *config)
{
    int32_t size = (int32_t)strcspn(config, "=");
    struct incremental_alter_configs_request_config entry = {{config, size}, 0, str_of(config + size + 1)};
    struct incremental_alter_configs_request_resource resource = {(int8_t)type, str_of(name), {&entry, 1}};
    struct incremental_alter_configs_request request = {.resources = {&resource, 1}};
    struct script_api api = {API_INCREMENTAL_ALTER_CONFIGS, 1};

    /* Only a broker itself can check a change of its listeners. */
    int32_t broker;
    bool is_of_broker = type == RESOURCE_BROKER && item_number(str_of(name), &broker);
    const struct incremental_alter_configs_response *response =
        is_of_broker ? script_ask(run, broker, api, &request)
                     : script_ask_leader(run, SCRIPT_TOPIC, api, &request);
    verify(response);
    if (response->responses.items[0].error_code)
        world_fail(run->world, "A1", "%s of %s is rejected: %.*s", config, name,
                   STR_ARG(response->responses.items[0].error_message));
}

void script_delete_first(struct script_run *run, const char *topic)
{
    struct delete_records_request_partition partition = {0, 1};
    struct delete_records_request_topic entry = {str_of(topic), {&partition, 1}};

    script_ask_leader(run, topic, (struct script_api){API_DELETE_RECORDS, 2},
                      &(struct delete_records_request){{&entry, 1}, CALL_MS / 2});
}

void script_create_offsets(struct script_run *run)
{
    struct str key = STR("any");
    while (!script_partition(run, SCRIPT_OFFSETS)) {
        script_ask_leader(run, SCRIPT_TOPIC, (struct script_api){API_FIND_COORDINATOR, 4},
                          &(struct find_coordinator_request){.coordinator_keys = {&key, 1}});
        script_retry(run, SCRIPT_OFFSETS);
    }
}

/* ---- partitions ---- */

const struct meta_partition *script_partition(const struct script_run *run, const char *topic)
{
    return topic_partition(image_topic(brokers_image(run->world), str_of(topic)), 0);
}

struct place script_place(const struct script_run *run, const char *topic)
{
    const struct meta_partition *state = script_partition(run, topic);
    verify(state);
    return (struct place){state->topic_id, 0};
}

struct machine *script_leader(struct script_run *run, const char *topic)
{
    for (;;) {
        const struct meta_partition *state = script_partition(run, topic);
        if (state && state->leader > 0)
            return &run->world->machines[state->leader];
        script_retry(run, "a leader");
    }
}

struct machine *script_follower(struct script_run *run, const char *topic)
{
    int32_t leader = script_leader(run, topic)->number;
    const struct meta_partition *state = script_partition(run, topic);
    verify(state);
    return &run->world->machines[state->replicas.ids[state->replicas.ids[0] == leader]];
}

void script_elect(struct script_run *run, const char *topic)
{
    const struct machine *former = script_leader(run, topic);
    while (script_leader(run, topic) == former) {
        aimed_elect_another(run->world, script_place(run, topic));
        script_retry(run, "another leader");
    }
}

/* ---- faults ---- */

void script_isolate(struct machine *machine)
{
    world_say(machine->world, "--- the script isolates %s", machine->host);
    faults_isolate_from_nodes(machine, SCRIPT_US_MAX);
}

void script_desert(struct script_run *run, const char *topic)
{
    int leader = script_leader(run, topic)->number;
    world_say(run->world, "--- no broker reaches n%d", leader);

    for (int i = SCRIPT_CONTROLLER + 1; i <= run->world->plan.nodes; i++)
        run->world->links[i][leader].cut = i != leader;
}

static void begin_flaw(struct flaw *flaw, enum flaw_kind kind, const char *where)
{
    flaw->kind = kind;
    flaw->where = where;
    flaw->at = flaw->seen + 1;
    flaw->lasts = true;
    flaw->mended = false;
}

void script_fill(struct machine *machine, const char *path)
{
    world_say(machine->world, "--- the script fills the disk of %s", machine->host);
    begin_flaw(&machine->flaw, FLAW_FULL, path);
}

void script_fail_reads(struct script_run *run, const char *topic)
{
    const char *where = arena_printf(&run->arena, "/data/%s-0/0", topic).data;
    world_say(run->world, "--- no segment of %s can be opened for a read", topic);

    for (int i = 1; i <= run->world->plan.nodes; i++) {
        begin_flaw(&run->world->machines[i].flaw, FLAW_SCARCE, where);
        run->world->machines[i].flaw.reopens = true;
    }
}

void script_mend(struct script_run *run)
{
    struct world *world = run->world;
    world_say(world, "--- the script ends its faults");
    memset(world->links, 0, sizeof world->links);

    for (int i = 1; i <= world->plan.nodes; i++) {
        world->machines[i].flaw.mended = true;
        world->machines[i].flaw.where = "";
        world->machines[i].slow_us = 0;
    }
}
