/*
 * controller_acks.c - the acknowledgements of the controller (K8); see node_acks.h.
 *
 *   K8  a successful AlterPartition, AllocateProducerIds, registration, tier or mirror update, or forwarded
 *       change of topics, configs, assignments or leaders is committed; no producer id is given out twice
 */
#include "broker/base/net/header.h"
#include "tests/sim/api/node_acks.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/facts.h"
#include "tests/sim/replica/proposals.h"

#define PARTITION_STATE "partition %s-%d: leader %d, leader epoch %d, partition epoch %d, ISR %llx"
#define PARTITION "partition %.*s-%d"
#define TARGET "target replicas %llx"
#define PREFERRED "led by its preferred replica"
#define LED "has a leader"
#define PRESENT "present"
#define TOPIC "topic %s"
#define BROKER "broker %d: epoch %lld, incarnation %s"
#define PRODUCER_IDS "producer ids: allocated up to %lld"
#define CONFIG "config %d %.*s %.*s"
#define VALUE "is %.*s"

enum { CONFIG_SET = 0, CONFIG_DELETE = 1, ELECTION_PREFERRED = 0 };

static unsigned long long bits_of(const int32_t *ids, int32_t count)
{
    unsigned long long bits = 0;
    for (int32_t i = 0; i < count; i++)
        bits |= 1ULL << (ids[i] & 63);
    return bits;
}

/* ---- what is committed ---- */

static void note_partition(struct world *world, int32_t leader, const struct meta_partition *state)
{
    char id[UUID_TEXT];
    facts_add_event(world, PARTITION_STATE, uuid_print(state->topic_id, id), state->index, state->leader,
                    state->leader_epoch, state->partition_epoch, bits_of(state->isr.ids, state->isr.count));

    const struct topic *topic = image_topic_by_id(brokers_image(world), state->topic_id);
    if (!topic)
        return;

    facts_replace(world, leader, PARTITION, STR_ARG(str_of(topic->name)), state->index);
    facts_add(world, PRESENT);
    facts_add(world, TARGET,
              bits_of(state->replicas.ids, state->replicas.count) &
                  ~bits_of(state->removing.ids, state->removing.count));
    if (state->leader >= 0)
        facts_add(world, LED);
    if (state->leader == state->replicas.ids[0])
        facts_add(world, PREFERRED);
}

static void note_config(struct world *world, int32_t leader, int32_t type, struct str name, struct str key,
                        struct str value)
{
    facts_replace(world, leader, CONFIG, type, STR_ARG(name), STR_ARG(key));
    facts_add(world, "%s", value.size < 0 ? FACT_ABSENT : PRESENT);
    if (value.size >= 0)
        facts_add(world, VALUE, STR_ARG(value));
}

/* A topic's configs go with it, or to its new name, without records of their own. */
static void move_configs(struct world *world, int32_t leader, const struct meta_record *record)
{
    const struct image *image = brokers_image(world);
    struct str name = str_of(image_topic_by_id(image, record->topic.id)->name), key;
    const struct config_set *set = image_config_set(image, RESOURCE_TOPIC, name);
    const char *value;

    for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);) {
        note_config(world, leader, RESOURCE_TOPIC, name, key, STR_NULL);
        if (record->type == META_TOPIC_RENAMED)
            note_config(world, leader, RESOURCE_TOPIC, record->topic.name, key, str_of(value));
    }
}

void controller_acks_note_configs(struct world *world, int32_t epoch, const struct meta_record *record)
{
    int32_t leader = node_acks_leader(&world->truth->metadata, epoch);

    if (record->type == META_CONFIG)
        note_config(world, leader, record->config.type, record->config.name, record->config.key,
                    record->config.value);
    else if (record->type == META_TOPIC_RENAMED || record->type == META_TOPIC_GONE)
        move_configs(world, leader, record);
}

void controller_acks_note(struct world *world, int32_t leader, const struct record *record,
                          struct arena *arena)
{
    char id[UUID_TEXT];
    struct meta_record change;
    enum err err = meta_decode(record->value.data, (size_t)record->value.size, arena, &change);
    verify(!err);

    switch (change.type) {
    case META_PARTITION: note_partition(world, leader, &change.partition); break;
    case META_PRODUCER_IDS: facts_add_event(world, PRODUCER_IDS, (long long)change.next_producer_id); break;
    case META_BROKER:
        facts_add_event(world, BROKER, change.broker.id, (long long)change.broker.epoch,
                        uuid_print(change.broker.incarnation, id));
        break;
    case META_TOPIC: facts_add_event(world, TOPIC ": created", uuid_print(change.topic.id, id)); break;
    case META_TOPIC_RENAMED:
    case META_TOPIC_GONE: facts_add_event(world, TOPIC ": deleted", uuid_print(change.topic.id, id)); break;
    default: break;
    }
}

