/*
 * deletion_preview.h - how many records a change of configs is about to delete (retention.h).
 *
 * The caller sends the requests that deletion_preview_next() returns, in their order, stores the responses,
 * and calls it again until it returns NULL. They are Kafka's own, so the caller's ACLs apply:
 *
 *     Metadata --> DescribeConfigs --> ListOffsets and DescribeLogDirs, if a topic keeps less than before
 *
 * A record is an offset here, so transaction markers count too.
 *
 * PURE. The caller chooses the time-outs.
 */
#ifndef BROKER_OPERATIONS_DELETION_PREVIEW_H
#define BROKER_OPERATIONS_DELETION_PREVIEW_H

#include "broker/front/operations/offsets.h"
#include "broker/front/operations/retention.h"

enum { PREVIEW_ANY_BROKER = -1 };

struct preview_request {
    struct preview_request *next;
    int32_t broker; /* One of deletion_preview.metadata, or PREVIEW_ANY_BROKER. */
    int16_t key, version;
    const void *request;
    const void *response; /* The caller sets it, and keeps it until the end. NULL: there was none. */
    void *context;        /* It is the caller's, for example for the pending response. */
    const struct offset_batch *batch; /* Private. */
};

enum count_accuracy { /* From best to worst. */
                      COUNT_EXACT,
                      COUNT_AT_MOST, /* Only whole segments are deleted, and compaction keeps a record of each
                                        key. */
                      COUNT_ESTIMATE, /* The same, for records that are taken to be of one size. */
};

struct deletion_preview {
    struct arena *arena;
    const config_changes *changes;
    int64_t now_ms; /* Since 1970. */

    const struct metadata_response *metadata; /* After the first step; NULL: there is none. */

    /* The result: */
    int64_t records; /* In the partitions that could be counted. */
    enum count_accuracy accuracy;
    int32_t topic_count; /* Of those that lose any. */
    struct str problem;  /* Why the count is incomplete; empty: it is not. */
    struct str warning;  /* All that as a clause for people; empty: nothing is about to be deleted. */

    /* Private. */
    enum { PREVIEW_BEGIN, PREVIEW_TOPICS, PREVIEW_CONFIGS, PREVIEW_OFFSETS, PREVIEW_DONE } step;
    struct preview_request *requests, **last_request;
    struct previewed_topic *topics;
    int64_t table_ms; /* See retention_of_table(). */
};

/* The first three fields are set, and the others zero. NULL: the result is there. */
struct preview_request *deletion_preview_next(struct deletion_preview *preview);
const char *count_accuracy_name(enum count_accuracy accuracy); /* For JSON. */

#endif
