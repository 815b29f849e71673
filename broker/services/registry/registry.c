/* registry.c - the component's life, and what the metadata says about _schemas; see registry.h. */
#include "broker/services/registry/parts.h"

#include "broker/base/metadata/registry_ids.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/core/replica/ownership.h"
#include "common/bugs.h"
#include "common/minmax.h"

#include <stdio.h>

/* The iteration in which it fires ends with registry_settle(). */
static void on_wake(struct timer *timer)
{
    (void)timer;
}

struct registry *registry_new(const struct registry_parts *parts)
{
    struct registry *registry = mem_zalloc(sizeof *registry);
    const char *listeners = config_text(parts->runtime->config, "schema.registry.listeners");
    struct str first;

    registry->parts = *parts;
    registry->has_listener = parts->runtime->roles.broker && list_next(&listeners, &first);
    registry->wake_timer.fire = on_wake;
    registry->topic.leader = -1;
    registry->metadata_offset = -1;
    registry->rounds.barrier = (struct metadata_barrier){.quorum = parts->quorum};
    for (int phase = 0; phase < TASK_PHASES; phase++)
        list_init(&registry->tasks[phase]);

    follow_reset(registry);
    return registry;
}

void registry_close(struct registry *registry)
{
    registry->is_closed = true;
    registry_tasks_close(registry);

    for (int i = 0; registry->links && i < LEADER_LINKS; i++)
        peer_free(&registry->links[i]);
    metadata_barrier_free(&registry->rounds.barrier);
}

void registry_free(struct registry *registry)
{
    verify(registry->is_closed);
    registry_tasks_free(registry);
    timer_cancel(&registry->parts.runtime->timers, &registry->wake_timer);

    registry_state_free(registry->follower.state);
    mem_free(registry->links);
    mem_free(registry);
}

/* ---- metadata ---- */

static struct registry_topic read_topic(const struct image *image)
{
    const struct topic *topic = image_topic(image, STR(REGISTRY_TOPIC));
    if (!topic || topic->partition_count == 0)
        return (struct registry_topic){.leader = -1};

    struct mirrored_topic mirrored = image_mirrored_topic(image, STR(REGISTRY_TOPIC));
    const struct id_gap gap = {.promoted_epoch = mirrored.promoted_epoch,
                               .fork = image_registry_fork(image),
                               .floor_id = image_registry_id(image, REGISTRY_IDS_KEY_FLOOR)};

    return (struct registry_topic){.id = topic->id,
                                   .partition_count = topic->partition_count,
                                   .leader = topic->partitions[0].leader,
                                   .leader_epoch = topic->partitions[0].leader_epoch,
                                   .gap = gap,
                                   .reported_id = image_registry_id(image, REGISTRY_IDS_KEY_HIGHEST),
                                   .is_managed = topic_is_registry_managed(image, STR(REGISTRY_TOPIC)),
                                   .is_mirrored = mirrored_is_read_only(&mirrored)};
}

static void open_links(struct registry *registry)
{
    registry->links = mem_zalloc(LEADER_LINKS * sizeof *registry->links);
    for (int i = 0; i < LEADER_LINKS; i++)
        node_peer_init(registry->parts.peers, &registry->links[i], REMOTE_BROKER, "cairn-registry");
    registry->links[LINK_CHANGES].is_wanted = forward_on_connected;
}

/* Requests to an earlier leader fail here. A leader reads its own log, and needs no connection. */
static void point_links(struct registry *registry, bool has_moved)
{
    bool is_remote = registry->is_following && registry->topic.leader >= 0 && !registry_is_leader(registry);

    for (int i = 0; registry->links && i < LEADER_LINKS; i++) {
        struct peer *link = &registry->links[i];
        if (has_bug(BUG_OLD_LEADER_ASKED) && link->port)
            continue;

        if (has_moved || !is_remote)
            peer_move(link, "", 0);
        if (is_remote)
            peer_to_broker(registry->parts.peers, link, registry->topic.leader);
    }
}

static void log_unusable(const struct registry *registry)
{
    log_event(&registry->parts.runtime->logger, LOG_ERROR, "registry",
              "the schema registry cannot use a topic with more than one partition; delete the topic, or "
              "remove schema.registry.listeners",
              "topic=" REGISTRY_TOPIC " partitions=%d", registry->topic.partition_count);
}

