/*
 * mirror_admin.c - creates the mirror, pauses, resumes and alters it, moves its partitions, and promotes it.
 *
 * A request that seemed lost can still arrive, so it goes by the committed metadata and not by responses.
 * When the faults have ended it promotes what is left: planned once the topic has caught up, or forced if a
 * partition has stopped for a reason that the source has given.
 */
#include "tests/sim/mirror/mirror.h"

#include "broker/base/metadata/mirror_settings.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/tier/tier.h"

enum { CALL_MS = 8000 };
#define MIRROR STR("link")
#define MAY_TRUNCATE "mirror.unclean.leader.election.enable"

struct mirror_admin {
    struct client client; /* First. */
    struct timer next;
    int64_t create_us, promote_us[SOURCE_TOPICS];
    bool forces[SOURCE_TOPICS];
    struct buf waits_for;
};

static struct world *world_of(const struct mirror_admin *admin)
{
    return admin->client.process.world;
}

static void wait_for_next(struct mirror_admin *admin)
{
    timer_set(&admin->client.timers, &admin->next,
              client_now(&admin->client) + world_between(world_of(admin), 100, 1000));
}

/* ---- requests ---- */

static void on_altered(void *context, enum err err, void *body, struct arena *arena)
{
    struct mirror_admin *admin = context;
    const struct alter_mirror_response *response = body;
    (void)arena;
    if (admin->client.process.dead)
        return;
    int16_t error = err ? KE_NETWORK_EXCEPTION : response->error_code;
    world_say(world_of(admin), "mirror admin: %s", kafka_error_name(error));
    /* An earlier try has worked, a late pause has, or the controller has not heard of every node yet. */
    if (error && error != KE_DUPLICATE_RESOURCE && error != KE_INVALID_REQUEST &&
        error != KE_UNSUPPORTED_VERSION && error != KE_NOT_CONTROLLER && !client_error_passes(error))
        world_fail(world_of(admin), "A1", "the mirror cannot be changed: %s: %.*s", kafka_error_name(error),
                   STR_ARG(response->error_message));
    wait_for_next(admin);
}

static void alter(struct mirror_admin *admin, struct alter_mirror_request request)
{
    struct client *client = &admin->client;
    request.name = MIRROR;
    world_say(world_of(admin), "mirror admin: action %d%s %s", request.action, request.force ? " forced" : "",
              request.topics.count ? request.topics.items[0].data : "");
    peer_call(client_peer(client, client_any_node(client)),
              &(struct call){on_altered, admin, API_ALTER_MIRROR, 0, CALL_MS}, &request);
}

static void create(struct mirror_admin *admin)
{
    struct world *world = world_of(admin);
    struct arena arena = {0};
    if (world_draw(world, 2))
        mirror_allow_truncation(world);
    struct alter_mirror_request_config configs[] = {
        {STR("bootstrap.servers"),
         arena_printf(&arena, "%s:%d", world->machines[source_last_machine(world)].host, SOURCE_PORT)},
        {STR("mirror.replication.factor"), arena_printf(&arena, "%d", world->plan.replicas)},
        {STR("fetch.max.bytes"), world_draw(world, 2) ? STR("4096") : STR_NULL},
        {STR(MAY_TRUNCATE), mirror_may_truncate(world) ? STR("true") : STR_NULL},
        {STR("consumer.offset.sync.ms"), STR("700")}};
    int32_t count = (int32_t)countof(configs) - !world->plan.is_mixed;
    alter(admin, (struct alter_mirror_request){.action = MIRROR_CREATE, .configs = {configs, count}});
    arena_free(&arena);
}

static void allow_truncation(struct mirror_admin *admin)
{
    struct alter_mirror_request_config config = {STR(MAY_TRUNCATE), STR("true")};
    mirror_allow_truncation(world_of(admin));
    alter(admin, (struct alter_mirror_request){.action = MIRROR_ALTER, .configs = {&config, 1}});
}

static void promote(struct mirror_admin *admin, struct source_topic *topic, bool force)
{
    struct str name = str_of(topic->name);
    bool all = world_of(admin)->source->topic_count == 1 && world_draw(world_of(admin), 2);
    topic->forced |= force;
    if (!force)
        source_stop_writers(world_of(admin), topic);
    alter(admin,
          (struct alter_mirror_request){.action = MIRROR_PROMOTE, .topics = {&name, !all}, .force = force});
}

static void on_moved(void *context, enum err err, void *body, struct arena *arena)
{
    struct mirror_admin *admin = context;
    (void)err, (void)body, (void)arena;
    if (!admin->client.process.dead)
        wait_for_next(admin);
}

