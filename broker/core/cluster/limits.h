/* limits.h - connection limits, from the configs. */
#ifndef BROKER_CLUSTER_LIMITS_H
#define BROKER_CLUSTER_LIMITS_H

#include "broker/core/cluster/view.h"

struct server;

void limits_apply(struct cluster_view *view,
                  struct server *server); /* Settings of the broker may have changed. */

/* Data loops, by num.io.threads, num.network.threads and the cores; 0: the control loop does their work. */
int loops_wanted(const struct cluster_view *view);

#endif
