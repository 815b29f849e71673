/*
 * verify.h - VerifyMirror: the leader of a partition compares one chunk of it with the source.
 *
 *     Metadata -> Fetch (-> ListOffsets, if out of range) -> read and compare, as a job -> response
 *
 * The broker keeps nothing between requests: `cairn mirror verify` goes on at `next_offset`, after `wait_ms`.
 * It begins at the source's log start offset, and reads this side as a consumer does, from either tier.
 * A promoted partition is compared up to its last mirrored offset.
 *
 * LIMITS. VERIFY_MAX requests at a time on a broker, each with about 1 MiB or one batch of each side.
 * THREAD: the control loop, with connections to the source that do not copy.
 */
#ifndef BROKER_MIRROR_VERIFY_H
#define BROKER_MIRROR_VERIFY_H

#include "broker/services/mirror/mirrors.h"

enum { VERIFY_MAX = 8 };

void mirrors_verify(struct mirrors *mirrors, struct request *request); /* It responds, at once or later. */
void verifier_close(struct mirror *mirror);                            /* Before its access is freed. */

#endif
