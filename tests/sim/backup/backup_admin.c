/* backup_admin.c - the admin client switches the backup on and off; see backup.h. */
#include "tests/sim/backup/backup.h"
#include "tests/sim/client.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/tier/tier.h"

enum { CALL_MS = 8000, CHANGE_US = 10000000, RETRY_US = 1000000 };
enum { CONFIG_SET, CONFIG_DELETE };

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    const struct incremental_alter_configs_response *response = body;
    (void)arena;
    if (err || response->responses.items[0].error_code != KE_INVALID_CONFIG)
        return;

    struct str message = response->responses.items[0].error_message;
    if (!client_awaits_nodes(message))
        world_fail(context, "A1", "the backup cannot be switched: %.*s", STR_ARG(message));
}

void backup_admin_switch(struct world *world, const char *topic, const char *value)
{
    struct client *client = client_admin(world);
    struct incremental_alter_configs_request_config config = {
        STR(BACKUP_ENABLE), value ? CONFIG_SET : CONFIG_DELETE, str_of(value)};
    struct incremental_alter_configs_request_resource resource = {.resource_type = topic ? RESOURCE_TOPIC
                                                                                         : RESOURCE_BROKER,
                                                                  .resource_name = str_of(topic ? topic : ""),
                                                                  .configs = {&config, 1}};
    if (!client)
        return;

    world_say(world, "admin: " BACKUP_ENABLE "=%s for %s", value ? value : "(none)", topic ? topic : "all");
    peer_call(client_peer(client, client_any_node(client)),
              &(struct call){on_response, world, API_INCREMENTAL_ALTER_CONFIGS, 1, CALL_MS},
              &(struct incremental_alter_configs_request){.resources = {&resource, 1}});
    process_wake(&client->process, 1);
}

static void switch_any(struct backup_truth *self, bool is_enabled)
{
    static const char *const values[] = {"true", "false", NULL};
    struct world *world = self->world;
    const char *topic = plan_topic((int)prng_below(&self->prng, (uint64_t)world->plan.topics));

    if (prng_below(&self->prng, 2))
        backup_admin_switch(world, NULL, is_enabled ? "false" : "true");
    else
        backup_admin_switch(world, topic, values[prng_below(&self->prng, countof(values))]);
}

/* After the faults the backup is on for the cluster, and topics keep their own configs. */
static void on_change(struct timer *timer)
{
    struct backup_truth *self = container_of(timer, struct backup_truth, change);
    struct world *world = self->world;
    bool is_enabled =
        image_config(brokers_image(world), RESOURCE_BACKUP, STR(""), BACKUP_KEY_DEFAULT) != NULL;

    if (world->plan.backup.switches && !world->mended)
        switch_any(self, is_enabled);
    else if (!is_enabled)
        backup_admin_switch(world, NULL, "true");

    int64_t pause_us = world->mended ? RETRY_US : 1 + (int64_t)prng_below(&self->prng, CHANGE_US);
    timer_set(&world->events, timer, world->now_us + pause_us);
}

void backup_admin_begin(struct world *world)
{
    struct backup_truth *self = world->truth->backup;
    self->change.fire = on_change;
    if (world->plan.backup.switches || world->plan.backup.start == BACKUP_BY_CLIENT)
        timer_set(&world->events, &self->change, 1 + (int64_t)prng_below(&self->prng, CHANGE_US));
}
