/* dir_tasks.c - see dir_tasks.h. */
#include "broker/shell/dir_tasks.h"

#include "broker/shell/shell.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/vec.h"

#include <pthread.h>

struct queue {
    struct disk_task *first, *last;
    uint64_t added, ended; /* They count the tasks. */
    bool is_running;
    int users; /* The threads in finish(). The last one frees a queue without tasks. */
};

struct queue_job {
    struct job job;
    char *dir;
};

static struct {
    pthread_mutex_t lock;
    pthread_cond_t task_ended;
    struct map queues;  /* By the directory's path. */
    size_t queue_count; /* Atomic, so that a call needs no lock while no task is pending. */
    struct map lanes;   /* By the path of a log directory. The values are only compared. */
} all = {               /* NOLINT(cppcoreguidelines-avoid-non-const-global-variables) */
         .lock = PTHREAD_MUTEX_INITIALIZER,
         .task_ended = PTHREAD_COND_INITIALIZER};

static _Thread_local bool is_in_task; /* NOLINT(cppcoreguidelines-avoid-non-const-global-variables) */

/* The lock is released while the task runs. */
static void run_first(struct queue *queue)
{
    struct disk_task *task = queue->first;
    queue->first = task->next;
    queue->is_running = true;
    pthread_mutex_unlock(&all.lock);

    is_in_task = true;
    task->run(task);
    is_in_task = false;

    pthread_mutex_lock(&all.lock);
    queue->is_running = false;
    queue->ended++;
    pthread_cond_broadcast(&all.task_ended);
}

/* Under the lock. Tasks that are added meanwhile are not waited for. */
static void finish(struct str dir)
{
    struct queue *queue = map_get_str(&all.queues, dir);
    if (!queue)
        return;

    queue->users++;
    for (uint64_t wanted = queue->added; queue->ended < wanted;)
        if (queue->is_running)
            pthread_cond_wait(&all.task_ended, &all.lock);
        else
            run_first(queue);

    if (--queue->users > 0 || queue->ended < queue->added)
        return;
    mem_free(map_remove_str(&all.queues, dir));
    __atomic_store_n(&all.queue_count, all.queues.count, __ATOMIC_RELEASE);
}

static bool may_have_to_wait(void)
{
    return !is_in_task && __atomic_load_n(&all.queue_count, __ATOMIC_ACQUIRE) > 0;
}

void dir_tasks_await(const char *path)
{
    if (!may_have_to_wait())
        return;

    pthread_mutex_lock(&all.lock);
    finish(path_directory(path));
    finish(str_of(path));
    pthread_mutex_unlock(&all.lock);
}

void dir_tasks_await_below(const char *path)
{
    if (!may_have_to_wait())
        return;

    VEC(char *) dirs = {0};
    struct queue *queue;
    struct str dir;
    pthread_mutex_lock(&all.lock);
    for (size_t at = 0; map_next_key(&all.queues, &at, &dir, &queue);)
        vec_push(&dirs, mem_copy_text(dir.data, (size_t)dir.size));

    for (size_t i = 0; i < dirs.count; i++) {
        if (str_is(path_directory(dirs.items[i]), path))
            finish(str_of(dirs.items[i]));
        mem_free(dirs.items[i]);
    }
    pthread_mutex_unlock(&all.lock);
    vec_free(&dirs);
}

/* ---- adding ---- */

/* It goes on until the queue is gone, since a task that finds others before it starts no job. */
static void run_queue(struct job *job)
{
    struct str dir = str_of(container_of(job, struct queue_job, job)->dir);
    const struct queue *queue;

    pthread_mutex_lock(&all.lock);
    while ((queue = map_get_str(&all.queues, dir)) && queue->ended < queue->added)
        finish(dir);
    pthread_mutex_unlock(&all.lock);
}

static void free_job(struct job *job)
{
    struct queue_job *self = container_of(job, struct queue_job, job);
    mem_free(self->dir);
    mem_free(self);
}

/* Under the lock. A disk that hangs holds up only the tasks of its own log directory. */
static const void *lane_of(const char *dir)
{
    void *lane = map_get_str(&all.lanes, path_directory(dir));
    if (!lane) {
        lane = mem_alloc(1);
        map_put_str(&all.lanes, path_directory(dir), lane);
    }
    return lane;
}

/* Under the lock. true: the directory had no pending task. */
static bool enqueue(const char *dir, struct disk_task *task)
{
    struct queue *queue = map_get_str(&all.queues, str_of(dir));
    if (!queue) {
        queue = mem_zalloc(sizeof *queue);
        map_put_str(&all.queues, str_of(dir), queue);
        __atomic_store_n(&all.queue_count, all.queues.count, __ATOMIC_RELEASE);
    }

    task->next = NULL;
    if (queue->first)
        queue->last->next = task;
    else
        queue->first = task;
    queue->last = task;
    return queue->added++ == queue->ended;
}

void dir_tasks_add(struct job_pool *pool, const char *dir, struct disk_task *task)
{
    verify(!is_in_task);
    pthread_mutex_lock(&all.lock);
    bool is_first = enqueue(dir, task);
    const void *lane = pool && is_first ? lane_of(dir) : NULL;
    if (!pool)
        finish(str_of(dir));
    pthread_mutex_unlock(&all.lock);
    if (!lane)
        return;

    struct queue_job *self = mem_alloc(sizeof *self);
    *self = (struct queue_job){{.work = run_queue, .done = free_job, .lane = lane},
                               mem_copy_text(dir, strlen(dir))};
    job_pool_submit(pool, &self->job);
}
