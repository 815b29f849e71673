/*
 * remote.h - this broker's use of the object store, which tiered storage and the backup share.
 *
 *     task.h      runs a partition's tasks, of either kind
 *     uploads.c   what their uploads share
 *     report.c    new states go to the controller
 *     stuck.h     which partitions make no progress
 *     coverage.h  up to what time a partition is uploaded
 *     deleted.c   the objects of deleted topics
 *     probe.c     the check of the store for /readyz and `cairn doctor`
 *     fence.h     whether this is the cluster's store, and no other copy of the cluster has claimed it
 *
 * Every call to the store is a job on a thread of its own, so a store that hangs holds up no loop and no
 * disk. A PASS looks at all partitions, about once a second. node/node_remote.c has its order.
 *
 * OWNER: the node, on the control loop. What data loops read changes only while they are paused.
 */
#ifndef BROKER_REMOTE_REMOTE_H
#define BROKER_REMOTE_REMOTE_H

#include "broker/base/loop/loops.h"
#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/tiers.h"
#include "broker/core/cluster/view.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/traffic.h"
#include "broker/services/remote/fence.h"
#include "storage/tier.h"

enum { TIER_THREADS_MAX = 64 };
enum { TIER_PASSES = 8 }; /* At least, in one remote.log.upload.interval.ms. */

#define TIER_LOCAL_FAULT                                                                                     \
    "a local segment cannot be read; move the leadership to another replica, or delete the damaged records " \
    "with kafka-delete-records"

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

struct quorum;
struct remote_work;
struct remote_kind;
struct update_tier_request;

struct task_queue { /* The partitions of one kind. */
    const struct remote_kind *kind;
    void *owner;
    struct list all, due, reporting; /* struct remote_work */
};

struct remote_problems { /* Each is NULL if there is none. */
    const char *readback, *checkpoint, *keys;
};

struct remote_hooks { /* The node sets them, and they find it by the address of `remote`. */
    void (*on_writable)(struct remote_store *remote); /* The fence has opened. */
    void (*hurry_checkpoint)(struct remote_store *remote);
    /* Does the store have a checkpoint that can restore this tiered partition? If not, one follows. */
    bool (*require_checkpoint)(struct remote_work *work);
    /* The end offset of the last metadata that this process has written to the store. */
    int64_t (*stored_offset)(const struct remote_store *remote);
    struct remote_problems (*problems)(const struct remote_store *remote);
};

struct remote_store {
    struct runtime *runtime;
    struct cluster_view *view;
    struct loops *loops;
    struct replicas *replicas;
    struct quorum *quorum;
    struct remote_hooks hooks;
    struct timer pass, soon; /* The node handles both. */

    struct store *store; /* NULL: this node has none. */
    struct tier_counts counts[TIER_OPERATIONS];
    char *problem; /* Why the last task failed; NULL: it did not. */
    int64_t complain_ms;
    bool store_is_used; /* The metadata has had a remote segment. */
    bool is_stopping;   /* A controlled shutdown has begun. */
    struct tier_probe probe;
    struct fence fence;

    struct task_queue tiered, backed_up;
    struct tier_slots slots;
    int slot_limit;
    struct shared_rate copy_rate;
    uint64_t next_serial;
    bool is_reporting; /* An UpdateTier is in flight. */
    int64_t report_ms; /* The next is not sent before. */

    struct map deletions; /* Topic id -> struct tier_deletion */
    bool is_deleting;
};

/* ---- remote.c ---- */

void remote_init(struct remote_store *remote);           /* Its pointers are set. */
void remote_configure(struct remote_store *remote);      /* Broker configs may have changed. */
void remote_note_store_use(struct remote_store *remote); /* The metadata may have its first remote segment. */
void remote_free(struct remote_store *remote);
int remote_thread_count(const struct remote_store *remote, const char *name, int fallback);
void remote_set_rate(const struct remote_store *remote, struct shared_rate *rate, const char *name);

struct tier_place remote_place(const struct remote_store *remote, struct uuid topic_id, int32_t index);
int tier_slot_take(struct tier_slots *slots, struct job *job); /* Sets its lane. One has to be free. */
void tier_slot_return(struct tier_slots *slots, int slot);
void remote_count(struct remote_store *remote, enum tier_operation operation, enum err err, int64_t bytes);
/* For the topic as well. On the partition's loop, or with that paused; NULL: it is gone. */
void remote_count_for(struct remote_store *remote, const struct partition *partition,
                      enum tier_operation operation, enum err err, int64_t bytes);
/* On the control loop, after each task that has used the store. */
void remote_note_result(struct remote_store *remote, enum err err, const struct buf *why);
void remote_describe_error(enum err err, const struct buf *why, struct buf *out); /* Appends. */
void remote_go_soon(struct remote_store *remote);
void remote_arm_pass(
    struct remote_store *remote); /* Passes follow one another while there is anything to look at. */
void remote_pass_now(
    struct remote_store *remote); /* Looks at all partitions without waiting for the next pass. */
int remote_sweep_generations(const struct remote_store *remote, struct uuid topic_id,
                             struct tier_generations *generations); /* How many. */

/* ---- uploads.c: what tiered storage and the backup share ---- */

int32_t remote_upload_bytes_max(const struct remote_store *remote);
/* Fills in what comes from the log and the configs. The slice is read, and the partition's loop paused. */
void remote_describe_upload(const struct remote_store *remote, const struct partition *partition,
                            struct tier_upload *upload);
/* The local log cannot be read at this offset. `is_first`: the last attempt has not failed. */
void remote_on_local_fault(struct partition *partition, enum err err, int64_t offset, bool is_first);

/* ---- report.c, deleted.c ---- */

void remote_report(struct remote_store *remote);
bool deletions_are_pending(const struct remote_store *remote);
/* The partition's objects from before this leader epoch are delayed or held, and are no orphans. */
int32_t deletions_delayed_epoch(const struct remote_store *remote, struct uuid topic_id, int32_t index);
void deletions_review(struct remote_store *remote);
void deletions_put_swept(struct remote_store *remote, struct arena *arena,
                         struct update_tier_request *request);
void deletions_free(struct remote_store *remote);

/* ---- probe.c ---- */

void probe_begin(struct remote_store *remote); /* Once the cluster id is known. Later calls do nothing. */
const char *
remote_problem(const struct remote_store *remote); /* What is wrong with the store; NULL: nothing. */
bool remote_lacks_store(
    const struct remote_store *remote); /* The broker has tiered partitions, and no store. */

#endif
