/* lab_parts.h - the connections and machines of lab.c. */
#ifndef TESTS_BENCH_LAB_PARTS_H
#define TESTS_BENCH_LAB_PARTS_H

#include "broker/node/node.h"
#include "tests/sim/world.h"

struct tube {             /* One end of a connection. */
    struct socket socket; /* First. */
    struct tube *far;     /* NULL: closed. */
    struct list link;     /* In place->tubes. */
    struct buf in;
    size_t taken; /* Bytes of `in` that have been read. */
    int wanted;
    int loop;    /* That hears of it; ENV_NO_LOOP: it is moving. */
    bool fresh;  /* Connected, and its owner does not know yet. */
    bool asks;   /* It is the client's end. */
    bool closed; /* Freed when the turn is over. */
};

enum { LAB_LOOPS_MAX = 4 };

struct lab_loop {
    struct env env; /* First. */
    struct place *place;
    int number;
    struct loop_body *body;
    int64_t next_ms;
    struct job *jobs, *messages, *last_message;
};

struct place { /* Where a node runs; the first one is the client's. */
    union {    /* First. */
        struct env env;
        struct lab_loop loops[1 + LAB_LOOPS_MAX]; /* By number, from the control loop on. */
    };
    int loop_count, current_loop;
    struct process process; /* All that the simulator's disk wants of its world. */
    struct machine machine;
    struct prng prng;
    struct list tubes;
    struct config config;
    struct node *node;
    bool hangs;
    int64_t started_ms;
    int64_t most_reads; /* In one turn. */
};

/* lab_loops.c. The first seven are for struct env_ops. */
struct env *lab_start_loop(struct env *control, int number, struct loop_body *body);
void lab_submit(struct env *env, struct job *job);
void lab_post(struct env *from, struct env *to, struct job *job);
void lab_pause_loops(struct loop_pause *pauses, size_t count, int64_t wait_ms);
int64_t lab_busy_since_ms(struct env *env);
void lab_resume_loop(struct env *env);
int lab_current_loop(struct env *env);
bool lab_run_jobs(struct lab_loop *loop); /* And messages. false: there was none. */
void lab_end_jobs(struct place *place);   /* Of all its loops, until there is none. */
bool lab_turn_loops(struct place *place, int64_t now_ms, bool (*report_tubes)(struct place *place));
int64_t lab_loops_next_ms(const struct place *place, int64_t next_ms); /* That, or earlier. */

#endif
