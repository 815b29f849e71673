/* metrics_dlq.c - what share groups write to their dead-letter topics; see admin.h. */
#include "broker/base/telemetry/exposition.h"
#include "broker/coordinators/share/dlq.h"
#include "broker/front/http/metrics/metrics.h"

#define PREFIX "kafka_server_sharegroupmetrics_deadletterqueue"

void metrics_of_dlq(const struct admin *admin, struct buf *out)
{
    static const char *const metrics[][2] = {
        {PREFIX "recordcount_total", "Records written to the share group's dead-letter topic"},
        {PREFIX "totalproducerequests_total", "Produce requests for the share group's dead-letter topic"},
        {PREFIX "failedproducerequests_total",
         "Failed attempts to write to the share group's dead-letter topic"}};
    const struct map *groups = &admin->coordinators->dlq_counts;
    struct buf labels = {0};
    struct str group;
    struct dlq_counts *counts;
    for (size_t m = 0; m < countof(metrics) && groups->count; m++) {
        metric_begin(out, metrics[m][0], "counter", metrics[m][1]);
        for (size_t at = 0; map_next_key(groups, &at, &group, &counts);) {
            const int64_t values[] = {counts->records, counts->requests, counts->failures};
            labels.size = 0;
            label_put(&labels, "group", group);
            metric_put(out, metrics[m][0], &labels, values[m]);
        }
    }
    buf_free(&labels);
}
