/*
 * deferred_markers.h - a transaction ends without waiting for its markers in deleted topics.
 *
 * WHY. A deleted topic may be offline or lack in-sync replicas for as long as it is kept. Its marker cannot
 * be dropped either, since the topic may be undeleted.
 *
 * So the decision is copied, for each such partition, to an entry of __transaction_state that no client sees.
 * Its transactional id is made of the producer id, the topic id and the partition. It is an ordinary decided
 * transaction, which each coordinator resumes, and it is removed when it has its marker or the topic is gone.
 *
 * Until then the producer cannot add that partition to a later transaction, whose records the marker would
 * end. So a later transaction needs no marker there, and sends none that could overtake this one.
 *
 * It needs CAIRN_JOURNAL. OWNER: the shard.
 */
#ifndef BROKER_TXN_DEFERRED_MARKERS_H
#define BROKER_TXN_DEFERRED_MARKERS_H

#include "broker/coordinators/txn/txn.h"

bool deferred_markers_own_id(struct str transactional_id);
/* Does this partition still lack the marker of an earlier transaction of this producer? */
bool deferred_markers_have(const struct txn *txn, const struct topic *topic, int32_t index);
/* For a decided transaction. true: it need not write this partition's marker. */
bool deferred_markers_take(struct txn *txn, const struct topic *topic, int32_t index);

#endif
