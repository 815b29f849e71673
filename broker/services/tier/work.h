/*
 * work.h - what the files of this folder share. remote/task.h runs the tasks.
 */
#ifndef BROKER_TIER_WORK_H
#define BROKER_TIER_WORK_H

#include "broker/services/remote/task.h"
#include "broker/services/tier/readback.h"
#include "broker/services/tier/tiers.h"
#include "broker/services/tier/window.h"

enum tier_task {
    TASK_RESUME,
    TASK_RETENTION,
    TASK_EXPIRED,
    TASK_ORPHANS,
    TASK_SUSPECT,
    TASK_UPLOAD,
    TIER_TASKS
};

struct tier_suspect { /* The newest segment that a download has found missing or damaged. */
    struct remote_segment segment;
    int64_t chunk; /* The chunk that failed; -1: the index did. */
    bool is_lost;
};

struct tier_idle {      /* See idle.c. */
    _Atomic bool holds; /* The limits below are valid. The partition's loop may clear it. */
    bool was_visited;   /* By the current pass, with its loop paused. */
    int64_t segments, local_start;
    int64_t size_limit, until_wall_ms; /* From these on its first local segment may have expired. */
};

struct tier_work {
    struct remote_work base; /* Its purposes are those of enum tier_task. */
    struct tiers *tiers;
    struct list in_quota;
    struct tier_state proposed;          /* Counts while its version is above the committed one. */
    int64_t due_ms[TIER_TASKS];          /* Not before; INT64_MAX: there is no reason for it. */
    int64_t waiting_ms;                  /* Since when records wait for their upload. */
    int64_t orphans_from;                /* Where the next TASK_ORPHANS begins. */
    int64_t held_until_ms;               /* Of the held state that the last sweep has respected, or 0. */
    int64_t swept_base;                  /* Below it all objects are deleted or held. */
    int64_t swept_sequence, swept_bytes; /* first_sequence and first_bytes_before as of then. */
    struct remote_segment oldest;        /* Of the list, if its sequence says so. */
    int64_t newest_ms;                   /* No remote segment is younger than this; INT64_MAX: not known. */
    struct tier_window window;
    struct tier_idle idle;
    struct readback readback;
    bool has_turn;        /* It has waited for the copy quota, and goes before those that still do. */
    bool suspects_newest; /* The store may have been replaced, so the newest segment is to be checked. */
    struct tier_suspect suspect;
    struct tier_suspect reported; /* The next suspect. It belongs to the partition's loop. */
};

static inline int64_t tier_work_now(const struct tier_work *work)
{
    return env_now(work->tiers->runtime->env);
}

_Static_assert((int)TIER_TASKS <= TASK_PURPOSES_MAX, "each task has a record of its failures");

#define tier_work_of(work) container_of(work, struct tier_work, base)

/* ---- work.c ---- */

extern const struct remote_kind tiered_kind;

void work_reset(struct tier_work *work);                   /* For the partition's leader epoch. */
int64_t work_upload_wait_ms(const struct tier_work *work); /* For records in the active segment. */
bool work_stays_idle(struct tier_work *work);              /* true: this pass has nothing to do for it. */
void work_note_if_idle(struct tier_work *work);            /* At the end of a pass. */
void work_make_due(struct tier_work *work);
void work_start_task(struct tier_work *work); /* If one is due. A slot is free, and its loop paused. */
bool work_hold_has_changed(const struct tier_work *work); /* What the sweeps have left may be free. */
bool work_has_report(struct tier_work *work);
bool work_is_uploading(const struct partition *partition); /* See struct tier_hooks. */
void work_share_quota(struct tiers *tiers); /* Starts the uploads that have waited for the copy quota. */

/* ---- retention.c and failures.c, with the partition's loop paused ---- */

/* While uploads fail, moves the log start offset past local segments that have expired in both tiers. */
void retention_without_store(struct tier_work *work);
/* Has the leader check this segment, unless it is all zero. The partition's loop may call it. */
void work_suspect(struct tier_work *work, const struct remote_segment *segment, int64_t chunk);
const char *work_why_stuck(const struct remote_work *base,
                           enum tier_stuck what); /* NULL: it is not. No pause. */

/* ---- cache.c and search.c: the hooks ---- */

enum tier_shortage { SHORT_FOR_READ, SHORT_FOR_AHEAD, SHORTAGES };

struct tier_memory { /* What the caches of all loops share. Each field is atomic. */
    int refs;
    int64_t bytes, index_bytes;  /* In chunks, and in indexes. */
    int64_t slow_bytes;          /* In chunks with DEMAND_SLOW. */
    int64_t credit_bytes;        /* So much may be dropped unread: see eviction.c. */
    int64_t short_ms[SHORTAGES]; /* When a reader last lacked memory. */
    int64_t begun_ms;            /* When the last download of chunks began. */
    int64_t forced_ms;           /* When unread chunks were last dropped without credit. */
    struct {
        int64_t first_ms; /* Of the loop's oldest read that waits to download a chunk. */
        int64_t until_ms; /* It counts up to then, so that a loop that hangs holds up no other. */
    } queues[DATA_LOOPS_MAX + 1];
};

void tier_memory_unref(struct tier_memory *memory);
void cache_read(void *tiers, struct partition *partition, const struct read_want *want,
                struct read_result *result);
enum err cache_aborted(void *tiers, struct partition *partition, int64_t from, int64_t to,
                       aborted_list *found);
void cache_free(struct tier_cache *cache);
bool search_time(void *tiers, struct partition *partition, int64_t timestamp, struct plog_time *found,
                 int16_t *error);

/* ---- lag.c ---- */

/* Of the upload that would begin at `base`. The partition's loop must be paused. */
bool lag_holds_back(struct partition *partition, int64_t base);
/* Is the last answer still true for a log of `size` bytes with the same segments? It needs no pause. */
bool lag_still_holds(const struct partition *partition, int64_t size);

#endif
