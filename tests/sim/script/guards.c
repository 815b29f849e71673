/*
 * guards.c - random rights meet random calls of the registry, tables and restores; see script.h.
 *
 * Eve is the user of rights.c. Here a resource without ACLs is closed to her. The subjects of the topic
 * `secret` have a field whose name she may learn only with Describe on that topic.
 *
 *   Y4  the registry serves a call if and only if its caller has the right; neither it nor a table shows a
 *       schema to a client that may not read it
 *   V1  a restore refuses a file that protects the cluster less than its metadata did, and accepts an equal
 * one
 */
#include "tests/sim/script/script.h"

#include "broker/base/metadata/registry_topic.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/store.h"

#include <stdio.h>

#define SETTINGS "schema.registry.listeners=http://0.0.0.0:8081\n"
#define FIELD "classified"
#define RECORD(name, field, type)                                      \
    "\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"" name \
    "\\\",\\\"fields\\\":[{\\\"name\\\":\\\"" field "\\\",\\\"type\\\":\\\"" type "\\\"}]}\""
#define SECRET_SCHEMA "{" RECORD("s", FIELD, "int") "}"
#define REFERRING_SCHEMA    \
    "{" RECORD("o", "part", \
               "s") ",\"references\":[{\"name\":\"s\",\"subject\":\"secret-value\",\"version\":1}]}"
#define NO_COMPATIBILITY "{\"compatibility\":\"NONE\"}"

enum { OK_STATUS = 200, DENIED = 403, ROUNDS = 6, CALLS = 10, SECRET_ID = 1, CALL_MS = 5000 };

static const struct script_api registry_api = {API_SCHEMA_REGISTRY, 0};

static bool has_text(const void *data, size_t size, const char *text)
{
    for (size_t at = 0; at + strlen(text) <= size; at++)
        if (memcmp((const char *)data + at, text, strlen(text)) == 0)
            return true;
    return false;
}

/* `topic` is NULL for the cluster. */
static void allow_eve(struct script_run *run, enum acl_operation operation, const char *topic)
{
    script_add_acl(run, &(struct acl){.resource = topic ? ACL_TOPIC : ACL_CLUSTER,
                                      .name = topic ? str_of(topic) : ACL_CLUSTER_NAME,
                                      .pattern = ACL_LITERAL,
                                      .principal = STR("User:eve"),
                                      .host = STR("*"),
                                      .operation = (int8_t)operation,
                                      .permission = ACL_ALLOW});
}

/* ---- the registry ---- */

enum need { NEEDS_NOTHING, NEEDS_SECRET, NEEDS_CLUSTER };

struct guarded_call {
    const char *method, *target, *body;
    enum need need; /* A call that needs nothing leaves out what its caller may not see. */
    enum acl_operation operation;
};

static const struct guarded_call setup_calls[] = {
    {"POST", "/subjects/secret-value/versions", SECRET_SCHEMA, NEEDS_SECRET, ACL_WRITE},
    {"POST", "/subjects/open-value/versions", REFERRING_SCHEMA, NEEDS_SECRET, ACL_DESCRIBE},
    {"POST", "/subjects/:.other:secret-key/versions", SECRET_SCHEMA, NEEDS_SECRET, ACL_WRITE},
    {"PUT", "/config/:.empty:", NO_COMPATIBILITY, NEEDS_CLUSTER, ACL_ALTER_CONFIGS},
};

