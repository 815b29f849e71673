/*
 * catch_up.c - proves that the state has all that was acknowledged before a call began; see parts.h.
 *
 * A ROUND serves all tasks that were waiting when it began:
 *
 *     NONE --a task waits--> METADATA --> LEADER --> NONE
 *
 * After METADATA this broker knows whether _schemas exists, and a leader epoch that no acknowledged change
 * can be later than. In LEADER it learns the last stable offset from the leader of that epoch, which does not
 * tell it before it knows what earlier leaders have committed (P5). That offset is the tasks' target.
 */
#include "broker/services/registry/parts.h"

#include "common/bugs.h"
#include "common/marks.h"

/* The list stays in the order of rounds, and tasks with a target come first. */
void catch_up_await(struct registry_task *task)
{
    struct registry *registry = task->registry;

    if (registry->decider == task)
        registry->decider = NULL;
    task->round = registry->rounds.number + 1;
    task->target = -1;
    task_move(task, TASK_BEHIND);
    registry_wake_at(registry, registry_now(registry));
}

void catch_up_forget_targets(struct registry *registry)
{
    list_each(&registry->tasks[TASK_BEHIND], link)
        container_of(link, struct registry_task, link)->target = -1;
}

static void end_round(struct registry *registry, int64_t target)
{
    verify(registry->rounds.phase == ROUND_LEADER);
    verify(target >= 0);
    registry->rounds.phase = ROUND_NONE;

    list_each(&registry->tasks[TASK_BEHIND], link) {
        struct registry_task *task = container_of(link, struct registry_task, link);
        if (task->round <= registry->rounds.number && task->target < 0)
            task->target = target;
    }
}

static void on_end_offset(void *context, enum err err, void *response, struct arena *arena)
{
    struct registry *registry = context;
    struct registry_rounds *rounds = &registry->rounds;
    (void)arena;

    rounds->is_calling = false;
    if (registry->is_closed || rounds->phase != ROUND_LEADER || rounds->call_round != rounds->number ||
        rounds->call_generation != registry->follower.generation)
        return;

    int64_t offset = leader_read_offset(registry, err, response);
    mark_if(offset < 0, "schemas", "the _schemas leader does not return its end offset");
    if (offset >= 0)
        end_round(registry, offset);
    else
        rounds->retry_ms = registry_now(registry) + REGISTRY_RETRY_MS;
}

static void ask_leader(struct registry *registry)
{
    struct registry_rounds *rounds = &registry->rounds;
    const struct partition *partition = registry_led_partition(registry);

    if (!registry->is_following || has_bug(BUG_LEADER_UNASKED)) {
        end_round(registry, 0);
    } else if (registry_is_leader(registry)) {
        if (partition && !partition_is_unsure(partition))
            end_round(registry, partition_stable_offset(partition));
    } else if (registry->topic.leader >= 0 && !rounds->is_calling &&
               registry_is_due(registry, rounds->retry_ms)) {
        rounds->is_calling = true;
        rounds->call_round = rounds->number;
        rounds->call_generation = registry->follower.generation;
        leader_ask_offset(registry, &(struct offset_query){LINK_OFFSETS, OFFSET_LATEST, on_end_offset});
    }
}

static bool needs_round(const struct registry *registry)
{
    const struct list *behind = &registry->tasks[TASK_BEHIND];
    return !list_empty(behind) && container_of(behind->prev, struct registry_task, link)->target < 0;
}

static void run_round(struct registry *registry)
{
    struct registry_rounds *rounds = &registry->rounds;
    int64_t retry_ms;

    if (rounds->phase == ROUND_NONE) {
        rounds->number++;
        rounds->phase = ROUND_METADATA;
        metadata_barrier_begin(&rounds->barrier);
    }

    if (rounds->phase == ROUND_METADATA) {
        if (metadata_barrier_poll(&rounds->barrier, &retry_ms))
            rounds->phase = ROUND_LEADER;
        else if (retry_ms != INT64_MAX)
            registry_wake_at(registry, retry_ms);
    }

    if (rounds->phase == ROUND_LEADER)
        ask_leader(registry);
}

static bool has_reached(const struct registry_follower *follower, int64_t target)
{
    if (target >= 0 && has_bug(BUG_CATCH_UP_SHORT))
        return true;
    return target >= 0 && follower->next_offset >= target &&
           follower->next_offset >= follower->complete_offset;
}

void catch_up_settle(struct registry *registry)
{
    const struct registry_task *first = registry_first(registry, TASK_BEHIND);
    struct registry_task *task;

    /* A callback has asked for the first catch-up since the metadata was read. */
    if (registry->metadata_offset < 0)
        return;

    mark_if(first && first->round > registry->rounds.number && registry->rounds.phase != ROUND_NONE,
            "schemas", "a registry catch-up that no request awaits is cancelled");
    /* A round that nobody waits for any more may be stuck at a leader or an offset of long ago. */
    if (first && first->round > registry->rounds.number)
        registry->rounds.phase = ROUND_NONE;
    if (needs_round(registry))
        run_round(registry);
    if (needs_round(registry) && registry->rounds.phase == ROUND_NONE)
        registry_wake_at(registry, registry_now(registry));

    while ((task = registry_first(registry, TASK_BEHIND)) && has_reached(&registry->follower, task->target)) {
        task->current_generation = registry->follower.generation;
        task_step(task);
    }
}
