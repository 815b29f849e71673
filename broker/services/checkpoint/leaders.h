/*
 * leaders.h - what a broker without the encryption key may tell a restore about the metadata.
 *
 * WHY. The last uploads of a shutdown count only if the newest metadata shows that no broker can have gone on
 * (restore/cut_closings.c). A broker that lacks the key writes no metadata. So its last checkpoint has the
 * brokers' epochs and states, and each partition's leader, ISR and eligible replicas. It has no configs,
 * credentials, ACLs, addresses or topic names.
 *
 * PURE.
 */
#ifndef BROKER_CHECKPOINT_LEADERS_H
#define BROKER_CHECKPOINT_LEADERS_H

#include "broker/base/metadata/image.h"

/* The caller frees the result. Its topics are named by their ids. */
struct image *leaders_extract(const struct image *image);

#endif
