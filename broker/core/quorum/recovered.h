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
 * OWNER: struct quorum. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_RECOVERED_H
#define BROKER_QUORUM_RECOVERED_H

#include "broker/base/metadata/recovery.h"
#include "broker/base/net/listeners.h"
#include "messages.h"

#define RECOVERED_FILE "quorum-recovered"

struct quorum;
struct quorum_peer;
struct request;

/* Appends the snapshot of `image`, with one voter. */
void recovered_encode(const struct image *image, const struct quorum_server *voter, struct uuid directory,
                      struct buf *out);

/* After voters_scan(). ERR_INVALID: this node is outdated. */
NODISCARD enum err recovered_open(struct quorum *quorum, struct buf *why);
void recovered_describe(const struct quorum *quorum, struct fetch_request *request, struct arena *arena);

/* These see each request first, and return true if they have responded to it. */
bool recovered_on_fetch(struct quorum *quorum, struct request *request);
bool recovered_on_vote(struct quorum *quorum, struct request *request);
bool recovered_on_begin(struct quorum *quorum, struct request *request);

void recovered_on_told(struct quorum *quorum); /* A response had `is_outdated`. The node fails. */
void recovered_on_response(struct quorum_peer *from, const struct fetch_response *response);

#endif
