/*
 * acks1.h - what a producer with acks=1 may rely on (U6, U7).
 *
 * In a seed with that feature the first producer of writer.c asks for acks=1, without idempotence. Each of
 * its batches is followed from the request to the leader's file, the response and the committed history. P11
 * keeps it from consumers until it is committed, and from then on P1 and P3 protect it like any other.
 */
#ifndef TESTS_SIM_ACKS1_H
#define TESTS_SIM_ACKS1_H

#include "tests/sim/truth.h"

void acks1_begin(struct world *world);
void acks1_end(struct world *world);
void acks1_restart(const struct world *world, const struct machine *machine); /* Its process is gone. */

/* A batch is known by its partition and its checksum. */
void acks1_sent(const struct world *world, struct place place, uint32_t crc);
bool acks1_was_sent(const struct world *world, struct place place, uint32_t crc);
/* A leader has taken a produce request, before which its log ended at `from`. */
void acks1_appended(const struct machine *machine, const struct partition *partition, int64_t from);
void acks1_acknowledged(const struct machine *leader, struct place place, uint32_t crc, int64_t base);
void acks1_check_losses(struct world *world); /* Call it when the cluster has committed all that it has. */

#endif
