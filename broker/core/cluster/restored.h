/*
 * restored.h - the marker that `cairn restore` leaves in each directory.
 *
 * It is empty until the restore is complete, and then has the new generation (metadata/tiers.h). A restored
 * cluster keeps its id, so only the generation tells it from the original or from another restore.
 */
#ifndef BROKER_CLUSTER_RESTORED_H
#define BROKER_CLUSTER_RESTORED_H

#include "broker/core/cluster/dirs.h"

#define RESTORE_MARKER ".cairn-restore"
/* How many directories the restore has filled, and their paths. The first start with all of them deletes it.
 */
#define RESTORE_DIRECTORIES ".cairn-restore-directories"

/* After dirs_open(); sets restored_generation. ERR_INVALID: a restore was interrupted, or one of its
 * directories is missing. */
NODISCARD enum err restored_open(struct log_dirs *log_dirs, struct buf *why);
/* Are the directories that this restore has made, 0 for none, of another cluster than the image? */
bool restored_differs(uint64_t generation, const struct image *image);
/* Makes the node fail if the image is of another generation than the directories. */
void restored_review(struct log_dirs *log_dirs, const struct image *image);

#endif
