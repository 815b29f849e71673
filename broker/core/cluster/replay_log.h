/* replay_log.h - what a node's own metadata log says, before it is known how much of that is committed. */
#ifndef BROKER_CLUSTER_REPLAY_LOG_H
#define BROKER_CLUSTER_REPLAY_LOG_H

#include "broker/base/metadata/image.h"
#include "storage/plog.h"

/* Applies all that follows the image. An error only ends the reading: the quorum's replay reports it. */
void replay_whole_log(struct image *image, struct plog *log);

#endif
