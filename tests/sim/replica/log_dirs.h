/*
 * log_dirs.h - log directories that fill up, and replicas that move between them.
 *
 * A directory is full for up to 8 s, on one node or on all. Either its reserve is left, so that the node
 * rejects records by itself, or every operation that needs space fails (flaw.h).
 *
 * With two directories the admin client sends AlterReplicaLogDirs for random replicas, which also cancels
 * moves that are under way.
 */
#ifndef TESTS_SIM_LOG_DIRS_H
#define TESTS_SIM_LOG_DIRS_H

#include "tests/sim/world.h"

void log_dirs_begin(struct world *world); /* Before any node starts. */
/* Removes the directory "TOPIC-N" from every log directory of a machine whose node is down. */
void log_dirs_lose_replica(struct machine *machine, struct str name);
/* For a while it has no space, or with FLAW_SCARCE no file descriptors. */
void log_dirs_fill(struct machine *machine);
/* Sends AlterReplicaLogDirs. `to` is 0 or 1. */
void log_dirs_move(struct world *world, const char *topic, int32_t index, int32_t node, int to);
const char *log_dirs_path(int dir);

#endif