static void move(struct mirror_admin *admin, const struct source_topic *topic)
{
    struct world *world = world_of(admin);
    struct client *client = &admin->client;
    int32_t replicas[REPLICAS_MAX], first = (int32_t)world_draw(world, (uint64_t)world->plan.brokers);
    for (int32_t i = 0; i < world->plan.replicas; i++)
        replicas[i] = world->plan.nodes - (first + i) % world->plan.brokers;
    struct alter_partition_reassignments_request_partition partition = {
        (int32_t)world_draw(world, (uint64_t)topic->partition_count), {replicas, world->plan.replicas}};
    struct alter_partition_reassignments_request_topic named = {str_of(topic->name), {&partition, 1}};
    struct peer *peer = client_peer(client, client_any_node(client));
    if (world_draw(world, 2))
        peer_call(peer, &(struct call){on_moved, admin, API_ALTER_PARTITION_REASSIGNMENTS, 0, CALL_MS},
                  &(struct alter_partition_reassignments_request){.topics = {&named, 1}});
    else
        peer_call(peer, &(struct call){on_moved, admin, API_ELECT_LEADERS, 2, CALL_MS},
                  &(struct elect_leaders_request){.topic_partitions = {NULL, -1}});
}

static bool wants_tiers(const struct world *world, const struct source_topic *topic)
{
    const struct image *image = brokers_image(world);
    return world->plan.tier.is_tiered && topic->policy != SOURCE_COMPACTS &&
           image_topic(image, str_of(topic->name)) &&
           !image_config(image, RESOURCE_TOPIC, str_of(topic->name), "remote.storage.enable");
}

static void enable_tiers(struct mirror_admin *admin, struct source_topic *topic)
{
    struct incremental_alter_configs_request_config config = {.name = STR("remote.storage.enable"),
                                                              .value = STR("true")};
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_TOPIC, .resource_name = str_of(topic->name), .configs = {&config, 1}};

    topic->tiered = true;
    peer_call(client_peer(&admin->client, client_any_node(&admin->client)),
              &(struct call){on_moved, admin, API_INCREMENTAL_ALTER_CONFIGS, 1, CALL_MS},
              &(struct incremental_alter_configs_request){.resources = {&resource, 1}});
}

/* ---- what to do next. Each yields true if it has sent a request. ---- */

static bool act_during_faults(struct mirror_admin *admin, const struct config_set *mirror)
{
    struct world *world = world_of(admin);
    int number = (int)world_draw(world, (uint64_t)world->source->topic_count);
    struct source_topic *topic = &world->source->topics[number];
    struct mirrored_topic mirrored = image_mirrored_topic(brokers_image(world), str_of(topic->name));
    uint64_t what = world_draw(world, 40);
    if (mirrored.set && !mirrored.promoting && !mirrored.promoted_epoch &&
        world->now_us >= admin->promote_us[number])
        promote(admin, topic, admin->forces[number]);
    else if (wants_tiers(world, topic))
        enable_tiers(admin, topic);
    else if (what < (mirror_state(mirror) == MIRROR_PAUSED ? 5 : 2))
        alter(admin, (struct alter_mirror_request){.action = MIRROR_RESUME});
    else if (what == 5)
        alter(admin, (struct alter_mirror_request){.action = MIRROR_PAUSE});
    else if (what == 6 && world_draw(world, 2))
        allow_truncation(admin);
    else if (what >= 30 && mirrored.set &&
             (world->plan.is_mixed ? plan_has(&world->plan, WITH_REASSIGNMENT) : world->plan.admin))
        move(admin, topic);
    else
        return false;
    return true;
}

static bool has_cause_to_stop(const struct world *world, const struct source_partition *source)
{
    return source->history > 1 ||
           source_compacted_txns(source, mirror_extent(world, source).highest_end) != INT64_MAX;
}

/* A mirror does not truncate the remote store, nor the marker of a transaction in it. */
static bool has_uploaded_lost_records(const struct world *world, const struct source_partition *source)
{
    struct place place = {mirror_partition(world, source)->topic_id, source->index};

    for (size_t i = 0; source->topic->tiered && i < source->all.count; i++) {
        const struct source_batch *batch = source->all.items[i];
        const struct source_batch *marker =
            batch->transactional && !batch->marker ? source_marker(source, batch, batch->histories) : NULL;
        if (!((marker ? marker : batch)->histories & source->history) &&
            batch->base < tier_remote_end(world, place))
            return true;
    }
    return false;
}

/* Nor does it truncate records that the log cleaner may have used. */
static bool may_have_compacted_lost_records(const struct source_partition *source, const char *failure)
{
    return source->topic->policy == SOURCE_COMPACTS && source->history > 1 &&
           strstr(failure, "compaction here");
}

