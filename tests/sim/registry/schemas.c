/*
 * schemas.c - what clients of the schema registry were told, and whether it holds; see schemas.h.
 *
 *   Y1  an acknowledged id resolves on every broker at once, or the call gets a 5xx
 *   Y2  no id is given to two schemas, also after a permanent delete; a schema has one id
 *   Y3  the latest version of a subject never falls, and a version keeps its id
 *   Y4  a correct call is not refused; when the cluster has recovered, every broker serves the registry
 */
#include "tests/sim/registry/schemas.h"

#include "broker/services/registry/registry.h"
#include "broker/services/registry/state_ids.h"
#include "tests/sim/broker.h"

#include <jansson.h>
#include <stdlib.h>

enum { NOT_ENABLED = 50101 };

struct known_schema {
    int32_t id;      /* 0: no client was told one. */
    int64_t told_ms; /* When a client was first told the id. */
    bool is_shared;  /* Otherwise it may have been deleted. */
};

struct schemas {
    VEC(struct known_schema) by_number;
    struct map numbers;                   /* Id -> number + 1. */
    VEC(int32_t) lasting;                 /* Numbers of shared schemas, in the order in which they got ids. */
    struct map ids[SHARED_SUBJECTS];      /* Version -> id. */
    int32_t highest[SHARED_SUBJECTS];     /* Version. */
    int64_t checked_at[MACHINES_MAX + 1]; /* The offset at which each broker's state was last verified. */
};

static struct schemas *schemas_of(struct world *world)
{
    if (!world->truth->schemas)
        world->truth->schemas = mem_zalloc(sizeof *world->truth->schemas);
    return world->truth->schemas;
}

void schemas_free(struct world *world)
{
    struct schemas *schemas = world->truth->schemas;
    if (!schemas)
        return;

    vec_free(&schemas->by_number);
    vec_free(&schemas->lasting);
    map_free(&schemas->numbers);
    for (int i = 0; i < SHARED_SUBJECTS; i++)
        map_free(&schemas->ids[i]);
    mem_free(schemas);
}

/* ---- the nodes ---- */

/* Every other broker has no listener, and serves only because the topic is managed. */
void schemas_settings(const struct machine *machine, struct buf *out)
{
    const struct plan *plan = &machine->world->plan;
    int from_last = plan->nodes - machine->number;

    if (plan_has(plan, WITH_SCHEMAS) && from_last < plan->brokers && from_last % 2 == 0)
        buf_printf(out, "schema.registry.listeners=http://%s:8081\n", machine->host);
}

/* The check reads the whole state, which would be too slow for node_check(). */
void schemas_watch(const struct machine *machine)
{
    if (!plan_has(&machine->world->plan, WITH_SCHEMAS))
        return;

    const struct registry *registry = broker_node(machine)->registry;
    int64_t *checked_at = &schemas_of(machine->world)->checked_at[machine->number];
    int64_t offset = registry_status_of(registry).next_offset;
    if (offset != *checked_at)
        registry_state_check(registry_state_of(registry));
    *checked_at = offset;
}

/* ---- requests ---- */

/* The latest id is the one that some broker is most likely to lack. */
static int32_t pick_lasting(struct world *world, const struct schemas *schemas)
{
    size_t count = schemas->lasting.count;
    return schemas->lasting.items[world_draw(world, 3) ? count - 1 : world_draw(world, count)];
}

bool schemas_prepare(struct world *world, struct schema_ask *ask)
{
    struct schemas *schemas = schemas_of(world);
    bool is_shared = ask->subject != OWN_SUBJECT;

    ask->version = is_shared ? schemas->highest[ask->subject] : 0;
    if (ask->op == SCHEMA_REGISTER && ask->is_new) {
        ask->number = (int32_t)schemas->by_number.count;
        vec_push(&schemas->by_number, ((struct known_schema){.is_shared = is_shared}));
    } else if (ask->op == SCHEMA_REGISTER || ask->op == SCHEMA_BY_ID) {
        if (!schemas->lasting.count)
            return false;
        ask->number = pick_lasting(world, schemas);
        ask->id = schemas->by_number.items[ask->number].id;
    }
    return true;
}

/* ---- responses ---- */

static int32_t member(const json_t *body, const char *name)
{
    return (int32_t)json_integer_value(json_object_get(body, name));
}

/* -1: no client has sent this schema. */
static int32_t number_of(const struct schemas *schemas, const char *text)
{
    const char *doc = text ? strstr(text, "\"doc\":\"") : NULL;
    long number = doc ? strtol(doc + strlen("\"doc\":\""), NULL, 10) : -1;

    return number >= 0 && (size_t)number < schemas->by_number.count ? (int32_t)number : -1;
}

static int32_t number_in(const struct schemas *schemas, const json_t *body)
{
    return number_of(schemas, json_string_value(json_object_get(body, "schema")));
}

static void note_id(struct world *world, const struct schema_ask *ask, int32_t id, int32_t number)
{
    struct schemas *schemas = schemas_of(world);
    if (id <= 0 || number < 0)
        world_fail(world, "Y2", "n%d answers with the id %d and the schema %d", ask->node, id, number);

    struct known_schema *known = &schemas->by_number.items[number];
    int32_t other = (int32_t)(intptr_t)map_put_int(&schemas->numbers, id, (void *)((intptr_t)number + 1)) - 1;
    if (other >= 0 && other != number)
        world_fail(world, "Y2", "n%d gives the id %d to schema %d, and schema %d has it", ask->node, id,
                   number, other);
    if (known->id && known->id != id)
        world_fail(world, "Y2", "n%d gives the id %d to schema %d, which has the id %d", ask->node, id,
                   number, known->id);

    if (!known->id && known->is_shared)
        vec_push(&schemas->lasting, number);
    if (!known->id)
        known->told_ms = world_wall_ms(world);
    known->id = id;
}

