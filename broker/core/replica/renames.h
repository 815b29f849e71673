/*
 * renames.h - a replica's directory follows the name of its topic.
 *
 * Deleting and undeleting rename a topic (metadata/deleted_topics.h). partition->topic changes at once, and
 * the replica goes on serving. partition->home, the topic's name on the disk, follows in the background.
 *
 * The offset checkpoints go by name, and a crash may leave the directory under either one. So a batch of
 * replicas in one log directory passes these states:
 *
 *   NOTING    a round of checkpoints makes their offsets durable under both names
 *   RENAMING  each directory is renamed once no job uses its path
 *   SYNCING   a job makes the renames durable; then the old names leave the checkpoints
 *
 * NOBODY WAITS FOR A NAME. A name is held while a directory has or is about to get it without its topic
 * having it. A replica that wants a held name takes its topic's reserved name, and is renamed later.
 *
 * INVARIANTS (renames_check). A replica whose two names differ is due, and holds its name on the disk. What
 * is due has a batch or the timer. OWNER: struct replicas. THREAD: the control loop, with all loops paused.
 */
#ifndef BROKER_REPLICA_RENAMES_H
#define BROKER_REPLICA_RENAMES_H

#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/replica/partition.h"

struct renames {
    struct map held;            /* "NAME-N" -> the number of its holders. */
    struct map due;             /* struct partition_key -> the replica. */
    struct rename_batch *batch; /* NULL: none is in progress. */
    struct timer timer;
};

void renames_init(struct replicas *replicas);
void renames_free(struct replicas *replicas);
void renames_check(const struct replicas *replicas);

/* The image has renamed this topic. Its replicas have to be configured again afterwards. */
void replicas_topic_renamed(struct replicas *replicas, const struct topic *topic);
/* At a start: gives the replicas that were found on the disks the names that their topics have. */
void renames_start(struct replicas *replicas);

/* The name on the disk for a new replica. */
struct reserved_name renames_choose_home(const struct replicas *replicas, struct str topic, struct uuid id,
                                         int32_t index);
void renames_set_home(struct partition *partition, struct str home); /* Before it has a log. */
void renames_leave(struct partition *partition);                     /* It is about to be freed. */

/* For directories without a replica, which are about to be created or deleted. `name` is TOPIC-N. */
void renames_hold(struct replicas *replicas, const char *name);
void renames_release(struct replicas *replicas, const char *name);

/* The second name under which a checkpoint has this replica's offsets; NULL: there is none. */
const char *partition_other_home(const struct partition *partition);

#endif
