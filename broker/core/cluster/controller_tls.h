/*
 * controller_tls.h - a node whose controller or HTTP listener has lost a login config does not run.
 *
 * A broker with that mistake is not admitted, and opens no Kafka listener (metadata/client_auth.h). These
 * listeners open before any quorum can check the node, so it checks itself: at startup by its own metadata
 * log, and again when it has the current metadata.
 */
#ifndef BROKER_CLUSTER_CONTROLLER_TLS_H
#define BROKER_CLUSTER_CONTROLLER_TLS_H

#include "broker/core/cluster/view.h"
#include "storage/plog.h"

/* When the image has the snapshot and `log` has what follows it. ERR_INVALID: `why` says what to change. */
NODISCARD enum err controller_tls_check_log(const struct cluster_view *view, struct plog *log,
                                            struct buf *why);
/* Makes the node fail. */
void controller_tls_check_image(const struct cluster_view *view);
/* The same for any listener, if the controller has refused this node after it registered. */
void controller_tls_check_refusal(const struct cluster_view *view);

#endif
