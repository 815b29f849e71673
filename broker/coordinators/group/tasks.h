/*
 * tasks.h - which tasks of a Streams application a member has, gives up, or should get.
 *
 * A task is one partition of one subtopology. Active, it does the work; as a standby it only keeps a copy of
 * the state, from which another process can take over; warming up, it is about to become active there.
 *
 * Sets of tasks are sets of partitions: where those have the id of a topic, these have the place of the
 * subtopology in the group's topology.
 */
#ifndef BROKER_GROUP_TASKS_H
#define BROKER_GROUP_TASKS_H

#include "broker/coordinators/group/partition_set.h"
#include "broker/coordinators/group/topology.h"

enum task_kind { TASK_ACTIVE, TASK_STANDBY, TASK_WARMUP, TASK_KINDS };

struct task_set {
    struct partition_set of[TASK_KINDS];
};

struct group_partition task_of(int32_t subtopology, int32_t partition);
int32_t task_subtopology(struct group_partition task);

bool tasks_empty(const struct task_set *set);
bool tasks_have(const struct task_set *set, struct group_partition task); /* Of any kind. */
bool tasks_equal(const struct task_set *a, const struct task_set *b);
bool tasks_overlap(const struct task_set *a, const struct task_set *b); /* The same task of the same kind. */
bool tasks_within(const struct task_set *some, const struct task_set *all);
void tasks_copy(struct task_set *set, const struct task_set *from);
void tasks_take(struct task_set *set, struct task_set *from); /* `from` is empty afterwards. */
void tasks_free(struct task_set *set);

/* Tasks as they stand in messages and in records. */
struct named_tasks {
    struct str subtopology_id;
    struct {
        int32_t *items;
        int32_t count;
    } partitions;
};

/* The same with the epochs in which a member got them, which count for active tasks alone. */
struct owned_tasks {
    struct named_tasks tasks;
    struct {
        int32_t *items;
        int32_t count; /* 0: not told. */
    } since;
};

/* Leaves out what the topology does not have. */
void tasks_read(struct partition_set *set, const topology_value *topology, const struct named_tasks *tasks,
                int32_t count);
struct named_tasks *tasks_write(const struct partition_set *set, const topology_value *topology,
                                struct arena *arena, int32_t *count);
void tasks_read_owned(struct partition_set *set, const topology_value *topology,
                      const struct owned_tasks *tasks, int32_t count, int32_t epoch);
struct owned_tasks *tasks_write_owned(const struct partition_set *set, const topology_value *topology,
                                      struct arena *arena, int32_t *count);

/* The same for the array fields of messages, whose generated types have that very layout. */
#define TASKS_READ(set, topology, field)                                                                   \
    do {                                                                                                   \
        _Static_assert(sizeof *(field).items == sizeof(struct named_tasks), "another layout");             \
        tasks_read(set, topology, (const struct named_tasks *)(const void *)(field).items, (field).count); \
    } while (0)
#define TASKS_WRITE(set, topology, arena, field)                                               \
    do {                                                                                       \
        _Static_assert(sizeof *(field).items == sizeof(struct named_tasks), "another layout"); \
        (field).items = (void *)tasks_write(set, topology, arena, &(field).count);             \
    } while (0)
#define TASKS_READ_OWNED(set, topology, field, epoch)                                            \
    do {                                                                                         \
        _Static_assert(sizeof *(field).items == sizeof(struct owned_tasks), "another layout");   \
        tasks_read_owned(set, topology, (const struct owned_tasks *)(const void *)(field).items, \
                         (field).count, epoch);                                                  \
    } while (0)
#define TASKS_WRITE_OWNED(set, topology, arena, field)                                         \
    do {                                                                                       \
        _Static_assert(sizeof *(field).items == sizeof(struct owned_tasks), "another layout"); \
        (field).items = (void *)tasks_write_owned(set, topology, arena, &(field).count);       \
    } while (0)

#endif
