/*
 * signers.h - whose signatures count: the present and the former incarnations of the nodes
 * (common/node_key.h).
 *
 * A session outlives the process that signed it. So for each node that has had a key, the controller keeps a
 * list "INCARNATION:END,...", newest first. END is in milliseconds since 1970, and 0 while it is registered.
 * The list is an ordinary Config record of RESOURCE_SECRET, which older releases keep and ignore.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_SIGNERS_H
#define BROKER_METADATA_SIGNERS_H

#include "broker/base/metadata/image.h"
#include "common/node_key.h"

enum { SIGNERS_KEPT = 32, SIGNERS_KEY_MAX = 24 };
#define SIGNER_CURRENT INT64_MAX
#define SIGNER_UNKNOWN INT64_MIN

/* When its registration was replaced or removed, since 1970; or one of the two constants. */
int64_t signer_end_ms(const struct image *image, struct node_signer signer);

const char *signers_key(int32_t node_id, char key[SIGNERS_KEY_MAX]); /* Of the Config record. */
/* Fills the empty `out` with the node's list after the registration of `next`. false: that changes nothing.
 */
bool signers_after(const struct image *image, struct node_signer next, int64_t wall_ms, struct buf *out);

/* Is a broker unfenced whose release has ActAs, but cannot sign it? */
bool brokers_act_unsigned(const struct image *image);

#endif
