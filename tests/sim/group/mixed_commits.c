/* mixed_commits.c - the checker of mixed_commits.h. */
#include "tests/sim/group/mixed_commits.h"

#include "broker/coordinators/coordinator/coordinator.h"
#include "tests/sim/controller/brokers.h"

#define NEVER INT64_MAX

enum { CALL_MS = 3000 };

struct commit {
    bool is_allowed;
    int64_t sent_us, placed_us;      /* It got its place between these times. */
    int64_t counted_us, replaced_us; /* When a client first learned of that. */
};

struct mixed_commits {
    VEC(struct commit) by_offset; /* The first stands for no offset. */
};

struct reading {
    struct world *world;
    int32_t node;
    bool is_current; /* The node was no former leader when the request was sent. */
    int64_t sent_us;
};

static struct commit *commit_at(const struct world *world, int64_t offset)
{
    return &world->truth->mixed_commits->by_offset.items[offset];
}

static int64_t commit_count(const struct world *world)
{
    return (int64_t)world->truth->mixed_commits->by_offset.count;
}

static void note_first(const struct world *world, int64_t *at_us)
{
    if (*at_us == NEVER)
        *at_us = world->now_us;
}

const struct meta_partition *mixed_commits_partition(const struct world *world, const char *topic,
                                                     const char *key)
{
    const struct topic *found = image_topic(brokers_image(world), str_of(topic));
    return found ? &found->partitions[coordinator_partition(str_of(key), found->partition_count)] : NULL;
}

/* ---- commits ---- */

int64_t mixed_commits_send(struct world *world)
{
    struct mixed_commits *self = world->truth->mixed_commits;
    if (!self) {
        self = world->truth->mixed_commits = mem_zalloc(sizeof *self);
        vec_push(&self->by_offset, ((struct commit){.is_allowed = true, .replaced_us = NEVER}));
    }

    vec_push(&self->by_offset, ((struct commit){false, world->now_us, NEVER, NEVER, NEVER}));
    return commit_count(world) - 1;
}

void mixed_commits_placed(struct world *world, int64_t offset)
{
    note_first(world, &commit_at(world, offset)->placed_us);
}

void mixed_commits_allow(struct world *world, int64_t offset)
{
    commit_at(world, offset)->is_allowed = true;
}

void mixed_commits_counted(struct world *world, int64_t offset)
{
    struct commit *commit = commit_at(world, offset);
    mark_if(commit->counted_us == NEVER && commit->replaced_us != NEVER, "mixed-commits",
            "a transaction commits an offset that a later commit has replaced");
    note_first(world, &commit->placed_us);
    note_first(world, &commit->counted_us);

    for (int64_t i = 0; i < offset; i++)
        if (commit_at(world, i)->placed_us < commit->sent_us)
            note_first(world, &commit_at(world, i)->replaced_us);
}

void mixed_commits_free(struct world *world)
{
    if (world->truth->mixed_commits)
        vec_free(&world->truth->mixed_commits->by_offset);
    mem_free(world->truth->mixed_commits);
}

/* ---- reads ---- */

static bool is_current(const struct world *world, int32_t node)
{
    const struct meta_partition *state = mixed_commits_partition(world, "__consumer_offsets", MIXED_GROUP);
    struct place place = {state->topic_id, state->index};
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);

    return !history || history->leads[node] < 0 || (size_t)history->leads[node] + 1 == history->leaders.count;
}

static void check_read(const struct reading *reading, int64_t offset)
{
    struct world *world = reading->world;
    world_say(world, "n%d has the offset %lld of " MIXED_GROUP, reading->node, (long long)offset);
    if (offset >= commit_count(world) || !commit_at(world, offset)->is_allowed)
        world_fail(world, "G8", "n%d has the offset %lld, whose transaction nobody has committed",
                   reading->node, (long long)offset);

    /* As in Kafka, a coordinator serves reads until it learns that it was replaced. */
    if (commit_at(world, offset)->replaced_us < reading->sent_us &&
        !excused(!reading->is_current, "G8: a former coordinator was asked"))
        world_fail(world, "G8", "n%d has the offset %lld, which another had replaced", reading->node,
                   (long long)offset);

    mixed_commits_counted(world, offset);
    for (int64_t i = 0; reading->is_current && i < commit_count(world); i++)
        if (i != offset && commit_at(world, i)->counted_us < reading->sent_us)
            note_first(world, &commit_at(world, i)->replaced_us);
    world_exercise(world, WITH_MIXED_COMMITS);
}

static void on_read(void *context, enum err err, void *body, struct arena *arena)
{
    struct reading reading = *(struct reading *)context;
    const struct offset_fetch_response *response = body;
    (void)arena;

    mem_free(context);
    if (err || response->error_code || response->topics.items[0].partitions.items[0].error_code)
        return;

    int64_t offset = response->topics.items[0].partitions.items[0].committed_offset;
    check_read(&reading, offset < 0 ? 0 : offset);
}

void mixed_commits_read(struct client *client, int32_t node)
{
    struct world *world = client->process.world;
    int32_t index = 0;
    struct offset_fetch_request_topic topic = {.name = str_of(plan_topic(0)),
                                               .partition_indexes = {&index, 1}};
    struct reading reading = {world, node, is_current(world, node), world->now_us};

    peer_call(client_peer(client, node),
              &(struct call){on_read, mem_copy(&reading, sizeof reading), API_OFFSET_FETCH, 7, CALL_MS},
              &(struct offset_fetch_request){
                  .group_id = STR(MIXED_GROUP), .topics = {&topic, 1}, .require_stable = true});
}
