/* commits.c - see commits.h. */
#include "tests/sim/replica/commits.h"

#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

/* The epoch of the batch with this offset in the log's files; -1: there is none. */
static int32_t epoch_on_disk(const struct machine *machine, const struct plog *log, int64_t offset)
{
    struct log_walk walk;
    log_walk_init(&walk, machine, log, offset);
    return log_walk_next(&walk) && walk.batch.base_offset <= offset ? walk.batch.leader_epoch : -1;
}

/* NULL: the process that the metadata has registered is gone, or has lost its disk. */
static const struct plog *registered_log(const struct machine *machine, const struct meta_partition *state)
{
    const struct node *node = broker_node(machine);
    const struct meta_broker *broker = image_broker(brokers_image(machine->world), machine->number);
    if (!node || machine->process->dead || !uuid_eq(broker->incarnation, node->runtime.incarnation))
        return NULL;

    const struct partition *replica = replicas_find(&node->replicas, state->topic_id, state->index);
    return replica ? replica->log : NULL;
}

void commits_check(const struct machine *leader, const struct partition *partition)
{
    const struct world *world = leader->world;
    const struct meta_partition *state =
        topic_partition(image_topic_by_id(brokers_image(world), partition->topic_id), partition->index);
    int64_t last = partition->isr.high_watermark - 1;
    if (!state || last < partition->log->start_offset ||
        excused(world->truth->metadata.unseen, "P2: a leader may have committed unseen metadata"))
        return;

    /* An earlier leader may have committed an older batch, and a later one may have deposed this one. */
    if (state->leader != leader->number || epoch_on_disk(leader, partition->log, last) != state->leader_epoch)
        return;

    for (int32_t i = 0; i < state->isr.count; i++) {
        const struct machine *machine = &world->machines[state->isr.ids[i]];
        const struct plog *log = machine == leader ? NULL : registered_log(machine, state);
        if (log && last >= log->start_offset && epoch_on_disk(machine, log, last) != state->leader_epoch)
            world_fail(world, "P2", "%s-%d: %s commits the record at %lld, and %s is in the ISR without it",
                       partition->topic, partition->index, leader->host, (long long)last, machine->host);
    }
}
