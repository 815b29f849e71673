/*
 * mirror_offsets.h - a consumer group that reads at the source and then moves here, and its offsets (L6).
 *
 * The commits of both sides are in one list for each partition. A commit has its number as its metadata, so
 * an offset that is read here tells which commit it comes from.
 */
#ifndef TESTS_SIM_MIRROR_OFFSETS_H
#define TESTS_SIM_MIRROR_OFFSETS_H

#include "tests/sim/mirror/source.h"

#define MOVING_GROUP "moving"

/* The group may commit at the source, or stop reading this partition there. */
void mirror_offsets_step(struct world *world, struct source_partition *partition);
/* Fills the source's response to OffsetFetch. */
void mirror_offsets_respond(const struct world *world, struct arena *arena,
                            struct offset_fetch_response *response);

/* The consumer here is about to commit `offset`. Yields the commit's metadata. */
struct str mirror_offsets_commit(struct source_partition *partition, int64_t offset, struct arena *arena);

/*
 * Checks what the current coordinator has responded. `promoted`: the topic was when the request was sent.
 * true: the manual allows the group to move, as its last commit has arrived or the topic is promoted.
 */
bool mirror_offsets_check(struct world *world, const struct source_partition *partition,
                          const struct offset_fetch_response_partition *told, bool promoted);

#endif