static void claim(const struct seen_call *call, struct str text)
{
    facts_check(call, (struct fact_claim){.invariant = "K8", .topic = STR(METADATA_TOPIC), .text = text});
}

static void claim_at_any_time(const struct seen_call *call, struct str text)
{
    facts_check(call,
                (struct fact_claim){
                    .invariant = "K8", .topic = STR(METADATA_TOPIC), .text = text, .at_any_time = true});
}

/* ---- requests of nodes ---- */

static void check_isr(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct alter_partition_response *response = body;
    char id[UUID_TEXT];
    proposals_on_response(call->world, call->request, response);

    for (int32_t t = 0; !response->error_code && t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct alter_partition_response_partition *state =
                &response->topics.items[t].partitions.items[p];
            struct str text =
                arena_printf(arena, PARTITION_STATE, uuid_print(response->topics.items[t].topic_id, id),
                             state->partition_index, state->leader_id, state->leader_epoch,
                             state->partition_epoch, bits_of(state->isr.items, state->isr.count));
            if (!state->error_code)
                claim_at_any_time(call, text);
        }
}

static void check_producer_ids(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct allocate_producer_ids_response *response = body;
    if (response->error_code)
        return;

    long long start = response->producer_id_start;
    claim(call, arena_printf(arena, PRODUCER_IDS, start + response->producer_id_len));

    struct str given = arena_printf(arena, "producer ids: a broker has the block at %lld", start);
    if (facts_were_ever_true(call->world, given))
        world_fail(call->world, "K8", "n%d gets the producer ids from %lld, which were given out before",
                   call->from, start);
    facts_add_event(call->world, "%s", given.data);
}

static void check_broker(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct broker_registration_request *request = call->request;
    const struct broker_registration_response *response = body;
    char id[UUID_TEXT];
    if (!response->error_code)
        claim_at_any_time(call,
                          arena_printf(arena, BROKER, request->broker_id, (long long)response->broker_epoch,
                                       uuid_print(request->incarnation_id, id)));
}

static void check_controller(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct controller_registration_request *request = call->request;
    const struct controller_registration_response *response = body;
    struct str key = arena_printf(arena, "%d", request->controller_id), name = STR("listeners");
    if (!response->error_code)
        claim(call,
              arena_printf(arena, CONFIG ": " PRESENT, RESOURCE_CONTROLLER, STR_ARG(name), STR_ARG(key)));
}

/* These responses promise only an offset. The broker reads the outcome from the metadata before it. */
static void check_offset(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct history *metadata = &call->world->truth->metadata;
    int64_t offset;
    (void)arena;

    if (call->key == API_UPDATE_TIER)
        offset = ((const struct update_tier_response *)body)->metadata_end_offset;
    else if (call->key == API_UPDATE_MIRROR)
        offset = ((const struct update_mirror_response *)body)->metadata_offset;
    else
        offset = ((const struct alter_mirror_response *)body)->metadata_offset;

    if (offset > metadata->end &&
        !excused(metadata->unseen, "K8: a leader may have committed unseen metadata"))
        world_fail(call->world, "K8",
                   "the %s response to n%d names metadata up to %lld, and %lld is committed",
                   wire_apis[call->key].name, call->from, (long long)offset, (long long)metadata->end);
}

/* ---- forwarded requests ---- */

static void check_created(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct create_topics_request *request = call->request;
    const struct create_topics_response *response = body;
    char id[UUID_TEXT];
    for (int32_t t = 0; !request->validate_only && t < response->topics.count; t++) {
        const struct create_topics_response_topic *topic = &response->topics.items[t];
        if (topic->error_code)
            continue;

        int32_t last = topic->num_partitions > 0 ? topic->num_partitions - 1 : 0;
        claim(call, arena_printf(arena, PARTITION ": " PRESENT, STR_ARG(topic->name), last));
        if (!uuid_is_zero(topic->topic_id))
            claim(call, arena_printf(arena, TOPIC ": created", uuid_print(topic->topic_id, id)));
    }
}

static void check_deleted(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct delete_topics_response *response = body;
    char id[UUID_TEXT];
    for (int32_t t = 0; t < response->responses.count; t++)
        if (!response->responses.items[t].error_code)
            claim(call, arena_printf(arena, TOPIC ": deleted",
                                     uuid_print(response->responses.items[t].topic_id, id)));
}

