/*
 * tier.h - a partition's remote segments: finding, reading, uploading and deleting them.
 *
 *     CLUSTER/GENERATION/TOPIC_ID/PARTITION/BASE-EPOCH-ID.log     batches, as in a local segment
 *     CLUSTER/GENERATION/TOPIC_ID/PARTITION/BASE-EPOCH-ID.index   tier_index.h
 *
 * No object is ever overwritten. One counts only once the metadata has a state that leads to it; the
 * controller takes a new state only from the leader, and only on top of the last one.
 *
 * THREAD: all that takes a struct tier_access blocks on the store, so it runs in a job or in a command.
 */
#ifndef STORAGE_TIER_H
#define STORAGE_TIER_H

#include "common/store.h"
#include "common/time_span.h"
#include "common/uuid.h"
#include "storage/plog.h"
#include "storage/retention_holds.h"
#include "storage/tier_index.h"

enum { TIER_CLUSTER_MAX = 128, TIER_RECENT = 4 };

struct tier_place {
    char cluster[TIER_CLUSTER_MAX]; /* See tier_place_cluster(). */
    struct uuid topic_id;
    int32_t index;
};

/* The cluster id, with '_' for what a key cannot have. */
void tier_place_cluster(struct tier_place *place, const char *cluster_id);
/* "CLUSTER/GENERATION/TOPIC_ID/", and "PARTITION/" unless the index is -1. */
void tier_prefix(const struct tier_place *place, uint64_t generation, char key[STORE_KEY_MAX]);
void tier_key(const struct tier_place *place, const struct remote_segment *segment, const char *ending,
              char key[STORE_KEY_MAX]);
/* Sets base, leader_epoch and id from a key's last part. false: it is no object of a segment. */
bool tier_key_parse(const char *key, struct remote_segment *segment);

/* ---- walking the list ---- */

struct tier_walk {
    const struct tier_state *state;
    /* The index stays valid until the next call. Any error ends the walk with that error. */
    enum err (*get)(struct tier_walk *walk, const struct remote_segment *segment,
                    const struct tier_index **index);
    /* Used instead where only the list is needed: see tier_get_list(). NULL: a lost index is an error. */
    enum err (*get_list)(struct tier_walk *walk, const struct remote_segment *segment,
                         const struct tier_index **index);
};

NODISCARD enum err tier_walk_list(struct tier_walk *walk, const struct remote_segment *segment,
                                  const struct tier_index **index);

/* The segment with this offset, which is at least first_base and below the head's end. */
NODISCARD enum err tier_find_offset(struct tier_walk *walk, int64_t offset, struct remote_segment *found);

typedef VEC(struct remote_page) page_list;
/* The pages that have a segment of the list, oldest first. The first may have older segments too. */
NODISCARD enum err tier_list_pages(struct tier_walk *walk, page_list *pages);

typedef VEC(struct remote_segment) remote_segment_list;
/*
 * Sets `segments` to those of one of these pages that are in the list, oldest first. Neighbours that only
 * lost indexes describe are one entry, with id 0, the sequence of the last of them and the page's
 * max_timestamp.
 */
NODISCARD enum err tier_list_segments(struct tier_walk *walk, const page_list *pages, size_t number,
                                      remote_segment_list *segments);

/* ---- with the store ---- */

struct tier_access {
    struct tier_walk walk; /* Downloads the indexes that it needs. */
    struct store *store;
    struct tier_place place;
    struct tier_state state;
    struct tier_index *recent[TIER_RECENT]; /* The latest first. */
    struct buf why;                         /* Of the first error. */
    struct remote_segment suspect; /* The newest segment with an error of tier_is_loss(); all zero: none. */
    int64_t suspect_chunk;         /* The chunk of it that failed; -1: its index did. */
    struct tier_index *substitute; /* The last one that tier_get_list() has made. */
    int32_t record_max; /* max.decompressed.message.bytes, for searches by time; 0: there is no limit. */
};

void tier_access_init(struct tier_access *access, struct store *store, const struct tier_place *place,
                      const struct tier_state *state);
void tier_access_keep(struct tier_access *access, struct tier_index *index); /* Takes this reference. */
void tier_access_free(struct tier_access *access);

/* `count` chunks from `first` on, in one request. ERR_CORRUPT: the store has sent other bytes. */
NODISCARD enum err tier_get_chunks(struct tier_access *access, const struct tier_index *index, size_t first,
                                   const struct iovec *parts, int count);
/* The producer snapshot at the segment's end, as producers_load() takes it. */
NODISCARD enum err tier_get_producers(struct tier_access *access, const struct tier_index *index,
                                      struct buf *out);
/* As plog_find_time(), or as plog_find_latest() with OFFSET_MAX_TIMESTAMP. */
NODISCARD enum err tier_find_time(struct tier_access *access, int64_t timestamp, struct plog_time *found);

