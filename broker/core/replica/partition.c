/* partition.c - watermark, waiting and waking; see partition.h. */
#include "broker/core/replica/replicas.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "common/bugs.h"

int64_t partition_own_end(const struct partition *partition)
{
    return partition->durable && !has_bug(BUG_OWN_UNFLUSHED) ? partition->flushed_end
                                                             : partition->log->end_offset;
}

int64_t partition_sync_began_ms(const struct partition *partition)
{
    if (!partition->durable || !partition->log || partition->flushed_end >= partition->log->end_offset)
        return INT64_MAX;
    if (journaling_covers(partition))
        return partition->journal_run.waits_since_ms;
    return partition->flushing ? partition->flushing_ms : INT64_MAX;
}

int64_t partition_safe_watermark(const struct partition *partition)
{
    int64_t limit = has_bug(BUG_WATERMARK_PAST_CUT) ? INT64_MAX : partition->log->unflushed_cut;
    if (partition->durable && partition->flushed_end < limit)
        limit = partition->flushed_end;

    return partition->isr.high_watermark < limit ? partition->isr.high_watermark : limit;
}

int64_t partition_stable_offset(const struct partition *partition)
{
    int64_t unstable = producers_first_unstable(&partition->log->producers);
    int64_t watermark = partition->isr.high_watermark, start = partition->log->start_offset;
    if (unstable < start) /* The first records of an open transaction were deleted: nobody can begin there. */
        unstable = start;
    return unstable < watermark ? unstable : watermark;
}

int64_t partition_low_watermark(const struct partition *partition)
{
    const struct image *image = partition->replicas->settings->image;
    int64_t least = partition->log->start_offset;
    if (partition->tier) /* Every later leader has it from the metadata. */
        return partition_start_offset(partition);
    for (int32_t i = 0; i < partition->isr.count; i++) {
        const struct follower *follower = &partition->isr.followers[i];
        if (follower->start_offset < least && image_broker_alive(image, follower->id))
            least = follower->start_offset;
    }
    return least;
}

void partition_touch(struct partition *partition)
{
    struct replicas *replicas = partition->replicas;
    verify(!loops_exist(replicas->loops) || loops_may_use(replicas->loops, partition->loop));
    if (partition->is_touched)
        return;
    partition->is_touched = true;
    list_push(partition->loop ? &replicas->loops->at[partition->loop]->touched : &replicas->touched,
              &partition->touched);
}

static inline int16_t leader_error(const struct partition *partition, int32_t leader_epoch)
{
    if (!partition->log || (partition->failed_dir && partition->failed_dir == partition->dir))
        return KE_KAFKA_STORAGE_ERROR;
    if (leader_epoch >= 0 && leader_epoch != partition->state.leader_epoch &&
        !(leader_epoch < partition->state.leader_epoch && has_bug(BUG_OLD_EPOCH_SERVED)))
        return leader_epoch < partition->state.leader_epoch ? KE_FENCED_LEADER_EPOCH
                                                            : KE_UNKNOWN_LEADER_EPOCH;
    if (partition->tier && partition->tier->behind)
        return KE_NOT_LEADER_OR_FOLLOWER;
    return partition->role == PARTITION_LEADER ? KE_NONE : KE_NOT_LEADER_OR_FOLLOWER;
}

int16_t partition_check_leader(const struct partition *partition, int32_t leader_epoch)
{
    verify(!partition->loop || loops_may_use(partition->replicas->loops, partition->loop));
    return leader_error(partition, leader_epoch);
}

int16_t partition_peek_leader(const struct partition *partition, int32_t leader_epoch)
{
    return leader_error(partition, leader_epoch);
}

void partition_wait(struct partition *partition, struct commit_wait *wait)
{
    struct list *before = partition->waits.prev;
    while (before != &partition->waits && ((struct commit_wait *)(void *)before)->offset > wait->offset)
        before = before->prev;
    list_push(before->next, &wait->link); /* In front of the one behind it. */
    partition_touch(partition);
}

static void fail_waits(struct list *waits, int16_t error)
{
    while (!list_empty(waits)) {
        struct commit_wait *wait = (struct commit_wait *)(void *)waits->next;
        list_unlink(&wait->link);
        wait->done(wait, error);
    }
}

