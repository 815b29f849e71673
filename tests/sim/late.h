/*
 * late.h - requests between nodes that arrive very late, or twice.
 *
 * WHY. The simulated network delays a request only while its link is cut, and broker/base/net/senders.h drops
 * most of what then arrives on an old connection. The epochs in the requests have to protect the cluster
 * without that help: a proxy, or a node that does not send the tag, can deliver a request at any later time.
 *
 * A request that a node sends is copied, and the copy is sent milliseconds to half a minute later from a
 * client's machine, without the sender tag. The original either goes out as usual (a duplicate), or is lost
 * with its connection, so that the sender retries without knowing the result (a held request).
 *
 * A held marker also makes its coordinator crash, a few times in a run, so that coordinator epochs go stale.
 * A copy waits while Kafka's protocol has no defence against it, so every invariant still has to hold.
 *
 *   P17  the controller rejects an AlterPartition request with a stale leader, partition or broker epoch
 */
#ifndef TESTS_SIM_LATE_H
#define TESTS_SIM_LATE_H

#include "tests/sim/world.h"

void late_begin(struct world *world);
void late_on_txn_batch(struct world *world); /* A transactional batch or a marker was committed. */
void late_end(struct world *world);          /* Before the clients' processes are destroyed. */

/*
 * KIP-903, in a healthy cluster: a request that adds a broker to an ISR is held until that broker has
 * registered again. false: the plan does not ask for it. Otherwise the cluster has to recover.
 */
bool late_reregister(struct world *world);

#endif
