/* registry_check.c - the invariants of struct registry; see node_check(). */
#include "broker/services/registry/parts.h"

struct tally {
    int64_t calls, jobs;
    size_t bytes;
    bool has_decider;
};

static void check_task(const struct registry_task *task, struct tally *tally)
{
    bool is_lent = task->phase == TASK_WORKING || task->phase == TASK_FORWARDED;
    bool is_decider = task->registry->decider == task;

    verify(implies(task->has_ended, is_lent && !is_decider));
    verify(timer_is_set(&task->timer) == !task->has_ended);
    verify((task->call != NULL) == (task->size > 0));
    verify(implies(!task->call, task->phase == TASK_BEHIND));
    verify(implies(task->phase == TASK_APPENDED, is_decider));
    verify(implies(is_decider, task->phase == TASK_AWAITS_JOB || task->phase == TASK_WORKING ||
                                   task->phase == TASK_APPENDED));
    verify(implies(task->phase == TASK_FORWARDED, !task->is_forwarded));

    tally->calls += task->call != NULL;
    tally->bytes += task->size;
    tally->jobs += task->phase == TASK_WORKING;
    tally->has_decider |= is_decider;
}

static void check_order_of_rounds(const struct registry *registry)
{
    const struct registry_task *before = NULL;

    list_each(&registry->tasks[TASK_BEHIND], link) {
        const struct registry_task *task = container_of(link, struct registry_task, link);
        verify(task->round <= registry->rounds.number + 1);
        verify(implies(task->target >= 0, task->round <= registry->rounds.number));
        verify(!before || before->round <= task->round);
        verify(!before || implies(task->target >= 0, before->target >= 0));
        before = task;
    }
}

void registry_check(const struct registry *registry)
{
    struct tally tally = {0};

    verify(list_empty(&registry->tasks[TASK_STEPPING]));
    for (int phase = 0; phase < TASK_PHASES; phase++)
        list_each(&registry->tasks[phase], link) {
            const struct registry_task *task = container_of(link, struct registry_task, link);
            verify(task->phase == (enum task_phase)phase);
            check_task(task, &tally);
        }
    check_order_of_rounds(registry);

    verify(tally.calls == registry->call_count && tally.calls <= REGISTRY_CALLS_MAX);
    verify(tally.bytes == registry->call_bytes && tally.bytes <= REGISTRY_CALL_BYTES_MAX);
    verify(tally.jobs == registry->job_count && tally.jobs <= REGISTRY_JOBS_MAX + 1);
    verify(tally.has_decider == (registry->decider != NULL));

    verify(implies(registry->is_following, registry->links && registry->topic.partition_count == 1));
    verify(implies(!registry->is_following, registry->follower.next_offset == 0));
}
