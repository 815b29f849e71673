/*
 * samples.h - a broker's throughput and Produce latency over the last minutes, for charts.
 *
 * Intervals end at multiples of SAMPLE_MS of the wall clock, so those of several brokers can be added up.
 * The byte counters are atomic and are read while the data loops run. The loops are paused, to copy one
 * histogram each, only after an interval with Produce requests.
 *
 * OWNER: struct node_report. THREAD: the control loop.
 */
#ifndef BROKER_HEALTH_SAMPLES_H
#define BROKER_HEALTH_SAMPLES_H

#include "broker/core/replica/traffic.h"
#include "common/quantiles.h"
#include "common/timers.h"
#include "common/vec.h"
#include "messages.h"

struct health;

enum { SAMPLE_MS = 2000, SAMPLES_KEPT = 300 };

struct samples {
    struct health *health;
    struct timer timer;
    struct describe_node_response_sample list[SAMPLES_KEPT]; /* A ring. */
    uint64_t count;                                          /* In all. */

    /* As of the end of the last interval: */
    int64_t taken_ms;
    struct topic_traffic traffic;
    VEC(struct quantiles) produce_times; /* By loop. */
    bool had_produce;                    /* In it. Such a request may be completed in the next one. */
};

struct samples *samples_start(struct health *health);
void samples_free(struct samples *samples); /* May be NULL. */
void samples_describe(const struct samples *samples, struct arena *arena,
                      struct describe_node_response *response);

/* The broker's totals of records, bytes and Produce requests. Pauses no loop. */
struct topic_traffic traffic_total(const struct traffics *traffics);

#endif