static bool finish_topic(struct mirror_admin *admin, const struct config_set *mirror,
                         struct source_topic *topic)
{
    struct world *world = world_of(admin);
    struct mirrored_topic mirrored = image_mirrored_topic(brokers_image(world), str_of(topic->name));
    bool heals = mirror_setting_bool(mirror, MAY_TRUNCATE) && world->source->release->tells_epoch_ends &&
                 !topic->recreated;
    bool stopped = false;
    if (mirrored.promoted_epoch)
        return false;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const char *failure = mirrored.set ? mirrored_note(&mirrored, NOTE_FAILED, i) : NULL;
        if (failure && !has_cause_to_stop(world, &topic->partitions[i]))
            world_fail(world, "L1", "%s-%d has stopped without cause: %s", topic->name, i, failure);
        stopped |= failure != NULL;
        heals &= !failure || !(excused(has_uploaded_lost_records(world, &topic->partitions[i]),
                                       "P15: a mirror stays stopped, as it has uploaded lost records") ||
                               excused(may_have_compacted_lost_records(&topic->partitions[i], failure),
                                       "P15: a mirror stays stopped, as it may have compacted lost records"));
    }
    for (int32_t i = 0; i < topic->partition_count && !mirrored.promoting && !(stopped && topic->recreated);
         i++)
        if (!(mirrored.set && mirrored_note(&mirrored, NOTE_FAILED, i)) &&
            !mirror_has_caught_up(world, &topic->partitions[i], &admin->waits_for))
            return false;
    buf_printf(&admin->waits_for, "%s is not promoted%s", topic->name, stopped ? ", and has stopped" : "");
    if (mirrored.forced || mirrored.detached_epoch || (mirrored.promoting && !stopped))
        return false;
    if (stopped && heals)
        alter(admin, (struct alter_mirror_request){.action = MIRROR_RESUME});
    else
        promote(admin, topic, stopped);
    return true;
}

static bool act(struct mirror_admin *admin)
{
    struct world *world = world_of(admin);
    const struct config_set *mirror = image_mirror(brokers_image(world), MIRROR);
    admin->waits_for.size = 0;
    if (!mirror && (world->quiet || world->now_us >= admin->create_us))
        create(admin);
    else if (!mirror || (world->mended && !world->quiet))
        return false;
    else if (!world->mended)
        return act_during_faults(admin, mirror);
    else if (mirror_state(mirror) == MIRROR_PAUSED)
        alter(admin, (struct alter_mirror_request){.action = MIRROR_RESUME});
    else
        return finish_topic(admin, mirror, &world->source->topics[0]) ||
               (world->source->topic_count > 1 && finish_topic(admin, mirror, &world->source->topics[1]));
    return true;
}

static void on_next(struct timer *timer)
{
    struct mirror_admin *admin = container_of(timer, struct mirror_admin, next);
    if (!act(admin))
        wait_for_next(admin);
}

/* ---- life ---- */

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct mirror_admin *admin = (const struct mirror_admin *)(const void *)machine->process;
    struct world *world = machine->world;
    for (int t = 0; t < world->source->topic_count; t++) {
        const struct source_topic *topic = &world->source->topics[t];
        struct mirrored_topic mirrored = image_mirrored_topic(brokers_image(world), str_of(topic->name));
        if (!mirrored.promoted_epoch) {
            buf_printf(why, "the mirror is not done with %s: ", topic->name);
            buf_put(why, admin->waits_for.data, admin->waits_for.size);
            return false;
        }
        for (int32_t i = 0; i < mirrored.promoted_partitions; i++)
            if (!mirror_replicas_agree(world, &topic->partitions[i], why))
                return false;
    }
    return true;
}

static void turn(struct client *client)
{
    (void)client;
}

static void destroy(struct client *client)
{
    buf_free(&((struct mirror_admin *)(void *)client)->waits_for);
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {NULL, NULL, turn, destroy};
    struct world *world = machine->world;
    struct mirror_admin *admin = mem_zalloc(sizeof *admin);
    int64_t chaos_us = 1000LL * world->plan.chaos_ms;
    client_start(&admin->client, machine, &ops);
    admin->create_us = world_draw(world, 2) ? 0 : world_between(world, 0, chaos_us / 2);
    for (int i = 0; i < SOURCE_TOPICS; i++) {
        admin->promote_us[i] = world_between(world, chaos_us / 3, chaos_us + chaos_us / 2);
        admin->forces[i] = world_draw(world, 2);
        if (world->plan.is_mixed)
            admin->promote_us[i] = plan_has(&world->plan, WITH_PROMOTION)
                                       ? world_between(world, chaos_us / 3, chaos_us)
                                       : INT64_MAX;
    }
    admin->next.fire = on_next;
    wait_for_next(admin);
}

const struct role mirror_admin_role = {start, is_done, false};
