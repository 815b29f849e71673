/*
 * export_snapshot.h - Cairn's metadata as a snapshot of Apache Kafka (KIP-630).
 *
 * The snapshot describes a cluster whose brokers are all fenced, so no partition has a leader. Kafka elects
 * them from the ISR and the eligible leader replicas as the brokers register. Cairn's metadata does not say
 * in which of several directories a replica is: it gets MIGRATING, and the broker reports the real one
 * (KIP-858).
 *
 * PURE. Every node derives the same records from the same state.
 */
#ifndef BROKER_CLI_MIGRATE_EXPORT_SNAPSHOT_H
#define BROKER_CLI_MIGRATE_EXPORT_SNAPSHOT_H

#include "broker/core/cluster/import_findings.h"
#include "broker/tools/cli/migrate/export_state.h"

/* Do the voters go into the snapshot (kraft.version 1), and not into controller.quorum.voters? */
bool export_quorum_is_dynamic(const struct export_state *state);
/* The end offset in the snapshot's name. It is above every broker epoch, as Kafka's next epochs must be. */
int64_t export_snapshot_offset(const struct image *image);

/* `listener` is the controllers'. What Kafka cannot take goes to `findings` as a difference or a refusal. */
void export_snapshot(const struct export_state *state, const char *listener, int64_t now_ms,
                     struct findings *findings, struct buf *out);

#endif