/* The reference keeps the subject from being deleted, so no call changes what later ones find. */
static const struct guarded_call other_calls[] = {
    {"GET", "/subjects/secret-value/versions/latest", "", NEEDS_SECRET, ACL_DESCRIBE},
    {"GET", "/subjects/secret-key/versions/1", "", NEEDS_SECRET, ACL_DESCRIBE},
    {"GET", "/subjects/open-value/versions/1?format=resolved", "", NEEDS_SECRET, ACL_DESCRIBE},
    {"POST", "/subjects/secret-value", SECRET_SCHEMA, NEEDS_SECRET, ACL_DESCRIBE},
    {"DELETE", "/subjects/secret-value", "", NEEDS_SECRET, ACL_DELETE},
    {"PUT", "/config/secret-value", NO_COMPATIBILITY, NEEDS_SECRET, ACL_ALTER_CONFIGS},
    {"GET", "/config", "", NEEDS_CLUSTER, ACL_DESCRIBE_CONFIGS},
    {"GET", "/mode", "", NEEDS_CLUSTER, ACL_DESCRIBE_CONFIGS},
    {"PUT", "/config", NO_COMPATIBILITY, NEEDS_CLUSTER, ACL_ALTER_CONFIGS},
    {"PUT", "/mode", "{\"mode\":\"READWRITE\"}", NEEDS_CLUSTER, ACL_ALTER_CONFIGS},
    {"DELETE", "/contexts/.absent", "", NEEDS_CLUSTER, ACL_ALTER_CONFIGS},
    {"GET", "/schemas", "", NEEDS_NOTHING, ACL_ALL},
    {"GET", "/schemas?subjectPrefix=:*:", "", NEEDS_NOTHING, ACL_ALL},
    {"GET", "/schemas/ids/1", "", NEEDS_NOTHING, ACL_ALL},
    {"GET", "/schemas/ids/2?format=resolved", "", NEEDS_NOTHING, ACL_ALL},
    {"GET", "/contexts", "", NEEDS_NOTHING, ACL_ALL},
};

/* It is repeated after a 5xx. */
static const struct schema_registry_response *call_registry(struct script_run *run,
                                                            const struct guarded_call *call, bool is_by_eve)
{
    struct schema_registry_request *request = wire_new(&run->arena, schema_registry_request);
    request->method = str_of(call->method);
    request->target = str_of(call->target);
    request->body = (struct bytes){(const uint8_t *)call->body, (int32_t)strlen(call->body)};

    for (;;) {
        const struct schema_registry_response *response =
            is_by_eve ? script_ask_as_eve(run, registry_api, request)
                      : script_ask_leader(run, SCRIPT_TOPIC, registry_api, request);
        if (response->status < 500)
            return response;
        script_retry(run, "the schema registry");
    }
}

static void fill_registry(struct script_run *run)
{
    for (size_t i = 0; i < countof(setup_calls); i++)
        if (call_registry(run, &setup_calls[i], false)->status != OK_STATUS)
            world_fail(run->world, "Y4", "a super user's %s %s is refused", setup_calls[i].method,
                       setup_calls[i].target);
}

/* As in Kafka. */
static bool implies_operation(enum acl_operation granted, enum acl_operation needed)
{
    if (needed == ACL_DESCRIBE &&
        (granted == ACL_READ || granted == ACL_WRITE || granted == ACL_DELETE || granted == ACL_ALTER))
        return true;
    return granted == needed || (needed == ACL_DESCRIBE_CONFIGS && granted == ACL_ALTER_CONFIGS);
}

static void check_call(struct script_run *run, const struct guarded_call *call,
                       const enum acl_operation granted[])
{
    struct world *world = run->world;
    int64_t end = truth_end(world, script_place(run, REGISTRY_TOPIC));
    const struct schema_registry_response *response = call_registry(run, call, true);
    bool is_denied = response->status == DENIED;

    if (call->need != NEEDS_NOTHING && is_denied == implies_operation(granted[call->need], call->operation))
        world_fail(world, "Y4", "Eve has the operation %d, and gets %d for %s %s", granted[call->need],
                   response->status, call->method, call->target);
    if (is_denied && truth_end(world, script_place(run, REGISTRY_TOPIC)) != end)
        world_fail(world, "Y4", "%s %s is denied, and writes a record", call->method, call->target);
    if (!implies_operation(granted[NEEDS_SECRET], ACL_DESCRIBE) &&
        has_text(response->body.data, (size_t)response->body.size, FIELD))
        world_fail(world, "Y4", "%s %s shows Eve a schema that she may not read", call->method, call->target);
}

