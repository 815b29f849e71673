/*
 * rest_cluster.h - the routes about brokers, the quorum and diagnosis, and how they ask all brokers at once.
 *
 * These routes matter most while a broker is down or hangs. So they wait for it only briefly, and respond
 * with what the others know.
 */
#ifndef BROKER_HTTP_ROUTES_REST_CLUSTER_H
#define BROKER_HTTP_ROUTES_REST_CLUSTER_H

#include "broker/front/diagnosis/mirror_merge.h"
#include "broker/front/http/admin.h"
#include "common/sort.h"
#include "messages.h"

enum {
    REST_BRIEF_TIMEOUT_MS = 2000,    /* For what a response can do without. */
    REST_REQUIRED_TIMEOUT_MS = 5000, /* For what it cannot. A broker that hangs is usually fenced by then. */
};

struct rest_answers { /* One for each registered broker, by id. That of a fenced one has ERR_MISSING. */
    struct rest_answer **items;
    size_t count;
};

struct rest_answers rest_list_brokers(struct rest_call *call); /* Asks none: all have ERR_MISSING. */
struct rest_answers rest_ask_all(struct rest_call *call, int16_t key, int16_t version, const void *request);
/* The member "unreachable": the brokers that were asked and did not respond. */
void rest_put_unreachable(struct rest_call *call, struct rest_answers answers);
bool rest_authorize_cluster(struct rest_call *call); /* For Describe; false: the call has ended with 403. */
int32_t rest_broker_param(struct rest_call *call); /* The id in the path; -1: the call has ended with 400. */
bool rest_may_describe_topic(const struct rest_call *call, struct str topic);
/* In thousands, such as seconds for milliseconds. Below zero is null. */
void rest_put_thousands(struct rest_call *call, const char *key, int64_t value);

/* Of an answer to DescribeNode. NULL: there is none, or it has an error. */
const struct describe_node_response *described_node(const struct rest_answer *answer);

/* ---- rest_brokers_history.c ---- */
/* The member "history", from answers to DescribeNode. */
void rest_put_history(struct rest_call *call, struct rest_answers nodes);
double sample_rate(const struct describe_node_response_sample *sample, int64_t amount); /* Per second. */

/* ---- rest_quorum.c ---- */
struct rest_answer *rest_ask_quorum(struct rest_call *call);
/* NULL: no leader has responded. */
const struct describe_quorum_response_partition *described_quorum(const struct rest_answer *answer);

/* ---- rest_doctor.c ---- */
struct diagnosis;
/* Returns the number of topics. Without `all`, only those count that the principal may describe. */
int64_t rest_diagnose_partitions(const struct rest_call *call, struct diagnosis *diagnosis, bool all);

/* ---- rest_mirrors.c ---- */
struct rest_answers rest_ask_mirrors(struct rest_call *call);
/* Without the topics that the principal may not describe. The caller frees `view`, which is zero at first. */
void rest_merge_mirrors(struct rest_call *call, struct rest_answers answers, struct mirror_view *view);

/* ---- the handlers ---- */
rest_step rest_get_overview, rest_get_brokers, rest_get_broker, rest_get_quorum, rest_get_mirrors;
rest_step rest_get_tiered_storage, rest_get_doctor, rest_get_events, rest_get_failovers, rest_get_backup;
rest_step rest_get_racks;

#endif
