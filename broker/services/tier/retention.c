/* retention.c - retention.ms and retention.bytes of a tiered partition, on its leader; see task.h. */
#include "broker/services/tier/task.h"

#include "broker/core/replica/wall_clock.h"
#include "common/bugs.h"
#include "common/minmax.h"
#include "storage/plog_tiered.h"

/* Without the segment that the remote ones end in, so that no byte counts twice. */
static int64_t bytes_not_uploaded(const struct partition *partition)
{
    const struct plog *log = partition->log;
    int64_t bytes = 0;
    if (has_bug(BUG_UPLOADED_COUNT_TWICE))
        return plog_size(log);
    for (size_t i = log->segments.count;
         i-- > 0 && log->segments.items[i]->base >= partition->tier->state.head.end;)
        bytes += log->segments.items[i]->size;
    return bytes;
}

static bool oldest_may_go(struct tier_work *work, const struct tier_retention *retention)
{
    const struct tier_state *state = &work->base.partition->tier->state;
    if (!tier_is_expired(state, &work->oldest, retention))
        return false;

    unsigned readers = tier_readers_of(state, &work->oldest, retention);
    retention_wait_for(work->base.partition, readers);
    return readers == 0;
}

bool retention_plan(struct tier_work *work, struct task *task)
{
    const struct partition *partition = work->base.partition;
    struct tiered *tier = partition->tier;
    const struct tier_state *state = &tier->state;
    struct tier_retention *retention = &task->retention;
    int64_t start = partition_start_offset(partition);
    if (start < partition->isr.high_watermark && epochs_at(&partition->log->epochs, start) >= 0)
        tier->start_epoch = (struct epoch_start){epochs_at(&partition->log->epochs, start), start};
    task->start_epoch = tier->start_epoch;
    partition_publish(work->base.partition);
    if (tier_segment_count(state) == 0 || !replicas_are_informed(partition->replicas))
        return false;
    retention->before_ms = tier->retention_ms < 0 ? INT64_MIN
                                                  : wall_clock_for_topic(partition, tier->retention_ms) -
                                                        span_of(tier->retention_ms);
    retention->expired_ahead = wall_clock_expired_ahead(partition->replicas, tier->retention_ms);
    if (has_bug(BUG_REMOTE_AGED_LOCALLY) && partition->log->config.retention_ms >= 0)
        retention->before_ms = replicas_wall(partition->replicas) - partition->log->config.retention_ms;
    retention->excess_bytes = tier->retention_bytes < 0
                                  ? 0
                                  : tier_size(state) + bytes_not_uploaded(partition) - tier->retention_bytes;
    retention->holds = retention_wait_holds(partition);
    if (start == state->start && start < partition->log->start_offset &&
        (tier->start_epoch.offset != start || work->newest_ms == INT64_MAX))
        return true;
    if (state->head.sequence == state->first_sequence)
        work->oldest = state->head;
    if (work->oldest.sequence >= state->first_sequence)
        return oldest_may_go(work, retention);
    return tier->retention_ms >= 0 || retention->excess_bytes > 0 || state->start > state->first_base;
}

/* Retention must be able to pass a damaged index, so a failure to read it only leaves the epoch unknown. */
enum err retention_load(struct task *task)
{
    struct tier_access *access = &task->base.access;
    const struct tier_retention *retention = &task->retention;
    const struct tier_index *index;
    enum err err = tier_plan_retention(access, &task->retention);
    if (err || task->start_epoch.offset == retention->next.start)
        return err;
    task->start_epoch = (struct epoch_start){-1, retention->next.start};
    if (retention->oldest.sequence && !access->walk.get(&access->walk, &retention->oldest, &index))
        task->start_epoch.epoch = epochs_at(&index->epochs, retention->next.start);
    return OK;
}

void retention_take(struct tier_work *work, const struct task *task)
{
    work->oldest = task->retention.oldest;
    work->newest_ms = task->retention.newest_ms;
    work->base.partition->tier->start_epoch = task->start_epoch;
    partition_publish(work->base.partition);
    work->proposed = task->retention.next;
}

static bool remote_has_expired(const struct tier_work *work, int64_t wall_ms)
{
    const struct partition *partition = work->base.partition;
    const struct tiered *tier = partition->tier;
    if (partition_start_offset(partition) >= partition->log->start_offset)
        return true;

    int64_t newest_ms =
        tier->state.head.base <= tier->state.start ? tier_age_ms(&tier->state.head) : work->newest_ms;
    return tier->retention_ms >= 0 && newest_ms < wall_ms - span_of(tier->retention_ms);
}

void retention_without_store(struct tier_work *work)
{
    struct partition *partition = work->base.partition;
    const struct tiered *tier = partition->tier;
    bool uploads_fail = remote_problem(work->base.remote) || work->base.failures[TASK_UPLOAD].backoff_ms;
    if (!uploads_fail || partition_check_leader(partition, -1) || !replicas_are_informed(partition->replicas))
        return;

    int64_t wall_ms = wall_clock_for_topic(partition, tier->retention_ms);
    int64_t watermark = partition->isr.high_watermark;
    int64_t warm = partition_warm_ages(partition, wall_ms);
    struct plog_expiry expiry = {.retention_ms = tier->retention_ms,
                                 .retention_bytes = tier->retention_bytes,
                                 .wall_ms = wall_ms,
                                 .limit = min_of(warm, watermark),
                                 .remote_has_expired = remote_has_expired(work, wall_ms)};
    int64_t expired_end = plog_total_expired_end(partition->log, &expiry);
    int64_t permitted = retention_wait_permit(partition, expired_end);

    /* A reader that needs the first local segment may need the remote ones too. */
    if (permitted == expired_end || permitted > partition->log->start_offset)
        tiered_want_start(partition, permitted);
}