/* May the caller use `start_waits`? If not, and it may have something, the control loop is told. */
static bool reaches_control(struct partition *partition)
{
    return partition->loop == CONTROL_LOOP || (partition->observed && !partition_defers(partition));
}

void partition_fail_waits(struct partition *partition, int16_t error)
{
    fail_waits(&partition->waits, error);
    if (!reaches_control(partition))
        return;
    while (!list_empty(&partition->start_waits)) {
        struct start_wait *wait = (struct start_wait *)(void *)partition->start_waits.next;
        list_unlink(&wait->link);
        wait->done(wait, error);
    }
}

static void complete_start_waits(struct partition *partition)
{
    if (list_empty(&partition->start_waits))
        return;
    int64_t low = partition_low_watermark(partition);
    list_each_safe(&partition->start_waits, link) {
        struct start_wait *wait = (struct start_wait *)(void *)link;
        if (wait->offset > low)
            continue;
        list_unlink(link);
        wait->done(wait, KE_NONE);
    }
}

static void complete_waits(struct partition *partition, struct list *waits)
{
    while (!list_empty(waits)) {
        struct commit_wait *wait = (struct commit_wait *)(void *)waits->next;
        if (wait->offset > partition->isr.high_watermark && !has_bug(BUG_ACK_TOO_EARLY))
            return;
        list_unlink(&wait->link);
        wait->done(wait, KE_NONE);
    }
}

void partition_end_watches(struct partition *partition)
{
    list_each_safe(&partition->watches, link) {
        list_unlink(link);
        ((struct partition_watch *)(void *)link)->moved((struct partition_watch *)(void *)link, true);
    }
}

static void wake_watches(struct partition *partition)
{
    int64_t end = partition->log->end_offset, stable = partition_stable_offset(partition);
    int64_t watermark = partition->isr.high_watermark, start = partition->log->start_offset;
    int64_t sum =
        (int64_t)((uint64_t)watermark + (uint64_t)stable); /* Neither falls while it stands still. */
    bool more = end != partition->seen_end, visible = sum != partition->seen_stable;
    bool shorter = start != partition->seen_start; /* Followers do the same to their logs. */
    partition->seen_start = start;
    partition->seen_end = end;
    partition->seen_stable = sum;
    if (!more && !visible && !shorter)
        return;
    list_each_safe(&partition->watches, link) {
        struct partition_watch *watch = (struct partition_watch *)(void *)link;
        if (visible || watch->follower)
            watch->moved(watch, more || !watch->follower);
    }
}

void partition_able_replicas(const struct partition *partition, struct id_list *able)
{
    const struct image *image = partition->replicas->settings->image;
    able->count = 0;
    for (int32_t i = 0; i < partition->isr.count; i++) {
        const struct follower *follower = &partition->isr.followers[i];
        const struct meta_broker *broker = image_broker(image, follower->id);
        /* What an earlier life of it held says nothing about this one (KIP-903). */
        bool same_life = broker && (follower->broker_epoch < 0 || follower->broker_epoch == broker->epoch);
        if (same_life && !broker->fenced && !broker->in_shutdown &&
            !ids_has(&partition->state.offline, broker->id) &&
            !isr_bars_disk(&partition->isr, follower->disk_speed) &&
            replica_may_join(image, &partition->state, broker->id))
            ids_add(able, broker->id);
    }
}

/*
 * A follower that caught up joins at once; those that fell behind are looked for by the clock. Who was
 * proposed and has gone before there was an answer still counts: nothing would be committed before he is
 * back, so the controller has to say that he is not in sync.
 */
void partition_look_for_joiners(struct partition *partition)
{
    struct replicas *replicas = partition->replicas;
    if (partition->isr_queued || partition->isr.proposing || replicas->broker_epoch < 0 ||
        env_now(replicas->env) < partition->retry_ms)
        return;
    struct id_list able;
    partition_able_replicas(partition, &able);
    for (int32_t i = 0; i < partition->isr.count; i++) {
        const struct follower *follower = &partition->isr.followers[i];
        bool joins = follower->end_offset >= partition->isr.high_watermark &&
                     follower->end_offset >= partition->isr.epoch_start && follower->end_offset >= 0;
        if (!follower->member && (ids_has(&able, follower->id) ? joins : follower->proposed)) {
            if (partition_defers(partition))
                return;
            partition->isr_queued = true;
            list_push(&replicas->isr_queue, &partition->pending_isr);
            return;
        }
    }
}

