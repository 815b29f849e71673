/* table_admin.c - the admin client switches tables on and off, and drops them; see table.h. */
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/settings.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/table/table.h"

enum { CALL_MS = 8000, CHANGE_US = 3000000, CONFIG_SET = 0, US_PER_MS = 1000 };
enum { SWITCHED_ONE_IN = 4, COPIED_ONE_IN = 20 };

int64_t real_setting(const struct settings *settings, struct str topic,
                     const char *name) __asm__("__real_topic_setting_int");
int64_t wrapped_setting(const struct settings *settings, struct str topic,
                        const char *name) __asm__("__wrap_topic_setting_int");

int64_t wrapped_setting(const struct settings *settings, struct str topic, const char *name)
{
    int64_t value = real_setting(settings, topic, name);
    return value > 0 && strcmp(name, TABLE_RETENTION) == 0 ? value / US_PER_MS : value;
}

enum { CONFIGS_MAX = 5 };

struct table_configs {
    struct create_topics_request_config items[CONFIGS_MAX];
    int32_t count;
};

static void add_config(struct table_configs *configs, const char *name, struct str value)
{
    configs->items[configs->count++] = (struct create_topics_request_config){str_of(name), value};
}

static struct table_configs configs_of(const struct plan *plan, const char *topic, const char *enable,
                                       struct arena *arena)
{
    const struct table_plan *tables = &plan->tables;
    bool has_upserts = plan_has(plan, WITH_UPSERTS) && plan_has_topic(topic);
    bool keeps_rows = has_upserts || tables->retention_ms < 0;
    struct table_configs configs = {0};

    add_config(&configs, TABLE_ENABLE, str_of(enable));
    add_config(&configs, TABLE_SNAPSHOT_RETENTION, arena_printf(arena, "%d", tables->snapshot_ms));
    add_config(&configs, TABLE_RETENTION,
               arena_printf(arena, "%d", keeps_rows ? -1 : tables->retention_ms * US_PER_MS));

    if (has_upserts)
        add_config(&configs, TABLE_UPSERT, STR("true"));
    if (has_upserts && tables->erasure_ms)
        add_config(&configs, "max.compaction.lag.ms", arena_printf(arena, "%d", tables->erasure_ms));
    return configs;
}

void table_admin_add_configs(const struct plan *plan, struct arena *arena,
                             struct create_topics_request_topic *topic)
{
    if (!plan->tables.at_creation)
        return;

    const struct table_configs configs = configs_of(plan, topic->name.data, "true", arena);
    for (int32_t i = 0; i < configs.count; i++)
        *state_add(arena, &topic->configs) = configs.items[i];
}

/* ---- requests ---- */

void table_admin_send(struct world *world, const struct call *call, const void *request)
{
    struct table_truth *self = world->truth->tables;
    struct client *client = client_admin(self->world);
    const struct plan *plan = &self->world->plan;
    int32_t node = plan->nodes - (int32_t)prng_below(&self->prng, (uint64_t)plan->brokers);

    peer_call(client_peer(client, node), call, request);
    process_wake(&client->process, 1);
}

static void on_switched(void *context, enum err err, void *body, struct arena *arena)
{
    const struct incremental_alter_configs_response *response = body;
    (void)arena;
    if (err || response->responses.items[0].error_code != KE_INVALID_CONFIG)
        return;

    struct str message = response->responses.items[0].error_message;
    if (!client_awaits_nodes(message))
        world_fail(context, "A1", "a table cannot be switched: %.*s", STR_ARG(message));
}

void table_admin_switch(struct table_truth *self, const char *topic, const char *value)
{
    struct arena arena = {0};
    const struct table_configs configs = configs_of(&self->world->plan, topic, value, &arena);
    struct incremental_alter_configs_request_config changes[CONFIGS_MAX];
    for (int32_t i = 0; i < configs.count; i++)
        changes[i] = (struct incremental_alter_configs_request_config){configs.items[i].name, CONFIG_SET,
                                                                       configs.items[i].value};

    struct incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_TOPIC, .resource_name = str_of(topic), .configs = {changes, configs.count}};
    world_say(self->world, "admin: " TABLE_ENABLE "=%s for %s", value, topic);
    table_admin_send(self->world,
                     &(struct call){on_switched, self->world, API_INCREMENTAL_ALTER_CONFIGS, 1, CALL_MS},
                     &(struct incremental_alter_configs_request){.resources = {&resource, 1}});
    arena_free(&arena);
}

/* The controller refuses to drop a table that is in use, so any error may have a cause. */
static void on_dropped(void *context, enum err err, void *body, struct arena *arena)
{
    const struct drop_table_response *response = body;
    (void)arena;
    if (!err)
        world_say(context, "admin: drop a table: %s", kafka_error_name(response->error_code));
}

void table_admin_drop(struct table_truth *self, const struct table_record *record)
{
    const struct drop_table_request request = {.name = table_name_of(brokers_image(self->world), record),
                                               .table_id = record->id};
    table_admin_send(self->world, &(struct call){on_dropped, self->world, API_DROP_TABLE, 0, CALL_MS},
                     &request);
}

static void drop_some(struct table_truth *self)
{
    const struct image *image = brokers_image(self->world);
    struct table_record record;

    for (size_t at = 0; image_next_table(image, &at, &record);)
        if (table_status_of(image, &record) != TABLE_ACTIVE && prng_below(&self->prng, 2))
            table_admin_drop(self, &record);
}

/* ---- what to do next ---- */

static void review_topic(struct table_truth *self, const char *topic, bool switches)
{
    const struct image *image = brokers_image(self->world);
    bool awaits_level = plan_has(&self->world->plan, WITH_TABLE_SCHEMAS) &&
                        image_feature(image, CAIRN_FEATURE) < CAIRN_JOURNAL;
    if (!image_topic(image, str_of(topic)) || awaits_level)
        return;

    if (!topic_wants_table(image, str_of(topic)))
        table_admin_switch(self, topic, "true");
    else if (switches && prng_below(&self->prng, SWITCHED_ONE_IN) == 0)
        table_admin_switch(self, topic, "false");
}

/* After the faults every topic has its table. */
static void on_change(struct timer *timer)
{
    struct table_truth *self = container_of(timer, struct table_truth, change);
    struct world *world = self->world;
    bool switches = world->plan.tables.switches && !world->mended;
    timer_set(&world->events, timer, world->now_us + 1 + (int64_t)prng_below(&self->prng, CHANGE_US));
    if (!client_admin(world))
        return;

    if (switches)
        drop_some(self);
    if (switches && !plan_has(&world->plan, WITH_ORDINARY) && prng_below(&self->prng, COPIED_ONE_IN) == 0)
        table_claim_as_other_copy(world);
    for (int i = 0; i < world->plan.topics; i++)
        review_topic(self, plan_topic(i), switches);
    for (int i = 0; world->source && i < world->source->topic_count; i++)
        review_topic(self, world->source->topics[i].name, switches);
    review_topic(self, UNCLEAN_TOPIC, switches);
}

void table_admin_begin(struct world *world)
{
    struct table_truth *self = world->truth->tables;
    self->prng.state = ~world->plan.tables.seed;
    self->change.fire = on_change;
    timer_set(&world->events, &self->change, 1 + (int64_t)prng_below(&self->prng, CHANGE_US));
}