static void note_version(struct world *world, const struct schema_ask *ask, int32_t version, int32_t id)
{
    struct schemas *schemas = schemas_of(world);
    int32_t least = 1;

    if (ask->op == SCHEMA_LATEST)
        least = ask->version;
    else if (ask->is_new)
        least = ask->version + 1;
    if (version < least)
        world_fail(world, "Y3", "n%d tells version %d of subject s%d, and version %d was known before",
                   ask->node, version, ask->subject, ask->version);

    int32_t other =
        (int32_t)(intptr_t)map_put_int(&schemas->ids[ask->subject], version, (void *)(intptr_t)id);
    if (other && other != id)
        world_fail(world, "Y3", "n%d has the id %d in version %d of subject s%d, which had the id %d",
                   ask->node, id, version, ask->subject, other);
    if (version > schemas->highest[ask->subject])
        schemas->highest[ask->subject] = version;
}

static void check_success(struct world *world, const struct schema_ask *ask, const json_t *body)
{
    const struct schemas *schemas = schemas_of(world);

    if (ask->op == SCHEMA_BY_ID) {
        note_id(world, ask, ask->id, number_in(schemas, body));
        world_exercise(world, WITH_SCHEMAS);
    } else if (ask->op == SCHEMA_REGISTER || ask->op == SCHEMA_LATEST) {
        int32_t id = member(body, "id");
        note_id(world, ask, id, ask->op == SCHEMA_REGISTER ? ask->number : number_in(schemas, body));
        if (ask->subject != OWN_SUBJECT)
            note_version(world, ask, member(body, "version"), id);
    }
}

static void check_failure(struct world *world, const struct schema_ask *ask,
                          const struct schema_registry_response *response, int32_t error)
{
    bool is_absent = response->status == 404 || error == NOT_ENABLED;
    const struct str text = {(const char *)response->body.data, response->body.size};

    if (is_absent && ask->op == SCHEMA_BY_ID)
        world_fail(world, "Y1", "n%d does not know the id %d: %.*s", ask->node, ask->id, STR_ARG(text));
    if (is_absent && ask->op == SCHEMA_LATEST && ask->version > 0)
        world_fail(world, "Y3", "n%d does not know subject s%d, which has version %d: %.*s", ask->node,
                   ask->subject, ask->version, STR_ARG(text));
    if (response->status < 500 && (!is_absent || ask->op == SCHEMA_REGISTER))
        world_fail(world, "Y4", "n%d refuses a correct call: %.*s", ask->node, STR_ARG(text));
}

bool schemas_told(struct world *world, const struct schema_ask *ask,
                  const struct schema_registry_response *response)
{
    json_t *body = json_loadb((const char *)response->body.data, (size_t)response->body.size, 0, NULL);

    world_say(world, "n%d answers a schema call with %d %.*s", ask->node, response->status,
              response->body.size, (const char *)response->body.data);
    if (response->error_code || !body)
        world_fail(world, "Y4", "n%d answers with the error %d or without JSON", ask->node,
                   response->error_code);

    if (response->status == 200)
        check_success(world, ask, body);
    else
        check_failure(world, ask, response, member(body, "error_code"));

    json_decref(body);
    return response->status < 500;
}

/* ---- a restored registry ---- */

static void index_by_id(void *by_id, const struct registry_version *version)
{
    map_put_int(by_id, version->id, (void *)version->schema);
}

void schemas_check_restored(struct world *world, const struct registry_state *state, int64_t due_ms)
{
    const struct schemas *schemas = schemas_of(world);
    struct map by_id = {0};
    struct arena arena = {0};
    registry_state_each(state, index_by_id, &by_id);

    for (size_t number = 0; number < schemas->by_number.count; number++) {
        const struct known_schema *known = &schemas->by_number.items[number];
        const struct registry_schema *found = map_get_int(&by_id, known->id);
        if (!found && known->id && known->is_shared && known->told_ms < due_ms)
            world_fail(world, "V13",
                       "a restore lacks the schema id %d, of the time %lld, and does not say so", known->id,
                       (long long)known->told_ms);
        if (found && number_of(schemas, arena_str(&arena, found->text).data) != (int32_t)number)
            world_fail(world, "V13", "a restore gives the id %d of schema %zu to another", known->id, number);
    }

    arena_free(&arena);
    map_free(&by_id);
}

/* The source's leader may have skipped a random range, so only the nearest ids are certain to be free. */
void schemas_check_next_ids(struct world *world, const struct registry_state *state)
{
    enum { NEAREST = 10 };
    const struct schemas *schemas = schemas_of(world);
    int64_t last_id = registry_state_last_id(state, STR("."));

    for (size_t number = 0; number < schemas->by_number.count; number++) {
        const struct known_schema *known = &schemas->by_number.items[number];
        if (known->is_shared && known->id > last_id && known->id <= last_id + NEAREST)
            world_fail(world, "V13", "a restored registry goes on after the id %lld, and a client has %d",
                       (long long)last_id, known->id);
    }
}
