/* assignor.c - see assignor.h. */
#include "broker/coordinators/group/assignor.h"

#include "common/map.h"

#include <stdlib.h>

static bool reads(const struct assign_member *member, struct uuid topic_id, int32_t *partitions)
{
    size_t low = 0, high = member->topic_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        int order = memcmp(member->topics[middle].id.bytes, topic_id.bytes, sizeof topic_id.bytes);
        if (order == 0) {
            *partitions = member->topics[middle].partitions;
            return true;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

static int by_name(const void *a, const void *b)
{
    const struct assign_member *left = a, *right = b;
    if (!left->instance_id != !right->instance_id)
        return left->instance_id ? -1 : 1;
    return left->instance_id ? strcmp(left->instance_id, right->instance_id) : strcmp(left->id, right->id);
}

static int by_topic(const void *a, const void *b)
{
    return memcmp(((const struct assign_topic *)a)->id.bytes, ((const struct assign_topic *)b)->id.bytes,
                  sizeof(struct uuid));
}

static bool read_the_same(const struct assign_member *a, const struct assign_member *b)
{
    return a->topic_count == b->topic_count &&
           (a->topic_count == 0 || memcmp(a->topics, b->topics, a->topic_count * sizeof a->topics[0]) == 0);
}

static bool all_read_the_same(const struct assign_member *members, size_t count)
{
    for (size_t m = 1; m < count; m++)
        if (!read_the_same(&members[m], &members[0]))
            return false;
    return true;
}

/* All topics that anybody reads, sorted. */
static struct assign_topic *all_topics(const struct assign_member *members, size_t count, size_t *topic_count)
{
    VEC(struct assign_topic) all = {0};
    for (size_t m = 0; m < count; m++)
        if (m == 0 || !read_the_same(&members[m], &members[m - 1]))
            for (size_t t = 0; t < members[m].topic_count; t++)
                vec_push(&all, members[m].topics[t]);
    if (all.count)
        qsort(all.items, all.count, sizeof *all.items, by_topic);
    *topic_count = 0;
    for (size_t i = 0; i < all.count; i++)
        if (*topic_count == 0 || !uuid_eq(all.items[*topic_count - 1].id, all.items[i].id))
            all.items[(*topic_count)++] = all.items[i];
    return all.items;
}

/* ---- uniform ---- */

/* Takes away what a member does not read any more, and what two have. */
static void clean(struct assign_member *members, size_t count, struct map *taken)
{
    for (size_t m = 0; m < count; m++) {
        struct partition_set kept = {0};
        for (size_t i = 0; i < members[m].target.list.count; i++) {
            struct group_partition partition = members[m].target.list.items[i];
            int32_t partitions;
            if (!reads(&members[m], partition.topic_id, &partitions) || partition.index >= partitions ||
                map_get(taken, &partition, PARTITION_KEY))
                continue;
            vec_push(&kept.list, partition);
            map_put(taken, &partition, PARTITION_KEY, taken);
        }
        pset_take(&members[m].target, &kept);
    }
}

static struct assign_member *least_loaded(struct assign_member *members, size_t count, struct uuid topic_id)
{
    struct assign_member *least = NULL;
    int32_t partitions;
    for (size_t m = 0; m < count; m++)
        if (reads(&members[m], topic_id, &partitions) &&
            (!least || members[m].target.list.count < least->target.list.count))
            least = &members[m];
    return least;
}

/* Moves one partition from somebody who has much to somebody who has less by two or more. */
static bool even_out(struct assign_member *members, size_t count)
{
    bool moved = false;
    for (size_t m = 0; m < count; m++)
        for (size_t i = members[m].target.list.count; i > 0 && i <= members[m].target.list.count; i--) {
            struct group_partition partition = members[m].target.list.items[i - 1];
            struct assign_member *least = least_loaded(members, count, partition.topic_id);
            if (!least || least->target.list.count + 1 >= members[m].target.list.count)
                continue;
            pset_remove(&members[m].target, partition);
            pset_add(&least->target, partition);
            moved = true;
        }
    return moved;
}

/* When all read the same, quotas say at once who gives up how much: the first members get what is left over.
 */
static bool share_evenly(struct assign_member *members, size_t count, struct map *taken, size_t total)
{
    if (!all_read_the_same(members, count))
        return false;
    size_t least = total / count, extra = total % count;
    for (size_t m = 0; m < count; m++) { /* Who has one more already keeps it, as long as there are some. */
        size_t has = members[m].target.list.count, quota = least;
        if (has > least && extra > 0) {
            quota++;
            extra--;
        }
        while (members[m].target.list.count > quota) {
            map_remove(taken, &vec_last(&members[m].target.list), PARTITION_KEY);
            members[m].target.list.count--;
        }
    }
    size_t m = 0, other = 0;
    for (size_t t = 0; t < members[0].topic_count; t++)
        for (int32_t p = 0; p < members[0].topics[t].partitions; p++) {
            struct group_partition partition = partition_of(members[0].topics[t].id, p);
            if (map_get(taken, &partition, PARTITION_KEY))
                continue;
            while (m < count && members[m].target.list.count >= least)
                m++;
            if (m < count) {
                pset_add(&members[m].target, partition);
                continue;
            }
            while (members[other].target.list.count !=
                   least) /* Fewer are left over than there are members. */
                other++;
            pset_add(&members[other].target, partition);
        }
    return true;
}

void assign_uniform(struct assign_member *members, size_t count)
{
    struct map taken = {0};
    size_t topic_count, total = 0;
    if (count == 0)
        return;
    qsort(members, count, sizeof *members, by_name);
    struct assign_topic *topics = all_topics(members, count, &topic_count);
    for (size_t t = 0; t < topic_count; t++)
        total += (size_t)topics[t].partitions;
    clean(members, count, &taken);
    if (!share_evenly(members, count, &taken, total)) {
        for (size_t t = 0; t < topic_count; t++)
            for (int32_t p = 0; p < topics[t].partitions; p++) {
                struct group_partition partition = partition_of(topics[t].id, p);
                if (!map_get(&taken, &partition, PARTITION_KEY))
                    pset_add(&least_loaded(members, count, partition.topic_id)->target, partition);
            }
        for (int round = 0; round < 16 && even_out(members, count); round++)
            continue;
    }
    map_free(&taken);
    mem_free(topics);
}

/* ---- range ---- */

void assign_range(struct assign_member *members, size_t count)
{
    size_t topic_count;
    if (count == 0)
        return;
    qsort(members, count, sizeof *members, by_name);
    struct assign_topic *topics = all_topics(members, count, &topic_count);
    for (size_t m = 0; m < count; m++)
        members[m].target.list.count = 0;
    for (size_t t = 0; t < topic_count; t++) {
        int32_t readers = 0, next = 0, partitions;
        for (size_t m = 0; m < count; m++)
            readers += reads(&members[m], topics[t].id, &partitions);
        int32_t extra = topics[t].partitions % readers;
        for (size_t m = 0; m < count; m++) {
            if (!reads(&members[m], topics[t].id, &partitions))
                continue;
            int32_t end = next + partitions / readers + (extra-- > 0);
            for (; next < end && next < partitions; next++)
                pset_add(&members[m].target, partition_of(topics[t].id, next));
        }
    }
    mem_free(topics);
}

/* ---- shared ---- */

/* Those who got something go to the front. Otherwise the order stays. Yields how many they are. */
static size_t set_apart(struct assign_member *members, struct partition_set *before, size_t count)
{
    struct assign_member *others = mem_alloc(count * sizeof *others);
    struct partition_set *sets = mem_alloc(count * sizeof *sets);
    size_t settled = 0, left = 0;
    for (size_t m = 0; m < count; m++) {
        bool empty = members[m].target.list.count == 0;
        struct assign_member *member = empty ? &others[left] : &members[settled];
        struct partition_set *set = empty ? &sets[left++] : &before[settled++];
        *member = members[m];
        *set = before[m];
    }
    memcpy(members + settled, others, left * sizeof *others);
    memcpy(before + settled, sets, left * sizeof *sets);
    mem_free(others);
    mem_free(sets);
    return settled;
}

/*
 * With more members than partitions, and the same topics for all, each partition gets as many members as the
 * others, and one that had only it keeps it. At most as many members as there are partitions get nothing.
 */
static void share_by_seats(struct assign_member *members, const struct partition_set *before, size_t count)
{
    struct partition_set all = {0};
    size_t total = 0;
    for (size_t t = 0; t < members[0].topic_count; t++)
        total += (size_t)members[0].topics[t].partitions;
    if (total == 0 || total >= count || !all_read_the_same(members, count))
        return;

    for (size_t t = 0; t < members[0].topic_count; t++)
        for (int32_t p = 0; p < members[0].topics[t].partitions; p++)
            vec_push(&all.list, partition_of(members[0].topics[t].id, p));
    size_t seats = (count - 1) / total, *seated = mem_zalloc(total * sizeof *seated);

    for (size_t m = 0; m < count; m++) {
        const struct group_partition *had =
            before[m].list.count == 1 ? pset_find(&all, before[m].list.items[0]) : NULL;
        if (had && seated[had - all.list.items] < seats) {
            seated[had - all.list.items]++;
            pset_add(&members[m].target, *had);
        }
    }

    for (size_t i = 0, m = 0; i < total; i++)
        for (; seated[i] < seats; seated[i]++) {
            while (members[m].target.list.count > 0)
                m++;
            pset_add(&members[m].target, all.list.items[i]);
        }
    mem_free(seated);
    pset_free(&all);
}

/* Whoever got nothing shares everything anew with the others like him, until all have something. */
void assign_shared(struct assign_member *members, size_t count)
{
    if (count == 0)
        return;
    struct partition_set *before = mem_zalloc(count * sizeof *before);
    qsort(members, count, sizeof *members, by_name);
    for (size_t m = 0; m < count; m++)
        pset_take(&before[m], &members[m].target);
    share_by_seats(members, before, count);
    for (size_t from = set_apart(members, before, count), settled = 1; from < count && settled > 0;
         from += settled) {
        for (size_t m = from; m < count; m++)
            pset_copy(&members[m].target, &before[m]);
        assign_uniform(members + from, count - from);
        settled = set_apart(members + from, before + from, count - from);
    }
    for (size_t m = 0; m < count; m++)
        pset_free(&before[m]);
    mem_free(before);
}
