/*
 * jobs.c - helper threads for what may block: syncing, removing, looking up names.
 *
 * All event loops of a node use the same threads, and a job's result goes to the mailbox of its loop. Each
 * lane runs a few jobs at a time, and a thread is started whenever a job may run and none is free. So a disk
 * that does not answer holds up nothing but its own lanes. If the system grants no more threads, the lanes
 * take turns on those that exist.
 */
#define _GNU_SOURCE
#include "broker/shell/mailbox.h"
#include "broker/shell/shell.h"

#include "common/job_lanes.h"
#include "common/list.h"
#include "common/mem.h"
#include "common/vec.h"

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>

/* A thread cannot raise its priority again, so each priority has threads and a lock of its own. */
enum priority { PRIORITY_NORMAL, PRIORITY_LOW, PRIORITY_IDLE, PRIORITIES };

struct task {
    struct list link;
    struct job *job;
    struct job_pool *pool;
};

struct lane {
    const void *key;
    struct list waiting; /* struct task */
    int running, running_max;
    int task_count; /* Those that wait and those that run. */
};

struct workers {
    enum priority priority;
    pthread_mutex_t lock;
    pthread_cond_t more, drained;
    VEC(struct lane *) lanes;
    size_t next_lane;
    VEC(pthread_t) threads; /* Started when there is work: an idle node has none. */
    size_t demand;          /* Tasks that run, or that wait only for a thread. */
    bool ending;
};

struct all_workers {
    struct workers of[PRIORITIES];
    int pool_count; /* Only the main thread creates and frees pools. */
};

struct job_pool {
    struct all_workers *workers;
    int running_max;         /* Of a lane. */
    int pending[PRIORITIES]; /* Its jobs that have not finished, each count under that priority's lock. */
    struct mailbox finished;
};

static _Thread_local bool has_idle_priority;

void shell_give_way(void)
{
    if (has_idle_priority)
        sched_yield();
}

/* On Linux both calls concern only this thread. Where they are denied, it keeps the normal priority. */
static void lower_priority(enum priority priority)
{
    enum { LOW_NICE = 10 };
    if (priority == PRIORITY_LOW)
        setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + LOW_NICE);
    else if (priority == PRIORITY_IDLE)
        has_idle_priority = pthread_setschedparam(pthread_self(), SCHED_IDLE, &(struct sched_param){0}) == 0;
}

/*
 * A thread of idle priority does not wait for more work. On a busy machine it would wake late, and delay
 * whoever signals it, and the exit of a killed process, by which other nodes detect the failure.
 */
static void leave(struct workers *workers)
{
    size_t at = 0;
    while (!pthread_equal(workers->threads.items[at], pthread_self()))
        at++;
    workers->threads.items[at] = workers->threads.items[--workers->threads.count];
    pthread_detach(pthread_self());
}

/* NULL: no task may start. */
static struct lane *next_lane(struct workers *workers)
{
    for (size_t i = 0; workers->demand && i < workers->lanes.count; i++) {
        struct lane *lane = workers->lanes.items[workers->next_lane++ % workers->lanes.count];
        if (!list_empty(&lane->waiting) && lane->running < lane->running_max)
            return lane;
    }
    return NULL;
}

/* The caller holds the lock, which is released while the job runs. */
static void run_task(struct workers *workers, struct lane *lane)
{
    struct task *task = container_of(lane->waiting.next, struct task, link);
    struct job_pool *pool = task->pool;
    struct job *job = task->job;
    list_unlink(&task->link);
    lane->running++;
    pthread_mutex_unlock(&workers->lock);

    mem_free(task);
    job->work(job);
    mailbox_put(&pool->finished, job);

    pthread_mutex_lock(&workers->lock);
    lane->running--;
    workers->demand -= --lane->task_count < lane->running_max;
    if (!list_empty(&lane->waiting)) /* This thread may turn to another lane. */
        pthread_cond_signal(&workers->more);
    if (--pool->pending[workers->priority] == 0)
        pthread_cond_broadcast(&workers->drained);
}

