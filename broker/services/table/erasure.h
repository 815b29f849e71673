/*
 * erasure.h - how long after a tombstone the key's values have left the log, the table and the backup.
 *
 * It adds up the waits that the configs allow, in a cluster that is healthy and keeps up with its work.
 *
 * PURE. SPEC: "Erasure" in docs/applications/tables.md.
 */
#ifndef BROKER_TABLE_ERASURE_H
#define BROKER_TABLE_ERASURE_H

#include "broker/base/metadata/settings.h"
#include "broker/base/metadata/tables.h"

enum { TABLE_SWEEP_MS_MAX = 600000 }; /* The longest pause between two sweeps of a table that has garbage. */

struct erasure {
    int64_t ms;           /* -1: there is no limit. */
    const char *obstacle; /* Why there is none, or NULL. */
};

struct erasure erasure_of(const struct settings *settings, const struct table_record *table);

#endif
