/*
 * fetch_posted.h - a fetch session reads partitions that other event loops own.
 *
 * Before the session looks at its ready slots it gathers: it posts one message to each owner of some, and
 * goes on when all have come back. They bring file positions, not bytes; the session's loop sends the
 * records. Each owner reads as if the response were empty, and the session drops what does not fit.
 *
 *     idle --fetch_gather()--> gathering --the last owner has answered--> fetch_serve_gathered() --> idle
 *                                  '--fetch_gather_abandon()--> abandoned --the same--> idle
 *
 * What comes back to an abandoned one is dropped. The next request waits for that, so a client cannot pile up
 * work on other loops.
 *
 * Where an owner finds too little to end the long poll it leaves a watch, which posts one message when the
 * partition moves. The session's loop and the owner each hold a reference to it.
 *
 * An owner that has nothing new for a consumer is not asked: see fetch_idle.c.
 *
 * INVARIANTS (fetch_api_check). slot->gathered is set only while the session gathers for a request.
 */
#ifndef BROKER_API_DATA_FETCH_POSTED_H
#define BROKER_API_DATA_FETCH_POSTED_H

#include "broker/front/api/data/fetch_read.h"

/* true: the session has to wait for other loops. `expired`: the response must not wait for records then. */
bool fetch_gather(struct fetch_session *session, bool expired);
void fetch_gather_abandon(struct fetch_session *session); /* Nothing happens if it does not gather. */
void fetch_gather_end(struct fetch_session *session);     /* Before the session is freed. */

/* Moves what its owner has read into `part`. false: there is nothing. */
bool slot_take_gathered(struct slot *slot, struct part *part);
void slot_cancel_watch(struct slot *slot); /* Before it is freed. */

#endif
