/* jobs_test.c - helper threads: who may have to wait for whom. */
#define _GNU_SOURCE
#include "broker/shell/resolver.h"
#include "broker/shell/shell.h"
#include "common/job_lanes.h"

#include <criterion/criterion.h>
#include <sched.h>
#include <semaphore.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { MANY = 20, GUARD_S = 30 };

static sem_t gate;
static int open_count, done_count, late_count;

static void pass(struct job *job) /* Waits for somebody who opens the gate. */
{
    struct timespec end;
    (void)job;
    clock_gettime(CLOCK_REALTIME, &end);
    end.tv_sec += GUARD_S;
    if (sem_timedwait(&gate, &end))
        __atomic_add_fetch(&late_count, 1, __ATOMIC_RELAXED);
}

static void open_gate(struct job *job)
{
    (void)job;
    for (int i = 0; i < open_count; i++)
        sem_post(&gate);
}

static void nothing(struct job *job)
{
    (void)job;
}

static void count(struct job *job)
{
    (void)job;
    done_count++;
}

static void wait_for(struct shell *shell, int jobs)
{
    while (done_count < jobs)
        event_base_loop(shell->base, EVLOOP_ONCE);
    done_count = 0;
    cr_assert_eq(late_count, 0);
}

static void submit(struct shell *shell, struct job *job, void (*work)(struct job *job), const void *lane)
{
    *job = (struct job){.work = work, .done = count, .lane = lane};
    shell->env.ops->submit(&shell->env, job);
}

/* A thread that is idle can do one of two things that come at once. The other one needs another thread. */
Test(jobs, who_comes_second_does_not_wait_for_the_first)
{
    struct shell shell;
    struct job first, second;
    char lanes[MANY];
    shell_init(&shell);
    sem_init(&gate, 0, 0);
    open_count = 1;
    for (int round = 0; round < MANY; round++) {
        submit(&shell, &first, nothing, &lanes[round]);
        wait_for(&shell, 1);
        submit(&shell, &first, nothing, NULL); /* Meanwhile that thread has become idle, as a rule. */
        wait_for(&shell, 1);
        submit(&shell, &first, pass, &lanes[round]);
        submit(&shell, &second, open_gate, &lanes[round]);
        wait_for(&shell, 2);
    }
    shell_free(&shell);
}

Test(jobs, a_disk_that_does_not_answer_holds_up_nobody_else)
{
    struct shell shell;
    struct job stuck[MANY], other;
    int disk, other_disk;
    shell_init(&shell);
    sem_init(&gate, 0, 0);
    open_count = MANY;
    for (int i = 0; i < MANY; i++)
        submit(&shell, &stuck[i], pass, &disk);
    submit(&shell, &other, open_gate, &other_disk);
    wait_for(&shell, MANY + 1);
    shell_free(&shell);
}

static int running, too_many;

static void pass_and_count(struct job *job)
{
    int now = __atomic_add_fetch(&running, 1, __ATOMIC_SEQ_CST);
    if (now > 4)
        __atomic_store_n(&too_many, now, __ATOMIC_SEQ_CST);
    pass(job);
    __atomic_sub_fetch(&running, 1, __ATOMIC_SEQ_CST);
}

Test(jobs, loops_share_the_threads_of_a_lane_and_get_their_own_results)
{
    struct shell control, loops[MANY];
    struct job jobs[MANY], other;
    int disk;
    shell_init(&control);
    sem_init(&gate, 0, 0);
    open_count = MANY;
    for (int i = 0; i < MANY; i++) {
        shell_init_loop(&loops[i], &control, i + 1);
        submit(&loops[i], &jobs[i], pass_and_count, &disk);
    }

    submit(&control, &other, open_gate, NULL);
    wait_for(&control, 1);
    for (int i = 0; i < MANY; i++) {
        wait_for(&loops[i], 1);
        shell_free(&loops[i]);
    }
    cr_expect_eq(too_many, 0, "more than four jobs of one lane ran at once");
    shell_free(&control);
}

static void take_long(struct job *job)
{
    (void)job;
    usleep(50000);
}

static void finish(struct shell *shell, void (*work)(struct job *job), size_t others)
{
    static struct job slow, other; /* One that is left behind may not even have begun. */
    slow = (struct job){.work = work, .done = count};
    other = (struct job){.work = nothing, .done = count};
    shell->env.ops->finish(&shell->env, (struct job *const[]){&slow, &other}, 1 + others, 10);
}

Test(jobs, a_process_ends_without_a_disk_that_does_not_answer)
{
    struct shell shell;
    shell_init(&shell);
    sem_init(&gate, 0, 0);
    finish(&shell, take_long, 0);
    cr_expect_eq(done_count, 1, "there is nobody who would have to wait for it");
    finish(&shell, pass, 1);
    cr_expect_eq(done_count, 2);
    shell_free(&shell);
}

static void found(struct asker *asker, enum err err)
{
    (void)asker;
    done_count += err == ERR_SCARCE;
}

/* The first name may have to be looked up when clients have taken all there were. */
Test(jobs, a_name_can_be_asked_for_without_descriptors)
{
    struct shell shell;
    struct asker asker = {.found = found};
    int last, taken;
    shell_init(&shell);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){100, 100});
    for (last = taken = dup(0); taken >= 0; taken = dup(0))
        last = taken;
    cr_assert(!resolver_ask(shell.resolver, "a.name.invalid", &asker));
    wait_for(&shell, 1);
    close(last);
    shell_free(&shell);
}

static int job_policy, job_nice, job_thread;

static void note_priority(struct job *job)
{
    (void)job;
    job_policy = sched_getscheduler(0);
    job_nice = getpriority(PRIO_PROCESS, 0);
    job_thread = gettid();
}

Test(jobs, two_lanes_have_a_lower_priority_than_the_loop)
{
    struct shell shell;
    struct job job;
    int policy = sched_getscheduler(0), own = getpriority(PRIO_PROCESS, 0);
    shell_init(&shell);
    submit(&shell, &job, note_priority, &job_lane_low);
    wait_for(&shell, 1);
    cr_expect_eq(job_nice, own + 10 < 19 ? own + 10 : 19);
    for (int i = 0; i < 2; i++) {
        submit(&shell, &job, note_priority, &job_lane_idle);
        wait_for(&shell, 1);
        cr_expect_eq(job_policy, SCHED_IDLE);
        for (time_t end = time(NULL) + GUARD_S; sched_getscheduler(job_thread) >= 0; usleep(1000))
            cr_assert_lt(time(NULL), end, "a thread of idle priority has not exited without work");
    }
    cr_expect(sched_getscheduler(0) == policy && getpriority(PRIO_PROCESS, 0) == own);
    shell_free(&shell);
}
