/*
 * bulk.h - limits the bulk work of an event loop between two polls of its sockets.
 *
 * WHY. A megabyte takes a loop about a millisecond to read, append or send. Without a limit, a small request
 * would wait for that of every producer, consumer and follower that is ready in the same iteration.
 *
 * TERMS. A request or response is large if it has more than BULK_SMALL_BYTES. A step is one of these:
 *
 * - Writing at most BULK_STEP_BYTES, while more than BULK_SMALL_BYTES wait to be sent.
 * - Reading as much of a large request or response, and its handling if that completes it.
 * - Appending a part of a replica fetch response (replication/fetcher_steps.c).
 *
 * THE RULE. No step begins once the steps of this iteration have BULK_ITERATION_BYTES together. A frame that
 * is handled counts once more. Whoever has a step left waits in a queue, which is served after the
 * iteration's small requests.
 *
 * Replication has a queue of its own, or many producers would make followers drop out of the ISR. While both
 * queues wait, it gets BULK_REPLICATION_STEPS steps for each one of a client.
 *
 * OWNER: struct scratch, by value. THREAD: its loop, or the control loop while that is paused.
 */
#ifndef BROKER_NET_BULK_H
#define BROKER_NET_BULK_H

#include "common/list.h"

#include <stdbool.h>
#include <stddef.h>

enum { BULK_SMALL_BYTES = 64 * 1024, BULK_ITERATION_BYTES = 256 * 1024, BULK_STEP_BYTES = 1024 * 1024 };
enum { BULK_REPLICATION_STEPS = 4 };

enum bulk_kind {
    BULK_EXEMPT, /* It never waits and is not counted: the controllers' connections, and commands. */
    BULK_CLIENT,
    BULK_REPLICATION,
};

struct bulk_worker {
    struct list link; /* In a queue while it waits. Unlink it before it is freed. */
    enum bulk_kind kind;
    void (*resume)(struct bulk_worker *worker); /* It has left the queue, and may take a step. */
};

struct bulk {
    size_t spent_bytes; /* In this iteration. */
    struct list clients, replication;
    const struct bulk_worker *resumed; /* The worker whose resume() is running, or NULL. */
    int replication_steps;             /* Since a client was last resumed, up to BULK_REPLICATION_STEPS. */
};

void bulk_init(struct bulk *bulk); /* It is not needed if all workers are exempt. */

bool bulk_may_step(const struct bulk *bulk, const struct bulk_worker *worker);
void bulk_spend(struct bulk *bulk, const struct bulk_worker *worker, size_t bytes);
void bulk_wait(struct bulk *bulk, struct bulk_worker *worker); /* One that waits already keeps its place. */

void bulk_resume(struct bulk *bulk); /* Resumes as many workers as the rule allows. */

static inline bool bulk_has_waiting(const struct bulk *bulk)
{
    return !list_empty(&bulk->clients) || !list_empty(&bulk->replication);
}

static inline void bulk_end_iteration(struct bulk *bulk)
{
    bulk->spent_bytes = 0;
}

#endif
