/* due_queue.c - see due_queue.h. */
#include "broker/base/net/due_queue.h"

static int64_t earliest_from(const struct list *queue, const struct list *link)
{
    return link == queue ? INT64_MAX : ((const struct due_item *)(const void *)link)->earliest_ms;
}

int64_t due_queue_earliest(const struct list *queue)
{
    return earliest_from(queue, queue->next);
}

/* Returns whether the item's `earliest_ms` has changed. */
static bool update(const struct list *queue, struct list *link)
{
    struct due_item *item = (struct due_item *)(void *)link;
    int64_t later_ms = earliest_from(queue, link->next), before_ms = item->earliest_ms;

    item->earliest_ms = item->at_ms < later_ms ? item->at_ms : later_ms;
    return item->earliest_ms != before_ms;
}

static size_t update_backwards(struct list *queue, struct list *link)
{
    size_t changed = 0;
    for (; link != queue && update(queue, link); link = link->prev)
        changed++;
    return changed;
}

size_t due_queue_insert(struct list *queue, struct list *next, struct due_item *item)
{
    list_push(next, &item->link);
    update(queue, &item->link);
    return update_backwards(queue, item->link.prev);
}

size_t due_queue_remove(struct list *queue, struct due_item *item)
{
    struct list *previous = item->link.prev;
    list_unlink(&item->link);
    return update_backwards(queue, previous);
}

void due_queue_refresh(struct list *queue)
{
    for (struct list *link = queue->prev; link != queue; link = link->prev)
        update(queue, link);
}
