/*
 * partition_metadata.h - to which topic the directory of a partition belongs (KIP-516).
 *
 *     version: 0
 *     topic_id: 0B3qAWoaQ0-HN1a5Y2TkBw
 *     copy: 0B3qAWoaQ0-HN1a5Y2TkBw 34aa6591
 *
 * WHY. Under another id the records are those of a topic that was deleted, and an empty log takes their
 * place. If that one leads, all replicas follow. So the id stands there again, with its CRC-32C, in a line
 * that Kafka does not read. The first one counts only where that is missing or damaged.
 */
#ifndef STORAGE_PARTITION_METADATA_H
#define STORAGE_PARTITION_METADATA_H

#include "common/env.h"
#include "common/logger.h"
#include "common/uuid.h"

/* Zero: there is none. ERR_CORRUPT: it is no id. With a `logger`, what the copy shows to be wrong is told and
 * mended. */
NODISCARD enum err partition_metadata_read(struct disk *disk, const char *dir, const struct logger *logger,
                                           struct uuid *topic_id);
NODISCARD enum err partition_metadata_write(struct disk *disk, const char *dir, struct uuid topic_id);

/* Makes the file and its name durable, but not the name of `dir`. It blocks, and may run on any thread. */
NODISCARD enum err partition_metadata_sync(struct disk *disk, const char *dir);

#endif
