/*
 * system_records.h - records in which coordinators keep what they know, as JSON: __consumer_offsets,
 * __transaction_state and __share_group_state; and those of the quorum.
 */
#ifndef BROKER_CLI_KAFKA_SYSTEM_RECORDS_H
#define BROKER_CLI_KAFKA_SYSTEM_RECORDS_H

#include "common/buf.h"
#include "protocol/record_iter.h"

struct system_kind;

/* Which records the formatter of this class prints, with its package; or the decoder of `kafka-dump-log` with
 * this flag. NULL: there is none. */
const struct system_kind *system_kind(const char *class);
/* Nothing for a record of another kind. false: its bytes make no sense. */
bool system_record_print(const struct system_kind *kind, const struct record *record, struct buf *out);
/* " key: ... payload: ...", or why there is none. */
void system_record_dump(const struct system_kind *kind, const struct record *record, struct buf *out);
/* A control record of the quorum (KIP-595, KIP-630, KIP-853). false: it is none. */
bool system_control_dump(int type, struct bytes value, struct buf *out);

#endif
