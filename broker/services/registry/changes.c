/* changes.c - takes queued changes to where they are decided; see parts.h. */
#include "broker/services/registry/parts.h"

#include "common/marks.h"

static bool is_misdirected(const struct registry_task *task)
{
    const struct registry *registry = task->registry;
    return !registry_is_leader(registry) || !uuid_eq(task->topic_id, registry->topic.id);
}

/*
 * A change that writes nothing, such as a refusal, is answered from the state alone. So the leader catches up
 * before it decides, which shows that it has not been replaced. false: the task stays in the queue.
 */
static bool dispatch(struct registry_task *task)
{
    struct registry *registry = task->registry;
    const char *why_read_only = registry_why_read_only(registry);
    bool is_forwardable = registry->topic.is_managed && !registry_is_leader(registry) && !task->is_forwarded;

    if (!task_is_current(task) && !is_forwardable) {
        catch_up_await(task);
    } else if (task->is_forwarded && is_misdirected(task)) {
        mark_reached("schemas", "a forwarded schema change reaches the wrong leader");
        task_redirect(task);
    } else if (is_forwardable && task->may_have_written && !task_is_repeatable(task)) {
        mark_reached("schemas", "the _schemas leader changes during a deletion");
        task_fail(task, REGISTRY_STORE_FAILED,
                  "The leader of " REGISTRY_TOPIC " changed during the deletion.");
    } else if (why_read_only) {
        task_fail(task, REGISTRY_NOT_PERMITTED, "%s", why_read_only);
    } else if (!registry_has_topic(registry) && !registry->has_listener) {
        task_step(task);
    } else if (!registry_has_topic(registry)) {
        create_topic_if_due(registry);
        return false;
    } else if (is_forwardable) {
        if (registry->topic.leader < 0 || !registry_is_due(registry, registry->change_retry_ms))
            return false;
        forward_send(task);
    } else {
        if (registry->decider || !lead_may_decide(registry))
            return false;
        registry->decider = task;
        task_step(task);
    }
    return true;
}

void changes_settle(struct registry *registry)
{
    enum { CHANGES_PER_ITERATION = 32 };

    for (int i = 0; i < CHANGES_PER_ITERATION; i++) {
        struct registry_task *task = registry_first(registry, TASK_QUEUED);
        if (!task || !dispatch(task))
            return;
    }
    registry_wake_at(registry, registry_now(registry));
}
