/* truth_topics.c - the names and leaders of topics, and which ones are deleted; see truth.h. */
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/truth.h"

const char *truth_topic(const struct world *world, struct place place)
{
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    return history && !truth_is_deleted(world, place) ? history->topic : NULL;
}

const char *truth_name(const struct world *world, struct place place)
{
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    return history ? history->name : "an unknown partition";
}

const char *truth_first_name(const struct world *world, const struct partition *partition)
{
    const char *name = brokers_first_name(world, partition->topic_id);
    return name ? name : partition->topic;
}

bool truth_is_deleted(const struct world *world, struct place place)
{
    return map_get(&world->truth->deleted, &place.topic_id, sizeof place.topic_id) &&
           !map_get(&world->truth->returned, &place.topic_id, sizeof place.topic_id);
}

/* See rare/last_losses.c. A script's lossy topic keeps the checks that do not need its history. */
static bool is_given_up(const struct world *world, struct place place)
{
    const char *lossy = world->plan.script ? NULL : world->plan.lossy_topic;
    const struct topic *topic = lossy ? image_topic_by_id(brokers_image(world), place.topic_id) : NULL;
    return topic && strcmp(topic->name, lossy) == 0;
}

/* A node applies the permanent deletion before the checkers see it. */
bool truth_is_gone(const struct world *world, struct place place)
{
    if (is_given_up(world, place))
        return true;
    if (!truth_is_deleted(world, place))
        return false;

    const struct image *image = brokers_image(world);
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        if (node && node->view.image->next_offset >= image->next_offset)
            image = node->view.image;
    }
    return !plan_has(&world->plan, WITH_UNDELETE) || !image_topic_by_id(image, place.topic_id);
}

/* A power failure can bring back any part of its files, and the node starts with earlier metadata. */
bool truth_is_remnant(const struct machine *machine, struct place place)
{
    const struct world *world = machine->world;
    int64_t doomed_us = (intptr_t)map_get(&world->truth->doomed, &place.topic_id, sizeof place.topic_id);

    return excused(doomed_us && machine->process->started_us > doomed_us && truth_is_gone(world, place),
                   "P10: a node has started with a deleted topic's replica (also P1, P9, K9)");
}

bool truth_has_changed(const struct world *world, const char *topic, int64_t since_us)
{
    const struct history *history;
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (strcmp(history->topic, topic) == 0 &&
            (intptr_t)map_get(&world->truth->deleted, &history->place.topic_id,
                              sizeof history->place.topic_id) > since_us)
            return true;
    return false;
}

void truth_delete(struct world *world, const char *topic, struct uuid *id)
{
    for (int i = 0; i < world->plan.topics; i++)
        if (strcmp(topic, plan_topic(i)) == 0 && !uuid_is_zero(world->truth->topics[i]))
            *id = world->truth->topics[i];
    if (uuid_is_zero(*id))
        return;

    if (!truth_is_deleted(world, (struct place){*id, 0}))
        map_put(&world->truth->doomed, id, sizeof *id, (void *)(intptr_t)world->now_us);
    map_put(&world->truth->deleted, id, sizeof *id, (void *)(intptr_t)world->now_us);
    map_remove(&world->truth->returned, id, sizeof *id);
}

void truth_undelete(struct world *world, struct uuid id)
{
    map_put(&world->truth->deleted, &id, sizeof id, (void *)(intptr_t)world->now_us);
    map_put(&world->truth->returned, &id, sizeof id, world);
}

void truth_await(struct world *world, struct uuid id, bool is_awaited)
{
    if (is_awaited)
        map_put(&world->truth->awaited, &id, sizeof id, world);
    else
        map_remove(&world->truth->awaited, &id, sizeof id);
}

bool truth_is_awaited(const struct world *world, struct place place)
{
    return map_get(&world->truth->awaited, &place.topic_id, sizeof place.topic_id) &&
           !truth_is_gone(world, place);
}

struct uuid truth_named_topic(const struct world *world, const char *topic, int32_t node)
{
    const struct node *asked = broker_node(&world->machines[node]);
    const struct topic *named = asked ? image_topic(asked->view.image, str_of(topic)) : NULL;
    return named && !truth_is_deleted(world, (struct place){named->id, 0}) ? named->id : UUID_ZERO;
}

int32_t truth_leader(const struct world *world, struct place place)
{
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    return history && history->leaders.count ? vec_last(&history->leaders) : 0;
}

bool truth_leads_firmly(const struct world *world, struct place place)
{
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    return history && history->batches.count &&
           (size_t)vec_last(&history->batches).epoch + 1 == history->leaders.count;
}