static void take_metadata(struct registry *registry)
{
    const struct image *image = registry->parts.view->image;
    const struct registry_topic old = registry->topic;
    const struct registry_topic *topic = &registry->topic;
    bool was_following = registry->is_following;

    registry->metadata_offset = image->next_offset;
    registry->topic = read_topic(image);
    bool has_use = registry->has_listener || registry->is_wanted || topic->is_managed;
    registry->is_following = has_use && topic->partition_count == 1;

    /* Retention, DeleteRecords or a mirror may have removed records that the state still has. */
    bool has_new_writer = (topic->is_managed && !old.is_managed) || old.is_mirrored != topic->is_mirrored;
    bool is_new = !uuid_eq(old.id, topic->id) || was_following != registry->is_following || has_new_writer;
    if (is_new && (was_following || registry->is_following))
        follow_reset(registry);
    if (has_use && topic->partition_count > 1 && old.partition_count <= 1)
        log_unusable(registry);
    if (registry->is_following && !registry->links)
        open_links(registry);

    bool has_moved = is_new || old.leader != topic->leader;
    point_links(registry, has_moved);
    if (has_moved) {
        registry->follower.retry_ms = registry->rounds.retry_ms = registry->change_retry_ms = 0;
        registry->obstacle[0] = '\0';
    }
}

void registry_settle(struct registry *registry)
{
    const struct runtime *runtime = registry->parts.runtime;
    if (!runtime->published || runtime->failed)
        return;

    if (registry->metadata_offset != registry->parts.view->image->next_offset)
        take_metadata(registry);
    if (registry->is_following) {
        follow_settle(registry);
        upkeep_settle(registry);
    }
    if (!registry->call_count && !registry_first(registry, TASK_BEHIND))
        return;

    lead_settle(registry);
    forward_settle(registry);
    catch_up_settle(registry);
    loading_settle(registry);
    registry_tasks_settle(registry);
    changes_settle(registry);
}

/* ---- for the other files ---- */

void registry_wake_at(struct registry *registry, int64_t at_ms)
{
    int64_t now = registry_now(registry);

    at_ms = max_of(at_ms, now); /* A timer in the past looks as if the process had been paused. */
    if (!timer_is_set(&registry->wake_timer) || at_ms < registry->wake_timer.at_ms)
        timer_set(&registry->parts.runtime->timers, &registry->wake_timer, at_ms);
}

bool registry_is_due(struct registry *registry, int64_t at_ms)
{
    if (registry_now(registry) >= at_ms)
        return true;

    registry_wake_at(registry, at_ms);
    return false;
}

void registry_note_obstacle(struct registry *registry, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(registry->obstacle, sizeof registry->obstacle, format, args);
    va_end(args);
}

struct partition *registry_led_partition(const struct registry *registry)
{
    struct partition *partition =
        registry_is_leader(registry) ? replicas_peek(registry->parts.replicas, registry->topic.id, 0) : NULL;
    if (!partition)
        return NULL;

    verify(partition->loop == CONTROL_LOOP);
    return partition_check_leader(partition, registry->topic.leader_epoch) ? NULL : partition;
}

const char *registry_why_read_only(const struct registry *registry)
{
    if (registry->topic.is_mirrored)
        return "The registry is read-only because " REGISTRY_TOPIC " is mirrored from another cluster. Make "
               "the change at the source, or promote the topic and then set " REGISTRY_MANAGED "=true on it.";

    if (registry_has_topic(registry) && !registry->topic.is_managed)
        return "The registry is read-only because another registry may be writing " REGISTRY_TOPIC ". Stop "
               "any other registry, and then run `cairn config set cleanup.policy=compact " REGISTRY_MANAGED
               "=true --topic " REGISTRY_TOPIC
               "`. If its properties have schema.compatibility.level, set that on the brokers first.";
    return NULL;
}

/* ---- for other components ---- */

const struct registry_state *registry_state_of(const struct registry *registry)
{
    return registry->follower.state;
}

uint64_t registry_generation(const struct registry *registry)
{
    return registry->follower.generation;
}

struct registry_status registry_status_of(const struct registry *registry)
{
    struct registry_status status = {.is_following = registry->is_following,
                                     .is_loaded = registry->follower.is_loaded,
                                     .next_offset = registry->follower.next_offset,
                                     .skipped_records = registry->follower.skipped_records,
                                     .waiting_calls = registry->call_count,
                                     .is_read_only = registry_why_read_only(registry) != NULL,
                                     .bytes_max = registry_bytes_max()};

    memcpy(status.calls, registry->calls, sizeof status.calls);
    return status;
}
