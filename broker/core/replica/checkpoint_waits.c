/* checkpoint_waits.c - see checkpoint_waits.h. */
#include "broker/core/replica/checkpoint_waits.h"

#include "broker/core/replica/offset_checkpoints.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"

static struct checkpoint_wait *wait_of(struct list *link)
{
    return container_of(link, struct checkpoint_wait, link);
}

static void begin_soon(struct replicas *replicas)
{
    struct timer *timer = &replicas->checkpoint_waits.timer;
    if (!timer_is_set(timer))
        timer_set(replicas->timers, timer, env_now(replicas->env));
}

void checkpoint_await(struct replicas *replicas, struct log_dir *dir, struct checkpoint_wait *wait)
{
    verify(wait->done);
    verify(!loops_on_data_loop(replicas->loops));
    wait->dir = dir;
    wait->round = replicas->checkpoint_waits.rounds + 1;

    list_unlink(&wait->link);
    list_push(&replicas->checkpoint_waits.list, &wait->link);
    begin_soon(replicas);
}

void checkpoint_await_start(struct partition *partition, struct checkpoint_wait *wait)
{
    partition_publish(partition);
    partition->checkpoint.has_new_start = true;
    checkpoint_await(partition->replicas, partition->dir, wait);
}

bool checkpoint_waits_are_due(const struct replicas *replicas, const struct log_dir *dir, uint64_t round)
{
    list_each(&replicas->checkpoint_waits.list, link)
        if (wait_of(link)->dir == dir && wait_of(link)->round <= round)
            return true;
    return false;
}

/* A `done` may cancel or add other waits, so those that end are taken out first. */
static void complete(struct replicas *replicas, const struct log_dir *dir, uint64_t round, enum err err)
{
    struct list ended;
    list_init(&ended);
    list_each_safe(&replicas->checkpoint_waits.list, link) {
        if (wait_of(link)->dir == dir && wait_of(link)->round <= round) {
            list_unlink(link);
            list_push(&ended, link);
        }
    }

    while (!list_empty(&ended)) {
        struct checkpoint_wait *wait = wait_of(ended.next);
        list_unlink(&wait->link);
        wait->done(wait, err);
    }
}

void checkpoint_waits_end(struct replicas *replicas, const struct log_dir *dir, uint64_t round, enum err err)
{
    complete(replicas, dir, round, err);
    if (checkpoint_waits_are_due(replicas, dir, UINT64_MAX))
        begin_soon(replicas);
}

static void on_timer(struct timer *timer)
{
    struct replicas *replicas = container_of(timer, struct replicas, checkpoint_waits.timer);
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        struct log_dir *dir = replicas->dirs.items[i];
        bool is_awaited = checkpoint_waits_are_due(replicas, dir, UINT64_MAX);

        /* A reused name leaves all directories at once, since its new log may be moved to any of them. */
        if (!is_awaited && replicas->gone.count == 0)
            continue;

        bool is_closed = __atomic_load_n(&dir->failed, __ATOMIC_RELAXED) || dir->is_final;
        if (!is_closed && !dir->preparing)
            offset_checkpoints_begin_in(replicas, dir);
        else if (is_closed && is_awaited && !loops_defer_timer(replicas->loops, ALL_LOOPS, timer))
            complete(replicas, dir, UINT64_MAX, ERR_IO);
    }
}

void checkpoint_waits_init(struct replicas *replicas)
{
    replicas->checkpoint_waits = (struct checkpoint_waits){.timer.fire = on_timer};
    list_init(&replicas->checkpoint_waits.list);
}

void checkpoint_waits_free(struct replicas *replicas)
{
    const struct list *list = &replicas->checkpoint_waits.list;
    while (list->next && !list_empty(list))
        complete(replicas, wait_of(list->next)->dir, UINT64_MAX, ERR_CLOSED);
    timer_cancel(replicas->timers, &replicas->checkpoint_waits.timer);
}

void checkpoint_waits_check(const struct replicas *replicas)
{
    const struct checkpoint_waits *waits = &replicas->checkpoint_waits;
    list_each(&waits->list, link) {
        verify(wait_of(link)->round <= waits->rounds + 1);
        verify(wait_of(link)->dir->preparing || timer_is_set(&waits->timer));
    }
}

/* ---- followers ---- */

