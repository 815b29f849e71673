/*
 * markers.h - transaction markers, checked against the decisions committed in __transaction_state.
 *
 * WHY. A marker that is sent too early or accepted too late changes a transaction's outcome only when several
 * faults coincide. The rule that it breaks is visible at once.
 *
 *   T5  a coordinator sends a marker only after its PrepareCommit or PrepareAbort record is committed
 *   T6  no marker with a stale producer epoch or coordinator epoch is committed, and a marker that bumped the
 *       producer epoch does not end a transaction of the new epoch (KIP-890, KIP-1228)
 */
#ifndef TESTS_SIM_MARKERS_H
#define TESTS_SIM_MARKERS_H

#include "messages.h"
#include "tests/sim/truth.h"

void markers_init(struct world *world);
void markers_free(struct world *world);
/* The batch is committed. */
void markers_note(const struct world *world, const struct history *history, const struct record_batch *batch);
/* A node sends this request. It is checked by markers_watch(), when the node's commits have been seen. */
void markers_sent(const struct machine *machine, const struct write_txn_markers_request *request);
void markers_watch(const struct world *world, const struct machine *machine); /* After each turn of a node. */
void markers_restart(const struct world *world);                              /* A node's process is gone. */

/* A number that the batches of one transaction share in all partitions, for one that has just been committed;
 * -1: not known. */
int64_t markers_transaction_of(const struct world *world, int64_t producer_id);
/* Is the PrepareCommit record of the transaction with that number committed? */
bool markers_has_commit(const struct world *world, int64_t producer_id, int64_t transaction);

enum lateness { /* Of a marker that is sent now, long after it was written. */
                /* Before KIP-890 a producer's transactions share one epoch: nothing keeps it from ending a
                   later one. */
                LATE_UNGUARDED,
                LATE_GUARDED,  /* Kafka's protocol makes it harmless, whenever it arrives. */
                LATE_CRITICAL, /* The same, but its producer epoch is the current one, and it has to be
                                  rejected. */
};
enum lateness markers_lateness(const struct world *world,
                               const struct write_txn_markers_request_marker *marker);

#endif
