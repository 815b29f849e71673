/* mixed_commits.c - the checker of mixed_commits.h. */
#include "tests/sim/group/mixed_commits.h"

#include "broker/coordinators/coordinator/coordinator.h"
#include "tests/sim/controller/brokers.h"

#define NEVER INT64_MAX

enum { CALL_MS = 3000 };

struct commit {
    enum mixed_kind kind;
    bool is_allowed;
    bool is_heeded;             /* It was not sent to a former leader, which may see nothing to delete. */
    struct uuid named, topic;   /* What it meant when it was sent, and what it is known to be for, or zero. */
    int64_t sent_us, placed_us; /* It got its place between these times. */
};

struct effect {                      /* Of a commit in one topic. */
    int64_t counted_us, replaced_us; /* When a client first learned of that. */
};

struct order { /* Of one topic. */
    VEC(struct effect) by_number;
};

struct mixed_commits {
    VEC(struct commit) by_number; /* The first stands for a new group, which has no offset. */
    struct map orders;            /* By topic id. */
};

struct reading {
    struct world *world;
    int32_t node;
    bool is_current; /* The node was no former leader when the request was sent. */
    int64_t sent_us;
    struct uuid topic;
};

static struct commit *commit_at(const struct world *world, int64_t number)
{
    return &world->truth->mixed_commits->by_number.items[number];
}

static int64_t commit_count(const struct world *world)
{
    return (int64_t)world->truth->mixed_commits->by_number.count;
}

static struct effect *effect_of(const struct world *world, struct uuid topic, int64_t number)
{
    struct map *orders = &world->truth->mixed_commits->orders;
    struct order *order = map_get(orders, &topic, sizeof topic);
    if (!order) {
        order = mem_zalloc(sizeof *order);
        map_put(orders, &topic, sizeof topic, order);
    }

    while ((int64_t)order->by_number.count < commit_count(world))
        vec_push(&order->by_number, ((struct effect){order->by_number.count ? NEVER : 0, NEVER}));
    return &order->by_number.items[number];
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

static bool is_current(const struct world *world, int32_t node)
{
    const struct meta_partition *state = mixed_commits_partition(world, "__consumer_offsets", MIXED_GROUP);
    struct place place = {state->topic_id, state->index};
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);

    return !history || history->leads[node] < 0 || (size_t)history->leads[node] + 1 == history->leaders.count;
}

/* ---- commits ---- */

int64_t mixed_commits_send(struct world *world, enum mixed_kind kind, int32_t node)
{
    struct mixed_commits *self = world->truth->mixed_commits;
    if (!self) {
        self = world->truth->mixed_commits = mem_zalloc(sizeof *self);
        vec_push(&self->by_number, ((struct commit){.kind = MIXED_DELETE_GROUP, .is_allowed = true}));
    }

    vec_push(&self->by_number, ((struct commit){.kind = kind,
                                                .is_heeded = kind == MIXED_COMMIT || is_current(world, node),
                                                .named = truth_named_topic(world, plan_topic(0), node),
                                                .sent_us = world->now_us,
                                                .placed_us = NEVER}));
    return commit_count(world) - 1;
}

void mixed_commits_placed(struct world *world, int64_t number)
{
    struct commit *commit = commit_at(world, number);
    if (commit->placed_us == NEVER && !truth_has_changed(world, plan_topic(0), commit->sent_us))
        commit->topic = commit->named;
    note_first(world, &commit->placed_us);
}

void mixed_commits_allow(struct world *world, int64_t number)
{
    commit_at(world, number)->is_allowed = true;
}

static void count_in(const struct world *world, struct uuid topic, int64_t number)
{
    struct effect *effect = effect_of(world, topic, number);
    mark_if(effect->counted_us == NEVER && effect->replaced_us != NEVER, "mixed-commits",
            "a transaction commits an offset that a later commit has replaced");
    note_first(world, &effect->counted_us);

    for (int64_t i = 0; i < number; i++)
        if (commit_at(world, i)->placed_us < commit_at(world, number)->sent_us)
            note_first(world, &effect_of(world, topic, i)->replaced_us);
}

