/*
 * mirror_groups.h - the groups of the source, and a client that moves them (L4).
 *
 * All read the first partition of the first topic. A consumer group and a share group have stopped at the
 * source, and the client resets them here. Another share group keeps up with the source's end.
 *
 * They exist with `mirrored-offsets`, and in `m` seeds that are a multiple of 5.
 */
#ifndef TESTS_SIM_MIRROR_GROUPS_H
#define TESTS_SIM_MIRROR_GROUPS_H

#include "tests/sim/mirror/source.h"

/* One in five "m" seeds has them, and one more client. */
void plan_add_source_groups(struct plan *plan, uint64_t seed);
bool source_has_groups(const struct world *world);

/* Fills a source broker's response to ListGroups, OffsetFetch or DescribeShareGroupOffsets. */
void source_groups_respond(const struct machine *broker, int16_t key, const void *request,
                           struct arena *arena, void *response);

extern const struct role mirror_groups_role;

#endif
