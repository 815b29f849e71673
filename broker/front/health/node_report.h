/*
 * node_report.h - what a node records for DescribeNode, and that response.
 *
 * SIGNS OF LIFE. A metadata fetch that arrives at the quorum leader, the leader's response, and a partition
 * leader's response to a follower each prove that the sender was running. On an idle cluster they come twice
 * a second. Each node measures, by its own monotonic clock, how long a node had been silent when it was
 * fenced or replaced as the controller; rest_failovers.c takes the shortest silence.
 *
 * ELECTIONS. One whose previous leader is the new one replaced no failed node. It only tells for how long
 * this node was without an active controller.
 *
 * OWNER: struct health. THREAD: the control loop.
 */
#ifndef BROKER_HEALTH_NODE_REPORT_H
#define BROKER_HEALTH_NODE_REPORT_H

#include "broker/base/metadata/meta_record.h"

struct health;
struct describe_node_request;
struct describe_node_response;
struct node_report;

struct node_report *node_report_new(struct health *health, bool keeps_samples);
void node_report_free(struct node_report *report);
void node_report_check(const struct node_report *report);

/* It is about to be applied, and the data loops are paused. */
void node_report_on_record(struct health *health, const struct meta_record *record);
/* As in struct quorum_hooks. */
void node_report_on_leader(struct health *health, int32_t id, int32_t epoch);
void node_report_on_contact(struct health *health, int32_t id);
void node_report_on_resigned(struct health *health, int32_t id);

/* For how long this node has had no sign of a working quorum. -1: it never had one. */
int64_t node_report_quorum_silence_ms(const struct health *health);

/* Sets all but `console_url` and `requires_login`. Usage and tiers pause the data loops. */
void node_report_describe(struct health *health, const struct describe_node_request *request,
                          struct arena *arena, struct describe_node_response *response);

#endif
