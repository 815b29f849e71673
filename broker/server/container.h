/*
 * container.h - warns of configs that are right on a machine and wrong in a container.
 *
 * WHY. Such a node starts and passes its health check. The mistake shows later and elsewhere: no client gets
 * through the published port, or the records are gone with the container. Nothing is changed here, because
 * each of these configs has a valid use, and a node's data has to stay where it is.
 */
#ifndef BROKER_SERVER_CONTAINER_H
#define BROKER_SERVER_CONTAINER_H

#include "broker/cluster/dirs.h"

/* Does nothing outside the image. `has_own_listeners`: the user has set `listeners`, not the image. */
void container_log_warnings(const struct log_dirs *log_dirs, bool has_own_listeners);

#endif
