/*
 * kafka_metadata.h - recognising the cluster metadata of Apache Kafka, before anything is written.
 *
 * WHY. Both keep it in __cluster_metadata-0 under the same file names, but the records differ. A node that
 * went on would take Kafka's for damaged, or append its own, and Kafka could not start there again.
 *
 * What `kafka-storage format` writes does not count: bootstrap.checkpoint, and the snapshot of offset 0,
 * which has the same records from Kafka 4.4 on. Nor does a file that cannot be read: the code that opens it
 * reports that.
 */
#ifndef BROKER_CLUSTER_KAFKA_METADATA_H
#define BROKER_CLUSTER_KAFKA_METADATA_H

#include "common/config.h"
#include "common/env.h"

#define FORMAT_SNAPSHOT "00000000000000000000-0000000000.checkpoint"

/* Only reads. ERR_INVALID: the log directory holds Kafka's metadata, and `why` says what to do. */
NODISCARD enum err kafka_metadata_refuse(struct disk *disk, const char *dir, struct buf *why);
/* The same for log.dirs and metadata.log.dir. */
NODISCARD enum err kafka_metadata_refuse_all(struct disk *disk, const struct config *config, struct buf *why);

#endif
