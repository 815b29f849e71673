/* kept_memory.h - common/kept_memory.h on a simulated machine: it is lost when the machine reboots. */
#ifndef TESTS_SIM_NODE_KEPT_MEMORY_H
#define TESTS_SIM_NODE_KEPT_MEMORY_H

#include "common/kept_memory.h"

struct machine;

extern const struct kept_memory_ops sim_kept_memory_ops;

void sim_kept_memory_free(struct machine *machine);

#endif
