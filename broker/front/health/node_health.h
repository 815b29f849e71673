/*
 * node_health.h - problems that only this node can see, for DescribeNode and for the metrics.
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_HEALTH_NODE_HEALTH_H
#define BROKER_HEALTH_NODE_HEALTH_H

#include "broker/front/health/health.h"
#include "messages.h"

void node_health_describe(const struct health *health, struct arena *arena,
                          struct describe_node_response *response);
void node_health_put_metrics(const struct health *health, struct buf *out);

/* Adds a problem for `cairn doctor` to print. The texts must live as long as the arena. */
void node_health_add_finding(struct arena *arena, struct describe_node_response *response, struct str text,
                             struct str meaning, struct str cure);
/* The same for what is worth knowing, but no problem. The text is not filtered by ACLs, so it names no topic.
 */
void node_health_add_note(struct arena *arena, struct describe_node_response *response, struct str text);

/* ---- The parts of node_health_describe() and of the metrics, each in the file of its name ---- */

typedef void health_describer(const struct health *health, struct arena *arena,
                              struct describe_node_response *response);

health_describer aside_health_describe, directory_health_describe, listener_health_describe,
    node_backup_add_findings, queue_health_describe, registry_health_describe, retention_health_describe,
    rule_findings_describe, table_health_describe;

void aside_health_put_metrics(const struct health *health, struct buf *out);
void queue_health_put_metrics(const struct health *health, struct buf *out);
void table_health_put_metrics(const struct health *health, struct buf *out);

/* ---- node_backup.c ---- */
/* Sets all but `excluded_topics`. It pauses no data loop. */
void node_backup_describe(const struct health *health, struct arena *arena,
                          struct describe_node_response_backup *facts);

/* ---- listener_health.c ---- */
/* For probes: only closed listeners and failed stores, for which no file is read. */
void listener_health_put_problems(const struct health *health, struct buf *out);
/* Does the inter-broker listener reject all certificates? */
bool listener_health_rejects_brokers(const struct health *health);

/* ---- health.c ---- */
bool health_is_corrupt(const struct partition *partition);
bool health_awaits_store(
    const struct health *health); /* The first check of the remote store has not ended. */
int64_t health_stalled_loop_ms(const struct health *health); /* 0: no data loop is stalled. */

#endif
