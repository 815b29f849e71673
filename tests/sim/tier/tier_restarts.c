/* tier_restarts.c - O1: a log that restarts from the store leaves no checkpoint beyond its new end. */
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "tests/sim/loops.h"
#include "tests/sim/storage/spoil.h"

bool __real_tiered_resume(struct partition *partition, int64_t offset, const struct epochs *epochs,
                          const struct buf *producers);
bool __wrap_tiered_resume(struct partition *partition, int64_t offset, const struct epochs *epochs,
                          const struct buf *producers);

bool __wrap_tiered_resume(struct partition *partition, int64_t offset, const struct epochs *epochs,
                          const struct buf *producers)
{
    const struct process *process = process_of(partition->replicas->env);
    bool is_done = __real_tiered_resume(partition, offset, epochs, producers);

    bool has_restarted = is_done && !process->dead && partition->log;
    if (has_restarted && spoil_is_checkpointed_beyond_end(process->machine, partition))
        world_fail(process->world, "O1", "%s-%d: %s restarts its log at %lld, below its checkpoints",
                   partition->topic, partition->index, process->machine->host, (long long)offset);
    return is_done;
}
