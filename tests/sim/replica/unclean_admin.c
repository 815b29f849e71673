/* unclean_admin.c - creates the topic of unclean.h, and allows its unclean elections; see unclean_client.h.
 */
#include "tests/sim/replica/unclean_client.h"

enum { FORWARDED_ONCE_MS = 200 }; /* A request that takes longer may have been forwarded twice. */

static void send_request(struct unclean_client *self, int32_t node, struct call call, const void *request)
{
    self->admin.is_waiting = true;
    self->admin.asked_ms = client_now(&self->client);

    call.context = self;
    call.timeout_ms = 4 * UNCLEAN_CALL_MS;
    peer_call(client_peer(&self->client, node), &call, request);
}

static void on_created(void *context, enum err err, void *body, struct arena *arena)
{
    struct unclean_client *self = context;
    const struct create_topics_response *response = body;
    int16_t error = err ? KE_NETWORK_EXCEPTION : response->topics.items[0].error_code;
    (void)arena;

    self->admin.is_waiting = false;
    self->admin.has_created = !error || error == KE_TOPIC_ALREADY_EXISTS;
}

static const char *cleanup_policy(const struct plan *plan)
{
    if (!plan->compact)
        return "delete";
    return plan->trim ? "compact,delete" : "compact";
}

static void create(struct unclean_client *self, struct arena *arena)
{
    const struct plan *plan = &self->truth->world->plan;
    self->truth->may_be_enabled = self->admin.policy == UNCLEAN_ALWAYS;
    struct create_topics_request_config configs[] = {
        {STR("unclean.leader.election.enable"), str_of(self->truth->may_be_enabled ? "true" : "false")},
        {STR("min.insync.replicas"), arena_printf(arena, "%d", self->truth->min_isr)},
        {STR("segment.bytes"), arena_printf(arena, "%lld", (long long)plan->segment_bytes)},
        {STR("index.interval.bytes"), arena_printf(arena, "%lld", (long long)plan->index_bytes)},
        {STR("cleanup.policy"), str_of(cleanup_policy(plan))},
        {STR("remote.storage.enable"), STR("true")},
    };

    struct create_topics_request *request = wire_new(arena, create_topics_request);
    wire_array(arena, &request->topics, create_topics_request_topic, 1);
    struct create_topics_request_topic *topic = &request->topics.items[0];
    topic->name = STR(UNCLEAN_TOPIC);
    topic->num_partitions = 1;
    topic->replication_factor = (int16_t)self->truth->replica_count;
    topic->configs.items = configs;
    topic->configs.count = (int32_t)countof(configs) - !plan->tier.is_tiered;

    send_request(self, client_any_node(&self->client),
                 (struct call){.on_reply = on_created, .key = API_CREATE_TOPICS, .version = 7}, request);
}

/* ---- allowing an election ---- */

static void note_response(struct unclean_client *self, bool has_failed)
{
    self->admin.is_waiting = false;
    self->admin.is_in_doubt |= has_failed || self->truth->world->truth->metadata.unseen ||
                               client_now(&self->client) - self->admin.asked_ms > FORWARDED_ONCE_MS;
}

static void on_configured(void *context, enum err err, void *body, struct arena *arena)
{
    struct unclean_client *self = context;
    const struct incremental_alter_configs_response *response = body;
    (void)arena;

    note_response(self, err || response->responses.items[0].error_code);
    self->truth->may_be_enabled = self->admin.has_enabled || self->admin.is_in_doubt;
}

static void configure(struct unclean_client *self, bool enables, struct arena *arena)
{
    struct incremental_alter_configs_request *request = wire_new(arena, incremental_alter_configs_request);
    wire_array(arena, &request->resources, incremental_alter_configs_request_resource, 1);
    struct incremental_alter_configs_request_resource *resource = &request->resources.items[0];
    resource->resource_type = RESOURCE_TOPIC;
    resource->resource_name = STR(UNCLEAN_TOPIC);
    wire_array(arena, &resource->configs, incremental_alter_configs_request_config, 1);
    resource->configs.items[0].name = STR("unclean.leader.election.enable");
    resource->configs.items[0].value = str_of(enables ? "true" : "false");

    self->admin.has_enabled = enables;
    self->truth->may_be_enabled |= enables;
    send_request(self, client_any_node(&self->client),
                 (struct call){.on_reply = on_configured, .key = API_INCREMENTAL_ALTER_CONFIGS, .version = 1},
                 request);
}

