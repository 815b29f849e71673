/* figures.c - what the metrics report of tiered storage; see tiers.h. */
#include "broker/services/remote/stuck.h"
#include "broker/services/tier/work.h"

void tier_figures_add(struct tier_figures *sum, const struct partition *partition)
{
    const struct tiered *tier = partition->tier;
    for (enum tier_stuck what = 0; what < STUCK_KINDS; what++)
        sum->stuck[what] += remote_why_stuck(partition, what) != NULL;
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

    /* What the backup's delete delay keeps is not late. */
    const struct list_start *released = &tier->work->window.released;
    if (released->sequence <= tier->work->swept_sequence)
        return;
    sum->delete_lag_bytes += released->bytes_before - tier->work->swept_bytes;
    sum->delete_lag_segments += released->sequence - tier->work->swept_sequence;
}