static void wake_fetcher(struct partition *partition)
{
    if (partition->replicas->on_flushed)
        partition->replicas->on_flushed(partition->replicas, partition);
}

/* After a failure the fetcher's own pause decides when it is tried again. */
static void on_limits_saved(struct checkpoint_wait *wait, enum err err)
{
    struct partition *partition = container_of(wait, struct partition, checkpoint.truncation);
    verify(partition->checkpoint.has_limits);
    partition->checkpoint.are_limits_saved = !err;

    if (err)
        checkpoint_drop_limits(partition);
    else
        wake_fetcher(partition);
}

static bool needs_limits(const struct partition *partition, int64_t offset, int64_t recovery_point)
{
    const struct plog *log = partition->log;
    bool lowers_watermark = partition->isr.high_watermark > offset ||
                            (partition->mirror.phase != PHASE_LOCAL && partition->old_watermark > offset);

    return lowers_watermark || log->start_offset > offset || log->clean_offset > offset ||
           (log->recovery_point > recovery_point && partition_is_noted_beyond(partition, recovery_point)) ||
           partition->dir->points_unsaved;
}

bool follower_may_truncate(struct partition *partition, int64_t offset, int64_t recovery_point)
{
    struct follower_checkpoint *self = &partition->checkpoint;
    if (!needs_limits(partition, offset, recovery_point))
        return true;

    bool has_asked = self->has_limits && self->limit <= offset && self->recovery_limit <= recovery_point;
    if (has_asked && !self->are_limits_saved)
        return false;
    if (has_asked && !partition->dir->points_unsaved)
        return true;

    mark_reached("", "a truncation waits for the offset checkpoints");
    checkpoint_set_limits(partition, offset, recovery_point);
    self->truncation.done = on_limits_saved;
    checkpoint_await(partition->replicas, partition->dir, &self->truncation);
    return false;
}

bool follower_is_limited_to(const struct partition *partition, int64_t offset)
{
    return partition->checkpoint.are_limits_saved && partition->checkpoint.limit <= offset;
}

void checkpoint_set_limits(struct partition *partition, int64_t offset, int64_t recovery_point)
{
    struct follower_checkpoint *self = &partition->checkpoint;
    verify(recovery_point <= offset);

    self->has_limits = true;
    self->are_limits_saved = false;
    self->limit = offset;
    self->recovery_limit = recovery_point;
}

void checkpoint_drop_limits(struct partition *partition)
{
    struct follower_checkpoint *self = &partition->checkpoint;
    if (!self->has_limits)
        return;

    list_unlink(&self->truncation.link);
    self->has_limits = self->are_limits_saved = false;
    partition->replicas->checkpoint_due = true;
}

/* The last checkpoints of a process describe the log as it is: no truncation follows them. */
int64_t checkpoint_limit_value(const struct partition *partition, enum checkpoint which, int64_t value)
{
    const struct follower_checkpoint *self = &partition->checkpoint;
    if (!self->has_limits || partition->dir->is_final)
        return value;

    if (has_bug(BUG_CUT_BELOW_WATERMARK) && which == CHECKPOINT_WATERMARK)
        return value;

    bool says_synced = which == CHECKPOINT_RECOVERY || which == CHECKPOINT_WATERMARK;
    return min_of(value, says_synced ? self->recovery_limit : self->limit);
}

/* A follower that cannot write checkpoints must not hold DeleteRecords up: deleting may be the cure. */
static void on_start_saved(struct checkpoint_wait *wait, enum err err)
{
    struct partition *partition = container_of(wait, struct partition, checkpoint.start);
    (void)err;
    partition->checkpoint.is_saving_start = false;
    wake_fetcher(partition);
}

void follower_save_start(struct partition *partition, int64_t old_start)
{
    struct follower_checkpoint *self = &partition->checkpoint;
    if (!self->is_saving_start)
        self->saved_start = old_start;

    self->is_saving_start = true;
    self->start.done = on_start_saved;
    checkpoint_await_start(partition, &self->start);
}

int64_t follower_saved_start(const struct partition *partition)
{
    const struct follower_checkpoint *self = &partition->checkpoint;
    int64_t start = partition->log->start_offset;
    return self->is_saving_start && self->saved_start < start ? self->saved_start : start;
}
