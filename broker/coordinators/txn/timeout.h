/*
 * timeout.h - how long a transaction has been open, also across a restart or a change of coordinator.
 *
 * WHY. Kafka subtracts the recorded start from the wall clock, so a clock that is wrong or has jumped aborts
 * transactions early. Here only monotonic clocks measure, and the result is never above the true age.
 *
 * Each record of an ongoing transaction has its age in a header, which Kafka and older versions ignore. The
 * coordinator repeats the record at intervals, and the next one goes on from the last age. The time since
 * that record counts too if the same node reads it by the same monotonic clock. That clock is taken to be the
 * same if the wall clock has advanced by as much, which a reboot or a move to another machine prevents.
 *
 * LIMITS. Otherwise the abort is late by up to an interval, and by the time without a coordinator. After a
 * record without the header, the whole timeout is left.
 *
 * FORMAT. The header is named cairn.age. Its value is big-endian: the node id as an int32, and then as int64
 * milliseconds the age, that node's monotonic clock and its wall clock. Readers ignore further bytes.
 *
 * OWNER: struct txn.
 */
#ifndef BROKER_TXN_TIMEOUT_H
#define BROKER_TXN_TIMEOUT_H

#include "broker/coordinators/txn/txn.h"

/* The header for a record of an ongoing transaction. Its value is in `bytes`, which the caller frees. */
struct record_header timeout_header(const struct txn *txn, struct buf *bytes);
/* Sets begun_ms from the transaction's record. timeout_ms has been read already. */
void timeout_replay(struct txn *txn, const struct record *record);

bool timeout_has_passed(const struct txn *txn);
/* For the end of the timeout, or for the next record of the age if that is earlier. */
void timeout_set_timer(struct txn *txn);

#endif