bool partition_drops_disk(const struct partition *partition, int8_t disk_speed)
{
    const struct replicas *replicas = partition->replicas;
    return disk_speed == DISK_SLOW &&
           isr_drops_disk(&partition->isr, disk_speed,
                          &(struct isr_moment){.now_ms = env_now(replicas->env),
                                               .lag_ms = replicas->lag_ms,
                                               .leader_end = partition->log->end_offset});
}

bool partition_waits_in_vain(const struct partition *partition)
{
    if (partition->role != PARTITION_LEADER || !partition->log)
        return false;

    int64_t began_ms = partition_sync_began_ms(partition), now = env_now(partition->replicas->env);
    bool hangs = began_ms != INT64_MAX && now - began_ms > partition->replicas->lag_ms;
    return hangs || partition_drops_disk(partition, partition->isr.disk_speed);
}

struct plog *partition_release_log(struct partition *partition)
{
    struct plog *log = partition->log;
    if (!log)
        return NULL;
    replicas_pause_all(partition->replicas);
    journaling_erase_before(partition, INT64_MAX);
    checkpoint_drop_limits(partition);
    partition_stop_move(partition);
    compaction_leave(partition);
    scrubbing_stop_reading(partition);
    partition->log = NULL;
    return log;
}

void partition_close_log(struct partition *partition)
{
    struct plog *log = partition_release_log(partition);
    if (log)
        plog_close(log);
}

void partition_tell_role(struct partition *partition)
{
    struct replicas *replicas = partition->replicas;
    partition->seen_end = partition->seen_stable = -1;
    list_each_safe(&partition->watches, link) /* Readers learn at once that they have to go elsewhere. */
        ((struct partition_watch *)(void *)link)->moved((struct partition_watch *)(void *)link, true);
    if (replicas->on_role)
        replicas->on_role(replicas, partition);
}

static void look_at_awaited(struct partition *partition)
{
    const struct replicas *replicas = partition->replicas;
    struct id_list able;
    partition_able_replicas(partition, &able);
    isr_let_go(&partition->isr,
               &(struct isr_moment){env_now(replicas->env), replicas->lag_ms, partition->log->end_offset,
                                    replicas->broker_epoch, &able});
}

void partition_advance(struct partition *partition)
{
    if (isr_advance(&partition->isr, partition_own_end(partition)))
        partition->stuck = false;
}

void partition_settle(struct partition *partition)
{
    if (partition_dir_failed(partition) && partition->log) {
        partition_publish(partition);
        if (!partition->dir->failed || partition_defers(partition))
            return; /* The control loop has yet to hear of it. */
        replicas_pause_all(partition->replicas);
        partition_close_log(partition);
        partition->replicas->offline_changed = true;
        partition_tell_role(partition);
    }
    if (!partition->log) {
        partition_fail_waits(partition, KE_KAFKA_STORAGE_ERROR);
        return;
    }
    if (partition->durable && partition->log->end_offset == 0)
        flush_marker_add_to_new(partition);
    if (partition->durable || partition->journal_run.number || partition->journal_run.has_stale_entries)
        journaling_settle(partition);
    if (partition->role == PARTITION_LEADER) {
        if (partition->isr.awaits)
            look_at_awaited(partition);
        partition_advance(partition);
        partition_look_for_joiners(partition);
    }
    producers_replicated(&partition->log->producers, partition->isr.high_watermark);
    if (partition->loop != CONTROL_LOOP)
        partition_publish(partition);
    int64_t unflushed = partition->log->end_offset - partition->log->recovery_point;
    if (partition->durable
            ? partition->flushed_end < partition->log->end_offset && !journaling_covers(partition)
            : (unflushed > 0 || has_bug(BUG_NOTHING_FLUSHED)) && unflushed >= partition->flush_messages)
        replicas_flush(partition->replicas, partition, true);
    if (partition->role == PARTITION_LEADER) {
        complete_waits(partition, &partition->waits);
        if (reaches_control(partition))
            complete_start_waits(partition);
    } else {
        partition_fail_waits(partition, KE_NOT_LEADER_OR_FOLLOWER);
    }
    wake_watches(partition);
    if (partition->observed && !loops_on_data_loop(partition->replicas->loops))
        partition->observed = !list_empty(&partition->start_waits);
}
