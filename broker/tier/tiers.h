/*
 * tiers.h - tiered storage on this broker: all that it does with the object store.
 *
 *     work.c      a partition's next task: upload, retention, sweep, or beginning its log anew
 *     resume.c, retention.c   two of those tasks
 *     failures.c  retries, lost objects, and what is stuck
 *     report.c    new states go to the controller
 *     deleted.c   the objects of deleted topics
 *     cache.h     downloads for consumers, on the partition's loop
 *     probe.c     the check of the store for /readyz and `cairn doctor`
 *     fence.h     whether this is the cluster's store, and no other copy of the cluster has claimed it
 *     readback.h  the check of remote segments before their local copy is deleted
 *     search.c    ListOffsets by time
 *     checkpoints.h  what `cairn restore` needs besides the segments
 *     backups.h   the backup of partitions that are not tiered
 *     closing.h   the last uploads of a controlled shutdown
 *     cut.h       what a restore makes of the checkpoints
 *
 * ORDER. Upload, commit in the metadata, read back, and only then delete locally. Retention commits the new
 * start, and only then deletes objects. Every call to the store is a job on a thread of its own, so a store
 * that hangs holds up no loop and no disk.
 *
 * OWNER: the node, on the control loop. What data loops read changes only while they are paused.
 */
#ifndef BROKER_TIER_TIERS_H
#define BROKER_TIER_TIERS_H

#include "broker/cluster/view.h"
#include "broker/loop/loops.h"
#include "broker/metadata/tiers.h"
#include "broker/replica/replicas.h"
#include "broker/replica/tiered.h"
#include "broker/replica/traffic.h"
#include "broker/tier/backups.h"
#include "broker/tier/checkpoints.h"
#include "broker/tier/closing.h"
#include "broker/tier/fence.h"
#include "protocol/tier_stuck.h"
#include "storage/tier.h"

enum { TIER_THREADS_MAX = 64 };

struct tier_figures {
    int64_t bytes, segments;                       /* In the store. */
    int64_t copy_lag_bytes, copy_lag_segments;     /* Closed local segments that are not uploaded yet. */
    int64_t delete_lag_bytes, delete_lag_segments; /* Expired, and not deleted yet. */
    int64_t stuck[STUCK_KINDS];                    /* Partitions. Those that it follows count too. */
};

/* Adds those of a tiered partition, if this broker leads it. It needs no pause. */
void tier_figures_add(struct tier_figures *sum, const struct partition *partition);

/* Each job in flight has a lane of its own, and so a thread. */
struct tier_slots {
    bool taken[TIER_THREADS_MAX];
    int count;
};

enum { PROBE_LEFT_MAX = 16 };

struct probe_leftovers { /* The objects of other probes that one has listed. */
    uint32_t key_crcs[PROBE_LEFT_MAX];
    size_t count;
};

struct tier_probe {
    struct timer timer; /* Not set while a probe runs. */
    char *problem;      /* Why the last one failed; NULL: it did not. */
    bool has_run;
    struct probe_leftovers leftovers;
    int64_t ended_ms, backoff_ms;
    uint64_t errors;  /* Of all other requests, when they were last counted... */
    int64_t error_ms; /* ...and when that number changed. */
};

struct coordinators;
struct describe_log_dirs_response;
struct quorum;
struct registry;
struct tier_cache;

struct tiers {
    struct runtime *runtime;
    struct cluster_view *view;
    struct loops *loops;
    struct replicas *replicas;
    struct quorum *quorum;
    struct coordinators *coordinators;
    struct registry *registry;

    struct tier_hooks hooks;
    struct store *store; /* NULL: this node has none. */
    struct tier_counts counts[TIER_OPERATIONS];
    char *problem;      /* Why the last task failed; NULL: it did not. */
    int64_t problem_ms; /* Since when tasks have failed. */
    int64_t complain_ms;
    bool store_is_used; /* The metadata has had a remote segment. */
    bool is_stopping;   /* A controlled shutdown has begun. */
    struct tier_probe probe;
    struct fence fence;
    struct list readbacks; /* struct tier_work */
    struct tier_slots readback_slots;

    struct list all, due, reporting; /* struct tier_work */
    struct timer retry;              /* One more pass, when a late loop has stopped. */
    struct timer pass, soon;
    struct tier_slots slots;
    int slot_limit;
    struct shared_rate copy_rate;
    struct list awaiting_quota; /* struct tier_work, the next to upload first. */
    uint64_t next_serial;
    bool is_reporting; /* An UpdateTier is in flight. */
    int64_t report_ms; /* The next is not sent before. */

    struct map deletions; /* Topic id -> struct tier_deletion */
    bool is_deleting;

    struct checkpoints checkpoints;
    struct backups backups;
    struct closing closing;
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
void tiers_on_record(struct tiers *tiers, const struct meta_record *record);
void tiers_refresh(struct tiers *tiers); /* Any of the metadata may have changed. */
void tiers_free(struct tiers *tiers);    /* After the partitions, while the loops are still there. */
const char *tiers_problem(const struct tiers *tiers); /* What is wrong with the store; NULL: nothing. */
/* For a controlled shutdown, which calls this until it has got far enough, or gives up. */
enum final_checkpoint tiers_stop(struct tiers *tiers);
bool tiers_lack_store(const struct tiers *tiers); /* The broker has tiered partitions, and no store. */
int64_t tiers_unreadable_count(const struct tiers *tiers); /* Partitions whose read-back has failed. */
void tiers_describe_stuck(const struct tiers *tiers, struct arena *arena,
                          struct describe_log_dirs_response *response);
/* A slice was read and not sent. If its file is a downloaded chunk, that stays in the cache. Any loop. */
void tier_chunk_keep(struct file *file);
void tiers_check(const struct tiers *tiers);

#endif
