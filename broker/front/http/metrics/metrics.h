/* metrics.h - the parts of /metrics. OWNER: struct admin. */
#ifndef BROKER_HTTP_METRICS_METRICS_H
#define BROKER_HTTP_METRICS_METRICS_H

#include "broker/front/http/admin.h"

/* ---- metrics.c ---- */
void metrics_answer(struct admin *admin, struct http_conn *conn); /* Takes a few turns. */

/* ---- metrics_groups.c ---- */
void metrics_of_groups(const struct survey *survey, bool by_partition, struct buf *out);

/* ---- metrics_clients.c ---- */
/* What clients have sent of themselves; see telemetry/telemetry.h. */
void metrics_of_clients(struct admin *admin, struct buf *out);

/* ---- metrics_quorum.c, metrics_dirs.c, metrics_mirrors.c, metrics_tiers.c, metrics_dlq.c ---- */
void metrics_of_mirrors(const struct admin *admin, struct buf *out);
void metrics_of_tiers(const struct admin *admin, struct buf *out);
void metrics_of_dlq(const struct admin *admin, struct buf *out);
void metrics_of_quorum(const struct admin *admin, struct buf *out);
void metrics_of_dirs(const struct admin *admin, struct buf *out);

/* ---- metrics_quotas.c ---- */
void metrics_of_quotas(const struct admin *admin, struct buf *out);

/* ---- metrics_racks.c ---- */
void metrics_of_racks(const struct admin *admin, struct buf *out);

/* ---- metrics_backup.c ---- */
void metrics_of_backup(const struct admin *admin, struct buf *out);

/* ---- metrics_registry.c ---- */
void metrics_of_registry(const struct admin *admin, struct buf *out);

/* ---- metrics_balancer.c ---- */
void metrics_of_balancer(const struct admin *admin, struct buf *out);

/* ---- metrics_node.c ---- */
/* What is told of the node as a whole, and by one broker for all of them. */
void metrics_of_node(struct admin *admin, struct buf *out);
/* Does this broker tell what nobody is in charge of? Who adds up what all tell must find it once. */
bool metrics_for_all(const struct admin *admin);

#endif
