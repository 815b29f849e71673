/* assignor.c - see assignor.h. */
#include "broker/coordinators/group/assignor.h"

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

/* All topics that anybody reads, sorted. */
static struct assign_topic *all_topics(const struct assign_member *members, size_t count, size_t *topic_count)
{
    VEC(struct assign_topic) all = {0};
    for (size_t m = 0; m < count; m++)
        if (m == 0 || members[m].topics != members[m - 1].topics)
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
static void clean(struct assign_member *members, size_t count, struct partition_set *taken)
{
    for (size_t m = 0; m < count; m++) {
        struct partition_set kept = {0};
        for (size_t i = 0; i < members[m].target.list.count; i++) {
            struct group_partition partition = members[m].target.list.items[i];
            int32_t partitions;
            if (!reads(&members[m], partition.topic_id, &partitions) || partition.index >= partitions ||
                pset_has(taken, partition))
                continue;
            vec_push(&kept.list, partition);
            pset_add(taken, partition);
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
static bool share_evenly(struct assign_member *members, size_t count, struct partition_set *taken,
                         size_t total)
{
    for (size_t m = 1; m < count; m++)
        if (members[m].topic_count != members[0].topic_count ||
            (members[m].topics != members[0].topics &&
             memcmp(members[m].topics, members[0].topics,
                    members[0].topic_count * sizeof members[0].topics[0]) != 0))
            return false;
    size_t least = total / count, extra = total % count;
    for (size_t m = 0; m < count; m++) { /* Who has one more already keeps it, as long as there are some. */
        size_t has = members[m].target.list.count, quota = least;
        if (has > least && extra > 0) {
            quota++;
            extra--;
        }
        while (members[m].target.list.count > quota) {
            pset_remove(taken, vec_last(&members[m].target.list));
            members[m].target.list.count--;
        }
    }
    size_t m = 0;
    for (size_t t = 0; t < members[0].topic_count; t++)
        for (int32_t p = 0; p < members[0].topics[t].partitions; p++) {
            struct group_partition partition = partition_of(members[0].topics[t].id, p);
            if (pset_has(taken, partition))
                continue;
            while (m < count && members[m].target.list.count >= least)
                m++;
            if (m < count) {
                pset_add(&members[m].target, partition);
                continue;
            }
            for (size_t other = 0; other < count; other++)
                if (members[other].target.list.count == least) {
                    pset_add(&members[other].target, partition);
                    break;
                }
        }
    return true;
}

void assign_uniform(struct assign_member *members, size_t count)
{
    struct partition_set taken = {0};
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
                if (!pset_has(&taken, partition))
                    pset_add(&least_loaded(members, count, partition.topic_id)->target, partition);
            }
        for (int round = 0; round < 16 && even_out(members, count); round++)
            continue;
    }
    pset_free(&taken);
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

/* Whoever got nothing shares everything anew with the others like him, until all have something. */
void assign_shared(struct assign_member *members, size_t count)
{
    struct partition_set *before = mem_zalloc((count + 1) * sizeof *before);
    if (count > 0)
        qsort(members, count, sizeof *members, by_name);
    for (size_t m = 0; m < count; m++)
        pset_take(&before[m], &members[m].target);
    for (size_t from = 0, settled = 1; from < count && settled > 0; from += settled) {
        for (size_t m = from; m < count; m++)
            pset_copy(&members[m].target, &before[m]);
        assign_uniform(members + from, count - from);
        settled = set_apart(members + from, before + from, count - from);
    }
    for (size_t m = 0; m < count; m++)
        pset_free(&before[m]);
    mem_free(before);
}
