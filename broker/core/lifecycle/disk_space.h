/*
 * disk_space.h - a broker names the deleted topics that a nearly full disk has no room for.
 *
 * People delete topics to free a disk. So each heartbeat names the oldest deleted topics in a log directory
 * above DELETED_DISK_PERCENT_MAX of its bytes or inodes, as many as bring it below that. The controller
 * deletes them permanently. The heartbeat also says whether there is such a directory, since a topic that an
 * undelete replaces has to be kept.
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_LIFECYCLE_DISK_SPACE_H
#define BROKER_LIFECYCLE_DISK_SPACE_H

#include "common/arena.h"
#include "messages.h"

struct replicas;

void disk_space_put_heartbeat(struct replicas *replicas, struct arena *arena,
                              struct broker_heartbeat_request *request);

#endif
