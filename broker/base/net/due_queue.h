/*
 * due_queue.h - the earliest deadline of a queue, without a scan.
 *
 * Each item knows the earliest deadline of itself and all items after it, so the first knows the queue's.
 * Removing the first item changes nothing for the others. Deadlines mostly rise along the queue, so a new
 * last item seldom does either.
 *
 * PURE. INVARIANT: `earliest_ms` is the least `at_ms` from its item to the end of the queue.
 */
#ifndef BROKER_NET_DUE_QUEUE_H
#define BROKER_NET_DUE_QUEUE_H

#include "common/list.h"

#include <stdint.h>

struct due_item {
    struct list link; /* First. */
    int64_t at_ms;
    int64_t earliest_ms;
};

int64_t due_queue_earliest(const struct list *queue); /* INT64_MAX: it is empty. */

/*
 * Inserts an item before `next`, which is the queue itself for the end. Both functions return the number of
 * other items whose `earliest_ms` they have changed.
 */
size_t due_queue_insert(struct list *queue, struct list *next, struct due_item *item);
size_t due_queue_remove(struct list *queue, struct due_item *item);

void due_queue_refresh(struct list *queue); /* After `at_ms` has changed in any number of items. */

#endif
