/*
 * offset_checkpoints.h - the regular writing of each log directory's four checkpoint files.
 *
 * WHY. On a busy disk, replacing a file takes up to seconds. So the control loop only copies the offsets, and
 * two background jobs do the rest, for one round of a directory at a time:
 *
 *   idle --a checkpoint is due--> PREPARING: each file that would change is written as NAME.next, and synced
 *   PREPARING --> ADOPTING: those that are not superseded get their names, and the directory is synced
 *   ADOPTING --> idle
 *
 * checkpoint_waits.h begins a round for what depends on one. The repair of a replica does not wait, and calls
 * replicas_checkpoint(). That supersedes the round's older copy of each file: see log_dir_checkpoint().
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_REPLICA_OFFSET_CHECKPOINTS_H
#define BROKER_REPLICA_OFFSET_CHECKPOINTS_H

#include "broker/core/replica/replicas.h"

/* Begins a round in each directory. One whose last round has not ended leaves the checkpoint due. */
void offset_checkpoints_begin(struct replicas *replicas);
void offset_checkpoints_begin_in(struct replicas *replicas, struct log_dir *dir); /* It must be idle. */

typedef VEC(struct checkpoint_entry) checkpoint_entries;

/* Adds what a checkpoint that is about to be written has of the partition, under one or two names. */
void partition_add_checkpoint_entries(struct partition *partition, enum checkpoint which, const char *home,
                                      const char *other_home, checkpoint_entries *entries);

/* The value for such a checkpoint. -1: there is none. */
int64_t partition_checkpoint_value(struct partition *partition, enum checkpoint which);

#endif
