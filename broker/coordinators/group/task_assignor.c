/* task_assignor.c - see task_assignor.h. */
#include "broker/coordinators/group/task_assignor.h"

#include <stdlib.h>

struct task {
    int32_t part, partition;
    int32_t before, now; /* Who had it, and who gets it; -1: nobody. */
    int32_t copies;      /* Standbys that it has got. */
    int64_t newest;      /* The highest offset that a worker has of it. */
};

/* A worker that has some of a task's state. */
struct candidate {
    struct task *task;
    int32_t worker;
    bool is_standby;
    int64_t offset;
    size_t choices; /* How many tasks the worker reports. */
};

struct sharing {
    struct task_worker *workers;
    int32_t worker_count, process_count;
    const struct task_part *parts;
    int32_t part_count, task_count, copies;
    int32_t *first;                   /* Of each part: its first task. */
    struct task *tasks;               /* In the order of parts. */
    int32_t *process;                 /* Of each worker. */
    int32_t *load;                    /* Tasks that it has got, */
    int32_t most, extra;              /* of which it may have so many, and `extra` workers one more. */
    int32_t *rank, *heap;             /* Workers; the one with the least load stands first in the heap. */
    int32_t *holders;                 /* Of each task: the processes that have it or a copy. */
    struct task_set *targets;         /* As they were. */
    VEC(struct candidate) candidates; /* The best first. */
};

/* ---- who is who ---- */

static int by_process(const void *a, const void *b)
{
    const struct task_worker *left = a, *right = b;
    int order = strcmp(left->process, right->process);
    return order ? order : strcmp(left->id, right->id);
}

/* Where loads are equal, one thread of each process comes first, then their second ones. */
static void rank_workers(struct sharing *sharing)
{
    int32_t *seen = mem_zalloc(((size_t)sharing->worker_count + 1) * sizeof *seen);
    for (int32_t w = 0; w < sharing->worker_count; w++) {
        bool same = w > 0 && strcmp(sharing->workers[w - 1].process, sharing->workers[w].process) == 0;
        sharing->process_count += !same;
        sharing->process[w] = sharing->process_count - 1;
        sharing->rank[w] = seen[sharing->process[w]]++;
    }
    for (int32_t w = 0; w < sharing->worker_count; w++)
        sharing->rank[w] = sharing->rank[w] * sharing->process_count + sharing->process[w];
    mem_free(seen);
}

static struct task *find_task(const struct sharing *sharing, struct group_partition task)
{
    int32_t part = task_subtopology(task);
    return part < sharing->part_count && task.index >= 0 && task.index < sharing->parts[part].tasks
               ? &sharing->tasks[sharing->first[part] + task.index]
               : NULL;
}

static void list_tasks(struct sharing *sharing)
{
    for (int32_t p = 0; p < sharing->part_count; p++) {
        sharing->first[p] = sharing->task_count;
        sharing->task_count += sharing->parts[p].tasks;
    }
    sharing->tasks = mem_zalloc(((size_t)sharing->task_count + 1) * sizeof *sharing->tasks);
    for (int32_t p = 0; p < sharing->part_count; p++)
        for (int32_t i = 0; i < sharing->parts[p].tasks; i++)
            sharing->tasks[sharing->first[p] + i] = (struct task){p, i, -1, -1, 0, 0};
    for (int32_t w = 0; w < sharing->worker_count; w++) {
        const struct partition_set *had = &sharing->targets[w].of[TASK_ACTIVE];
        for (size_t i = 0; i < had->list.count; i++) {
            struct task *task = find_task(sharing, had->list.items[i]);
            if (task)
                task->before = w;
        }
    }
}

/* ---- who has state ---- */

/* Of two that are equally good, the one with fewer tasks to choose from comes first. */
static int by_merit(const void *a, const void *b)
{
    const struct candidate *left = a, *right = b;
    int64_t left_lag = left->task->newest - left->offset, right_lag = right->task->newest - right->offset;
    if (left->is_standby != right->is_standby)
        return left->is_standby ? -1 : 1;
    if (left_lag != right_lag)
        return left_lag < right_lag ? -1 : 1;
    if (left->choices != right->choices)
        return left->choices < right->choices ? -1 : 1;
    if (left->worker != right->worker)
        return left->worker - right->worker;
    return (left->task > right->task) - (left->task < right->task);
}

