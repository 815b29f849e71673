/*
 * findings.h - the rules and the wording of `cairn doctor` and GET /v1/doctor, which collect the facts.
 *
 * What has one cause is one finding: a broker that is down, not each of its thousand replicas.
 *
 * What could not be examined is never passed over: a request that failed or was denied is a finding, and
 * any other gap is listed in `unchecked`.
 *
 * PURE.
 */
#ifndef BROKER_DIAGNOSIS_FINDINGS_H
#define BROKER_DIAGNOSIS_FINDINGS_H

#include "broker/front/diagnosis/racks.h"
#include "common/arena.h"
#include "common/map.h"
#include "common/vec.h"
#include "messages.h"
#include "protocol/kafka_error.h"

struct viewed_mirror;

struct finding {
    struct str text;
    const char *meaning;
    struct str cure;
};

struct partition_tally {
    int64_t count;
    struct str example, topic; /* One of the partitions, and its topic. */
};

struct diagnosed_broker {
    int32_t id;
    struct str rack;
    bool is_fenced;
    bool has_due_certificate; /* That has been reported. */
    struct partition_tally out_of_sync;
    int32_t factor_max; /* Of those partitions. */
    bool has_offline;   /* One of its partitions has no leader. */
};

struct diagnosed_txns {   /* What the transaction coordinators have reported. */
    int32_t partitions;   /* Of __transaction_state. */
    struct map loaded;    /* The set of those partitions that a broker has loaded. */
    struct map producers; /* The set of producer ids with an unfinished transaction. */
    bool any_open;        /* A partition has an open transaction, so diagnose_txns() is needed. */
    int32_t reported;
};

struct diagnosis { /* All zero at first. */
    struct arena arena;
    VEC(struct finding) findings;
    VEC(struct str) notes;     /* Worth knowing, but no problem. */
    VEC(struct str) unchecked; /* "WHAT: WHY" */
    size_t transient;          /* How many of the findings are normal for a moment after a restart. */
    bool lacks_quorum;         /* That is reported, and what only follows from it is not. */
    bool has_hidden_topics;
    bool has_authorizer;             /* Some broker has one. */
    VEC(int32_t) without_authorizer; /* Brokers that have not been reported for it yet. */
    struct diagnosed_txns txns;
    VEC(const struct describe_node_response *) nodes;  /* Those of diagnose_node(); borrowed. */
    const struct describe_balancer_response *balancer; /* NULL: there is none, or its status is not known. */

    const struct describe_quorum_response *voters; /* NULL if it is not known. Borrowed. */

    /* For diagnose_partition_totals(). */
    VEC(struct diagnosed_broker) brokers, unregistered;
    struct partition_tally offline, unwritable, unwritable_by_move;
    struct partition_tally single_copy; /* One replica, although min.insync.replicas is higher. */
    int64_t moved, reassigned;

    struct racks racks;
    struct partition_tally shares_rack, isr_in_one_rack;
};

struct diagnosed_partition {
    struct str topic;
    bool is_internal;
    int64_t min_isr;
    int32_t index, leader;
    const int32_t *replicas, *isr, *adding; /* The last: those replicas that a reassignment is adding. */
    int32_t replica_count, isr_count, adding_count;
};

struct lag { /* Of the partition in which a group is furthest behind. */
    struct str group, topic;
    int32_t partition;
    int64_t records, age_ms;
};

/* The texts are borrowed. */
void diagnosis_add(struct diagnosis *diagnosis, struct str text, const char *meaning, struct str cure);
void diagnosis_add_transient(struct diagnosis *diagnosis, struct str text, const char *meaning,
                             struct str cure);
/* Before any partition. */
void diagnosis_add_broker(struct diagnosis *diagnosis, int32_t id, struct str rack, bool is_fenced);
void diagnosis_free(struct diagnosis *diagnosis);

/* The arguments for "%lld %s": a count, and the words that agree with it. */
#define COUNTED(count, one, many) (long long)(count), (count) == 1 ? (one) : (many)

/* The error code of any response; NULL stands for a request that got none. */
#define diagnosis_error_of(response) ((response) ? (response)->error_code : (int16_t)KE_NETWORK_EXCEPTION)

