/*
 * mirrors.h - this broker's part in the mirrors of its cluster: links that copy another cluster's topics.
 *
 * The leader of each mirrored partition fetches it from the source as a consumer does, on the partition's
 * loop (copy.h). metadata/mirrors.h has the states, and replica/mirrored.h what differs in such a log.
 *
 * Changes of the metadata are taken up in one pass at the next iteration, with all loops paused. The same
 * pass does for the data loops what they cannot: truncating, and reporting to the controller.
 *
 * INVARIANTS (mirrors_check). A partition has a copy only while this broker leads it.
 * OWNER: the node. A struct mirror changes only while all loops are paused.
 */
#ifndef BROKER_MIRROR_MIRRORS_H
#define BROKER_MIRROR_MIRRORS_H

#include "broker/base/loop/loops.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/replica/replicas.h"
#include "broker/services/mirror/source.h"

struct cleanable;
struct copier;
struct quorum;
struct recopies;
struct sync;

struct mirror {
    struct mirrors *mirrors;
    char *name;
    struct uuid id;
    struct buf connection; /* The settings that `access` was made from. */
    struct source_access *access;
    struct sync *sync;          /* NULL: this is not the sync broker. Only the control loop uses it. */
    struct source *verifier;    /* See verify.h. NULL: nothing was verified yet. */
    struct mirror_names *names; /* See names.h. NULL: none was asked for. Only the control loop uses it. */
    struct recopies *recopies;  /* See recopy.c. NULL: none has begun. */
    struct cleanable *cleanable;
    bool paused, may_truncate;
    int64_t rate_limit, fetch_bytes; /* The first is -1 without a limit. */
    struct shared_rate rate;
    int64_t reserved;                           /* By all lanes: see copy_throttle.c. Atomic. */
    _Atomic int64_t first_queued_ms;            /* Of the lane that has waited longest to reserve. */
    _Atomic int64_t first_until_ms;             /* It loses its place at this time. */
    int lane_count;                             /* Source connections that fetch, on all loops. Atomic. */
    uint64_t bytes_copied;                      /* By this process. Atomic. */
    struct list copies;                         /* struct mirror_copy */
    struct copier *copiers[DATA_LOOPS_MAX + 1]; /* By loop; NULL: it has had no partition. */
};

struct mirrors {
    struct runtime *runtime;
    struct cluster_view *view;
    struct loops *loops;
    struct peers *peers;
    struct replicas *replicas;
    struct quorum *quorum;
    struct map by_name; /* struct mirror */
    struct timer timer; /* The next pass. */
    bool stale;         /* The metadata of mirrors, or a partition's role, has changed since the last one. */
    int verifications;  /* VerifyMirror requests that have no response yet. */
    int reports;        /* UpdateMirror calls in flight... */
    int64_t report_ms;  /* ...and when the next may be made. */
};

void mirrors_on_record(struct mirrors *mirrors, const struct meta_record *record);
void mirrors_refresh(struct mirrors *mirrors); /* Any of the metadata may have changed. */
/* Its role, its leader epoch or its loop has changed, or it is being closed. All loops are paused. */
void mirrors_on_role(struct mirrors *mirrors, struct partition *partition);
void mirrors_close(struct mirrors *mirrors); /* While the loops are still there. */
void mirrors_check(const struct mirrors *mirrors);

/* ---- sync.c, for the control loop. Only the broker that mirror_sync_broker() names has anything to say.
 * ---- */

/* Topics, configs, offsets and ACLs were all copied once, since the start or the last change of settings. */
bool mirror_is_synced(const struct mirror *mirror);
/* What keeps any of them or a promotion from going on. Yields how many texts there are; they are in `arena`.
 */
int32_t mirror_problems(const struct mirror *mirror, struct arena *arena, struct str **texts);

/* ---- status.c, for the control loop ---- */

struct copy_status {
    enum mirror_state state;
    const char *problem; /* Why it does not advance; NULL: nothing is known. Valid until the loops go on. */
    int64_t source_end;  /* The source's high watermark; -1: not heard yet. */
    int64_t lag_records; /* From this partition's high watermark to that; -1: not known. */
    int64_t lag_ms;      /* Since this leader last had all that the source had; 0: it has. */
    bool verified;       /* The source's log is known to continue this one, which has no deleted keys. */
    /* All of the log is committed, no transaction is open, and the controller has all notes. */
    bool settled;
};

/* Of a mirrored partition that this broker leads; false: it is none. Its loop must be paused. */
bool mirror_status(const struct mirrors *mirrors, const struct partition *partition,
                   struct copy_status *status);

/* For the loop that owns the partition, once a second. */
void mirror_publish_lag(const struct mirrors *mirrors, const struct partition *partition);

/* Like mirrors_describe() for all, without a pause. Of a partition it has the state, lag and whether there is
 * a problem. */
void mirrors_summarize(struct mirrors *mirrors, struct arena *arena,
                       struct describe_mirrors_response *response);
/* The mirrors, with the partitions that this broker leads, except those of a loop that cannot be paused. */
void mirrors_describe(struct mirrors *mirrors, const struct describe_mirrors_request *request,
                      struct arena *arena, struct describe_mirrors_response *response);

/* ---- cleanable.c ---- */

void cleanable_configure(struct mirror *mirror, const struct config_set *set); /* It begins, unless it has. */
void cleanable_close(struct mirror *mirror); /* Before its access is freed. */

/* ---- recopy.c ---- */

void recopy_begin(struct mirror *mirror, const struct partition *partition); /* Unless it has begun. */
void recopies_close(struct mirror *mirror);                                  /* Before its access is freed. */
void recopies_check(const struct mirror *mirror);

#endif
