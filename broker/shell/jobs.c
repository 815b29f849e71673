/*
 * jobs.c - helper threads for what may block: syncing, removing, looking up names.
 *
 * Each lane has threads of its own. A disk that does not answer holds all of them for minutes, and nothing
 * but what waits for that disk should notice.
 */
#define _GNU_SOURCE
#include "broker/shell/mailbox.h"
#include "broker/shell/shell.h"

#include "common/job_lanes.h"
#include "common/mem.h"
#include "common/vec.h"

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>

enum { THREADS_MAX = 16 };

struct lane {
    const void *key;
    struct mailbox *finished;
    pthread_mutex_t lock;
    pthread_cond_t more;
    struct job_queue waiting;
    int waiting_count;
    pthread_t threads[THREADS_MAX];
    int thread_count; /* Started when there is work: an idle node has none. */
    int idle;         /* Some of them may have been called already: what they will take still waits. */
    bool ending;
};

struct job_pool {
    VEC(struct lane *) lanes;
    int thread_most; /* Of a lane. */
    struct mailbox finished;
};

static _Thread_local bool has_idle_priority;

void shell_give_way(void)
{
    if (has_idle_priority)
        sched_yield();
}

/* On Linux both calls concern only this thread. Where they are denied, it keeps the normal priority. */
static void lower_priority(const struct lane *lane)
{
    enum { LOW_NICE = 10 };
    if (lane->key == &job_lane_low)
        setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + LOW_NICE);
    else if (lane->key == &job_lane_idle)
        has_idle_priority = pthread_setschedparam(pthread_self(), SCHED_IDLE, &(struct sched_param){0}) == 0;
}

/*
 * A thread of idle priority does not wait for more work. On a busy machine it would wake late, and delay
 * whoever signals it, and the exit of a killed process, by which other nodes detect the failure.
 */
static void leave_lane(struct lane *lane)
{
    int at = 0;
    while (!pthread_equal(lane->threads[at], pthread_self()))
        at++;
    lane->threads[at] = lane->threads[--lane->thread_count];
    pthread_detach(pthread_self());
}

static void *run(void *context)
{
    struct lane *lane = context;
    prctl(PR_SET_NAME, "cairn-job");
    lower_priority(lane);
    pthread_mutex_lock(&lane->lock);
    for (;;) {
        struct job *job = job_queue_take(&lane->waiting);
        if (!job) {
            if (lane->ending)
                break;
            if (lane->key == &job_lane_idle) {
                leave_lane(lane);
                break;
            }
            lane->idle++;
            pthread_cond_wait(&lane->more, &lane->lock);
            lane->idle--;
            continue;
        }
        lane->waiting_count--;
        pthread_mutex_unlock(&lane->lock);
        job->work(job);
        mailbox_put(lane->finished, job);
        pthread_mutex_lock(&lane->lock);
    }
    pthread_mutex_unlock(&lane->lock);
    return NULL;
}

struct job_pool *job_pool_new(struct event_base *base, int threads)
{
    struct job_pool *pool = mem_zalloc(sizeof *pool);
    verify(threads <= THREADS_MAX);
    pool->thread_most = threads;
    mailbox_open(&pool->finished, base);
    return pool;
}

void job_pool_note_wakes(struct job_pool *pool, int64_t *woke_ns)
{
    pool->finished.woke_ns = woke_ns;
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

static struct lane *lane_of(struct job_pool *pool, const void *key)
{
    for (size_t i = 0; i < pool->lanes.count; i++)
        if (pool->lanes.items[i]->key == key)
            return pool->lanes.items[i];
    struct lane *lane = mem_zalloc(sizeof *lane);
    lane->key = key;
    lane->finished = &pool->finished;
    pthread_mutex_init(&lane->lock, NULL);
    pthread_cond_init(&lane->more, NULL);
    job_queue_init(&lane->waiting);
    vec_push(&pool->lanes, lane);
    return lane;
}

/* false: there is not a single thread for it. */
static bool put(struct lane *lane, struct job *job, int thread_most)
{
    pthread_mutex_lock(&lane->lock);
    if (lane->waiting_count >= lane->idle && lane->thread_count < thread_most)
        lane->thread_count += shell_start_thread(&lane->threads[lane->thread_count], run, lane);
    bool taken = lane->thread_count > 0;
    if (taken) {
        job_queue_put(&lane->waiting, job);
        lane->waiting_count++;
        pthread_cond_signal(&lane->more);
    }
    pthread_mutex_unlock(&lane->lock);
    return taken;
}

void job_pool_submit(struct job_pool *pool, struct job *job)
{
    bool taken = put(lane_of(pool, job->lane), job, pool->thread_most);
    /* The machine has no room for more threads: then it has to wait for others. */
    for (size_t i = 0; !taken && i < pool->lanes.count; i++)
        taken = put(pool->lanes.items[i], job, pool->thread_most);
    mem_require(taken);
}

void job_pool_free(struct job_pool *pool)
{
    for (size_t i = 0; i < pool->lanes.count; i++) {
        struct lane *lane = pool->lanes.items[i];
        pthread_mutex_lock(&lane->lock);
        lane->ending = true;
        pthread_cond_broadcast(&lane->more);
        pthread_mutex_unlock(&lane->lock);
    }
    for (size_t i = 0; i < pool->lanes.count; i++) {
        struct lane *lane = pool->lanes.items[i];
        for (int t = 0; t < lane->thread_count; t++)
            pthread_join(lane->threads[t], NULL);
        pthread_cond_destroy(&lane->more);
        pthread_mutex_destroy(&lane->lock);
        mem_free(lane);
    }
    vec_free(&pool->lanes);
    mailbox_empty(&pool->finished);
    mailbox_close(&pool->finished);
    mem_free(pool);
}

/* ---- the beginning and the end of a process ---- */

struct last_job {
    struct last_jobs *all;
    struct job *job;
    pthread_t thread;
    bool ended;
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
        mem_require(shell_start_thread(&last->thread, run_last, last));
    }
    wait_for_last(all, count, ms < 0 ? INT64_MAX : env_now(env) + ms);
    size_t done = 0;
    for (size_t i = 0; i < count; i++) {
        pthread_mutex_lock(&all->lock);
        bool ended = all->jobs[i].ended;
        pthread_mutex_unlock(&all->lock);
        if (!ended)
            continue;
        pthread_join(all->jobs[i].thread, NULL);
        jobs[i]->done(jobs[i]);
        done++;
    }
    if (done == count) /* Or those that are left behind would still look into it. */
        mem_free(all);
}
