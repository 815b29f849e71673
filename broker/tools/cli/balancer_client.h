/*
 * balancer_client.h - how the commands send requests to the balancer, and follow what it does.
 *
 * The controller does the work, and each request can be repeated. So a command may lose its broker or the
 * controller, or be interrupted, without harm. What the responses mean is in operations/balancer.h.
 */
#ifndef BROKER_CLI_BALANCER_CLIENT_H
#define BROKER_CLI_BALANCER_CLIENT_H

#include "broker/front/operations/balancer.h"
#include "broker/tools/cli/progress.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"

typedef struct describe_balancer_response balancer_status;

/* Ends the command with status 2 if the change is not valid. */
struct alter_balancer_request balancer_client_request(const struct balancer_change *change);
/* client_open(), which ends the command if the cluster has no balancer. */
struct client *balancer_client_open(const struct args *args);

/* Repeats the request until it is decided. A request that stays pending gets REQUEST_TIMED_OUT. */
const struct alter_balancer_response *balancer_client_send(struct client *client,
                                                           const struct alter_balancer_request *request,
                                                           struct arena *arena);
/* The same, but a refusal ends the command with "cairn: WHAT: ...". Returns whether it has printed a warning.
 */
bool balancer_client_alter(struct client *client, const struct alter_balancer_request *request,
                           struct str what);

/* An error ends the command. */
const balancer_status *balancer_client_describe(struct client *client, int32_t moves_max,
                                                struct arena *arena);
/* With as many moves as it lists. NULL: the cluster has no balancer, as it is Kafka or an older Cairn. */
const balancer_status *balancer_client_describe_if_any(struct client *client, struct arena *arena);

static inline bool is_balancers_move(const struct describe_balancer_response_move *move)
{
    return !str_is(move->reason, move_reason_name(MOVE_MANUAL));
}

struct balancer_watch { /* Set the first two fields. */
    struct client *client;
    const char *aftermath; /* What stays in force if the command gives up, and what to do then. */
    struct arena arena;    /* Holds the last status. */
    struct progress progress;
    int64_t pause_ms;
    int64_t stalled_until_ms; /* When a lasting stall ends the command; 0: there is none. */
};

/* Waits a moment, except the first time. Outlasts a failover, but ends the command after a long outage. */
const balancer_status *balancer_watch_next(struct balancer_watch *watch);

struct work_left {
    const char *unit; /* What is counted, in the plural. */
    int64_t count, bytes;
    const struct describe_balancer_response_stall *stall;
};

/* Shows the progress. Returns false, after saying why, if it is stalled for so long that waiting is futile.
 */
bool balancer_watch_show(struct balancer_watch *watch, const struct work_left *left);

void table_size_if_known(struct table *table, int64_t bytes); /* -1 becomes "-" or null. */
/* Three columns: the stall's cause, message and remedy, or nulls. */
void table_stall(struct table *table, const struct describe_balancer_response_stall *stall);

enum { SPAN_TEXT = 32 };
const char *span_print(int64_t ms, char text[SPAN_TEXT]); /* "1h30m", rounded up to seconds. */

#endif
