/*
 * tiers.h - tiered storage on this broker.
 *
 *     work.c      a partition's next task: upload, retention, sweep, or beginning its log anew
 *     resume.c, retention.c   two of those tasks
 *     failures.c  lost objects, and what is stuck
 *     cache.h     downloads for consumers, on the partition's loop
 *     readback.h  the check of remote segments before their local copy is deleted
 *     search.c    ListOffsets by time
 *
 * ORDER. Upload, commit in the metadata, read back, and only then delete locally. Retention commits the new
 * start, and only then deletes objects.
 *
 * OWNER: the node, on the control loop. What data loops read changes only while they are paused.
 */
#ifndef BROKER_TIER_TIERS_H
#define BROKER_TIER_TIERS_H

#include "broker/core/replica/tiered.h"
#include "broker/services/remote/remote.h"
#include "protocol/tier_stuck.h"

struct tier_figures {
    int64_t bytes, segments;                       /* In the store. */
    int64_t copy_lag_bytes, copy_lag_segments;     /* Closed local segments that are not uploaded yet. */
    int64_t delete_lag_bytes, delete_lag_segments; /* Expired, and not deleted yet. */
    int64_t stuck[STUCK_KINDS];                    /* Partitions. Those that it follows count too. */
};

/* Adds those of a tiered partition, if this broker leads it. It needs no pause. */
void tier_figures_add(struct tier_figures *sum, const struct partition *partition);

struct tier_cache;

struct tiers {
    struct runtime *runtime;
    struct cluster_view *view;
    struct loops *loops;
    struct replicas *replicas;
    struct remote_store *remote;

    struct tier_hooks hooks;
    struct list readbacks; /* struct tier_work */
    struct tier_slots readback_slots;

    struct timer retry;         /* One more pass, when a late loop has stopped. The node handles it. */
    struct list awaiting_quota; /* struct tier_work, the next to upload first. */

    struct list searches;
    struct tier_slots search_slots;

    /* For all loops: */
    struct tier_cache *caches[DATA_LOOPS_MAX + 1]; /* By loop; NULL: it has read nothing. */
    struct shared_rate fetch_rate;
    int64_t cache_limit;
    int download_limit;
    int downloads;              /* Atomic. */
    struct tier_memory *memory; /* Outlives this while a response holds a chunk. */
};

void tiers_init(struct tiers *tiers);      /* Its pointers are set. Before there are partitions. */
void tiers_configure(struct tiers *tiers); /* Broker configs may have changed. All loops are paused. */
void tiers_on_record(struct tiers *tiers, const struct meta_record *record); /* Of RESOURCE_TIER. */
void tiers_free(struct tiers *tiers); /* After the partitions, while the loops are still there. */
bool tiers_need_passes(const struct tiers *tiers);
void tiers_begin_pass(struct tiers *tiers);  /* Finds the partitions that have a task. */
void tiers_start_tasks(struct tiers *tiers); /* As far as there are threads and quota. */
void tiers_end_pass(struct tiers *tiers);
void searches_review(struct tiers *tiers, bool all);           /* Drops the results that are old, or all. */
const char *tiers_readback_problem(const struct tiers *tiers); /* Of any partition; NULL: there is none. */
/* A slice was read and not sent. If its file is a downloaded chunk, that stays in the cache. Any loop. */
void tier_chunk_keep(struct file *file);
void tiers_check(const struct tiers *tiers);

#endif
