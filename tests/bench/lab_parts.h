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
    bool fresh;  /* Connected, and its owner does not know yet. */
    bool asks;   /* It is the client's end. */
    bool closed; /* Freed when the turn is over. */
};

struct place {              /* Where a node runs; the first one is the client's. */
    struct env env;         /* First. */
    struct process process; /* All that the simulator's disk wants of its world. */
    struct machine machine;
    struct prng prng;
    struct list tubes;
    struct job *jobs;
    struct config config;
    struct node *node;
    bool hangs;
    int64_t started_ms;
    int64_t most_reads; /* In one turn. */
};

#endif
