/* loop_threads.c - see loop_threads.h. */
#define _GNU_SOURCE
#include "broker/shell/loop_threads.h"

#include "broker/shell/last_write.h"
#include "broker/shell/mailbox.h"
#include "common/mem.h"
#include "common/minmax.h"
#include "common/vec.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { NS_PER_MS = 1000000, MS_PER_S = 1000, WINDOW_MS = 60000 };
enum { LOOP_FDS = 16 }; /* More descriptors than a loop needs to start. */

struct outbox {
    struct mailbox *to;
    struct job_queue jobs;
};

struct exchange { /* How one loop sends and receives messages. */
    struct mailbox inbox;
    VEC(struct outbox *) outboxes; /* By the number of the receiver. */
    VEC(struct outbox *) filled;
    int number;
};

struct loop_thread {
    struct shell shell; /* First. */
    struct loop_body *body;
    pthread_t thread;
    struct job pause;
    pthread_mutex_t lock;
    pthread_cond_t change;
    enum { LOOP_RUNNING, LOOP_ASKED, LOOP_PAUSED } state;
    struct job *on_late; /* Set while it is asked and the control loop has given up waiting. */
    struct mailbox *control_inbox;
};

/* The number of this thread's loop, plus one. Background threads have 0. */
static _Thread_local int current_loop; /* NOLINT(cppcoreguidelines-avoid-non-const-global-variables) */

static struct shell *shell_of(struct env *env)
{
    return (struct shell *)(void *)env;
}

static struct loop_thread *thread_of(struct env *env)
{
    return (struct loop_thread *)(void *)env;
}

int shell_current_loop(struct env *env)
{
    (void)env;
    return current_loop - 1;
}

/* ---- messages ---- */

static void open_exchange(struct shell *shell, int number)
{
    shell->exchange = mem_zalloc(sizeof *shell->exchange);
    shell->exchange->number = number;
    mailbox_open(&shell->exchange->inbox, shell->base);
    shell->exchange->inbox.woke_ns = &shell->woke_ns;
}

void shell_post(struct env *from, struct env *to, struct job *job)
{
    struct exchange *own = shell_of(from)->exchange, *other = shell_of(to)->exchange;
    while (own->outboxes.count <= (size_t)other->number) {
        struct outbox *added = mem_zalloc(sizeof *added);
        job_queue_init(&added->jobs);
        vec_push(&own->outboxes, added);
    }
    struct outbox *outbox = own->outboxes.items[other->number];
    outbox->to = &other->inbox;
    if (!outbox->jobs.first)
        vec_push(&own->filled, outbox);
    job_queue_put(&outbox->jobs, job);
}

void shell_end_iteration(struct shell *shell, int64_t now_ns)
{
    struct exchange *exchange = shell->exchange;
    for (size_t i = 0; exchange && i < exchange->filled.count; i++)
        mailbox_put_all(exchange->filled.items[i]->to, &exchange->filled.items[i]->jobs);
    if (exchange)
        exchange->filled.count = 0;
    last_write_expire();

    int64_t window = now_ns / NS_PER_MS / WINDOW_MS, took_ns = shell->woke_ns ? now_ns - shell->woke_ns : 0;
    if (window != shell->window) {
        __atomic_store_n(&shell->longest_before_ns, window == shell->window + 1 ? shell->longest_ns : 0,
                         __ATOMIC_RELAXED);
        __atomic_store_n(&shell->longest_ns, 0, __ATOMIC_RELAXED);
        shell->window = window;
    }
    if (took_ns > shell->longest_ns)
        __atomic_store_n(&shell->longest_ns, took_ns, __ATOMIC_RELAXED);
    __atomic_store_n(&shell->woke_ns, 0, __ATOMIC_RELAXED);
}

int64_t shell_busy_since_ms(struct env *loop)
{
    int64_t woke_ns = __atomic_load_n(&shell_of(loop)->woke_ns, __ATOMIC_RELAXED);
    return woke_ns ? woke_ns / NS_PER_MS : -1;
}

void shell_loop_usage(struct env *env, struct loop_usage *usage)
{
    const struct shell *shell = shell_of(env);
    clockid_t clock = CLOCK_THREAD_CPUTIME_ID;
    struct timespec used = {0};
    if (shell->exchange && shell->exchange->number)
        pthread_getcpuclockid(thread_of(env)->thread, &clock);
    clock_gettime(clock, &used);
    usage->cpu_ns = used.tv_sec * MS_PER_S * NS_PER_MS + used.tv_nsec;

    int64_t longest_ns = __atomic_load_n(&shell->longest_ns, __ATOMIC_RELAXED);
    int64_t before_ns = __atomic_load_n(&shell->longest_before_ns, __ATOMIC_RELAXED);
    usage->longest_ns = max_of(longest_ns, before_ns);
}

/* ---- pauses ---- */

