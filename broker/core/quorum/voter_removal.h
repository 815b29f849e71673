/*
 * voter_removal.h - RemoveRaftVoter: the remaining voters must prove that they are a majority.
 *
 * WHY. A new voter set counts at once, and if it cannot commit itself nothing can take it back. A voter that
 * fetched a moment ago may have been killed or may hang since. So the leader responds to all waiting fetches,
 * and counts only the voters whose next fetch arrives after the request. One in maintenance or in a
 * controlled shutdown is about to stop, and does not count either.
 *
 * One request waits at a time, for at most controller.quorum.fetch.timeout.ms or two seconds.
 *
 * OWNER: struct quorum. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_VOTER_REMOVAL_H
#define BROKER_QUORUM_VOTER_REMOVAL_H

struct quorum;
struct raft_fetch;

void voter_removal_init(struct quorum *quorum);
void voter_removal_free(struct quorum *quorum);
void voter_removal_on_fetch(struct quorum *quorum, const struct raft_fetch *fetch); /* When one arrives. */

#endif