static void *run(void *context)
{
    struct workers *workers = context;
    prctl(PR_SET_NAME, "cairn-job");
    lower_priority(workers->priority);

    pthread_mutex_lock(&workers->lock);
    while (!workers->ending) {
        struct lane *lane = next_lane(workers);
        if (lane) {
            run_task(workers, lane);
        } else if (workers->priority == PRIORITY_IDLE) {
            leave(workers);
            break;
        } else {
            pthread_cond_wait(&workers->more, &workers->lock);
        }
    }
    pthread_mutex_unlock(&workers->lock);
    return NULL;
}

bool shell_start_thread(pthread_t *thread, void *(*run_it)(void *context), void *context)
{
    /* Signals are for the main thread. */
    sigset_t all, old;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    bool started = pthread_create(thread, NULL, run_it, context) == 0;
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return started;
}

/* Under the lock. */
static void grow_to(struct workers *workers, size_t count)
{
    pthread_t thread;
    while (workers->threads.count < count && shell_start_thread(&thread, run, workers))
        vec_push(&workers->threads, thread);
}

static struct lane *lane_of(struct workers *workers, const struct job_pool *pool, const struct job *job)
{
    const void *key = job->lane;
    for (size_t i = 0; i < workers->lanes.count; i++)
        if (workers->lanes.items[i]->key == key)
            return workers->lanes.items[i];

    struct lane *lane = mem_zalloc(sizeof *lane);
    int cores = key == &job_lane_cpu ? shell_cores("") : 0;
    lane->key = key;
    lane->running_max = cores > pool->running_max ? cores : pool->running_max;
    if (job->is_serial)
        lane->running_max = 1;
    list_init(&lane->waiting);
    vec_push(&workers->lanes, lane);
    return lane;
}

/* false: there is not a single thread of this priority. */
static bool put(struct job_pool *pool, enum priority priority, struct job *job)
{
    struct workers *workers = &pool->workers->of[priority];
    pthread_mutex_lock(&workers->lock);
    struct lane *lane = lane_of(workers, pool, job);
    bool may_start = lane->task_count < lane->running_max;
    if (may_start)
        grow_to(workers, workers->demand + 1);

    bool taken = workers->threads.count > 0;
    if (taken) {
        struct task *task = mem_alloc(sizeof *task);
        *task = (struct task){.job = job, .pool = pool};
        list_push(&lane->waiting, &task->link);
        lane->task_count++;
        workers->demand += may_start;
        pool->pending[priority]++;
    }
    pthread_mutex_unlock(&workers->lock);

    if (taken && may_start)
        pthread_cond_signal(&workers->more);
    return taken;
}

void job_pool_submit(struct job_pool *pool, struct job *job)
{
    if ((job->lane == &job_lane_low && put(pool, PRIORITY_LOW, job)) ||
        (job->lane == &job_lane_idle && put(pool, PRIORITY_IDLE, job)) || put(pool, PRIORITY_NORMAL, job))
        return;

    /* The system grants no thread at all. A slow node is better than none. */
    job->work(job);
    mailbox_put(&pool->finished, job);
}

/* ---- pools ---- */

static struct all_workers *workers_new(void)
{
    struct all_workers *all = mem_zalloc(sizeof *all);
    for (enum priority priority = 0; priority < PRIORITIES; priority++) {
        struct workers *workers = &all->of[priority];
        workers->priority = priority;
        pthread_mutex_init(&workers->lock, NULL);
        pthread_cond_init(&workers->more, NULL);
        pthread_cond_init(&workers->drained, NULL);
    }
    return all;
}

static void workers_end(struct workers *workers)
{
    pthread_mutex_lock(&workers->lock);
    verify(workers->demand == 0);
    workers->ending = true;
    pthread_cond_broadcast(&workers->more);
    pthread_mutex_unlock(&workers->lock);

    for (size_t i = 0; i < workers->threads.count; i++)
        pthread_join(workers->threads.items[i], NULL);
    for (size_t i = 0; i < workers->lanes.count; i++)
        mem_free(workers->lanes.items[i]);
    vec_free(&workers->threads);
    vec_free(&workers->lanes);
    pthread_cond_destroy(&workers->more);
    pthread_cond_destroy(&workers->drained);
    pthread_mutex_destroy(&workers->lock);
}

