/* schemas.c - registries that miss or lose records of _schemas; see script.h. */
#include "tests/sim/script/script.h"

#include "broker/base/metadata/registry_topic.h"

#define SETTINGS "schema.registry.listeners=http://0.0.0.0:8081\n"

enum { OK_STATUS = 200, NOT_FOUND = 404, AWAY_MS = 2500, FILLERS = 20 };

static struct script_call *send_call(struct script_run *run, const struct machine *to,
                                     struct schema_registry_request wanted)
{
    struct schema_registry_request *request = wire_new(&run->arena, schema_registry_request);
    request->method = wanted.method;
    request->target = wanted.target;
    request->body = wanted.body;
    return script_send(run, to->number, (struct script_api){API_SCHEMA_REGISTRY, 0}, request);
}

/* It is repeated after a 5xx. Returns the status. */
static int ask(struct script_run *run, const struct machine *to, struct schema_registry_request wanted)
{
    for (;;) {
        const struct schema_registry_response *response = script_await(send_call(run, to, wanted));
        if (response && response->status < 500)
            return response->status;
        script_retry(run, "the schema registry");
    }
}

static struct schema_registry_request registration(struct script_run *run, int number)
{
    struct str body = arena_printf(
        &run->arena, "{\"schema\":\"{\\\"type\\\":\\\"fixed\\\",\\\"name\\\":\\\"f\\\",\\\"size\\\":%d}\"}",
        number + 1);
    return (struct schema_registry_request){.method = STR("POST"),
                                            .target =
                                                arena_printf(&run->arena, "/subjects/s%d/versions", number),
                                            .body = {(const uint8_t *)body.data, body.size}};
}

static void add_subject(struct script_run *run, const struct machine *to, int number)
{
    if (ask(run, to, registration(run, number)) != OK_STATUS)
        world_fail(run->world, "Y4", "%s refuses a schema in a new subject", to->host);
}

static struct schema_registry_request deletion(bool is_permanent)
{
    return (struct schema_registry_request){
        .method = STR("DELETE"),
        .target = str_of(is_permanent ? "/subjects/s0?permanent=true" : "/subjects/s0")};
}

static void expect_everywhere(struct script_run *run, int number, int expected)
{
    struct world *world = run->world;
    struct schema_registry_request request = {
        .method = STR("GET"), .target = arena_printf(&run->arena, "/subjects/s%d/versions", number)};

    for (int i = SCRIPT_CONTROLLER + 1; i <= world->plan.nodes; i++) {
        int status = ask(run, &world->machines[i], request);
        if (status != expected)
            world_fail(world, "Y3", "n%d answers with %d about subject s%d, and not with %d", i, status,
                       number, expected);
    }
}

static struct machine *begin(struct script_run *run)
{
    add_subject(run, script_leader(run, SCRIPT_TOPIC), 0);
    expect_everywhere(run, 0, OK_STATUS);
    return script_leader(run, REGISTRY_TOPIC);
}

/* ---- the scripts ---- */

/* Another registry deletes the schema with the highest id. The next change begins with a batch that keeps it.
 */
static void write_foreign_tombstone(struct script_run *run)
{
    static const char key[] = "{\"keytype\":\"SCHEMA\",\"subject\":\"s1\",\"version\":1,\"magic\":1}";
    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){.timestamp = world_wall_ms(run->world),
                                             .key = {(const uint8_t *)key, sizeof key - 1},
                                             .value = {NULL, -1}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);

    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR(REGISTRY_TOPIC), .partitions = {&partition, 1}};
    script_configure(run, RESOURCE_TOPIC, REGISTRY_TOPIC, REGISTRY_MANAGED "=false");
    script_ask_leader(run, REGISTRY_TOPIC, (struct script_api){API_PRODUCE, 9},
                      &(struct produce_request){STR_NULL, -1, AWAY_MS, {&topic, 1}});
    script_configure(run, RESOURCE_TOPIC, REGISTRY_TOPIC, REGISTRY_MANAGED "=true");

    buf_free(&batch);
    buf_free(&writer.records);
}

/* The leader reads its first batch back only when its ISR is too small for the second, and is then replaced.
 */
static void depose_during_deletion(struct script_run *run)
{
    struct world *world = run->world;
    struct machine *leader = begin(run);
    add_subject(run, leader, 1);
    write_foreign_tombstone(run);

    leader->slow_us = 200000;
    struct script_call *call = send_call(run, leader, deletion(false));
    script_pause(run, 100);
    script_fail_reads(run, REGISTRY_TOPIC);
    script_pause(run, 400);

    for (int i = SCRIPT_CONTROLLER + 1; i <= world->plan.nodes; i++)
        if (i != leader->number)
            script_isolate(&world->machines[i]);
    while (script_partition(run, REGISTRY_TOPIC)->isr.count > 1)
        script_retry(run, "the ISR to shrink");
    script_pause(run, 500);

    script_mend(run);
    script_desert(run, REGISTRY_TOPIC);
    script_pause(run, 500);
    leader->paused_until_us = world->now_us + AWAY_MS * (int64_t)1000;
    script_mend(run);

    const struct schema_registry_response *response = script_await(call);
    if (!response || response->status != OK_STATUS)
        ask(run, leader, deletion(false));
    expect_everywhere(run, 0, NOT_FOUND);
}

