/*
 * recovered.h - a quorum that `cairn quorum recover` has begun (metadata/recovery.h) meets other nodes.
 *
 * A node is OUTDATED if its metadata log is from before the last recovery. Each fetch names the sender's.
 *
 *   - An outdated broker follows, and gets the snapshot, if the recovery has kept all that it knows.
 *   - Any other outdated node exits at the first contact, in either direction. It leaves RECOVERED_FILE
 *     beside its log, and does not start again, so that the old voters cannot go on as a quorum of their own.
 *     It never learns the new epoch, in which they could elect a leader.
 *
 * A survivor that is no controller OFFERS its snapshot until it hears of a leader. The chosen controller
 * takes it while its own log is empty, puts itself into it as the only voter, and leads.
 *
 * OWNER: struct safety. THREAD: the control loop.
 */
#ifndef BROKER_SAFETY_RECOVERED_H
#define BROKER_SAFETY_RECOVERED_H

#include "broker/base/metadata/recovery.h"
#include "broker/base/net/listeners.h"

#define RECOVERED_FILE "quorum-recovered"

/* Appends the snapshot of `image`, with one voter. */
void recovered_encode(const struct image *image, const struct quorum_server *voter, struct uuid directory,
                      struct buf *out);

#endif