struct job_pool *job_pool_new(struct event_base *base, int running_max, struct job_pool *shared)
{
    struct job_pool *pool = mem_zalloc(sizeof *pool);
    pool->workers = shared ? shared->workers : workers_new();
    pool->workers->pool_count++;
    pool->running_max = running_max;
    mailbox_open(&pool->finished, base);
    return pool;
}

void job_pool_note_wakes(struct job_pool *pool, int64_t *woke_ns)
{
    pool->finished.woke_ns = woke_ns;
}

void job_pool_prestart(struct job_pool *pool, int threads)
{
    struct workers *workers = &pool->workers->of[PRIORITY_NORMAL];
    pthread_mutex_lock(&workers->lock);
    grow_to(workers, (size_t)threads);
    pthread_mutex_unlock(&workers->lock);
}

void job_pool_free(struct job_pool *pool)
{
    struct all_workers *all = pool->workers;
    for (enum priority priority = 0; priority < PRIORITIES; priority++) {
        struct workers *workers = &all->of[priority];
        pthread_mutex_lock(&workers->lock);
        while (pool->pending[priority])
            pthread_cond_wait(&workers->drained, &workers->lock);
        pthread_mutex_unlock(&workers->lock);
    }

    if (--all->pool_count == 0) {
        for (enum priority priority = 0; priority < PRIORITIES; priority++)
            workers_end(&all->of[priority]);
        mem_free(all);
    }
    mailbox_empty(&pool->finished);
    mailbox_close(&pool->finished);
    mem_free(pool);
}

/* ---- the beginning and the end of a process ---- */

struct last_job {
    struct last_jobs *all;
    struct job *job;
    pthread_t thread;
    bool has_thread, ended;
};

struct last_jobs {
    pthread_mutex_t lock; /* Of what says that they have ended. */
    pthread_cond_t change;
    size_t ended;
    struct last_job jobs[];
};

static void *run_last(void *context)
{
    struct last_job *last = context;
    struct last_jobs *all = last->all;
    last->job->work(last->job);
    pthread_mutex_lock(&all->lock);
    last->ended = true;
    all->ended++;
    pthread_cond_signal(&all->change);
    pthread_mutex_unlock(&all->lock);
    return NULL;
}

/* If none has ended, perhaps since there is only one, then to wait on costs nobody anything. */
static void wait_for_last(struct last_jobs *all, size_t count, int64_t end_ms)
{
    const struct timespec end = {end_ms / 1000, end_ms % 1000 * 1000000};
    bool late = false;
    pthread_mutex_lock(&all->lock);
    while (all->ended < count && !(late && all->ended))
        if (late || end_ms == INT64_MAX)
            pthread_cond_wait(&all->change, &all->lock);
        else
            late = pthread_cond_timedwait(&all->change, &all->lock, &end) == ETIMEDOUT;
    pthread_mutex_unlock(&all->lock);
}

void shell_finish(struct env *env, struct job *const *jobs, size_t count, int64_t ms)
{
    struct last_jobs *all = mem_zalloc(sizeof *all + count * sizeof all->jobs[0]);
    pthread_condattr_t clock;
    pthread_condattr_init(&clock);
    pthread_condattr_setclock(&clock, CLOCK_MONOTONIC);
    pthread_mutex_init(&all->lock, NULL);
    pthread_cond_init(&all->change, &clock);
    for (size_t i = 0; i < count; i++) {
        struct last_job *last = &all->jobs[i];
        last->all = all;
        last->job = jobs[i];
        last->has_thread = shell_start_thread(&last->thread, run_last, last);
    }
    for (size_t i = 0; i < count; i++)
        if (!all->jobs[i].has_thread)
            run_last(&all->jobs[i]);
    wait_for_last(all, count, ms < 0 ? INT64_MAX : env_now(env) + ms);
    size_t done = 0;
    for (size_t i = 0; i < count; i++) {
        pthread_mutex_lock(&all->lock);
        bool ended = all->jobs[i].ended;
        pthread_mutex_unlock(&all->lock);
        if (!ended)
            continue;
        if (all->jobs[i].has_thread)
            pthread_join(all->jobs[i].thread, NULL);
        jobs[i]->done(jobs[i]);
        done++;
    }
    if (done == count) /* Or those that are left behind would still look into it. */
        mem_free(all);
}
