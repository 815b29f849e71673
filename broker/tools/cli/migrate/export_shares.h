/*
 * export_shares.h - finds share group records that still wait for their dead-letter topic.
 *
 * WHY. Kafka 4.3 loads the state ARCHIVING but never ends it, so such a share partition would stop once its
 * limit of in-flight records is reached. Kafka 4.4 with share.version 2 continues it.
 */
#ifndef BROKER_CLI_MIGRATE_EXPORT_SHARES_H
#define BROKER_CLI_MIGRATE_EXPORT_SHARES_H

#include "broker/base/metadata/image.h"
#include "broker/core/cluster/import_findings.h"

/* `dir` is a replica of __share_group_state, and is only read. Adds a refusal for each such share partition.
 */
void export_shares_review(const struct image *image, const char *dir, struct findings *findings);

#endif
