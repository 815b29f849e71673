/*
 * owners.h - coordinators on several event loops.
 *
 * Each loop has a struct coordinators for the partitions of internal topics that it owns. Such a partition
 * stays on its loop while this broker leads it: the markers of one coordinator epoch must all use the same
 * connection, or a late one could end the next transaction (net/senders.h).
 *
 * The limits on memory are the node's. Each loop adds its use to the totals at the end of an iteration.
 */
#ifndef BROKER_COORDINATOR_OWNERS_H
#define BROKER_COORDINATOR_OWNERS_H

#include "broker/coordinators/coordinator/coordinator.h"

enum { NO_COORDINATOR = -2 };

/* ---- for any loop, by its own `coordinators` ---- */

/* The loop that coordinates this key or partition; NO_COORDINATOR: this broker does not. */
int coordinator_loop(const struct coordinators *coordinators, enum coordinator_type type, struct str key);
int coordinator_loop_at(const struct coordinators *coordinators, enum coordinator_type type, int32_t index);
/* Sets the entries of the loops that coordinate any partition. */
void coordinator_loops(const struct coordinators *coordinators, enum coordinator_type type,
                       bool loops[DATA_LOOPS_MAX + 1]);

int coordinators_loading(const struct coordinators *coordinators); /* Partitions, of all loops. */
/* Bytes that the other loops use: of an enum lasting, or of MEMBER_MEMORY. */
int64_t coordinators_used_elsewhere(const struct coordinators *coordinators, int kind);
void coordinators_publish(struct coordinators *coordinators);

/* ---- for the control loop ---- */

/* Pauses the loops that coordinate this type. false: one is late. */
NODISCARD bool coordinators_try_pause(const struct coordinators *control, enum coordinator_type type);

struct shard_cursor {
    int loop;
    size_t at;
};
/* Steps through the shards of all loops that the caller may use. NULL: there are no more. */
struct shard *coordinators_next(const struct coordinators *control, enum coordinator_type type,
                                struct shard_cursor *cursor);

#endif
