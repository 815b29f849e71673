/*
 * dlq_counts.h - what each share group has written to its dead-letter topic.
 *
 * The control loop keeps the sums for the metrics; a data loop sends it a message for each change. Only
 * groups that have a dead-letter topic or a failing write keep an entry, so their number is bounded.
 */
#ifndef BROKER_SHARE_DLQ_COUNTS_H
#define BROKER_SHARE_DLQ_COUNTS_H

#include "broker/base/metadata/dead_letters.h"
#include "broker/coordinators/coordinator/coordinator.h"

enum { DLQ_CAUSE_MAX = 160 };

struct dlq_counts { /* The values of coordinators->dlq_counts, by group. */
    int64_t records, requests, failures;
    int32_t failing;           /* Share-partitions whose writes keep failing. */
    char cause[DLQ_CAUSE_MAX]; /* Of the last such failure. */
    int64_t quiet_until_ms;    /* Of this loop's log lines. */
};

struct dlq_counts *dlq_counts_of(struct coordinators *coordinators,
                                 struct str group); /* This loop's entry. */
void dlq_count(struct coordinators *coordinators, struct str group, struct dlq_counts added);

/* Why the group's dead letters fail, by the metadata or by this broker's writes. NULL: no cause is known. */
const char *dlq_fault(const struct coordinators *control, struct str group);

#endif
