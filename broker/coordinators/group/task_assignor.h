/*
 * task_assignor.h - who should do which task of a Streams application (KIP-1071's `sticky`).
 *
 * Everybody gets as many tasks as the others. Within that, an active task stays where it was, or goes where a
 * copy of its state is: to a standby, or else to a member that has the state on disk, the newest first.
 * Copies stand in other processes than the task itself: one that dies takes only one of them along.
 *
 * PURE.
 */
#ifndef BROKER_GROUP_TASK_ASSIGNOR_H
#define BROKER_GROUP_TASK_ASSIGNOR_H

#include "broker/coordinators/group/tasks.h"

struct task_state { /* What a member has stored of a task. */
    struct group_partition task;
    int64_t offset; /* The sum of its changelogs' offsets. */
};

struct task_worker {
    const char *id, *process;      /* A process may have several members, one for each of its threads. */
    struct task_set target;        /* In: as it was. Out: as it should be. */
    VEC(struct task_state) stored; /* In any order, and perhaps of tasks that do not exist. */
};

struct task_part { /* A subtopology. */
    int32_t tasks;
    bool stateful; /* It has something that can be copied. */
};

/* `copies`: standbys of each stateful task. There are fewer if there are not enough processes. */
void assign_tasks(struct task_worker *workers, size_t count, const struct task_part *parts,
                  int32_t part_count, int32_t copies);

#endif
