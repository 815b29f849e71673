/* tasks.c - see tasks.h. */
#include "broker/coordinators/group/tasks.h"

struct group_partition task_of(int32_t subtopology, int32_t partition)
{
    struct group_partition task = {.index = partition};
    put_be32(task.topic_id.bytes, (uint32_t)subtopology); /* In the order of the topology. */
    return task;
}

int32_t task_subtopology(struct group_partition task)
{
    return (int32_t)get_be32(task.topic_id.bytes);
}

/* ---- all kinds at once ---- */

bool tasks_empty(const struct task_set *set)
{
    for (int kind = 0; kind < TASK_KINDS; kind++)
        if (set->of[kind].list.count)
            return false;
    return true;
}

bool tasks_have(const struct task_set *set, struct group_partition task)
{
    for (int kind = 0; kind < TASK_KINDS; kind++)
        if (pset_has(&set->of[kind], task))
            return true;
    return false;
}

bool tasks_equal(const struct task_set *a, const struct task_set *b)
{
    for (int kind = 0; kind < TASK_KINDS; kind++)
        if (!pset_equal(&a->of[kind], &b->of[kind]))
            return false;
    return true;
}

static size_t count_common(const struct partition_set *a, const struct partition_set *b)
{
    size_t common = 0;
    for (size_t i = 0; i < a->list.count; i++)
        common += pset_has(b, a->list.items[i]);
    return common;
}

bool tasks_overlap(const struct task_set *a, const struct task_set *b)
{
    for (int kind = 0; kind < TASK_KINDS; kind++)
        if (count_common(&a->of[kind], &b->of[kind]))
            return true;
    return false;
}

bool tasks_within(const struct task_set *some, const struct task_set *all)
{
    for (int kind = 0; kind < TASK_KINDS; kind++)
        if (count_common(&some->of[kind], &all->of[kind]) < some->of[kind].list.count)
            return false;
    return true;
}

void tasks_copy(struct task_set *set, const struct task_set *from)
{
    for (int kind = 0; kind < TASK_KINDS; kind++)
        pset_copy(&set->of[kind], &from->of[kind]);
}

void tasks_take(struct task_set *set, struct task_set *from)
{
    for (int kind = 0; kind < TASK_KINDS; kind++)
        pset_take(&set->of[kind], &from->of[kind]);
}

void tasks_free(struct task_set *set)
{
    for (int kind = 0; kind < TASK_KINDS; kind++)
        pset_free(&set->of[kind]);
}

/* ---- messages ---- */

static void add_named(struct partition_set *set, const topology_value *topology,
                      const struct named_tasks *tasks, const int32_t *since, int32_t epoch)
{
    int32_t subtopology = topology_find(topology, tasks->subtopology_id);
    for (int32_t p = 0; subtopology >= 0 && p < tasks->partitions.count; p++) {
        struct group_partition task = task_of(subtopology, tasks->partitions.items[p]);
        task.since = since ? since[p] : epoch;
        vec_push(&set->list, task);
    }
}

void tasks_read(struct partition_set *set, const topology_value *topology, const struct named_tasks *tasks,
                int32_t count)
{
    set->list.count = 0;
    for (int32_t i = 0; i < count; i++)
        add_named(set, topology, &tasks[i], NULL, 0);
    pset_sort(set);
}

void tasks_read_owned(struct partition_set *set, const topology_value *topology,
                      const struct owned_tasks *tasks, int32_t count, int32_t epoch)
{
    set->list.count = 0;
    for (int32_t i = 0; i < count; i++)
        add_named(set, topology, &tasks[i].tasks,
                  tasks[i].since.count == tasks[i].tasks.partitions.count ? tasks[i].since.items : NULL,
                  epoch);
    pset_sort(set);
}

struct owned_tasks *tasks_write_owned(const struct partition_set *set, const topology_value *topology,
                                      struct arena *arena, int32_t *count)
{
    struct owned_partitions *from = pset_write_owned(set, arena, count);
    struct owned_tasks *tasks = arena_zalloc(arena, ((size_t)*count + 1) * sizeof *tasks);
    for (int32_t i = 0; i < *count; i++) {
        int32_t subtopology = task_subtopology((struct group_partition){.topic_id = from[i].topic.topic_id});
        tasks[i].tasks.subtopology_id = topology->subtopologies.items[subtopology].subtopology_id;
        tasks[i].tasks.partitions.items = from[i].topic.partitions.items;
        tasks[i].tasks.partitions.count = from[i].topic.partitions.count;
        tasks[i].since.items = from[i].since.items;
        tasks[i].since.count = from[i].since.items[0] ? from[i].since.count : 0;
    }
    return tasks;
}

struct named_tasks *tasks_write(const struct partition_set *set, const topology_value *topology,
                                struct arena *arena, int32_t *count)
{
    struct owned_tasks *from = tasks_write_owned(set, topology, arena, count);
    struct named_tasks *tasks = arena_zalloc(arena, ((size_t)*count + 1) * sizeof *tasks);
    for (int32_t i = 0; i < *count; i++)
        tasks[i] = from[i].tasks;
    return tasks;
}
