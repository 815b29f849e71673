/* brokers.c - see brokers.h. */
#include "tests/sim/controller/brokers.h"

#include "protocol/record_iter.h"
#include "tests/sim/api/node_acks.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/balancer/balancer.h"
#include "tests/sim/broker.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/storage/undelete.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/tier.h"

struct stage { /* The metadata behind one batch. */
    int64_t next;
    uint64_t sum;
};

struct brokers {
    struct image *image;
    VEC(struct stage) stages;
    struct map topic_ids; /* All that there ever were -> their first names. */
    int64_t former_epoch[MACHINES_MAX + 1];
    int64_t fenced_at[MACHINES_MAX + 1];  /* Offset of the record that has last put it out of service. */
    int64_t applied_us[MACHINES_MAX + 1]; /* When each node last got more metadata. */
};

void brokers_init(struct world *world)
{
    struct brokers *brokers = world->truth->brokers = mem_zalloc(sizeof *brokers);
    brokers->image = image_new();
    for (int i = 0; i <= MACHINES_MAX; i++)
        brokers->former_epoch[i] = -1;
}

void brokers_free(struct world *world)
{
    struct brokers *brokers = world->truth->brokers;
    image_free(brokers->image);
    vec_free(&brokers->stages);
    char *name;
    for (size_t at = 0; map_next(&brokers->topic_ids, &at, &name);)
        mem_free(name);
    map_free(&brokers->topic_ids);
    mem_free(brokers);
}

const struct image *brokers_image(const struct world *world)
{
    return world->truth->brokers->image;
}

int64_t brokers_former_epoch(const struct world *world, int32_t id)
{
    return world->truth->brokers->former_epoch[id];
}

static uint64_t mix(uint64_t a, int64_t b)
{
    struct prng mixer = {a * 31 + (uint64_t)b};
    return prng_next(&mixer);
}

/* Every change of a partition raises its epoch. A sum, as the order may differ after a snapshot. */
static uint64_t sum_of(const struct image *image)
{
    const struct image_broker *broker;
    const struct topic *topic;
    uint64_t sum = 0;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        sum += mix(mix((uint64_t)broker->info.id, broker->info.epoch),
                   broker->info.fenced + 2 * broker->info.in_shutdown);
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            sum += mix(mix(get_be64(topic->id.bytes), i), topic->partitions[i].partition_epoch);
    return sum;
}

/* ---- what is committed ---- */

static void note_registration(struct world *world, const struct meta_broker *old,
                              const struct meta_broker *next, int64_t offset)
{
    if (next->epoch != offset)
        world_fail(world, "M2", "n%d is registered at %lld with the epoch %lld", next->id, (long long)offset,
                   (long long)next->epoch);
    if (old && !old->fenced)
        world_fail(world, "M2", "n%d is registered at %lld, and its process of epoch %lld is not fenced",
                   next->id, (long long)offset, (long long)old->epoch);
    if (!next->fenced)
        world_fail(world, "M3", "n%d is in service as soon as it is registered", next->id);
    world->truth->brokers->former_epoch[next->id] = old ? old->epoch : -1;
}

static void note_broker(struct world *world, const struct meta_broker *next, int64_t offset)
{
    struct brokers *brokers = world->truth->brokers;
    const struct meta_broker *old = image_broker(brokers->image, next->id);
    bool is_new = !old || old->epoch != next->epoch || !uuid_eq(old->incarnation, next->incarnation);
    if (is_new)
        note_registration(world, old, next, offset);
    if (is_new || (next->fenced && !old->fenced))
        brokers->fenced_at[next->id] = offset;
    if (is_new || next->fenced || !old->fenced)
        return;
    const struct node *node = broker_node(&world->machines[next->id]);
    if (node && uuid_eq(node->runtime.incarnation, next->incarnation) &&
        node->view.image->next_offset <= brokers->fenced_at[next->id])
        world_fail(world, "M3", "n%d is let in with metadata up to %lld, and was out of service from %lld on",
                   next->id, (long long)node->view.image->next_offset,
                   (long long)brokers->fenced_at[next->id]);
}

/* One that is leaving keeps what nobody can take from it, and gets nothing more. */
static void note_partition(const struct world *world, const struct meta_partition *next)
{
    const struct image *image = brokers_image(world);
    const struct topic *topic = image_topic_by_id(image, next->topic_id);
    const struct meta_partition *old = topic_partition(topic, next->index);
    unclean_note_partition(world, next);
    for (int32_t i = 0; i < next->isr.count; i++) {
        int32_t id = next->isr.ids[i];
        const struct meta_broker *broker = image_broker(image, id);
        bool joins = !old || !ids_has(&old->isr, id),
             rises = id == next->leader && (!old || old->leader != id);
        if ((joins || rises) && (!broker || broker->fenced || broker->in_shutdown))
            world_fail(world, "M3", "n%d is fenced or leaving, and becomes %s %s-%d", id,
                       rises ? "the leader of" : "in sync with", topic->name, next->index);
    }
}

/* Within a batch the fencing comes first, and then what follows from it. */
static void check_fenced(const struct world *world, const struct image *image)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *state = &topic->partitions[i];
            if (state->leader >= 0 && !image_broker_alive(image, state->leader))
                world_fail(world, "M3", "n%d is fenced, and leads %s-%d", state->leader, topic->name, i);
            for (int32_t r = 0; r < state->isr.count; r++)
                if (!image_broker_alive(image, state->isr.ids[r]))
                    world_fail(world, "M3", "n%d is fenced, and in sync with %s-%d", state->isr.ids[r],
                               topic->name, i);
        }
}