static void check_grown(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct create_partitions_request *request = call->request;
    const struct create_partitions_response *response = body;
    for (int32_t t = 0; !request->validate_only && t < response->results.count; t++)
        if (!response->results.items[t].error_code)
            claim(call, arena_printf(arena, PARTITION ": " PRESENT, STR_ARG(request->topics.items[t].name),
                                     request->topics.items[t].count - 1));
}

static void check_configs(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct incremental_alter_configs_request *request = call->request;
    const struct incremental_alter_configs_response *response = body;
    for (int32_t r = 0; !request->validate_only && r < response->responses.count; r++) {
        const struct incremental_alter_configs_request_resource *resource = &request->resources.items[r];
        for (int32_t c = 0; !response->responses.items[r].error_code && c < resource->configs.count; c++) {
            const struct incremental_alter_configs_request_config *config = &resource->configs.items[c];
            struct str subject = arena_printf(arena, CONFIG, resource->resource_type,
                                              STR_ARG(resource->resource_name), STR_ARG(config->name));

            if (config->config_operation == CONFIG_SET)
                claim(call, arena_printf(arena, "%s: " VALUE, subject.data, STR_ARG(config->value)));
            else if (config->config_operation == CONFIG_DELETE)
                claim(call, arena_printf(arena, "%s: " FACT_ABSENT, subject.data));
        }
    }
}

static void check_reassigned(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct alter_partition_reassignments_request *request = call->request;
    const struct alter_partition_reassignments_response *response = body;
    for (int32_t t = 0; !response->error_code && t < response->responses.count; t++)
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++) {
            const struct alter_partition_reassignments_request_partition *sent =
                &request->topics.items[t].partitions.items[p];
            if (!response->responses.items[t].partitions.items[p].error_code && sent->replicas.count > 0)
                claim(call, arena_printf(arena, PARTITION ": " TARGET, STR_ARG(request->topics.items[t].name),
                                         sent->partition_index,
                                         bits_of(sent->replicas.items, sent->replicas.count)));
        }
}

static void check_elected(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct elect_leaders_request *request = call->request;
    const struct elect_leaders_response *response = body;
    const char *outcome = request->election_type == ELECTION_PREFERRED ? PREFERRED : LED;
    for (int32_t t = 0; !response->error_code && t < response->replica_election_results.count; t++) {
        const struct elect_leaders_response_replica_election_result *topic =
            &response->replica_election_results.items[t];
        for (int32_t p = 0; p < topic->partition_result.count; p++)
            if (!topic->partition_result.items[p].error_code)
                claim(call, arena_printf(arena, PARTITION ": %s", STR_ARG(topic->topic),
                                         topic->partition_result.items[p].partition_id, outcome));
    }
}

static void check_envelope(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct envelope_request *request = call->request;
    const struct envelope_response *response = body;
    struct cursor in = cursor_of(request->request_data.data, (size_t)request->request_data.size);
    struct request_header header;
    header_take(&in, &header);
    ack_check *check = controller_acks_find(header.key);
    if (response->error_code || !check)
        return;

    void *inner_request, *inner_response;
    struct cursor out = cursor_of(response->response_data.data, (size_t)response->response_data.size);
    header_take_answer(&out, header.key, header.version);
    if (wire_decode(wire_apis[header.key].request, header.version, &in, arena, &inner_request) ||
        wire_decode(wire_apis[header.key].response, header.version, &out, arena, &inner_response))
        world_fail(call->world, "K8", "an Envelope of n%d cannot be decoded", call->from);

    struct seen_call inner = *call;
    inner.key = header.key;
    inner.request = inner_request;
    check(&inner, inner_response, arena);
}

ack_check *controller_acks_find(int16_t key)
{
    switch (key) {
    case API_ALTER_PARTITION: return check_isr;
    case API_ALLOCATE_PRODUCER_IDS: return check_producer_ids;
    case API_BROKER_REGISTRATION: return check_broker;
    case API_CONTROLLER_REGISTRATION: return check_controller;
    case API_UPDATE_TIER:
    case API_UPDATE_MIRROR:
    case API_ALTER_MIRROR: return check_offset;
    case API_CREATE_TOPICS: return check_created;
    case API_DELETE_TOPICS: return check_deleted;
    case API_CREATE_PARTITIONS: return check_grown;
    case API_INCREMENTAL_ALTER_CONFIGS: return check_configs;
    case API_ALTER_PARTITION_REASSIGNMENTS: return check_reassigned;
    case API_ELECT_LEADERS: return check_elected;
    case API_ENVELOPE: return check_envelope;
    default: return NULL;
    }
}
