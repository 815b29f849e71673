/*
 * kept_memory.h - memory that outlives a process, but not its machine's boot. A store to it never waits for a
 * disk, and no snapshot of a volume includes it.
 *
 * THREAD: the control loop calls these; any loop may use the memory.
 */
#ifndef COMMON_KEPT_MEMORY_H
#define COMMON_KEPT_MEMORY_H

#include "common/uuid.h"

enum { KEPT_MEMORY_SIZE_MAX = 8 << 20 };

struct env;

struct kept_memory { /* All zero at first. */
    void *data;      /* It does not move, and lasts as long as the process. */
    size_t size;
};

struct kept_memory_ops {
    /*
     * Makes the memory of this name at least so large. It has what an earlier process left, and then zeros.
     * false: there is no room, or another process uses it; `memory` is unchanged.
     */
    bool (*grow)(struct env *env, struct uuid name, size_t size, struct kept_memory *memory);
    void (*remove)(struct env *env, struct uuid name); /* No later process finds it. */
};

#endif