static void note_record(struct world *world, int32_t epoch, const struct record *record)
{
    struct brokers *brokers = world->truth->brokers;
    struct arena arena = {0};
    struct meta_record change;
    if (meta_decode(record->value.data, (size_t)record->value.size, &arena, &change) ||
        !image_fits(brokers->image, &change))
        world_fail(world, "M1", "the metadata at %lld does not fit what was committed before it",
                   (long long)record->offset);
    if (change.type == META_BROKER)
        note_broker(world, &change.broker, record->offset);
    if (change.type == META_PARTITION)
        note_partition(world, &change.partition);
    if (change.type == META_TOPIC && map_put(&brokers->topic_ids, &change.topic.id, sizeof change.topic.id,
                                             mem_copy_str(change.topic.name)))
        world_fail(world, "M5", "%.*s gets the id of an earlier topic", STR_ARG(change.topic.name));
    balancer_truth_on_metadata(world, &change);
    deletions_on_metadata(world, &change);
    undelete_on_metadata(world, &change);
    controller_acks_note_configs(world, epoch, &change);
    tier_note(world, &change);
    table_on_metadata(world, &change);
    backup_note_metadata(world, &change);
    image_apply(brokers->image, &change);
    arena_free(&arena);
}

const char *brokers_first_name(const struct world *world, struct uuid topic_id)
{
    return map_get(&world->truth->brokers->topic_ids, &topic_id, sizeof topic_id);
}

void brokers_note(struct world *world, const struct record_batch *batch)
{
    struct brokers *brokers = world->truth->brokers;
    struct record_iter iter;
    struct record record;
    if (!(batch->attributes & BATCH_CONTROL)) {
        enum err err = record_iter_init(&iter, batch, SIZE_MAX);
        while (!err && record_next(&iter, &record))
            note_record(world, batch->leader_epoch, &record);
        record_iter_free(&iter);
        check_fenced(world, brokers->image);
    }
    brokers->image->next_offset = batch_next_offset(batch);
    vec_push(&brokers->stages, ((struct stage){batch_next_offset(batch), sum_of(brokers->image)}));
}

/* ---- what the nodes make of it ---- */

static void check_image(const struct world *world, const struct machine *machine, const struct image *image)
{
    const struct brokers *brokers = world->truth->brokers;
    size_t count = brokers->stages.count;
    while (count && brokers->stages.items[count - 1].next > image->next_offset)
        count--;
    struct stage stage = count ? brokers->stages.items[count - 1] : (struct stage){0};
    if (stage.next != image->next_offset)
        world_fail(world, "M1", "%s has applied metadata up to %lld, and committed batches end at %lld",
                   machine->host, (long long)image->next_offset, (long long)stage.next);
    if (stage.sum != sum_of(image))
        world_fail(world, "M1", "%s has other brokers or partitions than were committed up to %lld",
                   machine->host, (long long)image->next_offset);
}

/* A leader may know more than the metadata: the controller has answered him. */
static void check_replicas(const struct world *world, const struct machine *machine, const struct node *node)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&node->replicas.partitions, &at, &partition);) {
        const struct topic *topic = image_topic_by_id(node->view.image, partition->topic_id);
        const struct meta_partition *state = topic_partition(topic, partition->index);
        if (!state)
            world_fail(world, "M5", "%s keeps %s-%d, and knows that this topic is deleted", machine->host,
                       partition->topic, partition->index);
        if (partition->state.partition_epoch < state->partition_epoch)
            world_fail(world, "M1", "%s has applied the epoch %d of %s-%d, and its replica lives in %d",
                       machine->host, state->partition_epoch, partition->topic, partition->index,
                       partition->state.partition_epoch);
    }
    const struct topic *topic;
    bool can_create = replicas_emptiest_dir(&node->replicas) != NULL;
    for (size_t at = 0; can_create && map_next(&node->view.image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (ids_has(&topic->partitions[i].replicas, node->runtime.id) &&
                !replicas_find(&node->replicas, topic->id, i) &&
                !backlog_has_creation(&node->replicas, topic->id, i))
                world_fail(world, "M1", "%s neither has %s-%d nor is about to create it", machine->host,
                           topic->name, i);
}

void brokers_watch(struct world *world, const struct machine *machine)
{
    const struct node *node = broker_node(machine);
    if (world->truth->applied[machine->number] == node->view.image->next_offset)
        return;
    world->truth->applied[machine->number] = node->view.image->next_offset;
    world->truth->brokers->applied_us[machine->number] = world->now_us;
    check_image(world, machine, node->view.image);
    if (node->runtime.published)
        check_replicas(world, machine, node);
}

void brokers_restart(struct world *world, const struct machine *machine)
{
    world->truth->applied[machine->number] = -1;
    world->truth->brokers->applied_us[machine->number] = world->now_us;
}

/* For one session a fenced broker is still listed, though it leads nothing: see api/data/metadata.c. */
void brokers_told(const struct world *world, int32_t node, int64_t asked_us,
                  const struct metadata_response *response)
{
    const struct node *asked = broker_node(&world->machines[node]);
    if (!asked || world->truth->brokers->applied_us[node] + 1000 * (world->plan.session_ms + 1) > asked_us)
        return;
    for (int32_t i = 0; i < response->brokers.count; i++)
        if (!image_broker_alive(asked->view.image, response->brokers.items[i].node_id))
            world_fail(world, "M3", "n%d has known for a session that n%d is fenced, and tells clients of it",
                       node, response->brokers.items[i].node_id);
}
