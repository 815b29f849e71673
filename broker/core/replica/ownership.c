/* ownership.c - see ownership.h. */
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/visits.h"

struct partition *replicas_peek(const struct replicas *replicas, struct uuid topic_id, int32_t index)
{
    struct partition_key key = {topic_id, index};
    return map_get(&replicas->partitions, &key, sizeof key);
}

struct partition *replicas_peek_named(const struct replicas *replicas, struct str topic, int32_t index)
{
    const struct topic *found = image_topic(replicas->settings->image, topic);
    return found ? replicas_peek(replicas, found->id, index) : NULL;
}

uint64_t partition_pin(struct partition *partition)
{
    __atomic_add_fetch(&partition->pins, 1, __ATOMIC_RELAXED);
    return partition->first_number;
}

void partition_unpin(struct partition *partition, uint64_t pin)
{
    if (partition && partition->first_number == pin)
        verify(__atomic_sub_fetch(&partition->pins, 1, __ATOMIC_RELAXED) >= 0);
}

static struct loop *loop_of(const struct partition *partition)
{
    return partition->replicas->loops->at[partition->loop];
}

struct env *partition_env(const struct partition *partition)
{
    return partition->loop == CONTROL_LOOP ? partition->replicas->env : loop_of(partition)->env;
}

bool partition_try_pause(const struct partition *partition)
{
    return !partition || loops_try_pause(partition->replicas->loops, partition->loop);
}

bool partition_defer_job(const struct partition *partition, struct job *job)
{
    return partition && loops_defer_job(partition->replicas->loops, partition->loop, job);
}

bool partition_defer_timer(const struct partition *partition, struct timer *timer)
{
    return partition && loops_defer_timer(partition->replicas->loops, partition->loop, timer);
}

void partition_pause(const struct partition *partition)
{
    if (partition->loop != CONTROL_LOOP)
        loops_pause(partition->replicas->loops, partition->loop);
}

void replicas_pause_all(const struct replicas *replicas)
{
    loops_pause_all(replicas->loops);
}

/* ---- from a data loop to the control loop ---- */

bool partition_defers(struct partition *partition)
{
    if (partition->loop == CONTROL_LOOP || !loops_on_data_loop(partition->replicas->loops))
        return false;
    struct loop *loop = loop_of(partition);
    verify(loops_may_use(loop->loops, loop->number));
    if (!partition->report.link.next)
        list_push(&loop->reported, &partition->report.link);
    loop_call_control(loop);
    return true;
}

struct dir_failure {
    struct job job;
    struct replicas *replicas;
    struct log_dir *dir;
    enum err err;
};

static void on_dir_failure(struct job *job)
{
    struct dir_failure *failure = container_of(job, struct dir_failure, job);
    if (loops_defer_job(failure->replicas->loops, ALL_LOOPS, job))
        return;
    replicas_dir_failed(failure->replicas, failure->dir, failure->err);
    mem_free(failure);
}

bool replicas_defer_dir_failure(struct replicas *replicas, struct log_dir *dir, enum err err)
{
    if (!loops_on_data_loop(replicas->loops) && loops_try_pause(replicas->loops, ALL_LOOPS))
        return false;
    if (dir->failing)
        return true;
    dir->failing = true;
    struct dir_failure *failure = mem_alloc(sizeof *failure);
    *failure = (struct dir_failure){{.done = on_dir_failure}, replicas, dir, err};
    loop_post(replicas->loops->at[env_current_loop(replicas->env)], CONTROL_LOOP, &failure->job);
    return true;
}

void partition_fail_dir(struct partition *partition, enum err err)
{
    if (partition->failed_dir == partition->dir)
        return;
    replicas_dir_failed(partition->replicas, partition->dir, err);
    if (!partition->dir->failed)
        partition->failed_dir = partition->dir;
}

static void take_report(struct partition *partition)
{
    list_unlink(&partition->report.link);
    struct partition_report report = partition->report;
    partition->report = (struct partition_report){0};
    if (report.complaint)
        replicas_complain(partition, report.complaint);
    if (report.suspect_to > report.suspect_from)
        partition_suspect(partition, report.suspect_from, report.suspect_to);
    if (report.reader_waits)
        scrubbing_hurry(partition->replicas);
    if (report.lags && partition->log)
        partition_review_lag(partition);
    if (report.flush_stalls && partition->log)
        partition_review_flush(partition);
    if (report.may_compact)
        compaction_consider(partition);
    partition_touch(partition);
}

