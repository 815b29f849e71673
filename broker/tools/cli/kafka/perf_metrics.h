/*
 * perf_metrics.h - --print-metrics: what our clients have measured, by the names of the Java client.
 *
 * What they do not measure is left out, and the mean of nothing is NaN. Rates, means and maxima are those of
 * the whole run, where Java has a window of at least half a minute.
 */
#ifndef BROKER_CLI_KAFKA_PERF_METRICS_H
#define BROKER_CLI_KAFKA_PERF_METRICS_H

#include "broker/tools/client/reader.h"
#include "broker/tools/client/writer.h"

void perf_metrics_print_writer(const struct writer *writer, const char *client_id, int64_t elapsed_ms);
void perf_metrics_print_reader(const struct reader *reader, const char *client_id, int64_t elapsed_ms);

#endif