/* ---- tier_lost.c ---- */

/* The store has responded, and the object is missing, too short or damaged. It may still come back. */
static inline bool tier_is_loss(enum err err)
{
    return err == ERR_MISSING || err == ERR_RANGE || err == ERR_CORRUPT;
}

/*
 * For the walk.get_list of a struct tier_access, with which its uploads, retention and sweeps pass lost
 * objects. For a lost index it yields a substitute, which lists that segment and names the nearest earlier
 * index.
 */
NODISCARD enum err tier_get_list(struct tier_walk *walk, const struct remote_segment *segment,
                                 const struct tier_index **index);
/* Downloads a segment's index, its producer snapshot, and this chunk unless that is -1. */
NODISCARD enum err tier_check_segment(struct tier_access *access, const struct remote_segment *segment,
                                      int64_t chunk);

/* ---- tier_upload.c ---- */

struct tier_upload {
    struct plog_slice slice; /* Batches from `base` on. The last may be cut short. */
    int64_t base, limit;     /* All below `limit` is committed, and in no open transaction. */
    struct epochs epochs;    /* The log's. */
    aborted_list aborted;    /* At least those with records in the slice. */
    /* The producers at `base`, if known. Otherwise they come from the head, or from the slice's segment. */
    struct buf producers;
    struct disk *disk;
    char snapshot_path[SEGMENT_PATH_MAX]; /* Of that segment. */
    int64_t forget_before_ms;             /* Producers that have been silent since. */
    int32_t promoted_epoch;               /* See plog_promotion.c. */
    int32_t chunk_bytes, page_segments;
    bool must_be_dense;         /* Nothing is uploaded if an offset has no record. */
    struct remote_segment name; /* generation, id, leader_epoch and uploaded_ms are the caller's. */
    /* The result; `producers` are then those at the new end. */
    struct tier_state next;
    struct tier_index *index;
    bool local_fault; /* The error is of the local log, not of the store. */
    bool has_gaps;    /* The error is ERR_INVALID, because of must_be_dense. */
};

/* Uploads one segment. If `base` is not the head's end, it begins a new list. */
NODISCARD enum err tier_upload(struct tier_access *access, struct tier_upload *upload);
void tier_upload_free(struct tier_upload *upload);

/* ---- tier_expire.c ---- */

struct tier_retention {
    int64_t before_ms;              /* Segments that are older go; INT64_MIN: none by age. */
    struct time_span expired_ahead; /* So do those with these timestamps, which are in the future. */
    int64_t excess_bytes;           /* So many may go by size. */
    struct retention_holds holds;   /* What they need stays all the same. */
    /* The result: */
    struct tier_state next;
    struct remote_segment oldest; /* Of those that stay; all zero: none. */
    int64_t newest_ms;            /* No segment that stays has a later tier_age_ms(). */
};

int64_t tier_age_ms(const struct remote_segment *segment); /* The time from which retention.ms counts. */
bool tier_is_expired(const struct tier_state *state, const struct remote_segment *oldest,
                     const struct tier_retention *retention);
/* The readers of `holds` that keep that segment, if it has expired. */
unsigned tier_readers_of(const struct tier_state *state, const struct remote_segment *oldest,
                         const struct tier_retention *retention);
/* Only reads. The objects are deleted by a sweep, once the metadata has the new state. */
NODISCARD enum err tier_plan_retention(struct tier_access *access, struct tier_retention *retention);

struct tier_sweep {
    uint64_t generation;
    bool is_own;             /* Otherwise nobody uploads there. */
    int32_t leader_epoch;    /* Of the caller, who has every state of earlier epochs. */
    int32_t first_epoch;     /* tier_sweep() leaves the objects of earlier ones alone. */
    int32_t held_epoch;      /* It does so too for those before this one, unless it is 0... */
    int64_t held_base;       /* ...that begin at this offset or later. */
    int32_t partition_count; /* For tier_sweep_topic(). */
    int64_t from, to;        /* Base offsets to look at. */
    /* The result: */
    int64_t removed;
    bool more; /* It stopped at STORE_REMOVE_MAX. */
};

/* Deletes the partition's objects that are not in the list and can never get into it. */
NODISCARD enum err tier_sweep(struct tier_access *access, struct tier_sweep *sweep);
/* Deletes the objects of the topic's first partition_count partitions that were uploaded before leader_epoch.
 */
NODISCARD enum err tier_sweep_topic(struct tier_access *access, struct tier_sweep *sweep);

/* ---- tier_epochs.c ---- */

/*
 * As epochs_end_of(), for an epoch before that of the last remote batch. The offset is at least the log start
 * offset. If the index that has it is lost, it is the end of that segment.
 */
NODISCARD enum err tier_find_epoch_end(struct tier_walk *walk, int32_t epoch, struct epoch_start *end);

#endif