/* These add a finding, unless the fenced broker was removed. */
void diagnose_failed_check(struct diagnosis *diagnosis, struct str what, int16_t error);
void diagnose_fenced(struct diagnosis *diagnosis, int32_t broker);
void diagnose_versions(struct diagnosis *diagnosis, int32_t one, struct str its_features, int32_t other,
                       struct str other_features);
void diagnose_certificate(struct diagnosis *diagnosis, int32_t broker, double days);

/* These add what they find, if anything. */
void diagnose_partition(struct diagnosis *diagnosis, const struct diagnosed_partition *partition);
void diagnose_partition_totals(struct diagnosis *diagnosis); /* After the last partition. */
void diagnose_lag(struct diagnosis *diagnosis, const struct lag *lag);
/* Its leader has not heard from a majority lately, and may be about to resign. Then it is worth asking again.
 */
bool quorum_majority_is_late(const struct describe_quorum_response_partition *quorum);
bool quorum_voter_is_silent(const struct describe_quorum_response_partition *quorum,
                            const struct describe_quorum_response_current_voter *voter);
/* `voters` is the quorum_problem of a node, or empty. */
void diagnose_no_quorum(struct diagnosis *diagnosis, struct str voters);
/* Without a quorum no broker is fenced, so this one is probably just down. */
void diagnose_unfenced_absence(struct diagnosis *diagnosis, int32_t broker);
/* The times are those of the request, by this machine's wall clock. */
void diagnose_quorum(struct diagnosis *diagnosis, const struct describe_quorum_response_partition *quorum,
                     int64_t sent_ms, int64_t received_ms);
void diagnose_stuck_tiers(struct diagnosis *diagnosis, int32_t broker,
                          const struct describe_log_dirs_response *response);
void diagnose_unknown_lag(struct diagnosis *diagnosis, int32_t groups);
/* After all brokers were added. */
void diagnose_dedicated_controllers(struct diagnosis *diagnosis,
                                    const struct describe_quorum_response_partition *quorum);
/* `responses` of the unfenced brokers have described the mirrors, or rejected that with `error`. */
void diagnose_mirror_responses(struct diagnosis *diagnosis, int32_t responses, int16_t error);

/* In these three a response is NULL if the request failed. */
void diagnose_node(struct diagnosis *diagnosis, int32_t broker, const struct describe_node_response *node);
/* `node` was requested after all calls of diagnose_node(), and came `elapsed_ms` after the first request. */
void diagnose_txns(struct diagnosis *diagnosis, int32_t broker, const struct describe_node_response *node,
                   int64_t elapsed_ms);
void diagnose_log_dirs(struct diagnosis *diagnosis, int32_t broker,
                       const struct describe_log_dirs_response *response);
void diagnose_backup(struct diagnosis *diagnosis); /* After all calls of diagnose_node(). */
void diagnose_mirror(struct diagnosis *diagnosis, const struct viewed_mirror *mirror);

/* ---- findings_racks.c ---- */

/* Fills `racks` with the nodes. After the brokers, the voters and the balancer, and before any partition. */
void diagnosis_find_racks(struct diagnosis *diagnosis);
void diagnose_racks(struct diagnosis *diagnosis); /* After the last partition. */

/* ---- findings_balancer.c ---- */

/* Whether the balancer has work to plan, but no recent plan. Then it is worth asking again. */
bool balancer_status_is_incomplete(const struct describe_balancer_response *status);
/*
 * Before diagnose_fenced() and any partition, unless the cluster has no balancer or no active controller.
 * `status` is NULL if the request failed, and is borrowed until the diagnosis has been reported.
 */
void diagnosis_set_balancer(struct diagnosis *diagnosis, const struct describe_balancer_response *status);
void diagnose_balancer(struct diagnosis *diagnosis); /* After the last partition, also without a status. */

/* For the other rules. */
bool diagnosis_is_in_maintenance(const struct diagnosis *diagnosis, int32_t id);
bool diagnosis_is_leaving(const struct diagnosis *diagnosis, int32_t id); /* It is being removed. */
bool diagnosis_is_removed(const struct diagnosis *diagnosis, int32_t id); /* It is safe to stop. */
/* For a broker that is fenced or not registered. */
struct str diagnosis_cure_for_down(struct diagnosis *diagnosis, const struct diagnosed_broker *down);

#endif
