/* mirrors.h - the controller's decisions about mirrors; metadata/mirrors.h has the states. PURE. */
#ifndef BROKER_CONTROLLER_POLICIES_MIRRORS_H
#define BROKER_CONTROLLER_POLICIES_MIRRORS_H

#include "broker/base/metadata/mirrors.h"
#include "broker/core/controller/policies/policies.h"

/* What an operator asks for. The first mirror raises cairn.version, if all nodes support that. */
void controller_alter_mirror(struct controller *controller, struct voter_ids voters,
                             const struct alter_mirror_request *request, struct arena *arena,
                             struct alter_mirror_response *response);

/* What brokers report. Each part may arrive twice or late, and is ignored where it does not apply. */
void controller_update_mirror(struct controller *controller, const struct update_mirror_request *request,
                              struct arena *arena, struct update_mirror_response *response);

/* The topics, configs and ACLs of such a request, once its sender and its mirror are checked. */
void controller_sync_mirror(struct controller *controller, const struct update_mirror_request *request,
                            struct arena *arena, struct update_mirror_response *response);

#endif
