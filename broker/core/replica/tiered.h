/*
 * tiered.h - a partition whose older records are in the object store (KIP-405).
 *
 * TWO START OFFSETS. log->start_offset is the local one, which followers hear. Consumers get
 * partition_start_offset(), which counts both tiers.
 *
 * A local segment is deleted only below the end of the remote ones, as the committed metadata has it. A
 * leader whose log does not continue them, as after an unclean election or a restore, serves nothing until
 * its log begins anew at their end: the store's history wins. Nor does a leader serve that has lost the
 * marker of an uploaded transaction, until it has written that again.
 *
 * The work with the store is done above, behind struct tier_hooks.
 * THREAD: the partition's loop, unless said otherwise.
 */
#ifndef BROKER_REPLICA_TIERED_H
#define BROKER_REPLICA_TIERED_H

#include "broker/base/metadata/copy_lag.h"
#include "broker/core/replica/partition.h"
#include "common/tier_state.h"

struct backup_state;
struct tier_work;

struct tiered {
    struct tier_state state;                /* Committed. */
    bool copies;                            /* Not remote.log.copy.disable. */
    struct copy_lag lag;                    /* See tier/lag.c. */
    int64_t held_until_ms, held_until_size; /* When the lag lets the next upload go; 0: it holds none back. */
    int64_t retention_ms, retention_bytes;  /* Of both tiers; -1: none. */
    int64_t wanted_start;                   /* Of a leader, until the metadata has it. */
    _Atomic bool behind;                    /* Of a leader: see above. */
    int64_t resume_at; /* A follower waits for a log that begins at this offset or later; 0: it does not. */
    int32_t leader_epoch;           /* The leader epoch that resume_at belongs to. */
    bool searching;                 /* ListOffsets waits for a search in the store. */
    struct epoch_start start_epoch; /* At the log start offset. The local log forgets it with its segments. */
    int64_t wanted_local_start; /* Local segments below it wait to be read back from the store; 0: none do. */
    int64_t readable_end; /* Up to where they were read back just now; 0 outside of that tiered_trim(). */
    struct remote_segment last_read;
    struct tier_work *work; /* The hooks' own. */
};

struct tier_hooks {
    void *owner;
    /* Its state, role or configs have changed. Control loop, with all loops paused. */
    void (*on_change)(void *owner, struct partition *partition);
    void (*on_leave)(void *owner, struct partition *partition); /* The same; partition->tier is freed next. */
    void (*on_wish)(void *owner, struct partition *partition);  /* wanted_start or resume_at was set. */
    /* Whole batches below the local start. Sets the slice, the aborted transactions, `cold` or the error. */
    void (*read)(void *owner, struct partition *partition, const struct read_want *want,
                 struct read_result *result);
    /* For a range within what was read last. */
    enum err (*aborted)(void *owner, struct partition *partition, int64_t from, int64_t to,
                        aborted_list *found);
    /* Control loop. false: the search is under way. Otherwise *error is Kafka's code. */
    bool (*search)(void *owner, struct partition *partition, int64_t timestamp, struct plog_time *found,
                   int16_t *error);
    void (*keep)(struct file *file); /* Its reader has not used all of a slice that was read. */
    /* Control loop. An upload is under way, or its result is not committed yet. */
    bool (*is_uploading)(const struct partition *partition);
    /* As on_change and on_leave, for partition->backup. */
    void (*on_backup_change)(void *owner, struct partition *partition);
    void (*on_backup_leave)(void *owner, struct partition *partition);
    /* Its state is about to be replaced, by a record or by a snapshot of the metadata. */
    void (*on_backup_state)(struct partition *partition, const struct backup_state *next);
};

int64_t partition_start_offset(const struct partition *partition);

/* ---- control loop ---- */

void tiered_configure(struct partition *partition);  /* After log->config was set from the topic's configs. */
void tiered_take_state(struct partition *partition); /* The metadata has another one, or another role. */
void tiered_free(struct partition *partition);
/* Up to where local retention may go. */
int64_t tiered_retention_limit(const struct partition *partition);
/* How far the local start may move towards `wanted` now. The rest waits for tier/readback.h. */
int64_t tiered_permit_cut(struct partition *partition, int64_t wanted);
int64_t partition_delete_delay_ms(const struct partition *partition); /* file.delete.delay.ms */
/* Deletes local segments that have expired, or are damaged and in the store. */
void tiered_trim(struct partition *partition);
/* Comes first. false: local records that the store does not have are not set aside yet (aside.h). */
bool tiered_may_resume(struct partition *partition, int64_t offset, const struct epochs *epochs);
/* The log begins anew at `offset`, with these epochs and producers unless they are NULL. false: not yet. */
bool tiered_resume(struct partition *partition, int64_t offset, const struct epochs *epochs,
                   const struct buf *producers);

bool tiered_is_uploading(const struct partition *partition); /* false without tiered storage. */
bool tiered_continues_remote(const struct partition *partition);
/* Writes a leader's lost markers. `aborted` is of the last remote segment; NULL: it is gone. false: not yet.
 */
bool tiered_end_transactions(struct partition *partition, const aborted_list *aborted);

/* With the snapshot at the end of this remote segment. false: not yet. */
bool tiered_learn_producers(struct partition *partition, const struct remote_segment *segment,
                            const struct buf *snapshot);

/* ---- any loop ---- */

/* A crash has taken the snapshot that told of the producers of remote batches. The store has another. */
bool tiered_lacks_producers(const struct partition *partition);
/* true: it has dealt with the read of a consumer, as the offset is below the local start. */
bool tiered_read(struct partition *partition, const struct read_want *want, struct read_result *result);
/* A follower is told that the leader's log begins at `leader_start`. true: it waits for tiered_resume(). */
bool tiered_follow(struct partition *partition, int64_t leader_start);
/* Does this follower keep its records below the leader's local start, for its own retention to delete? */
bool tiered_keeps_start(const struct partition *partition, int64_t leader_start);
void tiered_want_start(struct partition *partition, int64_t offset); /* For a leader. */

/* ---- ListOffsets, on the control loop ---- */

bool tiered_search_waits(struct partition *partition, int64_t timestamp);
/* Replaces what the local log has found if the store has an earlier record. Yields Kafka's error code. */
int16_t tiered_search(struct partition *partition, int64_t timestamp, struct plog_time *found);
int32_t tiered_start_epoch(const struct partition *partition); /* -1: not known yet. */
/* OFFSET_TIERED or OFFSET_PENDING. */
struct plog_time tiered_offset(const struct partition *partition, int64_t which);

/* ---- tiered_epochs.c ---- */

/* tier_hooks.search takes this plus an epoch in place of a timestamp, and then finds that epoch's end. */
#define SEARCH_EPOCH_END INT64_MIN

/* Corrects `end`, which is the local log's answer. Yields a retriable error until the store has answered. */
int16_t tiered_end_of_epoch(struct partition *partition, int32_t epoch, struct epoch_start *end);

#endif
