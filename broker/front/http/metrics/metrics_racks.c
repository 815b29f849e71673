/* metrics_racks.c - the bytes that this broker has sent to each rack; api/data/fetch_racks.c counts them. */
#include "broker/base/quota/meters.h"
#include "broker/base/telemetry/exposition.h"
#include "broker/front/http/metrics/metrics.h"

static const char NAME[] = "cairn_rack_sent_bytes_total";

static void put_line(struct buf *out, struct str own_rack, const char *kind, const struct meter *meter)
{
    struct buf labels = {0};
    label_put(&labels, "from_rack", own_rack);
    label_put(&labels, "to_rack", str_empty(meter->name) ? STR(RACK_UNKNOWN) : meter->name);
    label_put(&labels, "kind", str_of(kind));
    metric_put(out, NAME, &labels, (int64_t)tally_total(&meter->used[QUOTA_FETCH]));
    buf_free(&labels);
}

static void put_kind(struct buf *out, struct str own_rack, const char *kind, const struct meter_table *table)
{
    const struct meter *meter = NULL;
    for (size_t at = 0; (meter = meter_next(table, &at));)
        put_line(out, own_rack, kind, meter);
    put_line(out, own_rack, kind, &table->overflow);
}

void metrics_of_racks(const struct admin *admin, struct buf *out)
{
    struct str own_rack = str_of(config_given(admin->runtime->config, "broker.rack"));
    if (!admin->runtime->roles.broker || str_empty(own_rack))
        return;

    metric_begin(out, NAME, "counter", "Bytes of records in Fetch responses, by the rack of their receiver");
    put_kind(out, own_rack, "replication", &admin->meters->follower_racks);
    put_kind(out, own_rack, "consumer", &admin->meters->consumer_racks);
}
