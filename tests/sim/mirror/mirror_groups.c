/*
 * mirror_groups.c - see mirror_groups.h.
 *
 *   L4  a group's reset here lasts; after a planned promotion a share group starts where it did at the
 *       source; the source's topic is not auto-created
 */
#include "tests/sim/mirror/mirror_groups.h"

#include "broker/base/metadata/mirrors.h"
#include "broker/node/node.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/mirror/mirror_offsets.h"

enum { CALL_MS = 8000, LEFT_AT = 5 };
enum group_number { STOPPED_CONSUMER, STOPPED_SHARE, RUNNING_SHARE, GROUP_COUNT };

static const char *const ids[GROUP_COUNT] = {"stopped", "stopped-share", "running-share"};

static struct str topic_of(const struct world *world)
{
    return str_of(world->source->topics[0].name);
}

/* ---- the source ---- */

static void list_groups(const struct world *world, struct arena *arena, struct list_groups_response *response)
{
    wire_array(arena, &response->groups, list_groups_response_group, GROUP_COUNT + world->plan.is_mixed);
    for (int i = 0; i < response->groups.count; i++) {
        bool shares = i == STOPPED_SHARE || i == RUNNING_SHARE;
        response->groups.items[i].group_id = str_of(i < GROUP_COUNT ? ids[i] : MOVING_GROUP);
        response->groups.items[i].protocol_type = shares ? STR("share") : STR("consumer");
    }
}

static void tell_offset(const struct world *world, struct arena *arena,
                        struct offset_fetch_response *response)
{
    wire_array(arena, &response->topics, offset_fetch_response_topic, 1);
    struct offset_fetch_response_topic *topic = response->topics.items;

    topic->name = topic_of(world);
    wire_array(arena, &topic->partitions, offset_fetch_response_partition, 1);
    topic->partitions.items[0].committed_offset = LEFT_AT;
}

static void tell_start(const struct world *world, const struct describe_share_group_offsets_request *request,
                       struct arena *arena, struct describe_share_group_offsets_response *response)
{
    wire_array(arena, &response->groups, describe_share_group_offsets_response_group, 1);
    struct describe_share_group_offsets_response_group *group = response->groups.items;

    group->group_id = request->groups.items[0].group_id;
    wire_array(arena, &group->topics, describe_share_group_offsets_response_topic, 1);
    group->topics.items[0].topic_name = topic_of(world);
    wire_array(arena, &group->topics.items[0].partitions, describe_share_group_offsets_response_partition, 1);
    group->topics.items[0].partitions.items[0].start_offset =
        str_is(group->group_id, ids[RUNNING_SHARE]) ? world->source->topics[0].partitions[0].end : LEFT_AT;
}

void source_groups_respond(const struct machine *broker, int16_t key, const void *request,
                           struct arena *arena, void *response)
{
    const struct world *world = broker->world;
    const struct offset_fetch_request *fetch = request;

    if (key == API_OFFSET_FETCH && str_is(fetch->group_id, MOVING_GROUP))
        mirror_offsets_respond(world, arena, response);
    else if (key == API_OFFSET_FETCH)
        tell_offset(world, arena, response);
    else if (key == API_DESCRIBE_SHARE_GROUP_OFFSETS)
        tell_start(world, request, arena, response);
    else if (source_has_groups(world) && broker->number == source_last_machine(world))
        list_groups(world, arena, response);
}

/* ---- the client. It has one request in flight, to any broker. ---- */

struct mover {
    struct client client; /* First. */
    struct timer next;
    int64_t reset_us;          /* From then on it resets the groups to offset 0. */
    bool reset[GROUP_COUNT];   /* That was acknowledged. */
    bool checked[GROUP_COUNT]; /* The group's offset was read after the promotion. */
    int group;                 /* Of the request in flight. */
    int32_t node;
    int16_t key;
    bool promoted, planned; /* The topic, when that request was sent. */
};

static void check_offset(struct mover *mover, int64_t offset)
{
    struct world *world = mover->client.process.world;
    const struct source_partition *source = &world->source->topics[0].partitions[0];
    bool is_at_end = offset >= 0 && source_ends_at(source, offset);

    if (mover->reset[mover->group] && offset != 0)
        world_fail(world, "L4", "group %s was reset to 0 and is at %lld", ids[mover->group],
                   (long long)offset);
    if (mover->group == RUNNING_SHARE && mover->promoted && mover->planned && !is_at_end)
        world_fail(world, "L4", "the share group starts at %lld, and at %lld at the source",
                   (long long)offset, (long long)source->end);
    mover->checked[mover->group] |= mover->promoted;
}

static void take_start(struct mover *mover, const struct describe_share_group_offsets_response *response)
{
    const struct describe_share_group_offsets_response_group *group = response->groups.items;

    if (group->error_code)
        return;

    if (!group->topics.count)
        check_offset(mover, -1);
    else if (!group->topics.items[0].partitions.items[0].error_code)
        check_offset(mover, group->topics.items[0].partitions.items[0].start_offset);
}

