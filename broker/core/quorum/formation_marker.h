/*
 * formation_marker.h - remembers outside the data volume that this controller's cluster exists.
 *
 * WHY. If all nodes are down and the first one starts with an empty volume, nobody can tell it that it is not
 * new. So a controller writes its cluster id to controller.quorum.formation.marker.file, which belongs on
 * another file system, and forms no cluster while that file exists. Where there is no place for such a file,
 * controller.quorum.formation.enable=false has the same effect.
 *
 * OWNER: struct founding. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_FORMATION_MARKER_H
#define BROKER_QUORUM_FORMATION_MARKER_H

#include "common/buf.h"
#include "common/err.h"

struct quorum;

const char *formation_marker_path(const struct quorum *quorum); /* NULL: this node keeps no marker. */
/* Sets `founding.is_forbidden`. An error: the file may exist, and cannot be read. */
NODISCARD enum err formation_marker_open(struct quorum *quorum, struct buf *why);
/* Writes the file once the cluster has an id, and tries again every ten seconds if that fails. */
void formation_marker_settle(struct quorum *quorum);
/* The path of the file if it could not be written, or NULL. */
const char *formation_marker_unwritten(const struct quorum *quorum);

#endif