static void compact_while_away(struct script_run *run)
{
    struct machine *leader = begin(run);
    script_configure(run, RESOURCE_TOPIC, REGISTRY_TOPIC, "segment.bytes=2000");
    script_isolate(script_follower(run, REGISTRY_TOPIC));

    add_subject(run, leader, 1);
    ask(run, leader, deletion(false));
    ask(run, leader, deletion(true));
    for (int i = 2; i <= FILLERS; i++)
        add_subject(run, leader, i);
    script_pause(run, AWAY_MS);

    script_mend(run);
    expect_everywhere(run, 0, NOT_FOUND);
    expect_everywhere(run, FILLERS, OK_STATUS);
}

static void plan_short_tombstones(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->compact = true;
    plan->keys = 10;
    plan->cleaner_ms = plan->delete_retention_ms = 200;
}

static void plan_loss(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->lossy_topic = REGISTRY_TOPIC;
}

/* All brokers have to forget the subject that the election loses. */
static void elect_unclean(struct script_run *run)
{
    struct world *world = run->world;
    struct machine *leader = begin(run), *outdated = script_follower(run, REGISTRY_TOPIC);
    script_isolate(outdated);
    add_subject(run, leader, 1);
    script_configure(run, RESOURCE_TOPIC, REGISTRY_TOPIC, REGISTRY_MANAGED "=false");

    script_mend(run);
    for (int i = SCRIPT_CONTROLLER + 1; i <= world->plan.nodes; i++)
        if (i != outdated->number)
            script_isolate(&world->machines[i]);

    int32_t index = 0;
    struct elect_leaders_request_topic_partition partition = {STR(REGISTRY_TOPIC), {&index, 1}};
    while (script_partition(run, REGISTRY_TOPIC)->leader != outdated->number) {
        script_ask(run, outdated->number, (struct script_api){API_ELECT_LEADERS, 2},
                   &(struct elect_leaders_request){1, {&partition, 1}, AWAY_MS});
        script_retry(run, "an unclean election");
    }

    script_mend(run);
    script_configure(run, RESOURCE_TOPIC, REGISTRY_TOPIC, REGISTRY_MANAGED "=true");
    script_pause(run, AWAY_MS);
    add_subject(run, outdated, 2);
    expect_everywhere(run, 2, OK_STATUS);
    expect_everywhere(run, 1, NOT_FOUND);
    expect_everywhere(run, 0, OK_STATUS);
}

/* The topic is taken over from another registry, whose first records are deleted. */
static void begin_after_zero(struct script_run *run)
{
    struct machine *leader = begin(run);
    script_configure(run, RESOURCE_TOPIC, REGISTRY_TOPIC, REGISTRY_MANAGED "=false");
    script_configure(run, RESOURCE_TOPIC, REGISTRY_TOPIC, "cleanup.policy=delete");
    script_delete_first(run, REGISTRY_TOPIC);
    script_configure(run, RESOURCE_TOPIC, REGISTRY_TOPIC, "cleanup.policy=compact");
    script_configure(run, RESOURCE_TOPIC, REGISTRY_TOPIC, REGISTRY_MANAGED "=true");

    add_subject(run, leader, 1);
    process_kill(script_follower(run, REGISTRY_TOPIC));
    expect_everywhere(run, 1, OK_STATUS);
}

/* The files ask for more replicas than there are brokers. */
static void fail_creation(struct script_run *run)
{
    const struct schema_registry_response *response =
        script_await(send_call(run, script_leader(run, SCRIPT_TOPIC), registration(run, 0)));

    if (!response || response->status < 500 || script_partition(run, REGISTRY_TOPIC))
        world_fail(run->world, "Y4", "a registry that cannot create its topic does not answer with a 5xx");
}

const struct script schema_scripts[] = {
    {"schemas-not-created", fail_creation, NULL, SETTINGS "offsets.topic.replication.factor=4\n"},
    {"schema-deletion-deposed", depose_during_deletion, NULL, SETTINGS},
    {"schemas-compacted", compact_while_away, plan_short_tombstones, SETTINGS},
    {"schemas-truncated", elect_unclean, plan_loss, SETTINGS},
    {"schemas-start-deleted", begin_after_zero, NULL, SETTINGS},
    {0},
};
