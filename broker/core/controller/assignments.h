/* assignments.h - checks the replicas that a client has chosen for a new partition. PURE. */
#ifndef BROKER_CONTROLLER_ASSIGNMENTS_H
#define BROKER_CONTROLLER_ASSIGNMENTS_H

#include "broker/base/metadata/settings.h"

/* Fills `list` with the brokers. Returns why they are an INVALID_REPLICA_ASSIGNMENT, or NULL. */
const char *assignment_read(const struct image *image, const int32_t *ids, int32_t count, struct arena *arena,
                            struct id_list *list);

#endif