static void add_candidate(struct sharing *sharing, int32_t worker, struct task_state state)
{
    struct task *task = find_task(sharing, state.task);
    if (!task)
        return;

    struct candidate candidate = {.task = task,
                                  .worker = worker,
                                  .is_standby =
                                      pset_has(&sharing->targets[worker].of[TASK_STANDBY], state.task),
                                  .offset = state.offset > 0 ? state.offset : 0,
                                  .choices = sharing->workers[worker].stored.count};
    if (candidate.offset > task->newest)
        task->newest = candidate.offset;
    vec_push(&sharing->candidates, candidate);
}

/* A standby that reports its offset is listed twice, which does no harm. */
static void list_candidates(struct sharing *sharing)
{
    for (int32_t w = 0; w < sharing->worker_count; w++) {
        const struct partition_set *copies = &sharing->targets[w].of[TASK_STANDBY];
        for (size_t i = 0; i < copies->list.count; i++)
            add_candidate(sharing, w, (struct task_state){copies->list.items[i], 0});
        for (size_t i = 0; i < sharing->workers[w].stored.count; i++)
            add_candidate(sharing, w, sharing->workers[w].stored.items[i]);
    }

    if (sharing->candidates.count > 0)
        qsort(sharing->candidates.items, sharing->candidates.count, sizeof(struct candidate), by_merit);
}

/* ---- giving ---- */

/* With `extra` of them having one more than the others, everybody has as much. */
static bool has_room(const struct sharing *sharing, int32_t worker)
{
    return sharing->load[worker] < sharing->most ||
           (sharing->load[worker] == sharing->most && sharing->extra > 0);
}

static bool is_held(const struct sharing *sharing, const struct task *task, int32_t process)
{
    const int32_t *holders = &sharing->holders[(task - sharing->tasks) * (sharing->copies + 1)];
    for (int32_t i = 0; i < task->copies + (task->now >= 0); i++)
        if (holders[i] == process)
            return true;
    return false;
}

static void give(struct sharing *sharing, struct task *task, int32_t worker, enum task_kind kind)
{
    int32_t *holders = &sharing->holders[(task - sharing->tasks) * (sharing->copies + 1)];
    holders[task->copies + (task->now >= 0)] = sharing->process[worker];
    if (kind == TASK_ACTIVE)
        task->now = worker;
    else
        task->copies++;
    sharing->extra -= sharing->load[worker] == sharing->most;
    sharing->load[worker]++;
    vec_push(&sharing->workers[worker].target.of[kind].list, task_of(task->part, task->partition));
}

static bool comes_before(const struct sharing *sharing, int32_t a, int32_t b)
{
    return sharing->load[a] != sharing->load[b] ? sharing->load[a] < sharing->load[b]
                                                : sharing->rank[a] < sharing->rank[b];
}

/* Puts the item at `i` where it belongs among those below it. */
static void sink(struct sharing *sharing, int32_t i, int32_t count)
{
    int32_t *heap = sharing->heap;
    for (int32_t child; (child = 2 * i + 1) < count; i = child) {
        child += child + 1 < count && comes_before(sharing, heap[child + 1], heap[child]);
        if (!comes_before(sharing, heap[child], heap[i]))
            return;
        int32_t worker = heap[i];
        heap[i] = heap[child];
        heap[child] = worker;
    }
}

static void make_heap(struct sharing *sharing)
{
    for (int32_t w = 0; w < sharing->worker_count; w++)
        sharing->heap[w] = w;
    for (int32_t i = sharing->worker_count / 2; i >= 0; i--)
        sink(sharing, i, sharing->worker_count);
}

/* To who has the least, of processes that do not hold it yet. */
static void give_to_least(struct sharing *sharing, struct task *task, enum task_kind kind)
{
    int32_t *heap = sharing->heap, count = sharing->worker_count, left = count;
    while (left > 0 && is_held(sharing, task, sharing->process[heap[0]])) { /* Set aside, behind the heap. */
        int32_t worker = heap[0];
        heap[0] = heap[--left];
        heap[left] = worker;
        sink(sharing, 0, left);
    }
    if (left > 0) {
        give(sharing, task, heap[0], kind);
        sink(sharing, 0, left);
    }
    for (; left < count; left++) { /* And back: up to where it belongs. */
        for (int32_t i = left; i > 0 && comes_before(sharing, heap[i], heap[(i - 1) / 2]); i = (i - 1) / 2) {
            int32_t worker = heap[i];
            heap[i] = heap[(i - 1) / 2];
            heap[(i - 1) / 2] = worker;
        }
    }
}

/* ---- active tasks ---- */

static int by_partition(const void *a, const void *b)
{
    const struct task *left = *(struct task *const *)a, *right = *(struct task *const *)b;
    return left->partition != right->partition ? (left->partition > right->partition ? 1 : -1)
                                               : (left->part > right->part) - (left->part < right->part);
}

