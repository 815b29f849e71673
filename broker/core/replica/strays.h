/*
 * strays.h - replica directories that the cluster metadata does not assign to this broker.
 *
 * WHY. Absence from the metadata does not prove a deletion: the directory may come from Kafka, from a backup
 * or from another broker, or the metadata may have been lost. So it is renamed to TOPIC-N.ID-stray, as Kafka
 * does, and is never opened or deleted afterwards. A replica is deleted only on evidence:
 *
 *   - a metadata record that this process received deletes its topic or takes it from this broker;
 *   - a running broker loads a snapshot that does the same, of a cluster that is known to have had the topic.
 *
 * A start calls strays_note_record() while it catches up, then strays_sort_out(), gives each partition its
 * state, and calls strays_rename_unclaimed().
 */
#ifndef BROKER_REPLICA_STRAYS_H
#define BROKER_REPLICA_STRAYS_H

#include "broker/core/replica/replicas.h"

/* Before the image has applied it. */
void strays_note_record(struct replicas *replicas, const struct meta_record *record);
/* Deletes or renames every open replica that is not assigned to this broker. */
void strays_sort_out(struct replicas *replicas);
/* Renames what has records and no topic id, unless a replica has taken the directory. */
void strays_rename_unclaimed(struct replicas *replicas);
void strays_free(struct replicas *replicas);
/* The image was replaced by a snapshot that does not have this topic. */
void strays_topic_missing(struct replicas *replicas, const struct topic *topic);

/* Is there a segment in it that is not empty? true also if that cannot be seen. */
bool strays_may_hold_records(const struct log_dir *dir, const char *name);
/* Has this -future directory records of a replica whose current log is not here, or cannot be opened? */
bool strays_future_is_orphan(const struct replicas *replicas, const struct log_dir *dir, const char *name);

/* N of a directory name TOPIC-N; -1: it is no such name. */
int32_t strays_index_of(struct str name);
/* Is it TOPIC-N.ID and then `suffix`, which is "-delete" or "-future"? */
bool strays_has_suffix(const char *name, const char *suffix);
/* DIR/TOPIC-N.ID-ENDING with a new ID, for `name` or its -future. A long TOPIC is shortened. */
void strays_path(const struct replicas *replicas, const struct log_dir *dir, const char *name,
                 const char *ending, char path[SEGMENT_PATH_MAX]);

#endif
