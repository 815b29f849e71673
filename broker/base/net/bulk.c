/* bulk.c - see bulk.h. */
#include "broker/base/net/bulk.h"

#include "common/check.h"

void bulk_init(struct bulk *bulk)
{
    *bulk = (struct bulk){0};
    list_init(&bulk->clients);
    list_init(&bulk->replication);
}

bool bulk_may_step(const struct bulk *bulk, const struct bulk_worker *worker)
{
    if (worker->kind == BULK_EXEMPT)
        return true;
    return bulk->spent_bytes < BULK_ITERATION_BYTES && (worker == bulk->resumed || !bulk_has_waiting(bulk));
}

void bulk_spend(struct bulk *bulk, const struct bulk_worker *worker, size_t bytes)
{
    if (worker->kind != BULK_EXEMPT)
        bulk->spent_bytes += bytes;
}

void bulk_wait(struct bulk *bulk, struct bulk_worker *worker)
{
    verify(worker->kind != BULK_EXEMPT);
    verify(worker->resume != NULL);

    if (!worker->link.next)
        list_push(worker->kind == BULK_CLIENT ? &bulk->clients : &bulk->replication, &worker->link);
}

static struct list *next_queue(struct bulk *bulk)
{
    bool has_had_share = bulk->replication_steps == BULK_REPLICATION_STEPS;
    if (list_empty(&bulk->replication) || (has_had_share && !list_empty(&bulk->clients))) {
        bulk->replication_steps = 0;
        return &bulk->clients;
    }

    if (!has_had_share)
        bulk->replication_steps++;
    return &bulk->replication;
}

void bulk_resume(struct bulk *bulk)
{
    verify(!bulk->resumed);

    while (bulk->spent_bytes < BULK_ITERATION_BYTES && bulk_has_waiting(bulk)) {
        struct bulk_worker *worker = container_of(next_queue(bulk)->next, struct bulk_worker, link);
        list_unlink(&worker->link);
        bulk->resumed = worker;
        worker->resume(worker);
        bulk->resumed = NULL;
    }
}
