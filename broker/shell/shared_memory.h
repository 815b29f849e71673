/* shared_memory.h - common/kept_memory.h, as files /dev/shm/cairn-UID-NAME that only their owner can read. */
#ifndef BROKER_SHELL_SHARED_MEMORY_H
#define BROKER_SHELL_SHARED_MEMORY_H

#include "common/kept_memory.h"

extern const struct kept_memory_ops shared_memory_ops;

#endif
