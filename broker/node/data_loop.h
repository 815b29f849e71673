/*
 * data_loop.h - the components of one data loop, and how they are wired; see loop/loops.h.
 *
 * It has its own timers, connections, fetch sessions, quotas, coordinators, replica fetchers and connections
 * to other brokers. It shares the view and the table of replicas with the control loop.
 */
#ifndef BROKER_NODE_DATA_LOOP_H
#define BROKER_NODE_DATA_LOOP_H

#include "broker/node/node.h"

void data_loops_init(struct node *node);      /* Once the control loop's components exist. None starts yet. */
void data_loops_configure(struct node *node); /* Configs of this broker have changed. */
void data_loops_on_broker(struct node *node, const struct meta_broker *broker); /* Its address may be new. */
void data_loops_settle(struct node *node); /* Ends the control loop's iteration: paused loops go on. */

/* The steps of node_destroy(), in this order; the replicas are freed between the last two. */
void data_loops_close_conns(struct node *node);
void data_loops_close(struct node *node);
void data_loops_free(struct node *node);
void data_loops_fail_calls(
    struct node *node); /* The local calls of all loops, after any step that makes some. */

void data_loop_check(const struct loop *loop); /* Its invariants, which hold after each of its iterations. */

#endif
