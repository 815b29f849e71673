/*
 * balancer.h - the active controller repairs and balances the cluster, and removes brokers.
 *
 * It acts on the state, never on events. In each round it collects the brokers' sizes, plans on a copy of
 * the metadata in the background (plan.h), and starts the planned moves a few at a time, each checked
 * against the image again. What must survive a failover is in the metadata (metadata/balancing.h). All else
 * begins anew with the controller, which can only delay a move.
 *
 *   balancer.c     a round; since when each broker is down
 *   reports.c      the brokers' disks and sizes, from their heartbeats
 *   moves.c        starting planned moves, and watching those that run
 *   commands.c     AlterBalancer; stop_check.c has the check before a node is stopped
 *   status.c       DescribeBalancer; stalls.c has its texts
 *
 * NEVER does it move a partition without a leader, elect uncleanly, touch a manual reassignment or the
 * voters, or change a replication factor or unregister a broker unasked.
 *
 * PURE: time comes in, the controller's records go out. OWNER: struct quorum, which runs the plans.
 */
#ifndef BROKER_BALANCER_BALANCER_H
#define BROKER_BALANCER_BALANCER_H

#include "broker/core/controller/controller.h"

struct balancer;
struct balancer_plan;

struct voter_health {
    struct id_list all;
    int64_t caught_up_ms[REPLICAS_MAX]; /* When each of them last had the whole metadata log. */
};

struct balancer *balancer_new(struct controller *controller, int64_t now_ms);
void balancer_free(struct balancer *balancer);

/* false: it is off, and has nothing to finish or to report. Then it needs no tick. */
bool balancer_is_active(const struct balancer *balancer, int64_t now_ms);
/* May decide records. Returns when to call it again; INT64_MAX: when it is active again. */
int64_t balancer_tick(struct balancer *balancer, int64_t now_ms);

/* NULL: no plan is due. The caller runs balancer_plan_run() on it, and then returns it or calls
 * balancer_plan_free(). */
struct balancer_plan *balancer_begin_plan(struct balancer *balancer, int64_t now_ms);
void balancer_take_plan(struct balancer *balancer, struct balancer_plan *plan, int64_t now_ms);

/* Of a heartbeat that the controller has accepted. Returns the response's `usage_wanted`. */
int32_t balancer_on_heartbeat(struct balancer *balancer, const struct broker_heartbeat_request *request,
                              int64_t now_ms);

struct balancer_call {
    const struct voter_health *voters;
    struct arena *arena;
    int64_t now_ms;
};

void balancer_alter(struct balancer *balancer, const struct balancer_call *call,
                    const struct alter_balancer_request *request, struct alter_balancer_response *response);
/* It visits all partitions once. */
void balancer_describe(const struct balancer *balancer, const struct balancer_call *call, int32_t moves_max,
                       struct describe_balancer_response *response);
/* A client has asked for the status, so sizes are collected for a while, also with the balancer off. */
void balancer_note_interest(struct balancer *balancer, int64_t now_ms);

void balancer_check(const struct balancer *balancer); /* Its invariants; see node_check(). */

#endif
