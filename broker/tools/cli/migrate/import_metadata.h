/*
 * import_metadata.h - the metadata log of Apache Kafka, replayed into a Cairn image.
 *
 *   import_log.c       the files: the newest snapshot, the log after it, a torn end
 *   import_batches.c   frames, transactions and control records
 *   import_records.c   what each type of record changes
 *   import_review.c    what Cairn cannot take as it is
 *
 * Only the final state is reviewed: a record that Cairn has no form for does no harm if a later one removes
 * it. Memory is in proportion to that state, not to the length of the log.
 *
 * Files are only read, through `struct disk`. SPEC: KIP-631, KIP-630, KIP-853, KIP-868.
 */
#ifndef BROKER_CLI_MIGRATE_IMPORT_METADATA_H
#define BROKER_CLI_MIGRATE_IMPORT_METADATA_H

#include "broker/core/cluster/import_plan.h"
#include "common/env.h"
#include "protocol/record_batch.h"
#include "protocol/wire.h"

/* The only id of a list that was longer than REPLICAS_MAX, or had a negative one. */
enum { IMPORT_INVALID_REPLICA = -1 };

void kafka_metadata_init(struct kafka_metadata *metadata);
void kafka_metadata_deinit(struct kafka_metadata *metadata);

/* `dir` is __cluster_metadata-0. On an error `why` names the file and the cause. */
NODISCARD enum err import_log_read(struct kafka_metadata *metadata, struct disk *disk, const char *dir,
                                   struct buf *why);

/* Applies a batch whose checksum is correct. ERR_UNSUPPORTED: an unknown record. ERR_CORRUPT. */
NODISCARD enum err import_batch_apply(struct kafka_metadata *metadata, const struct record_batch *batch,
                                      struct buf *why);

enum { BEGIN_TRANSACTION = 23, END_TRANSACTION, ABORT_TRANSACTION }; /* Types of records. */

struct kafka_record_type {
    const struct wire_message *message;
    /* NULL: it changes nothing. Returns false if the record contradicts those before it. */
    bool (*apply)(struct kafka_metadata *metadata, const void *body, struct arena *arena);
};
const struct kafka_record_type *kafka_record_type(uint64_t type); /* NULL: unknown. */

/* Once, after the last batch. Without refusals, the image is then one that a Cairn node can load. */
void import_review(struct kafka_metadata *metadata, const char *cluster_id, struct findings *findings);

#endif