/* ---- the end of an iteration ---- */

void replicas_settle_loop(struct loop *loop)
{
    while (!list_empty(&loop->touched)) {
        struct partition *partition = container_of(loop->touched.next, struct partition, touched);
        list_unlink(&partition->touched);
        partition->is_touched = false;
        partition_settle(partition);
        __atomic_store_n(&loop->checkpoint_due, true, __ATOMIC_RELEASE);
    }
}

void replicas_settle_paused(struct replicas *replicas)
{
    const struct loops *loops = replicas->loops;
    for (int number = 1; loops && loops->paused_count && number <= loops->started; number++) {
        struct loop *loop = loops->at[number];
        if (!loop->paused)
            continue;
        while (!list_empty(&loop->reported))
            take_report(container_of(loop->reported.next, struct partition, report.link));
        replicas_settle_loop(loop);
    }
}

bool replicas_have_work(const struct replicas *replicas)
{
    const struct loops *loops = replicas->loops;
    for (int number = 1; loops && loops->paused_count && number <= loops->started; number++) {
        const struct loop *loop = loops->at[number];
        if (loop->paused && !(list_empty(&loop->touched) && list_empty(&loop->reported)))
            return true;
    }
    return !list_empty(&replicas->touched);
}

/* ---- placement ---- */

static uint32_t *ranks_of(struct replicas *replicas, const struct meta_partition *state)
{
    return &replicas->ranks[(uint32_t)state->replicas.ids[0] % countof(replicas->ranks)];
}

uint32_t replicas_draw_rank(struct replicas *replicas, const struct meta_partition *state)
{
    uint32_t *count = ranks_of(replicas, state);
    bool first_heard = !replicas->settled || state->partition_epoch == 0;
    return (uint32_t)state->replicas.ids[0] + (first_heard ? (*count)++ : *count + (uint32_t)state->index);
}

void replicas_return_ranks(struct replicas *replicas, const struct topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++)
        --*ranks_of(replicas, &topic->partitions[i]);
}

static bool is_busy(const struct partition *partition)
{
    for (int kind = 0; kind < WARMTH_KINDS; kind++)
        if (partition->warmth[kind].at_work)
            return true;
    return partition->pins || partition->flushing || journaling_is_pending(partition) ||
           partition->report.link.next || !list_empty(&partition->waits);
}

static int wanted_loop(const struct partition *partition)
{
    if (partition->internal && partition->role == PARTITION_LEADER) /* See coordinator/owners.h. */
        return partition->loop;

    int used = partition->on_control ? 0 : loops_used(partition->replicas->loops);
    return used ? 1 + (int)(partition->rank % (uint32_t)used) : CONTROL_LOOP;
}

void partition_place(struct partition *partition)
{
    struct loops *loops = partition->replicas->loops;
    if (!loops || !partition->ranked || !(loops->wanted || partition->loop))
        return;
    bool starts = loops->started < loops->wanted && !partition->on_control;
    bool stays =
        wanted_loop(partition) == partition->loop || __atomic_load_n(&partition->pins, __ATOMIC_RELAXED);
    if ((!starts && stays) || !loops_try_pause(loops, ALL_LOOPS))
        return;

    if (starts)
        loops_start(loops);
    int number = wanted_loop(partition);
    if (number == partition->loop || is_busy(partition))
        return;
    verify(loops_may_use(loops, partition->loop) && loops_may_use(loops, number));
    partition_end_watches(partition);
    list_unlink(&partition->touched);
    partition->is_touched = false;
    int from = partition->loop;
    partition->loop = number;
    list_unlink(&partition->owned);
    if (number != CONTROL_LOOP)
        list_push(&loops->at[number]->partitions, &partition->owned);
    partition_touch(partition);
    partition->replicas->on_moved(partition->replicas, partition, from);
}

void ownership_check(const struct replicas *replicas)
{
    const struct partition *partition;
    for (size_t at = 0; loops_exist(replicas->loops) && map_next(&replicas->partitions, &at, &partition);) {
        verify(partition->loop >= CONTROL_LOOP && partition->loop <= replicas->loops->started);
        verify(partition->pins >= 0);
        verify((partition->owned.next != NULL) == (partition->loop != CONTROL_LOOP));
        figures_check(partition);
        verify(implies(partition->on_control, partition->loop == CONTROL_LOOP));
    }
}
