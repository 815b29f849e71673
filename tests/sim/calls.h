/*
 * calls.h - shows the checkers each request of a node or a client together with its response.
 *
 * Apart from the faults of aimed.h, it does not change what a seed does.
 */
#ifndef TESTS_SIM_CALLS_H
#define TESTS_SIM_CALLS_H

#include "tests/sim/client.h"

struct seen_call {
    struct world *world;
    int from, to; /* Machines. `to` is 0 if the request had to wait for an address, or is not for a node. */
    int16_t key;
    int64_t sent_us;
    const void *request; /* NULL for Fetch, and for the requests of clients. */
    size_t request_size; /* 0 for Fetch. */
};

/* Returns what to pass to peer_call() in place of `call`. */
struct call calls_watch(struct peer *peer, const struct call *call, const void *request);

#endif
