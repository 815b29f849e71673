/* figures.c - what the metrics report of tiered storage; see tiers.h. */
#include "broker/tier/stuck.h"
#include "broker/tier/work.h"

static void add_request(struct tier_counts *counts, enum err err, int64_t bytes)
{
    traffic_count(&counts->requests, 1);
    traffic_count(err ? &counts->errors : &counts->bytes, err ? 1 : (uint64_t)bytes);
}

void tiers_count(struct tiers *tiers, enum tier_operation operation, enum err err, int64_t bytes)
{
    add_request(&tiers->counts[operation], err, bytes);
}

void tiers_count_for(struct tiers *tiers, const struct partition *partition, enum tier_operation operation,
                     enum err err, int64_t bytes)
{
    tiers_count(tiers, operation, err, bytes);
    if (partition)
        add_request(&partition->traffic->remote[operation], err, bytes);
}

void tier_figures_add(struct tier_figures *sum, const struct partition *partition)
{
    const struct tiered *tier = partition->tier;
    for (enum tier_stuck what = 0; what < STUCK_KINDS; what++)
        sum->stuck[what] += tiers_why_stuck(partition, what) != NULL;
    if (!tier || partition->role != PARTITION_LEADER || !partition->log)
        return;
    if (tier->copies) {
        struct partition_figures local = partition_figures(partition);
        sum->copy_lag_bytes += local.copy_lag_bytes;
        sum->copy_lag_segments += local.copy_lag_segments;
    }
    if (tier->state.head.sequence == 0)
        return;
    sum->bytes += tier_size(&tier->state);
    sum->segments += tier_segment_count(&tier->state);
    sum->delete_lag_bytes += tier->state.first_bytes_before - tier->work->swept_bytes;
    sum->delete_lag_segments += tier->state.first_sequence - tier->work->swept_sequence;
}