/* In each round she has one right on the secret topic, one on the cluster, and all on the open topic. */
static void call_with_rights(struct script_run *run)
{
    static const enum acl_operation operations[] = {
        ACL_READ,  ACL_WRITE,    ACL_CREATE,           ACL_DELETE,
        ACL_ALTER, ACL_DESCRIBE, ACL_DESCRIBE_CONFIGS, ACL_ALTER_CONFIGS};
    struct world *world = run->world;
    fill_registry(run);

    for (int round = 0; round < ROUNDS; round++) {
        enum acl_operation granted[NEEDS_CLUSTER + 1] = {0};
        granted[NEEDS_SECRET] = operations[world_draw(world, countof(operations))];
        granted[NEEDS_CLUSTER] = operations[world_draw(world, countof(operations))];
        script_remove_acls(run);
        allow_eve(run, ACL_ALL, "open");
        allow_eve(run, granted[NEEDS_SECRET], "secret");
        allow_eve(run, granted[NEEDS_CLUSTER], NULL);

        for (int i = 0; i < CALLS; i++) {
            size_t index = world_draw(world, countof(setup_calls) + countof(other_calls));
            check_call(run,
                       index < countof(other_calls) ? &other_calls[index]
                                                    : &setup_calls[index - countof(other_calls)],
                       granted);
        }
    }
}

static void plan_guards(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->features |= FEATURE_BIT(WITH_GUARDS);
}

/* ---- a table ---- */

/* The value is an int, alone or in a record, after Confluent's prefix. */
static void produce_with_schema(struct script_run *run, uint8_t id)
{
    const uint8_t value[] = {0, 0, 0, 0, id, 2};
    struct batch_writer batch = {0};
    struct buf bytes = {0};
    batch_add(&batch, &(struct record_data){.timestamp = world_wall_ms(run->world),
                                            .key = {NULL, -1},
                                            .value = {value, sizeof value}});
    batch_finish(&batch, &(struct batch_meta)BATCH_META_NONE, &bytes);

    struct produce_request_partition partition = {
        .records = {.data = bytes.data, .size = (int32_t)bytes.size}};
    struct produce_request_topic topic = {.topic_id = script_place(run, SCRIPT_TOPIC).topic_id,
                                          .partitions = {&partition, 1}};
    struct produce_request request = {
        .transactional_id = STR_NULL, .acks = -1, .timeout_ms = CALL_MS, .topics = {&topic, 1}};
    for (;;) {
        const struct produce_response *response =
            script_ask_leader(run, SCRIPT_TOPIC, (struct script_api){API_PRODUCE, 13}, &request);
        if (!response->topics.items[0].partitions.items[0].error_code)
            break;
        script_retry(run, "a record with a schema");
    }
    buf_free(&batch.records);
    buf_free(&bytes);
}

/* The footer of a Parquet file names its columns. */
static bool table_shows_field(const struct world *world)
{
    const struct named_object *object;
    for (size_t at = 0; map_next(&world->truth->tables->objects, &at, (void *)&object);) {
        const struct buf *bytes = table_store_peek(world, object->key);
        if (bytes && has_text(bytes->data, bytes->size, FIELD))
            return true;
    }
    return false;
}