/* Under the lock. A loop that is asked again before it has woken up first finishes its iteration. */
static void wait_for_resume(struct loop_thread *self)
{
    while (self->state == LOOP_PAUSED)
        pthread_cond_wait(&self->change, &self->lock);
    pthread_mutex_unlock(&self->lock);
}

static void on_pause(struct job *job)
{
    struct loop_thread *self = container_of(job, struct loop_thread, pause);
    pthread_mutex_lock(&self->lock);
    verify(self->state == LOOP_ASKED);
    self->state = LOOP_PAUSED;
    if (self->on_late)
        mailbox_put(self->control_inbox, self->on_late);
    self->on_late = NULL;
    pthread_cond_broadcast(&self->change);
    wait_for_resume(self);
}

static void ask_to_stop(struct loop_thread *self)
{
    pthread_mutex_lock(&self->lock);
    bool runs = self->state == LOOP_RUNNING;
    if (runs)
        self->state = LOOP_ASKED;
    pthread_mutex_unlock(&self->lock);

    if (runs)
        mailbox_put(&self->shell.exchange->inbox, &self->pause);
}

/* `until` may be NULL. */
static void await_stop(struct loop_pause *pause, const struct timespec *until)
{
    struct loop_thread *self = thread_of(pause->loop);
    pthread_mutex_lock(&self->lock);
    for (int failure = 0; self->state != LOOP_PAUSED && !failure;)
        failure = until ? pthread_cond_timedwait(&self->change, &self->lock, until)
                        : pthread_cond_wait(&self->change, &self->lock);

    pause->stopped = self->state == LOOP_PAUSED;
    if (!pause->stopped)
        self->on_late = pause->on_late;
    pthread_mutex_unlock(&self->lock);
}

void shell_pause_loops(struct loop_pause *pauses, size_t count, int64_t wait_ms)
{
    const int64_t ns_per_s = (int64_t)MS_PER_S * NS_PER_MS;
    for (size_t i = 0; i < count; i++)
        ask_to_stop(thread_of(pauses[i].loop));

    int64_t until_ns = env_now_ns(pauses[0].loop) + wait_ms * NS_PER_MS;
    struct timespec until = {until_ns / ns_per_s, until_ns % ns_per_s};
    for (size_t i = 0; i < count; i++)
        await_stop(&pauses[i], wait_ms < 0 ? NULL : &until);
}

void shell_resume_loop(struct env *loop)
{
    struct loop_thread *self = thread_of(loop);
    pthread_mutex_lock(&self->lock);
    verify(self->state == LOOP_PAUSED);
    self->state = LOOP_RUNNING;
    pthread_mutex_unlock(&self->lock);
    pthread_cond_broadcast(&self->change);
}

/* ---- threads ---- */

static void *run(void *context)
{
    enum { NAME_SIZE = 16 };
    struct loop_thread *self = context;
    char name[NAME_SIZE];
    current_loop = self->shell.exchange->number + 1;
    (void)snprintf(name, sizeof name, "cairn-loop-%d", (unsigned char)self->shell.exchange->number);
    prctl(PR_SET_NAME, name);
    pthread_mutex_lock(&self->lock);
    wait_for_resume(self);
    for (;;)
        shell_turn(&self->shell, self->body->settle(self->body));
    return NULL;
}

static bool has_descriptors(int any_fd)
{
    int copies[LOOP_FDS], count = 0;
    for (; count < LOOP_FDS; count++) {
        copies[count] = fcntl(any_fd, F_DUPFD_CLOEXEC, 0);
        if (copies[count] < 0)
            break;
    }
    for (int i = 0; i < count; i++)
        close(copies[i]);
    return count == LOOP_FDS;
}

static void init_monotonic(pthread_cond_t *condition)
{
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(condition, &attributes);
    pthread_condattr_destroy(&attributes);
}

struct env *shell_start_loop(struct env *control, int number, struct loop_body *body)
{
    struct shell *main_shell = shell_of(control);
    /* Together they leave most descriptors to clients and files. */
    if (number > shell_client_fds() / (4 * LOOP_FDS) || !has_descriptors(event_get_fd(&main_shell->alarm)))
        return NULL;
    if (!main_shell->exchange)
        open_exchange(main_shell, 0);
    current_loop = 1;

    struct loop_thread *self = mem_zalloc(sizeof *self);
    shell_init_loop(&self->shell, main_shell, number);
    open_exchange(&self->shell, number);
    memcpy(self->shell.tls, main_shell->tls, sizeof self->shell.tls);
    self->shell.logger = main_shell->logger;
    self->body = body;
    self->pause.done = on_pause;
    self->state = LOOP_PAUSED;
    pthread_mutex_init(&self->lock, NULL);
    init_monotonic(&self->change);
    self->control_inbox = &main_shell->exchange->inbox;
    if (shell_start_thread(&self->thread, run, self))
        return &self->shell.env;
    mailbox_close(&self->shell.exchange->inbox);
    mem_free(self->shell.exchange);
    shell_free(&self->shell);
    mem_free(self);
    return NULL;
}
