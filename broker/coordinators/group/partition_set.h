/*
 * partition_set.h - sets of partitions, by topic id: what a group's member has, gives up, or should get.
 *
 * INVARIANT: sorted, without repetition, so that sets can be compared and cut in one pass.
 */
#ifndef BROKER_GROUP_PARTITION_SET_H
#define BROKER_GROUP_PARTITION_SET_H

#include "common/arena.h"
#include "common/uuid.h"
#include "common/vec.h"

#include <stddef.h>

struct group_partition {
    struct uuid topic_id;
    int32_t index;
    int32_t since; /* Of what a member has: the epoch in which it got it. Says nothing about who is who. */
};
enum { PARTITION_KEY = offsetof(struct group_partition, since) }; /* So much of it names a partition. */

static inline struct group_partition partition_of(struct uuid topic_id, int32_t index)
{
    return (struct group_partition){topic_id, index, 0};
}

struct partition_set {
    VEC(struct group_partition) list;
};

/* Topics with their partitions, as they stand in requests, responses and records. */
struct topic_partitions {
    struct uuid topic_id;
    struct {
        int32_t *items;
        int32_t count;
    } partitions;
};

/* The same with the epochs in which a member got them; without these it was `epoch`. */
struct owned_partitions {
    struct topic_partitions topic;
    struct {
        int32_t *items;
        int32_t count; /* -1: not known. */
    } since;
};

int partition_order(const struct group_partition *a, const struct group_partition *b);
bool pset_has(const struct partition_set *set, struct group_partition partition);
/* As it stands there; NULL: it does not. */
const struct group_partition *pset_find(const struct partition_set *set, struct group_partition partition);
/* How many partitions of the topic it has from the first on, without a gap. */
int32_t pset_count_leading(const struct partition_set *set, struct uuid topic_id);
void pset_add(struct partition_set *set, struct group_partition partition);
void pset_sort(struct partition_set *set); /* For who has put many into the list, in any order. */
void pset_remove(struct partition_set *set, struct group_partition partition);
bool pset_equal(const struct partition_set *a, const struct partition_set *b);
/* Of `a`, what is in `b` goes to `common` and what is not to `rest`. Either may be NULL. */
void pset_split(const struct partition_set *a, const struct partition_set *b, struct partition_set *common,
                struct partition_set *rest);
/* `set` gets what `from` has, which is empty afterwards. */
void pset_take(struct partition_set *set, struct partition_set *from);
void pset_copy(struct partition_set *set, const struct partition_set *from);
void pset_free(struct partition_set *set);

void pset_read(struct partition_set *set, const struct topic_partitions *topics, int32_t count);
struct topic_partitions *pset_write(const struct partition_set *set, struct arena *arena, int32_t *count);

void pset_read_owned(struct partition_set *set, const struct owned_partitions *topics, int32_t count,
                     int32_t epoch);
struct owned_partitions *pset_write_owned(const struct partition_set *set, struct arena *arena,
                                          int32_t *count);

/* The same for the array fields of messages, whose generated types have that very layout. */
#define PSET_READ(set, field)                                                                        \
    do {                                                                                             \
        _Static_assert(sizeof *(field).items == sizeof(struct topic_partitions), "another layout");  \
        pset_read(set, (const struct topic_partitions *)(const void *)(field).items, (field).count); \
    } while (0)
#define PSET_WRITE(set, arena, field)                                                               \
    do {                                                                                            \
        _Static_assert(sizeof *(field).items == sizeof(struct topic_partitions), "another layout"); \
        (field).items = (void *)pset_write(set, arena, &(field).count);                             \
    } while (0)
#define PSET_READ_OWNED(set, field, epoch)                                                                \
    do {                                                                                                  \
        _Static_assert(sizeof *(field).items == sizeof(struct owned_partitions), "another layout");       \
        pset_read_owned(set, (const struct owned_partitions *)(const void *)(field).items, (field).count, \
                        epoch);                                                                           \
    } while (0)
#define PSET_WRITE_OWNED(set, arena, field)                                                         \
    do {                                                                                            \
        _Static_assert(sizeof *(field).items == sizeof(struct owned_partitions), "another layout"); \
        (field).items = (void *)pset_write_owned(set, arena, &(field).count);                       \
    } while (0)

#endif
