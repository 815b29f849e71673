/*
 * loading.c - refuses calls early that a long load would let time out; see parts.h.
 *
 * WHY. After a start, a broker reads all of _schemas before it answers anything but a known id. A large topic
 * on a busy machine can take longer than a call may wait, and its client is better off with another broker.
 *
 * While calls wait, the speed of the load is measured over periods of SAMPLE_MS. At the end of each, the
 * calls are refused whose targets are out of reach at that speed. The others go on waiting. A load without
 * progress has another cause, such as a lost leader, which the timeout reports.
 */
#include "broker/services/registry/parts.h"

enum {
    SAMPLE_MS = 1000,
    SAMPLE_MS_MAX = 5000, /* A longer period may include an outage, and is not used. */
};

bool loading_holds_up(const struct registry_task *task)
{
    const struct registry_follower *follower = &task->registry->follower;
    bool makes_progress = !follower->is_loaded && follower->next_offset > 0 &&
                          registry_now(task->registry) - follower->synced_ms <= SAMPLE_MS;
    return makes_progress && task->call && task->phase == TASK_BEHIND && task->target > follower->next_offset;
}

void loading_refuse(struct registry_task *task)
{
    const struct registry *registry = task->registry;
    task_fail(task, REGISTRY_BUSY,
              "Broker %d is loading the schemas, and has reached offset %lld of %lld in " REGISTRY_TOPIC
              ". Try again shortly, or ask another broker.",
              registry->parts.runtime->id, (long long)registry->follower.next_offset,
              (long long)task->target);
}

/* The first call that would time out at this speed, or NULL. */
static struct registry_task *find_late_call(const struct registry *registry, double offsets_per_ms)
{
    list_each(&registry->tasks[TASK_BEHIND], link) {
        struct registry_task *task = container_of(link, struct registry_task, link);
        double reachable = offsets_per_ms * (double)(task->deadline_ms - registry_now(registry));
        if (loading_holds_up(task) && (double)(task->target - registry->follower.next_offset) > reachable)
            return task;
    }
    return NULL;
}

void loading_settle(struct registry *registry)
{
    const struct registry_follower *follower = &registry->follower;
    const struct registry_load_sample last = registry->load_sample;
    int64_t now_ms = registry_now(registry);

    /* The time before the first records arrive says nothing about the speed. */
    if (follower->is_loaded || !follower->next_offset)
        return;

    bool has_sample = last.generation == follower->generation && now_ms - last.at_ms <= SAMPLE_MS_MAX;
    if (has_sample && (now_ms - last.at_ms < SAMPLE_MS || follower->next_offset == last.offset))
        return;

    registry->load_sample =
        (struct registry_load_sample){follower->generation, now_ms, follower->next_offset};
    if (!has_sample)
        return;

    /* A refusal may end other tasks, so each search begins anew. */
    double offsets_per_ms = (double)(follower->next_offset - last.offset) / (double)(now_ms - last.at_ms);
    struct registry_task *task;
    while ((task = find_late_call(registry, offsets_per_ms)))
        loading_refuse(task);
}
