/*
 * id_holders.h - the quorum leader lets one process have each node id.
 *
 * WHY HERE. Every node fetches metadata, whatever its roles, and does nothing under its id before the leader
 * has accepted a fetch (id_claim.h). A clone has the directory ids of its original, and may have its address,
 * so only the process id in the fetch tells them apart. id_contest.h has the rule. A fetch that is not
 * accepted does not reach Raft, so a clone confirms no record for a voter.
 *
 * A refusal is recorded in the metadata (policies/owners.h), where `doctor` finds it.
 *
 * LIMITS. The leader tracks 10,000 node ids. Processes with further ids wait until others have gone.
 *
 * OWNER: struct quorum. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_ID_HOLDERS_H
#define BROKER_QUORUM_ID_HOLDERS_H

#include <stdint.h>

struct conn;
struct quorum;
struct request;

void id_holders_init(struct quorum *quorum);
void id_holders_free(struct quorum *quorum);

/*
 * For a metadata fetch from this cluster. KE_NONE: it counts. KE_REQUEST_TIMED_OUT: the sender has to try
 * again. KE_DUPLICATE_BROKER_REGISTRATION: it is refused for good. This may append metadata.
 */
int16_t id_holders_on_fetch(struct quorum *quorum, const struct request *request);
void id_holders_on_closed(struct quorum *quorum, const struct conn *conn);

#endif
