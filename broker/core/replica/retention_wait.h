/*
 * retention_wait.h - retention waits for the cluster's own readers.
 *
 * THE RULE. An expired segment stays while a reader needs it, until the disk runs short of space. Then it is
 * deleted, and the log and `doctor` say so. Remote segments take no disk, so they always wait.
 *
 *     The reader                      needs the records from     as told by
 *     the backup                      the end of its uploads     the metadata
 *     a table                         its committed position     the metadata; compaction waits for it too
 *     a share group that has waits    its start offset           share/retention_questions.h
 *
 * A share group may be abandoned, so it needs a record only for a time: its delay and all its back-offs, and
 * then the topic's retention.ms, in which a worker can take it. Until the coordinators have answered, every
 * such group counts as a reader of every partition.
 *
 * Each replica decides for itself, and keeps nothing that a restart or a failover could lose.
 *
 * THREAD: the partition's loop, unless said otherwise.
 */
#ifndef BROKER_REPLICA_RETENTION_WAIT_H
#define BROKER_REPLICA_RETENTION_WAIT_H

#include "common/buf.h"
#include "common/vec.h"
#include "storage/retention_holds.h"

struct partition;
struct replicas;

enum retention_reader {
    READER_BACKUP = 1,
    READER_TABLE = 2,
    READER_SHARE_GROUP = 4,
    READER_UNKNOWN = 8, /* A share group of which no coordinator has told. */
};

struct waiting_group {
    char *name;
    int64_t wait_ms; /* The longest that a record can wait for it. */
};

struct waiting_groups { /* The share groups with a delay or a back-off. Changed with all loops paused. */
    VEC(struct waiting_group) list;
    int64_t wait_ms_max;
    uint64_t version;
};

struct groups_answer {    /* What the coordinators have said of one partition. */
    uint64_t version;     /* Of the waiting groups. */
    int64_t until_ms;     /* It counts until then, by the monotonic clock. */
    int64_t end_offset;   /* The high watermark before the question. It says nothing of later records. */
    int64_t start_offset; /* The lowest that one of them has not finished, or `end_offset`. */
    int64_t wait_ms;      /* The longest of those groups that have not finished all. */
};

struct retention_wait {          /* The control loop reads the atomic fields without a pause. */
    _Atomic int64_t expired_end; /* Retention waits to delete up to this offset; 0: it does not wait. */
    unsigned readers;            /* Those that it waits for. */
    _Atomic int64_t question_ms; /* Since when it wants the coordinators' answer, plus one; 0: it does not. */
    struct groups_answer answer;

    /* What was deleted without waiting. It is reported for RETENTION_LOSS_KEPT_MS after the last time. */
    _Atomic int64_t lost_offset, lost_end, lost_ms;
    _Atomic unsigned lost_readers;
};

enum { RETENTION_LOSS_KEPT_MS = 3600 * 1000 };

/* How far the log start offset may move towards `wanted`, which is the end of an expired local segment. */
int64_t retention_wait_permit(struct partition *partition, int64_t wanted);
/* Is a wait over that should not last until the next regular check? */
bool retention_wait_resumes(const struct partition *partition);

/* For remote segments: the holds, and then the readers that have stopped retention at one. */
struct retention_holds retention_wait_holds(const struct partition *partition);
void retention_wait_for(struct partition *partition, unsigned readers);

/* The offset that compaction may reach. */
int64_t retention_wait_cleanable(const struct partition *partition);
bool retention_wait_keeps_tombstones(const struct partition *partition, int64_t end_offset);
void retention_wait_on_compaction(struct partition *partition, int64_t end_offset); /* One begins. */

/* ---- the control loop ---- */

void retention_wait_review_groups(struct replicas *replicas); /* With all loops paused. */
void retention_wait_free_groups(struct replicas *replicas);
void retention_wait_on_answer(struct partition *partition, struct groups_answer answer); /* In a pause. */

void retention_readers_print(unsigned readers, struct buf *out); /* Any loop. */

#endif
