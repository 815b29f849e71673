/*
 * appends.c - shows checkers each append of a produce request as it happens.
 *
 * WHY. An uncommitted batch may be gone by the end of the iteration, with its process or its leader epoch.
 */
#include "broker/core/replica/replicas.h"
#include "tests/sim/loops.h"
#include "tests/sim/replica/acks1.h"
#include "tests/sim/replica/unclean.h"

int16_t __real_partition_write(struct partition *partition, const struct append_how *how, uint8_t *data,
                               size_t size, struct append_result *result);
int16_t __wrap_partition_write(struct partition *partition, const struct append_how *how, uint8_t *data,
                               size_t size, struct append_result *result);

int16_t __wrap_partition_write(struct partition *partition, const struct append_how *how, uint8_t *data,
                               size_t size, struct append_result *result)
{
    const struct process *process = process_of(partition->replicas->env);
    if (process->dead || !partition->log)
        return __real_partition_write(partition, how, data, size, result);

    bool may_fork = strcmp(partition->topic, UNCLEAN_TOPIC) == 0;
    int64_t end = partition->log->end_offset;
    if (may_fork)
        unclean_note_leader(process->machine, partition);

    int16_t error = __real_partition_write(partition, how, data, size, result);

    /* A write that the process does not survive may still have reached the file. */
    struct record_batch batch;
    bool has_grown = partition->log->end_offset > end;
    bool is_interrupted = process->dead && result->base_offset == end;
    if (may_fork && (has_grown || is_interrupted) && !batch_view(data, size, &batch))
        unclean_appended(process->machine, &batch);
    else if (has_grown && !process->dead)
        acks1_appended(process->machine, partition, end);
    return error;
}
