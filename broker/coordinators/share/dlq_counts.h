/*
 * dlq_counts.h - what each share group has written to its dead-letter topic.
 *
 * The control loop keeps the sums for the metrics; a data loop sends it a message for each change. Only
 * groups that have a dead-letter topic keep an entry, so the metadata bounds their number.
 */
#ifndef BROKER_SHARE_DLQ_COUNTS_H
#define BROKER_SHARE_DLQ_COUNTS_H

#include "broker/coordinators/coordinator/coordinator.h"

#define DLQ_TOPIC_NAME "errors.deadletterqueue.topic.name"

struct dlq_counts { /* The values of coordinators->dlq_counts, by group. */
    int64_t records, requests, failures;
    int64_t quiet_until_ms; /* Of this loop's log lines. */
};

struct dlq_counts *dlq_counts_of(struct coordinators *coordinators,
                                 struct str group); /* This loop's entry. */
void dlq_count(struct coordinators *coordinators, struct str group, struct dlq_counts added);

#endif