static void assign_active(struct sharing *sharing)
{
    struct task **order = mem_alloc(((size_t)sharing->task_count + 1) * sizeof(struct task *));
    for (int32_t i = 0; i < sharing->task_count; i++)
        order[i] = &sharing->tasks[i];
    /* Whoever has to give some up keeps a bit of each part. */
    qsort(order, (size_t)sharing->task_count, sizeof(struct task *), by_partition);
    for (int32_t i = 0; i < sharing->task_count; i++)
        if (order[i]->before >= 0 && has_room(sharing, order[i]->before))
            give(sharing, order[i], order[i]->before, TASK_ACTIVE);
    mem_free(order);
    for (size_t i = 0; i < sharing->candidates.count; i++) {
        const struct candidate *candidate = &sharing->candidates.items[i];
        if (candidate->task->now < 0 && has_room(sharing, candidate->worker))
            give(sharing, candidate->task, candidate->worker, TASK_ACTIVE);
    }
    make_heap(sharing);
    for (int32_t i = 0; i < sharing->task_count; i++)
        if (sharing->tasks[i].now < 0)
            give_to_least(sharing, &sharing->tasks[i], TASK_ACTIVE);
}

/* ---- copies ---- */

static void keep_copy(struct sharing *sharing, struct task *task, int32_t worker)
{
    if (sharing->parts[task->part].stateful && task->copies < sharing->copies && has_room(sharing, worker) &&
        !is_held(sharing, task, sharing->process[worker]))
        give(sharing, task, worker, TASK_STANDBY);
}

static void assign_copies(struct sharing *sharing)
{
    for (int32_t i = 0; i < sharing->task_count; i++) /* Who has just lost it still has its state. */
        if (sharing->tasks[i].before >= 0)
            keep_copy(sharing, &sharing->tasks[i], sharing->tasks[i].before);
    for (size_t i = 0; i < sharing->candidates.count; i++)
        keep_copy(sharing, sharing->candidates.items[i].task, sharing->candidates.items[i].worker);
    make_heap(sharing);
    for (int32_t i = 0; i < sharing->task_count; i++)
        while (sharing->parts[sharing->tasks[i].part].stateful && sharing->tasks[i].copies < sharing->copies)
            give_to_least(sharing, &sharing->tasks[i], TASK_STANDBY);
}

static void set_quota(struct sharing *sharing, int64_t tasks)
{
    sharing->most = (int32_t)(tasks / sharing->worker_count);
    sharing->extra = (int32_t)(tasks % sharing->worker_count);
    for (int32_t w = 0; w < sharing->worker_count; w++)
        sharing->extra -= sharing->load[w] > sharing->most;
}

void assign_tasks(struct task_worker *workers, size_t count, const struct task_part *parts,
                  int32_t part_count, int32_t copies)
{
    struct sharing sharing = {
        .workers = workers, .worker_count = (int32_t)count, .parts = parts, .part_count = part_count};
    if (count == 0)
        return;
    qsort(workers, count, sizeof *workers, by_process);
    sharing.targets = mem_zalloc(count * sizeof *sharing.targets);
    for (size_t w = 0; w < count; w++)
        tasks_take(&sharing.targets[w], &workers[w].target);
    int32_t *numbers = mem_zalloc((4 * count + (size_t)part_count + 1) * sizeof *numbers);
    sharing.process = numbers;
    sharing.load = numbers + count;
    sharing.rank = numbers + 2 * count;
    sharing.heap = numbers + 3 * count;
    sharing.first = numbers + 4 * count;
    rank_workers(&sharing);
    list_tasks(&sharing);
    list_candidates(&sharing);
    sharing.copies = copies < sharing.process_count ? copies : sharing.process_count - 1;
    sharing.holders =
        mem_alloc(((size_t)sharing.task_count + 1) * ((size_t)sharing.copies + 1) * sizeof *sharing.holders);
    set_quota(&sharing, sharing.task_count);
    assign_active(&sharing);
    int64_t all = sharing.task_count;
    for (int32_t p = 0; p < part_count; p++)
        all += parts[p].stateful ? (int64_t)parts[p].tasks * sharing.copies : 0;
    set_quota(&sharing, all);
    if (sharing.copies > 0)
        assign_copies(&sharing);
    for (size_t w = 0; w < count; w++) {
        for (int kind = 0; kind < TASK_KINDS; kind++)
            pset_sort(&workers[w].target.of[kind]);
        tasks_free(&sharing.targets[w]);
    }
    vec_free(&sharing.candidates);
    mem_free(sharing.targets);
    mem_free(sharing.tasks);
    mem_free(sharing.holders);
    mem_free(numbers);
}
