/*
 * container.h - configs that are right on a machine and wrong in a container.
 *
 * WHY. Such a node starts and passes its health check. The mistake shows later and elsewhere: no client gets
 * through the published port, or the records are gone with the container. What the user has set only
 * gets a warning, because each of these configs has a valid use, and a node's data has to stay where it is.
 */
#ifndef BROKER_SERVER_CONTAINER_H
#define BROKER_SERVER_CONTAINER_H

#include "broker/core/cluster/dirs.h"

enum { VOLUME_PATH_MAX = 256 };

/*
 * Finds the volume that a compose file for another image has mounted for the data. Returns false if there is
 * none, or if the image's own directory `own` has a node's data.
 */
bool container_find_data_volume(const char *own, char path[VOLUME_PATH_MAX]);

/* Does nothing outside the image. `has_own_listeners`: the user has set `listeners`, not the image. */
void container_log_warnings(const struct log_dirs *log_dirs, bool has_own_listeners);

#endif
