/*
 * coordinator_records.h - the records of the coordinators' internal topics, as JSON.
 *
 * A key begins with its type, which is its version as well, and a value begins with its version. Both are
 * 16-bit numbers. The `kafka-*` commands and the HTTP API print them through this file.
 *
 * PURE. SPEC: protocol/schema/group_records.schema, transaction_records.schema and share_records.schema.
 */
#ifndef BROKER_OPERATIONS_COORDINATOR_RECORDS_H
#define BROKER_OPERATIONS_COORDINATOR_RECORDS_H

#include "common/buf.h"
#include "protocol/wire.h"

/* The types of Cairn's own records begin here. Kafka's tools do not know them. */
enum { COORDINATOR_RECORD_PRIVATE = 31000 };

struct coordinator_record {
    int16_t first_type, last_type;
    const char *name; /* "offset_commit" */
    const struct wire_message *key, *value;
};

/* The records of __consumer_offsets, __transaction_state and __share_group_state. */
extern const struct coordinator_record coordinator_group_records[], coordinator_transaction_records[],
    coordinator_share_records[];

/* `records` is one of those tables. Returns NULL if it has no such type. */
const struct coordinator_record *coordinator_record_find(const struct coordinator_record *records,
                                                         int16_t type);

/*
 * Appends a key or a value as a JSON object, without its version. With `unwraps`, the subscriptions and
 * assignments of a classic consumer group are objects too, and not base64.
 * ERR_UNSUPPORTED: the version is unknown. With this or any other error, nothing is appended.
 */
NODISCARD enum err coordinator_record_print(const struct wire_message *message, struct bytes bytes,
                                            bool unwraps, struct buf *out);

#endif
