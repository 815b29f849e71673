/*
 * voter_checks.h - why the quorum has no leader, for `doctor` and /readyz.
 *
 * WHY. Raft sees only that votes are missing. An operator has to know whether a voter is down, cannot be
 * reached, or runs and withholds its vote. So a node that has known no leader for a second sends each voter
 * DescribeCluster once a second, on connections of its own. Nothing but messages depends on the responses.
 *
 * OWNER: struct quorum. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_VOTER_CHECKS_H
#define BROKER_QUORUM_VOTER_CHECKS_H

#include "common/arena.h"

struct quorum;

void voter_checks_settle(struct quorum *quorum);
void voter_checks_free(struct quorum *quorum);

/* Why this controller cannot vote, as words that follow its name. NULL: it can. */
const char *voter_checks_own_refusal(const struct quorum *quorum);
/*
 * The state of each voter, as in "controller 2 is down (connection refused); ...". Null while a leader is
 * known, or an election may be about to end. Only clients with Describe on the cluster may see addresses.
 */
struct str voter_checks_describe(const struct quorum *quorum, bool with_addresses, struct arena *arena);

#endif
