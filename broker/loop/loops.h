/*
 * loops.h - the event loops of a node: one control loop, and data loops that scale with the cores.
 *
 * A data loop owns some connections and some partitions, and runs Produce, Fetch and the replica fetchers for
 * them. The control loop runs everything else, and owns the internal topics. With num.io.threads=1 there is
 * no data loop: the control loop owns everything, and nothing here has any effect.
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
 * INVARIANTS (loops_check). No loop stays paused after the control loop's iteration. `paused_count` counts
 * the paused loops. OWNER: struct node.
 */
#ifndef BROKER_LOOP_LOOPS_H
#define BROKER_LOOP_LOOPS_H

#include "common/env.h"
#include "common/list.h"

enum { CONTROL_LOOP = 0, DATA_LOOPS_MAX = 64 };

struct api_common;
struct replication;
struct server;

struct loop {
    /* Constant. Each loop has components of its own. */
    struct loops *loops;
    int number; /* Data loops count from 1. */
    struct env *env;
    struct server *server;
    struct replication *replication;
    struct api_common *api;

    bool paused;  /* Only the control loop uses it. */
    int clients;  /* Connections that were assigned to it. Atomic. */
    bool calling; /* `call` is on its way: see loop_call_control(). */
    struct job call;
    uint64_t iterations, messages; /* So far; the latter were sent by it. */

    /* Of its partitions, if it is a data loop: see replica/ownership.h. */
    struct list touched, reported;
    bool checkpoint_due;
};

struct loops {
    struct loop *at[DATA_LOOPS_MAX + 1]; /* By number, up to `started`. */
    int started;                         /* Data loops. They start with the first partition, and never end. */
    int wanted;                          /* By the configs; 0: the control loop does their work. */
    int paused_count;
    int64_t informed_until_ms; /* Until then the metadata counts as up to date. Atomic. */
    bool closing;              /* The node is being destroyed, and messages wait for loops_drain(). */
    struct job *undelivered, *last_undelivered;
    struct loop control;
    struct loop *(*start)(struct loops *loops, int number); /* Yields it paused. NULL: it cannot start. */
};

void loop_init(struct loop *loop, struct loops *loops, int number, struct env *env);
void loops_init(struct loops *loops, struct env *env);
/* Starts the data loops that are wanted. If some cannot start, fewer are wanted. */
void loops_start(struct loops *loops);

/* The data loops that get partitions and connections: those from 1 up to this number. */
static inline int loops_used(const struct loops *loops)
{
    return loops->wanted < loops->started ? loops->wanted : loops->started;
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
/* On the control loop they return when the loops have stopped. Anywhere else they do nothing. */
void loops_pause(struct loops *loops, int number);
void loops_pause_all(struct loops *loops);
void loops_resume(struct loops *loops); /* At the end of each iteration of the control loop. */

/* job->done() runs on the loop `to`. The caller may use `from`. */
void loop_post(struct loop *from, int to, struct job *job);
/* Makes the control loop pause this one soon, and so look at what it has reported. */
void loop_call_control(struct loop *loop);
void loops_drain(struct loops *loops); /* While `closing`: delivers messages until there are none. */

void loops_check(const struct loops *loops); /* Its invariants; see node_check(). */

#endif