static void take_response(struct mover *mover, const void *body)
{
    const struct offset_commit_response *committed = body;
    const struct alter_share_group_offsets_response *altered = body;
    const struct offset_fetch_response *fetched = body;

    if (mover->key == API_OFFSET_COMMIT)
        mover->reset[mover->group] = !committed->topics.items[0].partitions.items[0].error_code;
    else if (mover->key == API_ALTER_SHARE_GROUP_OFFSETS && !altered->error_code)
        mover->reset[mover->group] = !altered->responses.items[0].partitions.items[0].error_code;
    else if (mover->key == API_OFFSET_FETCH && !fetched->error_code)
        check_offset(mover, fetched->topics.count
                                ? fetched->topics.items[0].partitions.items[0].committed_offset
                                : -1);
    else if (mover->key == API_DESCRIBE_SHARE_GROUP_OFFSETS)
        take_start(mover, body);
}

static void wait_for_next(struct mover *mover)
{
    timer_set(&mover->client.timers, &mover->next,
              client_now(&mover->client) + world_between(mover->client.process.world, 1, 200));
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct mover *mover = context;

    (void)arena;
    if (mover->client.process.dead)
        return;

    if (!err)
        take_response(mover, body);
    wait_for_next(mover);
}

static void send(struct mover *mover, int16_t key, int16_t version, const void *request)
{
    mover->key = key;
    peer_call(client_peer(&mover->client, mover->node),
              &(struct call){on_response, mover, key, version, CALL_MS}, request);
}

static void reset(struct mover *mover, struct str topic)
{
    struct str id = str_of(ids[mover->group]);
    struct offset_commit_request_partition offset = {0};
    struct offset_commit_request_topic offsets = {.name = topic, .partitions = {&offset, 1}};
    struct alter_share_group_offsets_request_partition start = {0};
    struct alter_share_group_offsets_request_topic starts = {topic, {&start, 1}};

    if (mover->group == STOPPED_CONSUMER)
        send(mover, API_OFFSET_COMMIT, 5,
             &(struct offset_commit_request){
                 .group_id = id, .generation_id_or_member_epoch = -1, .topics = {&offsets, 1}});
    else
        send(mover, API_ALTER_SHARE_GROUP_OFFSETS, 0,
             &(struct alter_share_group_offsets_request){id, {&starts, 1}});
}

static void read_offset(struct mover *mover)
{
    struct describe_share_group_offsets_request_group group = {str_of(ids[mover->group]), {NULL, -1}};

    if (mover->group == STOPPED_CONSUMER)
        send(mover, API_OFFSET_FETCH, 5,
             &(struct offset_fetch_request){.group_id = group.group_id, .topics = {NULL, -1}});
    else
        send(mover, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0,
             &(struct describe_share_group_offsets_request){{&group, 1}});
}

/* The name is free for a broker that has not heard of the mirror, and while the source has deleted the topic.
 */
static void ask_for_topic(struct mover *mover)
{
    struct world *world = mover->client.process.world;
    const struct node *node = broker_node(&world->machines[mover->node]);
    struct metadata_request_topic topic = {.name = topic_of(world)};
    bool reserved = node && node->view.image->mirror_count && !world->source->recreates;

    send(mover, API_METADATA, 7,
         &(struct metadata_request){.topics = {&topic, 1}, .allow_auto_topic_creation = reserved});
}

/* A former coordinator could tell an old offset, also for a while after the faults have ended. */
static bool has_current_metadata(const struct world *world, int32_t id)
{
    const struct node *node = broker_node(&world->machines[id]);
    bool is_current = node && node->view.image->next_offset >= brokers_image(world)->next_offset;
    if (!is_current)
        excuses_note("L4: a read waited for the broker's metadata");
    return is_current;
}

static void on_next(struct timer *timer)
{
    struct mover *mover = container_of(timer, struct mover, next);
    struct world *world = mover->client.process.world;
    const struct image *image = brokers_image(world);
    struct mirrored_topic mirrored = image_mirrored_topic(image, topic_of(world));

    if (image_topic(image, topic_of(world)) && !mirrored.set)
        world_fail(world, "L4", "the source's topic %s was auto-created here", topic_of(world).data);

    mover->node = client_any_node(&mover->client);
    mover->group = (int)world_draw(world, GROUP_COUNT);
    mover->promoted = mirrored.promoted_epoch;
    mover->planned = !world->source->topics[0].forced;
    bool resets =
        mover->group != RUNNING_SHARE && !mover->reset[mover->group] && world->now_us >= mover->reset_us;

    if (!mirrored.set)
        ask_for_topic(mover);
    else if (!image_topic(image, STR("__consumer_offsets")))
        send(mover, API_FIND_COORDINATOR, 0, &(struct find_coordinator_request){.key = str_of(ids[0])});
    else if (resets)
        reset(mover, topic_of(world));
    else if (world->quiet && !mover->checked[mover->group] && has_current_metadata(world, mover->node))
        read_offset(mover);
    else
        wait_for_next(mover);
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct mover *mover = (const struct mover *)(const void *)machine->process;

    for (int i = 0; i < GROUP_COUNT; i++)
        if (!mover->checked[i]) {
            buf_printf(why, "the offset of group %s was not read after the promotion", ids[i]);
            return false;
        }
    return true;
}

static void do_nothing(struct client *client)
{
    (void)client;
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {NULL, NULL, do_nothing, do_nothing};
    struct mover *mover = mem_zalloc(sizeof *mover);

    client_start(&mover->client, machine, &ops);
    mover->reset_us = world_between(machine->world, 0, 500LL * machine->world->plan.chaos_ms);
    mover->next.fire = on_next;
    wait_for_next(mover);
}

const struct role mirror_groups_role = {start, is_done, false};