void mixed_commits_counted(struct world *world, int64_t number)
{
    const struct commit *commit = commit_at(world, number);
    mixed_commits_placed(world, number);
    if (commit->is_heeded && !uuid_is_zero(commit->topic))
        count_in(world, commit->topic, number);
}

void mixed_commits_free(struct world *world)
{
    struct mixed_commits *self = world->truth->mixed_commits;
    struct order *order;
    if (!self)
        return;

    for (size_t at = 0; map_next(&self->orders, &at, &order);) {
        vec_free(&order->by_number);
        mem_free(order);
    }
    map_free(&self->orders);
    vec_free(&self->by_number);
    mem_free(self);
}

/* ---- reads ---- */

static bool may_be_for(const struct commit *commit, struct uuid topic)
{
    return commit->kind == MIXED_DELETE_GROUP || uuid_is_zero(commit->topic) || uuid_eq(commit->topic, topic);
}

/* Of the commits that leave the group without an offset, the one that stood for longest. */
static int64_t find_deletion(const struct reading *reading)
{
    const struct world *world = reading->world;
    int64_t found = 0;

    for (int64_t i = 1; i < commit_count(world); i++)
        if (commit_at(world, i)->kind != MIXED_COMMIT && may_be_for(commit_at(world, i), reading->topic) &&
            effect_of(world, reading->topic, i)->replaced_us >
                effect_of(world, reading->topic, found)->replaced_us)
            found = i;
    return found;
}

/* What has counted before the request, and is not what it got, has been replaced. */
static void note_read(const struct reading *reading, int64_t offset)
{
    struct world *world = reading->world;
    if (offset >= 0) {
        commit_at(world, offset)->topic = reading->topic;
        note_first(world, &commit_at(world, offset)->placed_us);
        count_in(world, reading->topic, offset);
    }

    for (int64_t i = 0; reading->is_current && i < commit_count(world); i++) {
        struct effect *effect = effect_of(world, reading->topic, i);
        bool is_read = commit_at(world, i)->kind == MIXED_COMMIT ? i == offset : offset < 0;
        if (!is_read && effect->counted_us < reading->sent_us)
            note_first(world, &effect->replaced_us);
    }
}

static void check_read(const struct reading *reading, int64_t offset)
{
    struct world *world = reading->world;
    world_say(world, "n%d has the offset %lld of " MIXED_GROUP, reading->node, (long long)offset);
    if (offset >= commit_count(world) || (offset >= 0 && !commit_at(world, offset)->is_allowed))
        world_fail(world, "G8", "n%d has the offset %lld, whose transaction nobody has committed",
                   reading->node, (long long)offset);
    if (uuid_is_zero(reading->topic) || truth_has_changed(world, plan_topic(0), reading->sent_us))
        return;

    int64_t number = offset < 0 ? find_deletion(reading) : offset;
    if (!may_be_for(commit_at(world, number), reading->topic))
        world_fail(world, "G8", "n%d has the offset %lld, which was committed for another topic of that name",
                   reading->node, (long long)offset);

    /* As in Kafka, a coordinator serves reads until it learns that it was replaced. */
    if (effect_of(world, reading->topic, number)->replaced_us < reading->sent_us &&
        !excused(!reading->is_current, "G8: a former coordinator was asked"))
        world_fail(world, "G8", "n%d has the offset %lld, which another had replaced", reading->node,
                   (long long)offset);

    note_read(reading, offset);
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

    check_read(&reading, response->topics.items[0].partitions.items[0].committed_offset);
}

void mixed_commits_read(struct client *client, int32_t node)
{
    struct world *world = client->process.world;
    int32_t index = 0;
    struct offset_fetch_request_topic topic = {.name = str_of(plan_topic(0)),
                                               .partition_indexes = {&index, 1}};
    struct reading reading = {world, node, is_current(world, node), world->now_us,
                              truth_named_topic(world, plan_topic(0), node)};

    peer_call(client_peer(client, node),
              &(struct call){on_read, mem_copy(&reading, sizeof reading), API_OFFSET_FETCH, 7, CALL_MS},
              &(struct offset_fetch_request){
                  .group_id = STR(MIXED_GROUP), .topics = {&topic, 1}, .require_stable = true});
}