static void on_elected(void *context, enum err err, void *body, struct arena *arena)
{
    struct unclean_client *self = context;
    const struct elect_leaders_response *response = body;
    (void)arena;

    note_response(self, err || response->error_code);
    self->truth->may_be_asked = self->admin.is_in_doubt;
}

static void elect(struct unclean_client *self, struct arena *arena)
{
    int32_t index = 0;
    struct elect_leaders_request *request = wire_new(arena, elect_leaders_request);
    request->election_type = 1;
    wire_array(arena, &request->topic_partitions, elect_leaders_request_topic_partition, 1);
    request->topic_partitions.items[0].topic = STR(UNCLEAN_TOPIC);
    request->topic_partitions.items[0].partitions.items = &index;
    request->topic_partitions.items[0].partitions.count = 1;

    self->truth->may_be_asked = true;
    send_request(self, client_any_node(&self->client),
                 (struct call){.on_reply = on_elected, .key = API_ELECT_LEADERS, .version = 2}, request);
}

/* ---- the seed's other features ---- */

/* The checkers accept the replicas and the start offset with or without the change. */
static void on_changed(void *context, enum err err, void *body, struct arena *arena)
{
    (void)err, (void)body, (void)arena;
    ((struct unclean_client *)context)->admin.is_waiting = false;
}

static void reassign(struct unclean_client *self, struct arena *arena)
{
    struct world *world = self->truth->world;
    int32_t replicas[REPLICAS_MAX], first = (int32_t)world_draw(world, (uint64_t)world->plan.brokers);
    for (int32_t i = 0; i < self->truth->replica_count; i++)
        replicas[i] = world->plan.nodes - (first + i) % world->plan.brokers;

    struct alter_partition_reassignments_request *request =
        wire_new(arena, alter_partition_reassignments_request);
    wire_array(arena, &request->topics, alter_partition_reassignments_request_topic, 1);
    struct alter_partition_reassignments_request_topic *topic = &request->topics.items[0];
    topic->name = STR(UNCLEAN_TOPIC);
    wire_array(arena, &topic->partitions, alter_partition_reassignments_request_partition, 1);
    topic->partitions.items[0].replicas.items = replicas;
    topic->partitions.items[0].replicas.count = self->truth->replica_count;

    send_request(self, self->leader,
                 (struct call){.on_reply = on_changed, .key = API_ALTER_PARTITION_REASSIGNMENTS}, request);
}

static void delete_records(struct unclean_client *self, struct arena *arena)
{
    int64_t offset = self->consumer.position - world_between(self->truth->world, 0, 20);
    struct delete_records_request *request = wire_new(arena, delete_records_request);
    request->timeout_ms = UNCLEAN_CALL_MS / 10;
    wire_array(arena, &request->topics, delete_records_request_topic, 1);
    request->topics.items[0].name = STR(UNCLEAN_TOPIC);
    wire_array(arena, &request->topics.items[0].partitions, delete_records_request_partition, 1);
    request->topics.items[0].partitions.items[0].offset = offset > 0 ? offset : 0;

    send_request(self, self->leader,
                 (struct call){.on_reply = on_changed, .key = API_DELETE_RECORDS, .version = 2}, request);
}

void unclean_administer(struct unclean_client *self, struct arena *arena)
{
    struct world *world = self->truth->world;
    const struct unclean_admin *admin = &self->admin;
    bool intervenes = self->leader < 0 && world_chance(world, 200);
    bool may_change = self->leader > 0 && !world->quiet;

    if (!admin->has_created)
        create(self, arena);
    else if (intervenes && admin->policy == UNCLEAN_BY_REQUEST)
        elect(self, arena);
    else if (intervenes && admin->policy == UNCLEAN_BY_CONFIG)
        configure(self, true, arena);
    else if (may_change && admin->has_enabled)
        configure(self, false, arena);
    else if (may_change && plan_has(&world->plan, WITH_REASSIGNMENT) && world_chance(world, 10))
        reassign(self, arena);
    else if (may_change && plan_has(&world->plan, WITH_DELETE_RECORDS) && world_chance(world, 30))
        delete_records(self, arena);
}
