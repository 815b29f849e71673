/*
 * balancer.h - the requests to the balancer, and what its status says of a removal or a replication change.
 *
 * WHY. The controller reports facts. When they mean that a broker may be stopped is decided here, so that
 * the commands, the HTTP API and the console cannot disagree about it.
 *
 * A removal:    NONE -> DRAINING <-> STALLED
 *               DRAINING -> (VOTER ->) SAFE -> GONE
 *               Any state before GONE returns to NONE when the removal is cancelled.
 *
 * PURE. Results borrow from what they were made of.
 */
#ifndef BROKER_OPERATIONS_BALANCER_H
#define BROKER_OPERATIONS_BALANCER_H

#include "broker/base/metadata/balancing.h"
#include "messages.h"

enum {
    BALANCER_RETRY_MS = 300,         /* The pause before a request that is_pending is sent again. */
    BALANCER_PENDING_MS_MAX = 30000, /* After so long, the front end gives up with BALANCER_UNDECIDED. */
    BALANCER_CURRENT_MS_MAX = 5000,  /* How long it is worth asking again for a status that is_current. */
    BALANCER_LISTED_MOVES = 1000,    /* The default of moves_max. */
};

#define BALANCER_UNDECIDED                                                                                   \
    "the controller has not got the sizes of all brokers within 30 seconds, and has changed nothing; check " \
    "that the brokers are running, and try again"

/* What the operator has asked for. The numbers are wide so that a front end need not check their range. */
struct balancer_change {
    enum balancer_action action; /* It says which of the other fields count. */
    int64_t broker_id;
    bool has_duration; /* false: a maintenance lasts MAINTENANCE_MS_DEFAULT. */
    int64_t duration_ms;
    bool force;
    struct str topic, rack;
    int64_t replication_factor;
};

/* Returns what is wrong with the change, or NULL after filling in the request. */
const char *balancer_change_request(const struct balancer_change *change,
                                    struct alter_balancer_request *request);

enum balancer_outcome {
    BALANCER_ACCEPTED,
    BALANCER_REFUSED,   /* See the response's error_code and error_message. */
    BALANCER_ASK_AGAIN, /* After BALANCER_RETRY_MS. */
    BALANCER_TIMED_OUT,
};

/* `waited_ms` counts from the first time that the request was sent. */
enum balancer_outcome balancer_change_outcome(const struct alter_balancer_response *response,
                                              int64_t waited_ms);

/* The functions below take a status without an error. NULL: no such broker is registered. */
const struct describe_balancer_response_broker *
balancer_status_broker(const struct describe_balancer_response *status, int32_t broker_id);

enum removal_state {
    REMOVAL_NONE,     /* The broker is not being removed. */
    REMOVAL_DRAINING, /* It still has replicas. */
    REMOVAL_STALLED,  /* Some of them will not leave without an operator. */
    REMOVAL_VOTER,    /* It is empty, but has to be removed from the quorum before it is stopped. */
    REMOVAL_SAFE,     /* It may be stopped. */
    REMOVAL_GONE,     /* It is not registered. */
};

struct removal_progress {
    enum removal_state state;
    bool is_voter, is_fenced;
    int64_t replicas_left;
    int64_t bytes_left; /* -1: not known. */
    /* What holds it up, or NULL. A stall that is not temporary is preferred. */
    const struct describe_balancer_response_stall *stall;
};

struct removal_progress removal_progress_of(const struct describe_balancer_response *status,
                                            int32_t broker_id);
/* not_removing, draining, stalled, still_voter, safe_to_stop or unregistered. */
const char *removal_state_name(enum removal_state state);

static inline bool removal_is_safe_to_stop(enum removal_state state)
{
    return state == REMOVAL_SAFE || state == REMOVAL_GONE;
}

enum factor_state {
    FACTOR_SETTLED, /* No change runs: it has ended or was cancelled, which the topic's metadata tells. */
    FACTOR_CHANGING,
    FACTOR_STALLED, /* It will not end without an operator. */
};

struct factor_progress {
    enum factor_state state;
    int32_t replication_factor; /* The one that the topic is being given; 0 if settled. */
    int32_t partitions_left;
    int64_t bytes_left; /* -1: not known, as when several topics are being changed. */
    const struct describe_balancer_response_stall *stall; /* As for a removal. */
};

struct factor_progress factor_progress_of(const struct describe_balancer_response *status, struct str topic);

#endif
