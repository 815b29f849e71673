/* replay.h - a batch of the metadata log is decoded, and its records are applied one by one. */
#ifndef BROKER_CLUSTER_REPLAY_H
#define BROKER_CLUSTER_REPLAY_H

#include "broker/base/metadata/image.h"
#include "protocol/record_batch.h"
#include "storage/plog.h"

/* `apply` has to call image_apply(). If it is NULL, that is all that happens to a record. */
enum err quorum_replay(struct image *image, const struct record_batch *batch,
                       void (*apply)(void *context, const struct meta_record *record), void *context);

/* ---- replay_log.c ---- */

/* Applies all that follows the image. An error only ends the reading: the quorum's replay reports it. */
void replay_whole_log(struct image *image, struct plog *log);

#endif
