/*
 * work.h - what the files of this folder share.
 *
 * A PARTITION has one task at a time, and none while the metadata lacks the state that the last one made:
 *
 *     IDLE --due--> BUSY --a new state--> PROPOSED --the metadata has it--> IDLE
 *                     \--no new state, or an error--> IDLE
 *
 * Another leader epoch makes it IDLE, and the result of a task in flight is dropped.
 */
#ifndef BROKER_TIER_WORK_H
#define BROKER_TIER_WORK_H

#include "broker/tier/readback.h"
#include "broker/tier/tiers.h"
#include "messages.h"

enum { TIER_PASSES = 8 }; /* At least, in one remote.log.upload.interval.ms. */
enum tier_task {
    TASK_RESUME,
    TASK_RETENTION,
    TASK_EXPIRED,
    TASK_ORPHANS,
    TASK_SUSPECT,
    TASK_UPLOAD,
    TIER_TASKS
};

#define TIER_LOCAL_FAULT                                                                                     \
    "a local segment cannot be read; move the leadership to another replica, or delete the damaged records " \
    "with kafka-delete-records"

struct tier_failure { /* Of the attempts at one kind of task since the last that succeeded. */
    char *why;        /* The error of the last attempt; NULL: none has failed. */
    int64_t first_ms, last_ms;
    int64_t losses;  /* The latest attempts in a row that found an object missing or damaged. */
    int64_t loss_ms; /* When the first of those ended. */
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
    struct tiers *tiers;
    struct partition *partition;
    struct list in_all, in_due, in_reporting, in_quota;
    uint64_t serial;      /* Changes with the leader epoch. */
    int32_t leader_epoch; /* That all below belongs to. */
    bool busy;
    struct tier_state proposed;          /* Counts while its version is above the committed one. */
    int64_t due_ms[TIER_TASKS];          /* Not before; INT64_MAX: there is no reason for it. */
    int64_t backoff_ms[TIER_TASKS];      /* After the last failure; 0: it went well. */
    int64_t waiting_ms;                  /* Since when records wait for their upload. */
    int64_t orphans_from;                /* Where the next TASK_ORPHANS begins. */
    int64_t swept_base;                  /* Below it all objects are deleted. */
    int64_t swept_sequence, swept_bytes; /* first_sequence and first_bytes_before as of then. */
    struct remote_segment oldest;        /* Of the list, if its sequence says so. */
    int64_t newest_ms;                   /* No remote segment is younger than this; INT64_MAX: not known. */
    struct tier_idle idle;
    struct coverage coverage;
    struct readback readback;
    bool has_turn;        /* It has waited for the copy quota, and goes before those that still do. */
    bool suspects_newest; /* The store may have been replaced, so the newest segment is to be checked. */
    enum tier_task last_task;
    int64_t begun_ms; /* When last_task began. */
    struct tier_failure failures[TIER_TASKS];
    struct tier_suspect suspect;
    struct tier_suspect reported; /* The next suspect. It belongs to the partition's loop. */
    /* Of the last upload, which the next one continues: */
    struct tier_index *index;
    struct buf producers;
};

/* ---- tiers.c ---- */

struct tier_place tiers_place(const struct tiers *tiers, struct uuid topic_id, int32_t index);
int tier_slot_take(struct tier_slots *slots, struct job *job); /* Sets its lane. One has to be free. */
void tier_slot_return(struct tier_slots *slots, int slot);
void tiers_count(struct tiers *tiers, enum tier_operation operation, enum err err, int64_t bytes);
/* For the topic as well. On the partition's loop, or with that paused; NULL: it is gone. */
void tiers_count_for(struct tiers *tiers, const struct partition *partition, enum tier_operation operation,
                     enum err err, int64_t bytes);
/* On the control loop, after each task that has used the store. */
void tiers_note_result(struct tiers *tiers, enum err err, const struct buf *why);
void tiers_describe_error(enum err err, const struct buf *why, struct buf *out); /* Appends. */
void tiers_go_soon(struct tiers *tiers);
void tiers_arm_pass(struct tiers *tiers); /* Passes follow one another while there is anything to look at. */
void tiers_pass_now(struct tiers *tiers); /* Looks at all partitions without waiting for the next pass. */
int tiers_sweep_generations(const struct tiers *tiers, struct tier_generations *generations); /* How many. */

/* ---- uploads.c: what tiered storage and the backup share ---- */

int32_t tiers_upload_bytes_max(const struct tiers *tiers);
/* Fills in what comes from the log and the configs. The slice is read, and the partition's loop paused. */
void tiers_describe_upload(const struct tiers *tiers, const struct partition *partition,
                           struct tier_upload *upload);
/* The local log cannot be read at this offset. `is_first`: the last attempt has not failed. */
void tiers_on_local_fault(struct partition *partition, enum err err, int64_t offset, bool is_first);
int64_t tiers_next_backoff_ms(const struct tiers *tiers, int64_t last_ms); /* 0: there was none. */

/* ---- work.c ---- */

void work_reset(struct tier_work *work);                   /* For the partition's leader epoch. */
int64_t work_upload_wait_ms(const struct tier_work *work); /* For records in the active segment. */
bool work_stays_idle(struct tier_work *work);              /* true: this pass has nothing to do for it. */
void work_note_if_idle(struct tier_work *work);            /* At the end of a pass. */
void work_make_due(struct tier_work *work);
void work_start_task(struct tier_work *work); /* If one is due. A slot is free, and its loop paused. */
bool work_has_report(const struct tier_work *work);
bool work_is_uploading(const struct partition *partition); /* See struct tier_hooks. */
void work_share_quota(struct tiers *tiers); /* Starts the uploads that have waited for the copy quota. */

/* ---- retention.c and failures.c, with the partition's loop paused ---- */

/* While uploads fail, moves the log start offset past local segments that have expired in both tiers. */
void retention_without_store(struct tier_work *work);
/* Has the leader check this segment, unless it is all zero. The partition's loop may call it. */
void work_suspect(struct tier_work *work, const struct remote_segment *segment, int64_t chunk);
const char *work_why_stuck(const struct tier_work *work,
                           enum tier_stuck what); /* NULL: it is not. No pause. */

/* ---- report.c, deleted.c ---- */

void tiers_report(struct tiers *tiers);
void deletions_review(struct tiers *tiers);
void deletions_put_swept(struct tiers *tiers, struct arena *arena, struct update_tier_request *request);
void deletions_free(struct tiers *tiers);

/* ---- probe.c ---- */

void probe_begin(struct tiers *tiers); /* Once the cluster id is known. Later calls do nothing. */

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
void searches_review(struct tiers *tiers, bool all); /* Drops the results that are old, or all. */

#endif
