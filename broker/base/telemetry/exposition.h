/*
 * exposition.h - numbers as Prometheus reads them (text format 0.0.4).
 *
 * All lines of one metric stand together, so whoever tells of many things at once fills a buffer for each.
 */
#ifndef BROKER_TELEMETRY_EXPOSITION_H
#define BROKER_TELEMETRY_EXPOSITION_H

#include "common/buf.h"

/* Of what clients have a say in, their groups and their own metrics: so many bytes each. */
enum { EXPOSITION_MAX = 32 * 1024 * 1024 };

/* `type`: "gauge", "counter", "summary" or "untyped". Neither text may need escaping. */
void metric_begin(struct buf *out, const char *name, const char *type, const char *help);
/* `labels` as label_put() made them, or empty. */
void metric_put(struct buf *out, const char *name, const struct buf *labels, int64_t value);
void metric_put_real(struct buf *out, const char *name, const struct buf *labels, double value);
/* Whole numbers with all their digits, since counters of bytes become large. */
void number_put(struct buf *out, double value);
/* Adds one to a list. What is no UTF-8 becomes question marks: a single such byte would cost all metrics. */
void label_put(struct buf *labels, const char *name, struct str value);

/* All of a metric that has one value. */
void metric_gauge(struct buf *out, const char *name, const char *help, int64_t value);
void metric_counter(struct buf *out, const char *name, const char *help, uint64_t value);

#endif
