/* topic_index.c - see topic_index.h. */
#include "broker/coordinators/coordinator/topic_index.h"

#include "common/check.h"
#include "common/mem.h"

void topic_index_add(struct topic_index *index, struct str key, struct list *link)
{
    struct list *head = map_get_str(&index->lists, key);
    if (!head) {
        head = mem_alloc(sizeof *head);
        list_init(head);
        map_put_str(&index->lists, key, head);
    }

    list_push(head, link);
}

void topic_index_remove(struct topic_index *index, struct str key, struct list *link)
{
    verify(link->next != NULL);
    struct list *head = link->next == link->prev ? link->next : NULL; /* Only if it is the last item. */

    list_unlink(link);
    if (!head)
        return;

    const struct list *removed = map_remove_str(&index->lists, key);
    verify(removed == head);
    mem_free(head);
}

void topic_index_free(struct topic_index *index)
{
    verify(index->lists.count == 0);
    map_free(&index->lists);
}

void topic_index_find(const struct topic_index *index, struct str key, topic_links *links)
{
    struct list *head = map_get_str(&index->lists, key);
    links->count = 0;
    if (!head)
        return;

    list_each(head, link)
        vec_push(links, link);
}
