/* subscription.c - see subscription.h. */
#include "broker/coordinators/group/subscription.h"

#include "broker/coordinators/group/room.h"
#include "common/sort.h"

#include <stdlib.h>

void names_free(name_list *names)
{
    vec_free_with_items(names);
}

bool names_set(name_list *names, const struct str *items, int32_t count)
{
    if (count < 0)
        return false;
    name_list sorted = {0};
    size_t kept = 0;
    for (int32_t i = 0; i < count; i++)
        vec_push(&sorted, mem_copy_str(items[i]));
    if (count > 1)
        qsort(sorted.items, sorted.count, sizeof sorted.items[0], sort_by_text);
    for (size_t i = 0; i < sorted.count; i++)
        if (kept > 0 && strcmp(sorted.items[kept - 1], sorted.items[i]) == 0)
            mem_free(sorted.items[i]);
        else
            sorted.items[kept++] = sorted.items[i];
    sorted.count = kept;
    bool same = sorted.count == names->count;
    for (size_t i = 0; same && i < sorted.count; i++)
        same = strcmp(sorted.items[i], names->items[i]) == 0;
    names_free(names);
    *names = sorted;
    return !same;
}

size_t names_room(const name_list *names)
{
    size_t bytes = 0, unused;
    for (size_t i = 0; i < names->count; i++) {
        struct str name = str_of(names->items[i]);
        bytes += room_of_names(&name, 1, &unused);
    }
    return bytes;
}

struct str *names_write(const name_list *names, struct arena *arena)
{
    struct str *items = arena_alloc(arena, (names->count + 1) * sizeof *items);
    for (size_t i = 0; i < names->count; i++)
        items[i] = str_of(names->items[i]);
    return items;
}

static int by_id(const void *a, const void *b)
{
    return memcmp(((const struct assign_topic *)a)->id.bytes, ((const struct assign_topic *)b)->id.bytes,
                  sizeof(struct uuid));
}

void topics_sort(topic_list *topics)
{
    if (topics->count)
        qsort(topics->items, topics->count, sizeof topics->items[0], by_id);
    size_t kept = 0;
    for (size_t i = 0; i < topics->count; i++)
        if (kept == 0 || !uuid_eq(topics->items[kept - 1].id, topics->items[i].id))
            topics->items[kept++] = topics->items[i];
    topics->count = kept;
}

void names_resolve(const name_list *names, const struct image *image, topic_list *topics)
{
    const struct topic *topic;
    topics->count = 0;
    for (size_t i = 0; i < names->count; i++)
        if ((topic = image_topic(image, str_of(names->items[i]))))
            vec_push(topics, ((struct assign_topic){topic->id, topic->partition_count}));
    topics_sort(topics);
}
