/*
 * loops.h - the event loops of a node: one control loop, and data loops that scale with the cores.
 *
 * A data loop owns some connections and some partitions. It runs Produce, Fetch, the replica fetchers, the
 * share-partitions and the coordinators for them. The control loop runs everything else. With
 * num.io.threads=1 there is no data loop: the control loop owns everything, and nothing here has any effect.
 *
 * There are two ways to reach what another loop owns, and no lock:
 *
 *   - POST. Any loop sends a message to any other. Messages from one loop to another arrive in order. This is
 *     how batches, reads and connections change loops.
 *   - PAUSE. The control loop stops a data loop between two events, and may use all that it owns until the
 *     end of the control loop's iteration. A data loop never waits for another loop.
 *
 * State that all loops read (the metadata image, the table of partitions, their roles and configs) is changed
 * only by the control loop, with all data loops paused.
 *
 * A PAUSE CAN FAIL, since a loop may hang in a write. After a few milliseconds the control loop goes on
 * without it. The loop stops when it can and reports that, and what was deferred is tried again.
 *
 *     running --stops in time--> paused --the control loop's iteration ends--> running
 *     running --does not--> late --reports--> paused and held --what was deferred has been tried--> running
 *
 * Several slow loops might never stop at the same time. So while a pause of all loops is due, those that
 * were late are held together for the others. Each extends that by up to twice the time that it took to stop.
 *
 * INVARIANTS (loops_check). Only a loop that was late stays paused after the control loop's iteration. Jobs
 * are deferred only while a loop is late. OWNER: struct node.
 */
#ifndef BROKER_LOOP_LOOPS_H
#define BROKER_LOOP_LOOPS_H

#include "common/env.h"
#include "common/list.h"
#include "common/minmax.h"
#include "common/timers.h"

enum { ALL_LOOPS = -1, CONTROL_LOOP = 0, DATA_LOOPS_MAX = 64 };
enum { LOOP_STALL_REPORTED_MS = 2000 }; /* A stall this long shows in the log and in health checks. */

struct api_common;
struct coordinators;
struct replication;
struct server;

struct pause_counts { /* Of one data loop, since its start. */
    uint64_t pauses, timeouts;
    int64_t paused_ns;
};

struct loop {
    /* Constant. Each loop has components of its own. */
    struct loops *loops;
    int number; /* Data loops count from 1. */
    struct env *env;
    struct server *server;
    struct replication *replication;
    struct coordinators *coordinators;
    struct api_common *api;

    /* Only the control loop uses these. */
    bool paused;
    bool late; /* It has not stopped in time, and `stopped` has yet to arrive. */
    struct job stopped;
    int64_t asked_ns, paused_ns; /* When it was last asked to stop, and since when it is paused. */
    int64_t held_until_ms;       /* The longest that it waits for other late loops; 0: it is not held. */
    struct job *deferred, *last_deferred; /* Jobs that wait for it. The control loop's wait for all loops. */
    struct pause_counts counts;
    int64_t seen_busy_ms; /* The start of its iteration at the last loops_watch(). */
    int64_t stalled_ms;   /* For how long loops_watch() has seen that same iteration. */

    int clients;  /* Connections that were assigned to it. Atomic. */
    bool calling; /* `call` is on its way: see loop_call_control(). */
    struct job call;
    uint64_t iterations, messages; /* So far; the latter were sent by it. Atomic. */

    /* Of its partitions, if it is a data loop: see replica/ownership.h. */
    struct list partitions, touched, reported;
    bool checkpoint_due; /* One of them has changed since the control loop last looked. Atomic. */
    size_t producers;    /* That they knew at the last regular pass. Atomic. */
};

struct loops {
    struct loop *at[DATA_LOOPS_MAX + 1]; /* By number, up to `started`. */
    int started;                         /* Data loops. They start with the first partition, and never end. */
    int wanted;                          /* By the configs; 0: the control loop does their work. */
    int paused_count, late_count;
    _Atomic bool is_stuck;    /* A loop has been stalled for a session timeout: see lifecycle/stalls.h. */
    _Atomic bool is_outdated; /* It is stuck, and committed metadata waits to be applied. */
    bool awaits_all;          /* A pause of all loops has failed since a late loop last reported. */
    struct timers *timers;    /* The control loop's. */
    struct timer retried;     /* Fires after the deferred timers. */
    struct timer hold_end;
    int64_t informed_until_ms; /* Until then the metadata counts as up to date. Atomic. */
    bool closing;              /* The node is being destroyed, and messages wait for loops_drain(). */
    struct job *undelivered, *last_undelivered;
    struct loop control;
    struct loop *(*start)(struct loops *loops, int number); /* Yields it paused. NULL: it cannot start. */
};

void loop_init(struct loop *loop, struct loops *loops, int number, struct env *env);
void loops_init(struct loops *loops, struct env *env, struct timers *timers);
/* Starts the data loops that are wanted. If some cannot start, fewer are wanted. */
void loops_start(struct loops *loops);

/* The data loops that get partitions and connections: those from 1 up to this number. */
static inline int loops_used(const struct loops *loops)
{
    return min_of(loops->wanted, loops->started);
}

/* In the functions from here to loops_resume() `loops` may be NULL, for a node without data loops. */
static inline bool loops_exist(const struct loops *loops)
{
    return loops && loops->started;
}

/* Does the caller run on a data loop? */
static inline bool loops_on_data_loop(const struct loops *loops)
{
    return loops_exist(loops) && env_current_loop(loops->control.env) > CONTROL_LOOP;
}

/* May the caller use what this loop owns? */
bool loops_may_use(const struct loops *loops, int number);

/*
 * Every event of the control loop that uses a data loop's state begins with one of these three. `number` may
 * be ALL_LOOPS. Anywhere but on the control loop they pause nothing and let the caller go on.
 */
/* false: it is late. The control loop has an iteration when that has changed. */
NODISCARD bool loops_try_pause(struct loops *loops, int number);
/* true: it is late, and job->done() is called again. Jobs for the same `number` keep their order. */
NODISCARD bool loops_defer_job(struct loops *loops, int number, struct job *job);
/* true: it is late, and the timer is set to fire when a late loop has stopped. */
NODISCARD bool loops_defer_timer(struct loops *loops, int number, struct timer *timer);

NODISCARD bool loops_pause_all_within(struct loops *loops, int64_t wait_ms);
/* For code below such a beginning. If the loops are not paused yet, these wait without a limit. */
void loops_pause(struct loops *loops, int number);
void loops_pause_all(struct loops *loops);
void loops_resume(struct loops *loops); /* At the end of each iteration of the control loop. */

/* For any loop: has this one been in one iteration for so long that it should get no new work? */
bool loop_is_stalled(const struct loop *loop);
bool loop_hangs(
    const struct loop *loop); /* For so long that a request should fail rather than wait for it? */
/* Updates `stalled_ms` of each loop. The control loop calls it every `interval_ms`. */
void loops_watch(struct loops *loops, int64_t interval_ms);
/* The data loop that has been in one iteration for longest; NULL: loops_watch() has seen none. */
const struct loop *loops_most_stalled(const struct loops *loops);

/* job->done() runs on the loop `to`. The caller may use `from`. */
void loop_post(struct loop *from, int to, struct job *job);
void loop_run(struct loop *from, int to, struct job *job); /* The same, but at once if `to` is `from`. */
/* Makes the control loop pause this one soon, and so look at what it has reported. */
void loop_call_control(struct loop *loop);
void loops_drain(struct loops *loops); /* While `closing`: delivers messages until there are none. */

void loops_check(const struct loops *loops); /* Its invariants; see node_check(). */

#endif
