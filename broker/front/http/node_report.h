/*
 * node_report.h - what a node records for DescribeNode, and that response.
 *
 * SIGNS OF LIFE. A metadata fetch that arrives at the quorum leader, the leader's response, and a partition
 * leader's response to a follower each prove that the sender was running. On an idle cluster they come twice
 * a second. Each node measures, by its own monotonic clock, how long a node had been silent when it was
 * fenced or replaced as the controller; rest_failovers.c takes the shortest silence.
 *
 * OWNER: struct admin. THREAD: the control loop.
 */
#ifndef BROKER_HTTP_NODE_REPORT_H
#define BROKER_HTTP_NODE_REPORT_H

#include "broker/base/metadata/meta_record.h"

struct admin;
struct describe_node_request;
struct describe_node_response;
struct node_report;

struct node_report *node_report_new(struct admin *admin);
void node_report_free(struct node_report *report);
void node_report_check(const struct node_report *report);
int64_t node_report_uptime_ms(const struct admin *admin);

/* It is about to be applied, and the data loops are paused. */
void node_report_on_record(struct admin *admin, const struct meta_record *record);
/* As in struct quorum_hooks. */
void node_report_on_leader(struct admin *admin, int32_t id, int32_t epoch);
void node_report_on_contact(struct admin *admin, int32_t id);
void node_report_on_resigned(struct admin *admin, int32_t id);

/* Usage and tiers pause the data loops. */
void node_report_describe(struct admin *admin, const struct describe_node_request *request,
                          struct arena *arena, struct describe_node_response *response);

#endif