/* Eve may describe the table's topic, so its columns may come only from subjects that she may read. */
static void copy_with_schema(struct script_run *run)
{
    struct world *world = run->world;
    bool may_read_secret = world_draw(world, 2), may_read_open = world_draw(world, 3);
    bool refers = world_draw(world, 2);
    fill_registry(run);
    allow_eve(run, ACL_READ, SCRIPT_TOPIC);
    if (may_read_secret)
        allow_eve(run, ACL_DESCRIBE, "secret");
    if (may_read_open)
        allow_eve(run, ACL_DESCRIBE, "open");
    run->get_well(world);

    produce_with_schema(run, (uint8_t)(SECRET_ID + refers));
    run->get_well(world);
    bool may_read = may_read_secret && (may_read_open || !refers);
    if (table_shows_field(world) != may_read)
        world_fail(world, "Y4", "a table %s the columns of a schema that its readers may%s read",
                   may_read ? "lacks" : "has", may_read ? "" : " not");
}

static void plan_table(struct plan *plan, struct prng *prng)
{
    plan->features |= FEATURE_BIT(WITH_GUARDS) | FEATURE_BIT(WITH_TABLES);
    plan_add_tables(plan, prng);
    plan->tables.at_creation = true;
    plan->tables.switches = false;
    plan->tables.retention_ms = -1;
}

/* ---- a restore ---- */

#define AUTHORIZER "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
#define OWN_LISTENERS "listeners=PLAINTEXT://n2:9092,OUTSIDE://n2:9094"
#define PROTOCOLS \
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUTSIDE:SASL_PLAINTEXT,EXTRA:PLAINTEXT\n"
#define TLS_LISTENER "listeners=SSL://n2:9093\n"

enum { RESTORED_NODE = 2 };

static const struct protection {
    const char *broker, *config; /* A dynamic one. NULL: the cluster has an ACL instead. */
    const char *weak_file, *equal_file;
} protections[] = {
    {NULL, NULL, "", AUTHORIZER},
    {"2", "ssl.client.auth=required", TLS_LISTENER, TLS_LISTENER "ssl.client.auth=required\n"},
    {"3", "ssl.client.auth=required", TLS_LISTENER, TLS_LISTENER "ssl.client.auth=required\n"},
    {"2", OWN_LISTENERS, PROTOCOLS OWN_LISTENERS ",EXTRA://n2:9095\n", PROTOCOLS OWN_LISTENERS "\n"},
    {"2", OWN_LISTENERS, PROTOCOLS "listeners=PLAINTEXT://0.0.0.0:9092\n", PROTOCOLS OWN_LISTENERS "\n"},
};

static void expect_restore(struct world *world, const char *file, bool is_weaker)
{
    struct config config = {0};
    struct buf why = {0};
    if (config_parse(&config, str_of(file), &why))
        world_fail(world, "V1", "the file of a restore is rejected: %.*s", WHY_ARG(why));

    bool is_planned = backup_plan_restore(world, &config, RESTORED_NODE, &why);
    if (is_planned && is_weaker)
        world_fail(world, "V1", "a restore accepts a file that protects less: %s", file);
    if (!is_planned && !is_weaker)
        world_fail(world, "V1", "a restore refuses a file that protects as much: %.*s", WHY_ARG(why));

    config_free(&config);
    buf_free(&why);
}

static void restore_with_files(struct script_run *run)
{
    struct world *world = run->world;
    const struct protection *protection = &protections[world_draw(world, countof(protections))];
    if (protection->config)
        script_configure(run, RESOURCE_BROKER, protection->broker, protection->config);
    else
        allow_eve(run, ACL_READ, SCRIPT_TOPIC);

    script_write(run, CALL_MS / 5);
    run->get_well(world);
    backup_catch_up(world, run->get_well);
    expect_restore(world, protection->weak_file, true);
    expect_restore(world, protection->equal_file, false);
}

static void plan_restore(struct plan *plan, struct prng *prng)
{
    plan_guards(plan, prng);
    script_plan_backup(plan, prng);
}

const struct script guard_scripts[] = {
    {"registry-rights", call_with_rights, plan_guards, SETTINGS},
    {"table-schema-rights", copy_with_schema, plan_table, SETTINGS},
    {"restore-weaker-file", restore_with_files, plan_restore, NULL},
    {0},
};
