/*
 * moved_metadata.h - a node keeps its directory id in the quorum when its metadata log moves to another disk.
 *
 * WHY. A voter is known by the directory that holds its log and its vote. An operator who gives the metadata
 * a disk of its own moves `__cluster_metadata-0`, which has both, so the voter has lost nothing.
 *
 * The file `committed-batch` in there is valid only with the id that it was written under. If that is an id
 * that this node has had, the new directory records it in meta.properties and goes by it in the quorum. A log
 * that was copied from another node, or that a replacement has fetched, is valid with no such id.
 *
 * THREAD: the control loop, before the node runs.
 */
#ifndef BROKER_QUORUM_MOVED_METADATA_H
#define BROKER_QUORUM_MOVED_METADATA_H

#include "common/buf.h"
#include "common/err.h"

struct quorum;

/* Before the log is opened. ERR_INVALID: a voter's log was left behind or is in two places, as `why` says. */
NODISCARD enum err moved_metadata_open(struct quorum *quorum, struct buf *why);

#endif
