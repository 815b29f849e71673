/*
 * rest_topics.h - what the routes of topics share: finding a topic, and its offsets and sizes on all brokers.
 *
 * A broker that is down, slow or no longer the leader leaves its numbers unknown; that is not an error.
 */
#ifndef BROKER_HTTP_ROUTES_REST_TOPICS_H
#define BROKER_HTTP_ROUTES_REST_TOPICS_H

#include "broker/base/metadata/image.h"
#include "broker/front/http/rest.h"
#include "broker/front/operations/retention.h"

enum {
    REST_PARTITIONS_MAX = 10000, /* In a request's list, and in a topic's description. */
    REST_CONFIGS_MAX = 1000,     /* In one request. */
    REST_CHANGE_MS = 10000,      /* The timeout in a request that changes something. */
    REST_USAGE_MS = 5000,        /* For offsets, sizes and producers. */
};

enum usage_offset { USAGE_START, USAGE_STABLE, USAGE_END, USAGE_OFFSETS };

struct replica_usage {
    int64_t bytes; /* -1: unknown. */
    struct str log_dir;
};

struct partition_usage {
    int64_t offsets[USAGE_OFFSETS]; /* -1: unknown. */
    struct replica_usage *replicas; /* In the order of the assignment. */
};

struct topic_usage {
    struct topic *topic;  /* A reference, so that it outlives changes of the metadata. */
    int32_t first, count; /* The partitions that are looked at. */
    int32_t offline, under_replicated;
    int64_t bytes, records; /* Of those partitions. -1: unknown. */
    struct partition_usage *partitions;
};

struct usage_query {
    struct topic_usage *topics;
    size_t count;
    bool wants_stable; /* Also the last stable offsets. */

    /* Private. */
    struct usage_answer *answers;
    struct offset_lookup *lookups[USAGE_OFFSETS]; /* They are in the order of the topics and partitions. */
    struct offset_batch *pending;
};

/* ---- rest_topics_usage.c ---- */

void usage_ask_offsets(struct rest_call *call, struct usage_query *query);
void usage_ask_sizes(struct rest_call *call, struct usage_query *query); /* If the principal may see them. */
void usage_collect(struct usage_query *query);                           /* In the next step. */

/* ---- rest_topics.c ---- */

/* If the principal may do this to it, and it exists. NULL: the call has ended. Valid during this step. */
struct topic *rest_topic_for(struct rest_call *call, enum acl_operation operation, struct str name);
struct topic *rest_existing_topic(struct rest_call *call, struct str name); /* Without authorization. */
/* The member "error" of one partition's result: null, or a code and a message. `message` may be null. */
void rest_put_result(struct rest_call *call, int16_t error, struct str message);

/* ---- rest_topics_change.c ---- */

rest_step rest_create_topic, rest_delete_topic, rest_add_partitions, rest_elect_leaders, rest_delete_records;

/* ---- rest_topics_producers.c ---- */

rest_step rest_describe_producers;

/* ---- rest_config_preview.c ---- */

/* It responds to the call. What `changes` points to lives in the call's arena. */
void rest_preview_deletion(struct rest_call *call, config_changes changes);

#endif
