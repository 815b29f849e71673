/*
 * create.c - creates _schemas at the first change; see parts.h.
 *
 * It gets the replication factor of __consumer_offsets, and the min.insync.replicas of __transaction_state.
 * Each change is flushed, because records that were written with a lost id could never be read again.
 */
#include "broker/services/registry/parts.h"

#include "broker/base/metadata/cordons.h"
#include "broker/core/quorum/channel.h"
#include "broker/services/registry/topic_configs.h"
#include "common/marks.h"

/* The connection is shared with heartbeats, and a timeout would close it. */
enum { CREATE_MS = 30000, CREATE_VERSION = 7 };

static int16_t replication_factor(const struct registry *registry)
{
    const char *key = REGISTRY_REPLICAS_CONFIG;
    const struct config *config = registry->parts.runtime->config;
    const struct image *image = registry->parts.view->image;
    const struct image_broker *broker;
    int64_t factor = config_int(config, key), brokers = 0;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        brokers += !broker_is_cordoned(image, &broker->info);

    /* lifecycle/internal_topics.h adds the others when there are more brokers. */
    return (int16_t)(config_given(config, key) || factor <= brokers ? factor : brokers);
}

static bool may_pass(int16_t error)
{
    return error == KE_NONE || error == KE_TOPIC_ALREADY_EXISTS || error == KE_NOT_CONTROLLER ||
           error == KE_REQUEST_TIMED_OUT || error == KE_THROTTLING_QUOTA_EXCEEDED ||
           error == KE_INVALID_REPLICATION_FACTOR;
}

static void on_created(void *context, enum err err, void *body, struct arena *arena)
{
    struct registry *registry = context;
    const struct create_topics_response *response = body;
    (void)arena;

    verify(registry->is_creating);
    registry->is_creating = false;
    if (registry->is_closed || registry_has_topic(registry))
        return;

    registry->change_retry_ms = registry_now(registry) + REGISTRY_RETRY_MS;
    if (err || response->topics.count != 1 || !response->topics.items[0].error_code)
        return;

    const struct create_topics_response_topic *topic = &response->topics.items[0];
    mark_reached("schemas", "CreateTopics for _schemas returns an error");
    registry_note_obstacle(registry, "Creating the topic " REGISTRY_TOPIC " failed with %s: %.*s",
                           kafka_error_name(topic->error_code), STR_ARG(topic->error_message));
    if (may_pass(topic->error_code))
        return;

    struct registry_task *task = registry_first(registry, TASK_QUEUED);
    if (task)
        task_fail(task, REGISTRY_STORE_FAILED, "%s", registry->obstacle);
}

static void ask_controller(struct registry *registry)
{
    struct registry_topic_configs configs = registry_topic_configs(registry->parts.runtime->config);
    struct create_topics_request_topic topic = {.name = STR(REGISTRY_TOPIC),
                                                .num_partitions = 1,
                                                .replication_factor = replication_factor(registry),
                                                .configs = {configs.items, countof(configs.items)}};

    registry->is_creating = true;
    channel_call(registry->parts.quorum,
                 &(struct call){on_created, registry, API_CREATE_TOPICS, CREATE_VERSION, CREATE_MS},
                 &(struct create_topics_request){.topics = {&topic, 1}, .timeout_ms = CREATE_MS});
}

void create_topic_if_due(struct registry *registry)
{
    verify(registry->has_listener);
    verify(!registry_has_topic(registry));
    if (registry->is_creating || !registry_is_due(registry, registry->change_retry_ms))
        return;

    const char *refusal = registry->parts.creation_refusal(registry->parts.mirrors, STR(REGISTRY_TOPIC));
    if (!refusal) {
        ask_controller(registry);
        return;
    }

    registry_note_obstacle(registry, "The topic is not created because %s.", refusal);
    registry->change_retry_ms = registry_now(registry) + REGISTRY_RETRY_MS;
    registry_wake_at(registry, registry->change_retry_ms);
}
