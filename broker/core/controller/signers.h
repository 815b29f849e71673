/* signers.h - the controller keeps the lists of metadata/signers.h. */
#ifndef BROKER_CONTROLLER_SIGNERS_H
#define BROKER_CONTROLLER_SIGNERS_H

#include "broker/core/controller/controller.h"

/* Before a node's registration is replaced by that of `incarnation`, or removed (UUID_ZERO). */
void controller_note_signer(struct controller *controller, int32_t node_id, struct uuid incarnation);

#endif
