/*
 * node_health.h - problems that only this node can see, for DescribeNode and for the metrics.
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_HTTP_NODE_HEALTH_H
#define BROKER_HTTP_NODE_HEALTH_H

#include "broker/front/http/admin.h"
#include "messages.h"

void node_health_describe(const struct admin *admin, struct arena *arena,
                          struct describe_node_response *response);
void node_health_put_metrics(const struct admin *admin, struct buf *out);

/* Adds a problem for `cairn doctor` to print. The texts must live as long as the arena. */
void node_health_add_finding(struct arena *arena, struct describe_node_response *response, struct str text,
                             struct str meaning, struct str cure);
/* The same for what is worth knowing, but no problem. The text is not filtered by ACLs, so it names no topic.
 */
void node_health_add_note(struct arena *arena, struct describe_node_response *response, struct str text);

/* ---- directory_health.c ---- */
void directory_health_describe(const struct admin *admin, struct arena *arena,
                               struct describe_node_response *response);

/* ---- store_hold_health.c ---- */
void store_hold_health_describe(const struct admin *admin, struct arena *arena,
                                struct describe_node_response *response);

/* ---- retention_health.c ---- */
void retention_health_describe(const struct admin *admin, struct arena *arena,
                               struct describe_node_response *response);

/* ---- clock_health.c ---- */
void clock_health_describe(const struct admin *admin, struct arena *arena,
                           struct describe_node_response *response);

/* ---- listener_health.c ---- */
void listener_health_describe(const struct admin *admin, struct arena *arena,
                              struct describe_node_response *response);
/* For probes: only closed listeners and failed stores, for which no file is read. */
void listener_health_put_problems(const struct admin *admin, struct buf *out);
/* Does the inter-broker listener reject all certificates? */
bool listener_health_rejects_brokers(const struct admin *admin);

/* ---- health.c ---- */
bool health_is_corrupt(const struct partition *partition);
bool health_awaits_store(const struct admin *admin); /* The first check of the remote store has not ended. */
int64_t health_stalled_loop_ms(const struct admin *admin); /* 0: no data loop is stalled. */

#endif
