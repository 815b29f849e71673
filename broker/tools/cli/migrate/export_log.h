/*
 * export_log.h - turns the copy of a partition's directory into one that Kafka has shut down cleanly.
 *
 * WHY. Kafka trusts indexes without a check, and truncates in silence what it finds corrupt. So Cairn's own
 * recovery runs on the copy first: it completes a swap, cuts a torn write, rebuilds indexes whose checksums
 * fail, appends the records that only the journal has, and rejects a log that has lost flushed records.
 */
#ifndef BROKER_CLI_MIGRATE_EXPORT_LOG_H
#define BROKER_CLI_MIGRATE_EXPORT_LOG_H

#include "broker/base/metadata/image.h"
#include "broker/core/cluster/import_findings.h"
#include "storage/journal_replay.h"
#include "storage/log_dir.h"

struct export_log {
    struct journal_key key;
    const struct journal_contents **journals; /* Those of the source with entries of this log, then NULL. */
    int32_t promoted_epoch;                   /* 0: it was never mirrored. */
    int64_t offsets[CHECKPOINT_COUNT]; /* Cairn's checkpoints, and after export_log_convert() Kafka's. */
};

/* Does the recovery need this file of a partition's directory? */
bool export_log_needs(const char *name);

/* `dir` is the copy. Nothing is synced. ERR_CORRUPT: it lacks records that were flushed. */
NODISCARD enum err export_log_convert(struct disk *disk, const char *dir, bool is_clean,
                                      struct export_log *log);

/* ---- export_shares.c ---- */

/* `dir` is a replica of __share_group_state, and is only read. Adds a refusal for each such share partition.
 */
void export_shares_review(const struct image *image, const char *dir, struct findings *findings);

#endif
